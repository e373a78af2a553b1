/* orcactl logs --summarize: by the assistant, or else the most frequent lines. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/assistant/ask.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define GROUPS_MAX 500
#define SHOWN 15
#define FORM_MAX 200

struct group {
  char form[FORM_MAX]; /* the line without numbers */
  char first[300];
  unsigned count;
};
struct summary {
  struct group *groups;
  size_t count;
  unsigned lines;
};

/* Lines that differ only in numbers, times and ids are alike. */
static void form_of(const char *line, char out[FORM_MAX]) {
  size_t n = 0;
  for (const char *at = line; *at && n + 1 < FORM_MAX;) {
    size_t hex = strspn(at, "0123456789abcdefABCDEF.:-"), digits = 0;
    for (size_t i = 0; i < hex; i++)
      digits += isdigit((unsigned char)at[i]) != 0;
    if (digits && (digits == hex || hex >= 4)) {
      out[n++] = '#';
      at += hex;
    } else {
      out[n++] = *at++;
    }
  }
  out[n] = 0;
}

static bool on_event(void *arg, const char *event, const char *data) {
  struct summary *s = arg;
  char form[FORM_MAX];
  size_t i = 0;
  if (strcmp(event, "log") != 0)
    return true;
  json_t *line = json_loads(data, 0, NULL);
  form_of(json_text(line, "text"), form);
  while (i < s->count && strcmp(s->groups[i].form, form) != 0)
    i++;
  if (i == s->count && s->count < GROUPS_MAX) {
    snprintf(s->groups[s->count].form, FORM_MAX, "%s", form);
    snprintf(s->groups[s->count++].first, sizeof s->groups->first, "%s", json_text(line, "text"));
  }
  if (i < s->count)
    s->groups[i].count++;
  s->lines++;
  json_decref(line);
  return true;
}

static int by_count(const void *a, const void *b) {
  const struct group *x = a, *y = b;
  return (x->count < y->count) - (x->count > y->count);
}

static int count_lines(struct ctl *ctl, const char *name) {
  struct summary s = {.groups = xcalloc(GROUPS_MAX, sizeof *s.groups)};
  char path[512], last_id[64] = "";
  struct err err;
  int rc = api_service_path(name, "/logs", "events=true&tail=2000", path, &err);
  if (rc == 0)
    rc = api_stream(ctl, "GET", path, NULL, last_id, on_event, &s, &err);
  if (rc == 0) {
    qsort(s.groups, s.count, sizeof *s.groups, by_count);
    printf("%u lines, %zu%s patterns:\n", s.lines, s.count, s.count == GROUPS_MAX ? " or more" : "");
    for (size_t i = 0; i < s.count && i < SHOWN; i++)
      view_say(stdout, "%6u  %s", s.groups[i].count, s.groups[i].first);
  }
  free(s.groups);
  return rc == 0 ? CTL_OK : ctl_fail(ctl, &err);
}

int cmd_logs_summarize(struct ctl *ctl) {
  const char *name = ctl->argv[0], *since = ctl_value(ctl, "since");
  char question[700];
  struct err err;
  snprintf(
      question, sizeof question,
      "Read the logs of %.200s%s%.100s and summarize them in a few lines: what the program does, which errors and warnings there are, how often and "
      "since when.",
      name, since ? " since " : "", since ? since : "");
  json_t *end = ask_assistant(ctl, "/api/v1/ask", question, &err);
  int rc = !end ? ctl_fail(ctl, &err) : json_is_false(json_object_get(end, "assistant")) ? count_lines(ctl, name) : CTL_OK;
  if (end && ctl->output == CTL_JSON)
    ctl_print_json(ctl, end);
  json_decref(end);
  return rc;
}
