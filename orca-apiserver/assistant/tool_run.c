#include "orca-apiserver/assistant/tool_run.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/rest/own_request.h"

#define ANSWER_MAX ((size_t)4 << 20) /* before it is cut */

struct tool_run {
  struct tool_run_options options;
  struct own_request *request;
  tool_run_fn *done;
  void *arg;
};

/* Cuts where a character begins. */
static void cut(struct buf *text, size_t max, bool keep_end) {
  size_t at = keep_end ? text->len - max : max;
  while (at && at < text->len && (text->data[at] & 0xc0) == 0x80)
    at--;
  if (keep_end) {
    buf_consume(text, at);
    return;
  }
  text->len = at;
  buf_add_str(text, "\n(Output truncated: request less data at a time.)");
}

static void on_answer(void *arg, int status, const json_t *answer) {
  struct tool_run *run = arg;
  const size_t max = run->options.text_max;
  bool is_log = strcmp(run->options.tool->name, "logs") == 0;
  struct buf text = BUF_INIT(2 * ANSWER_MAX);
  size_t len;
  const char *all = own_request_text(run->request, &len);
  (void)answer;
  if (len > ANSWER_MAX) {
    all += is_log ? len - ANSWER_MAX : 0;
    len = ANSWER_MAX;
  }
  redact(run->options.redactor, all, len, &text);
  if (text.len > max)
    cut(&text, max, is_log);
  for (size_t i = 0; i < text.len; i++)
    text.data[i] = text.data[i] ? text.data[i] : ' ';
  pb_make_utf8((char *)(uintptr_t)buf_str(&text));
  if (buf_failed(&text))
    run->done(run->arg, false, "not enough memory for the response");
  else
    run->done(run->arg, status < 400, !text.len && is_log ? "(no output)" : buf_str(&text));
  buf_free(&text);
}

struct tool_run *tool_run_start(const struct tool_run_options *options, tool_run_fn *done, void *arg, struct err *err) {
  struct tool_request request = {0};
  if (!tool_is_allowed(options->tool, options->who)) {
    err_set(err, ERR_DENIED, "token %s may not use %s", options->who->name, options->tool->name);
    return NULL;
  }
  if (tool_request_make(options->tool, options->arguments, &request, err) < 0)
    return NULL;
  struct tool_run *run = xcalloc(1, sizeof *run);
  *run = (struct tool_run){.options = *options, .done = done, .arg = arg};
  run->request = own_request_new(options->api, options->who, options->tool->method, request.path, json_incref(request.body),
                                 (const char *const *)request.query, on_answer, run, err);
  if (run->request) {
    struct api_request *r = own_request_of(run->request);
    memcpy(r->audit.reason, request.reason, sizeof request.reason);
    r->from = *options->from;
  } else {
    free(run);
    run = NULL;
  }
  tool_request_free(&request);
  return run;
}

void tool_run_free(struct tool_run *run) {
  if (!run)
    return;
  own_request_free(run->request);
  free(run);
}
