/* queue push, list, rm. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

#define MESSAGE_MAX ((size_t)256 << 10)

/* NAME or PROJECT/NAME as the path of the API. id: of a message, or "". */
static int queue_path(const struct ctl *ctl, const char *id, char out[900], struct err *err) {
  const char *slash = strchr(ctl->argv[0], '/'), *option = ctl_value(ctl, "project"), *name = slash ? slash + 1 : ctl->argv[0];
  char project[100], escaped[200], escaped_project[300] = "", escaped_id[300] = "";
  snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - ctl->argv[0]) : 99, slash ? ctl->argv[0] : option ? option : "");
  if (!*name || http_escape(name, escaped, sizeof escaped) < 0 || http_escape(project, escaped_project, sizeof escaped_project) < 0 ||
      http_escape(id, escaped_id, sizeof escaped_id) < 0)
    return err_set(err, ERR_INVALID, "invalid queue name: %.80s", ctl->argv[0]);
  snprintf(out, 900, "/api/v1/queues/%s%s%s%s%s", escaped, *project ? "?project=" : "", escaped_project,
           !*id       ? ""
           : *project ? "&id="
                      : "?id=",
           escaped_id);
  return 0;
}

static int read_message(struct buf *text, struct err *err) {
  ssize_t n;
  while ((n = buf_read(text, STDIN_FILENO, 65536)) > 0)
    continue;
  return n < 0 ? err_set(err, ERR_TOO_LARGE, "stdin is unreadable or exceeds the limit of %zu KiB", MESSAGE_MAX >> 10) : 0;
}

int cmd_queue_push(struct ctl *ctl) {
  struct buf text = BUF_INIT(MESSAGE_MAX);
  char path[900];
  struct err err;
  json_t *reply = NULL;
  if (queue_path(ctl, "", path, &err) < 0 || (ctl->argc > 1 ? buf_add_str(&text, ctl->argv[1]) : read_message(&text, &err)) < 0) {
    if (buf_failed(&text))
      err_set(&err, ERR_TOO_LARGE, "the message exceeds the limit of %zu KiB", MESSAGE_MAX >> 10);
    buf_free(&text);
    return ctl_fail(ctl, &err);
  }
  json_t *body = json_pack("{s:s}", "body", buf_str(&text));
  int rc = body ? api_call(ctl, "POST", path, body, &reply, &err) : err_set(&err, ERR_INVALID, "the message is not UTF-8 text");
  json_decref(body);
  buf_free(&text);
  if (rc < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    printf("%s/%s: message %s\n", json_text(reply, "project"), json_text(reply, "queue"), json_text(reply, "id"));
  json_decref(reply);
  return CTL_OK;
}

static void row(struct table *t, const json_t *m) {
  bool dead = json_flag(m, "dead");
  /* Messages of schedules and events stand in a queue of the service's own. */
  table_cellf(t, TABLE_PLAIN, "%.80s/%.100s", json_text(m, "project"), json_text(m, *json_text(m, "queue") == '.' ? "trigger" : "queue"));
  table_cell(t, TABLE_PLAIN, json_text(m, "id"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(m, "created")));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(m, "size"));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(m, "attempts"));
  table_cell(t, dead ? TABLE_RED : TABLE_PLAIN, dead ? "dead" : "waiting");
  table_cell(t, TABLE_PLAIN, json_text(m, "error"));
}

static const struct table_form messages = {row, {"QUEUE", "MESSAGE", "AGE", ">SIZE", ">FAILED", "STATE", "ERROR"}, .remark = "ERROR"};

int cmd_queue_list(struct ctl *ctl) {
  const char *project = ctl_value(ctl, "project"), *name = ctl->argc ? ctl->argv[0] : NULL, *slash = name ? strchr(name, '/') : NULL;
  char path[700], in_project[300] = "", queue[300] = "", before[100];
  if (slash) {
    snprintf(before, sizeof before, "%.*s", (int)(slash - name), name);
    project = before;
    name = slash + 1;
  }
  if ((project && http_escape(project, in_project, sizeof in_project) < 0) || (name && http_escape(name, queue, sizeof queue) < 0))
    return ctl_usage(ctl, "invalid queue name");
  snprintf(path, sizeof path, "/api/v1/queues%s%s%s%s%s", project || name ? "?" : "", project ? "project=" : "", in_project,
           name ? project ? "&queue=" : "queue=" : "", queue);
  return view_list(ctl, path, "messages", &messages, "No pending messages.\n");
}

int cmd_queue_rm(struct ctl *ctl) {
  char path[900];
  struct err err;
  json_t *reply;
  if (ctl->argc == 1) {
    int rc = ctl_confirm(ctl, "Delete all messages in this queue?");
    if (rc != CTL_OK)
      return rc;
  }
  if (queue_path(ctl, ctl->argc > 1 ? ctl->argv[1] : "", path, &err) < 0 || api_call(ctl, "DELETE", path, NULL, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  else
    printf("%lld deleted\n", json_int(reply, "removed"));
  json_decref(reply);
  return CTL_OK;
}
