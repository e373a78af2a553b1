/* One connection of a client: reads requests, answers each by a call of the module. Threads: one at a time. */
#ifndef ORCA_WASM_CONNECTION_H
#define ORCA_WASM_CONNECTION_H

#include <stdbool.h>

#include "orca-agent/helpers/wasm/cgi.h"
#include "orca-agent/helpers/wasm/module.h"

struct connection;
/* Takes fd, which does not block. trigger: its requests come from orca, not from clients. NULL: no memory, fd is closed. */
struct connection *connection_new(int fd, bool trigger);
void connection_free(struct connection *c);
int connection_fd(const struct connection *c);

enum connection_state { CONNECTION_READS, CONNECTION_WRITES, CONNECTION_ENDED };
/* Goes on until the socket would block, and returns what it waits for then. env: the process's own environment. */
enum connection_state connection_run(struct connection *c, struct wasm_module *module, const struct cgi_env *env, bool last);

#endif
