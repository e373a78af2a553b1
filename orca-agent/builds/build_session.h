/* The session of a build: BuildKit asks here for the Dockerfile, the context, secrets and logins of registries, as it asks `docker build`. It speaks
 * gRPC over a connection that we open to Docker (POST /session), on which we are the server: `moby.filesync.v1.FileSync`, `moby.filesync.v1.Auth`,
 * `moby.buildkit.secrets.v1.Secrets` and the health check that keeps the session alive. If Docker refuses that deprecated route, the same bytes go
 * through session_tunnel.h. Threads: the loop's. */
#ifndef ORCA_AGENT_BUILDS_BUILD_SESSION_H
#define ORCA_AGENT_BUILDS_BUILD_SESSION_H

#include "common/err.h"
#include "common/loop.h"
#include "orca-agent/builds/context_index.h"
#include "proto/node.pb-c.h"

#define BUILD_SESSION_ID_MAX 33

struct build_session;
/* ready: Docker knows the session now, or why is not NULL; it may close the session. build, context: borrowed until the session is closed. */
struct build_session *build_session_open(struct loop *loop, const char *docker_socket, const char *api, const Node__BuildImage *build,
                                         const struct context_index *context, void (*ready)(void *arg, const char *why), void *arg, struct err *err);
const char *build_session_id(const struct build_session *session);
void build_session_close(struct build_session *session); /* takes NULL */

#endif
