/* Runs one tool with the rights of whoever asks, and gives its answer as text without secrets. Threads: the loop's. */
#ifndef ORCA_APISERVER_TOOL_RUN_H
#define ORCA_APISERVER_TOOL_RUN_H

#include "orca-apiserver/access/redact.h"
#include "orca-apiserver/assistant/tools.h"
#include "orca-apiserver/rest/api.h"

struct tool_run;
/* Called once, never before tool_run_start() returns. text: borrowed. */
typedef void tool_run_fn(void *arg, bool ok, const char *text);

struct tool_run_options {
  struct api *api;
  const struct tool *tool;
  const json_t *arguments;         /* an object, or NULL */
  const struct api_principal *who; /* copied; its permission and projects are checked as for its own requests */
  const struct api_client_address *from;
  struct redactor *redactor; /* borrowed until the end */
  size_t text_max;           /* bytes; of a longer answer the end is left out, of logs the beginning */
};
/* NULL: err, for the one who called the tool. */
struct tool_run *tool_run_start(const struct tool_run_options *options, tool_run_fn *done, void *arg, struct err *err);
void tool_run_free(struct tool_run *run); /* also in `done`; before it, the answer is dropped. Takes NULL */

#endif
