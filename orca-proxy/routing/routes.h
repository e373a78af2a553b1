/* The set of routes received from the apiserver: applies full tables and changes, and returns a sorted list. Also converts it to and from the file
 * format. Threads: one. No I/O: the caller reads and writes the file. */
#ifndef ORCA_PROXY_ROUTES_H
#define ORCA_PROXY_ROUTES_H

#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "proto/node.pb-c.h"

#define ROUTES_FILE_MAX ((size_t)64 << 20)

struct routes;
struct routes *routes_new(void);
void routes_free(struct routes *r);

/* Applies a full table, or a change to an existing one. On failure the routes stay as they were. */
int routes_apply(struct routes *r, const Node__RouteTable *table, struct err *err);

bool routes_reshaped(const struct routes *r); /* the last routes_apply() changed more than the endpoints of known routes */
uint64_t routes_version(const struct routes *r);
size_t routes_count(const struct routes *r);
const Node__Route *const *routes_list(const struct routes *r); /* by PROJECT/NAME; borrowed until the next change */
size_t routes_trusted(const struct routes *r, char *const **ret);
uint16_t routes_http_port(const struct routes *r);                   /* 0: not set */
uint16_t routes_https_port(const struct routes *r);                  /* 0: not set */
bool routes_traces(const struct routes *r);                          /* spans of requests are wanted */
size_t routes_api_listen(const struct routes *r, char *const **ret); /* [api] listen, where it is not loopback */
const char *routes_api_domain(const struct routes *r);               /* "orca.example.com", served by the API; "": none */
const char *routes_fallback(const struct routes *r);                 /* [proxy] fallback; "" */
const Node__Overlay *routes_overlay(const struct routes *r);         /* the private network; NULL: none */
const char *routes_log_level(const struct routes *r);                /* "": not set */

/* "orca routes 1\n", CRC32C and length of the packed full RouteTable (little-endian, 4 bytes each), the table. */
int routes_to_file(const struct routes *r, struct buf *file, struct err *err);
/* Parses the output of routes_to_file() as a full table; the caller frees it with node__route_table__free_unpacked(). ERR_CORRUPT when it is
 * damaged. */
Node__RouteTable *routes_from_file(const uint8_t *data, size_t len, struct err *err);

#endif
