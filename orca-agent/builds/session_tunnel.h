/* Carries the bytes of a build session through BuildKit's gRPC stream moby.buildkit.v1.Control/Session, for engines without POST /session. Docker
 * serves gRPC on its socket as HTTP/2 with prior knowledge. Threads: one owner. No I/O. */
#ifndef ORCA_AGENT_BUILDS_SESSION_TUNNEL_H
#define ORCA_AGENT_BUILDS_SESSION_TUNNEL_H

#include "common/buf.h"

struct session_tunnel;
/* methods: the gRPC methods that the session serves; the last one is NULL. */
struct session_tunnel *session_tunnel_new(const char *id, const char *const *methods);
void session_tunnel_free(struct session_tunnel *tunnel); /* accepts NULL */

/* Takes bytes from Docker, and appends those of the session to `plain`. -1: they are malformed, or the stream has ended. */
int session_tunnel_receive(struct session_tunnel *tunnel, const uint8_t *data, size_t len, struct buf *plain);
/* Appends bytes for Docker to `wire` until it has `enough`, and consumes as much of `plain` as flow control allows. */
int session_tunnel_send(struct session_tunnel *tunnel, struct buf *plain, struct buf *wire, size_t enough);

/* Moves the content of the complete gRPC messages in `framed`, each a BytesMessage, to `plain`. -1: one is malformed. */
int session_tunnel_unwrap(struct buf *framed, struct buf *plain);

#endif
