#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/table.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/event_list.h"

/* The lines of a unified diff that were added or removed. */
static void print_diff(const struct ctl *ctl, const char *diff) {
  for (const char *line = diff; *line;) {
    size_t len = strcspn(line, "\n");
    bool head = strncmp(line, "---", 3) == 0 || strncmp(line, "+++", 3) == 0;
    char *copy = !head && (*line == '+' || *line == '-') ? xstrndup(line, len) : NULL, *clean = copy ? text_cleaned(copy) : NULL;
    if (clean)
      printf("    %s%s%s\n", ctl->color ? table_color_code(*line == '+' ? TABLE_GREEN : TABLE_RED) : "", clean, ctl->color ? "\033[0m" : "");
    free(copy);
    free(clean);
    line += len + (line[len] != 0);
  }
}

static void print_change(const struct ctl *ctl, const json_t *change) {
  char when[32], count[48] = "";
  const char *service = CLEAN(json_text(change, "service")), *text = CLEAN(json_text(change, "text")), *by = CLEAN(json_text(change, "by")),
             *what = CLEAN(json_text(change, "what"));
  bool error = strcmp(json_text(change, "what"), "error") == 0;
  event_list_time(change, when);
  if (json_int(change, "count") > 1)
    snprintf(count, sizeof count, " (%lld times)", json_int(change, "count"));
  printf("%s  %s%-11s%s  %s%s%s%s%s%s%s\n", when, ctl->color && error ? table_color_code(TABLE_RED) : "", what, ctl->color && error ? "\033[0m" : "",
         service, *service ? "  " : "", text, count, *by ? "  (" : "", by, *by ? ")" : "");
  print_diff(ctl, json_text(change, "diff"));
}

int cmd_changes(struct ctl *ctl) {
  struct buf path = BUF_INIT(1024);
  struct err err;
  json_t *reply;
  buf_add_str(&path, "/api/v1/changes?");
  if (api_add_query(&path, "since", ctl_value(ctl, "since")) < 0 || api_add_query(&path, "project", ctl_value(ctl, "project")) < 0) {
    buf_free(&path);
    return ctl_usage(ctl, "--since or --project is too long");
  }
  int rc = api_call(ctl, "GET", buf_str(&path), NULL, &reply, &err);
  buf_free(&path);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  const json_t *list = json_object_get(reply, "changes");
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else if (!json_array_size(list))
    printf("Nothing has changed.\n");
  else
    json_each(change, list) print_change(ctl, change);
  if (json_flag(reply, "cut"))
    fprintf(stderr, "orcactl: only the first 1000 changes are shown: use --since to narrow the range\n");
  json_decref(reply);
  return CTL_OK;
}
