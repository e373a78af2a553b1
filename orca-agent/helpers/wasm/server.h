/* Serves HTTP/1.1: each request is a call of the module.
 *
 * All threads wait for the same connections, and the one that a request wakes runs the module and answers, so that no request passes from thread to
 * thread. Requests and answers are held in memory whole. */
#ifndef ORCA_WASM_SERVER_H
#define ORCA_WASM_SERVER_H

#include <stdint.h>

#include "common/err.h"
#include "orca-agent/helpers/wasm/module.h"

#define SERVER_BODY_MAX ((size_t)64 << 20) /* bytes of a request's body; more: 413 */

struct server_options {
  const char *address;   /* numeric */
  uint16_t port;         /* of requests. 0: none */
  uint16_t trigger_port; /* of triggers: see trigger.h. 0: none */
  uint32_t threads;
};

/* Serves until SIGTERM or SIGINT, then finishes the calls that run. Blocks both signals. */
int server_run(struct wasm_module *module, const struct server_options *options, struct err *err);

#endif
