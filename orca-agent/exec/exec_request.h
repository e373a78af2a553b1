/* Checks a StartExec and builds the requests to Docker for it.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_EXEC_EXEC_REQUEST_H
#define ORCA_AGENT_EXEC_EXEC_REQUEST_H

#include <jansson.h>

#include "common/buf.h"
#include "common/err.h"
#include "proto/node.pb-c.h"

#define EXEC_INPUT_MAX ((size_t)64 << 10) /* bytes of one ExecInput */
#define EXEC_ARGS_MAX 256u
#define EXEC_TEXT_MAX ((size_t)128 << 10) /* arguments and environment together */

int exec_request_check(const Node__StartExec *m, struct err *err);
json_t *exec_request_json(const Node__StartExec *m); /* body of POST /containers/ID/exec */
/* the whole HTTP request POST /exec/ID/start. api: "/v1.41" */
void exec_request_start(const char *api, const char *exec_id, bool tty, struct buf *out);
/* The whole HTTP request POST /containers/ID/attach. */
void exec_request_attach(const char *api, const char *container, bool with_stdin, struct buf *out);

#endif
