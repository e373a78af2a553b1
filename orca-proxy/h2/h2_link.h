/* HTTP/2 to instances, without TLS (protocol = "h2c" or "grpc"). A link is a connection to an instance; each of its streams is a `struct upstream`,
 * whose socket takes a request as HTTP/1.1 and gives the answer as HTTP/1.1, with trailers. Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_H2_LINK_H
#define ORCA_PROXY_H2_LINK_H

#include "orca-proxy/conn.h"

#define H2_LINK_STREAMS 100u /* at once, of a link, if the instance takes so many */

/* A new stream, on a link that has room, else on a new one. NULL: *sys_errno. */
struct upstream *h2_call_open(struct worker *w, struct endpoint *e, int *sys_errno);
void h2_call_close(struct worker *w, struct upstream *u); /* for upstream_close() and upstream_keep() */
void h2_link_event(struct worker *w, struct sock *s);
void h2_link_timeout(struct worker *w, struct sock *s);
void h2_link_free(struct sock *s); /* of a closed one, after the round */
void h2_link_close_all(struct worker *w, struct endpoint *e);

/* Of streams, for sock.c. */
ssize_t h2_call_read(struct sock *s, void *data, size_t len);
ssize_t h2_call_write(struct sock *s, const struct iovec *iov, int count);

#endif
