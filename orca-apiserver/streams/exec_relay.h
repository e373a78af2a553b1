/* One exec session: connects a client's WebSocket with the agent's stream, with flow control in both directions.
 *
 * A slow client pauses the agent's stream, which then stops reading from Docker. Input is forwarded one message at a time; the client's socket isn't
 * read until the agent has accepted the previous one. Meanwhile TCP keepalive detects whether the client is connected. Threads: the loop's. */
#ifndef ORCA_APISERVER_EXEC_RELAY_H
#define ORCA_APISERVER_EXEC_RELAY_H

#include "orca-apiserver/rest/request.h"
#include "proto/node.pb-c.h"

struct exec_relay;

/* Keeps the request; takes start even on failure. NULL: too many sessions. */
struct exec_relay *exec_relay_new(struct api_request *request, const char *project, const char *service, const char *instance, const char *node,
                                  Node__StartExec *start, struct err *err);
/* The same for an attached one-off container, with its task's revision and the store revision of the job record. The session waits until the
 * container has started, and deletes the task when it ends. */
struct exec_relay *exec_relay_attach(struct api_request *request, const Model__Revision *task, uint64_t mod, struct err *err);
/* What the session does, for people: a command's first word only, since its arguments may hold secrets. Borrowed. */
const char *exec_relay_command(const struct exec_relay *relay);
extern const struct api_upgrade_ops exec_relay_ops; /* arg: the relay */

#endif
