#include "orcactl/assistant/ask.h"

#include <stdio.h>
#include <string.h>

#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

struct reader {
  struct ctl *ctl;
  json_t *last, *lookups;
  bool in_line; /* the last text had no line break at its end */
};

static void end_line(struct reader *r) {
  if (r->in_line)
    putchar('\n');
  r->in_line = false;
  fflush(stdout);
}

static void print_lookup(struct reader *r, const json_t *data) {
  struct buf line = BUF_INIT(4096);
  const char *key;
  json_t *value;
  end_line(r);
  json_object_foreach(json_object_get(data, "arguments"), key, value) {
    if (json_is_string(value))
      buf_printf(&line, " %s=%.200s", key, json_string_value(value));
    else if (json_is_integer(value))
      buf_printf(&line, " %s=%lld", key, (long long)json_integer_value(value));
  }
  view_say(stderr, "  calling %s%s", json_text(data, "tool"), buf_str(&line));
  buf_free(&line);
}

static void print_text(struct reader *r, const char *text) {
  struct buf clean = BUF_INIT((size_t)4 << 20);
  text_clean_lines(text, &clean);
  fputs(buf_str(&clean), stdout);
  fflush(stdout);
  if (clean.len)
    r->in_line = buf_str(&clean)[clean.len - 1] != '\n';
  buf_free(&clean);
}

static bool on_event(void *arg, const char *event, const char *text) {
  struct reader *r = arg;
  json_t *data = json_loads(text, 0, NULL);
  bool quiet = r->ctl->output == CTL_JSON;
  if (strcmp(event, "lookup") == 0) {
    json_array_append(r->lookups, data);
    if (!quiet)
      print_lookup(r, data);
  } else if (strcmp(event, "text") == 0) {
    if (!quiet)
      print_text(r, json_text(data, "text"));
  } else if (strcmp(event, "correction") == 0) {
    if (!quiet)
      view_say(stderr, "  correcting: %.300s", json_text(data, "error"));
  } else {
    json_decref(r->last);
    r->last = json_incref(data);
  }
  json_decref(data);
  return true;
}

json_t *ask_assistant(struct ctl *ctl, const char *path, const char *question, struct err *err) {
  struct reader r = {.ctl = ctl, .lookups = json_array()};
  char last_id[64] = "";
  json_t *body = json_pack("{s:s}", "question", question);
  int rc = body ? api_stream(ctl, "POST", path, body, last_id, on_event, &r, err) : err_set(err, ERR_INVALID, "the question is not valid UTF-8");
  json_decref(body);
  end_line(&r);
  if (rc == 0 && !json_is_object(r.last))
    rc = err_set(err, ERR_UNAVAILABLE, "the response was truncated");
  else if (rc == 0 && *json_text(r.last, "error"))
    rc = err_set(err, ERR_UNAVAILABLE, "%s", json_text(r.last, "error"));
  if (rc == 0 && json_array_size(r.lookups))
    json_object_set(r.last, "lookups", r.lookups);
  json_decref(r.lookups);
  if (rc == 0)
    return r.last;
  json_decref(r.last);
  return NULL;
}
