/* The HTTP server: libmicrohttpd, run by the event loop without threads of its own.
 *
 * Request heads are limited by the connection's memory (32 KiB), bodies by API_BODY_MAX. A request that is answered later, and a stream without data,
 * are suspended. Threads: the loop's. */
#ifndef ORCA_APISERVER_HTTP_H
#define ORCA_APISERVER_HTTP_H

#include <stdint.h>
#include <sys/socket.h>

#include "common/err.h"

struct api;
struct api_http;

/* address: "127.0.0.1". Port 0 picks one. */
struct api_http *api_http_open(struct api *api, const char *address, uint16_t port, struct err *err);
void api_http_accepted(void *http, int fd, const struct sockaddr *from, socklen_t len); /* adds a connection of another listener; takes fd */
void api_http_close(struct api_http *http);                                             /* closes all connections; takes NULL */

#endif
