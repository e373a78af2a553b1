/* One GET over TLS, of whose answer only the status is read. Any certificate is accepted.
 *
 * OpenSSL is loaded for the first such probe: on nodes without one it would only cost memory. The container is not trusted, and the caller ends what
 * takes too long. Threads: the loop's. */
#ifndef ORCA_KEEPER_HTTPS_STATUS_H
#define ORCA_KEEPER_HTTPS_STATUS_H

#include "common/err.h"
#include "common/loop.h"
#include "common/socket_address.h"

struct https_status;

/* status 0: there was no answer, and `why` says so; borrowed. Call https_status_free() afterwards. */
typedef void https_status_done(void *arg, int status, const char *why);

struct https_status_request {
  const union socket_address *to;
  const char *host; /* for the Host header, and for SNI if it is a name */
  const char *path;
  const char *const *headers; /* "Name: value", NULL-terminated */
};
/* Copies the request. Never calls done before it returns. NULL: *err. */
struct https_status *https_status_start(struct loop *loop, const struct https_status_request *request, https_status_done *done, void *arg,
                                        struct err *err);
void https_status_free(struct https_status *h); /* accepts NULL; ends what has not ended */

#endif
