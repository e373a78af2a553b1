/* The route table as the workers read it: immutable, built whole, one block of plain arrays and hashes.
 *
 * Lookup: the host exactly, else the longest "*." above it; then, among that one's paths, the longest. Patterns: "/api/x" is that path only; "/api/"
 * and a star is "/api" and all below it; "/api" and a star is every path that begins so. An exact path goes before a prefix of the same length. When
 * two services have the same host and pattern, the one whose PROJECT/NAME is first in byte order gets the requests. Cost: one probe of a hash a path
 * segment, whatever the number of routes. Ownership: the caller of table_build() frees it when no worker uses it any more. Threads: any may read. */
#ifndef ORCA_PROXY_TABLE_H
#define ORCA_PROXY_TABLE_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "common/cidr.h"
#include "orca-proxy/http/head.h"
#include "orca-proxy/routing/rules.h"
#include "proto/node.pb-c.h"

/* The endpoint of the API: family AF_UNIX, and the path is worker_shared.api_socket. */
#define TABLE_API_ADDRESS "unix"

#define TABLE_FALLBACK ".fallback" /* its project */
/* Whether the workers need the route; others are for DNS only. */
static inline bool table_serves(const Node__Route *r) {
  return r->n_domains || r->has_node_port || r->n_node_ports;
}
bool table_parse_addr(const char *text, uint32_t port, union table_addr *addr);

struct table_endpoint {
  uint32_t slot;        /* small number of the endpoint, constant until it has drained */
  uint64_t incarnation; /* distinguishes successive endpoints with the same slot */
  uint32_t service;     /* its id */
  union table_addr addr;
  const char *instance; /* "shop/api.3" */
  bool h2, tls;         /* it speaks HTTP/2; HTTPS */
  uint64_t sticky;      /* hash of the instance, for cookies */
  uint64_t revision;
  uint32_t revision_id; /* for the counters of a watched service's revision; UINT32_MAX: not counted */
};

struct table_service {
  uint32_t id;      /* small number of PROJECT/NAME, constant while the process runs */
  const char *name; /* "shop/api" */
  bool strip_prefix;
  bool h2; /* its instances speak HTTP/2 */
  Model__RequestLog request_log;
  bool stays_http;                         /* plain HTTP is not redirected to HTTPS */
  uint64_t timeout_ms, max_body;           /* max_body 0: no limit */
  uint64_t grpc_timeout_ms, grpc_max_body; /* for gRPC calls, which may be streams: no limits but those that are written */
  int64_t restart_wait_ms;
  uint32_t first, count; /* endpoints */
  uint32_t canaries;     /* the last ones of them, which get canary_weight percent of the requests together */
  uint32_t canary_weight;
  uint32_t unready; /* while count is 0: endpoints from `first` on that only node ports use */
  bool preserve_client_ip;
  bool watched;             /* its counters are reported every second */
  bool wake;                /* without endpoints, requests wait for the first one */
  bool replacing;           /* likewise, for a while: its last instance has left for a successor */
  bool stop_first;          /* a successor waits for the end of an instance that drains */
  bool by_role;             /* its endpoints hold a role: connections to one that leaves are ended */
  struct rules *rules;      /* NULL: none */
  uint16_t overload_status; /* for requests beyond what the instances can work on; 0: they get all */
  const char *unreachable;  /* for table_is_unreachable(): names, each with its NUL, then an empty one; NULL: none */
};

/* The service with one of the proxy's own ports among its `node_ports`. */
struct table_default {
  uint32_t service; /* its id */
  uint16_t port;    /* of its instances; 0: there is no such service */
};

struct table {
  uint64_t version; /* the apiserver's */
  uint64_t seq;     /* number of the table within this process */
  const struct table_service *services;
  size_t service_count;
  bool watched;  /* some service is */
  bool forwards; /* some service forwards its request log */
  bool asks;     /* some service has forward_auth, whose address depends on other routes */
  const struct table_endpoint *endpoints;
  size_t endpoint_count;
  const struct table_service *api;      /* the service for all requests of FRONT_API, whatever their host, and of its own domain; NULL: none */
  const struct table_service *fallback; /* for names that no service has; NULL: none */
  struct table_default http_default;    /* for those over plain HTTP; it goes before `fallback` */
  struct table_default tls_default;     /* for TLS connections to such names, which it gets unopened */
  const struct cidr *trusted;
  unsigned trusted_count;
  struct table_index *index;
};

/* Functions that return numbers which stay the same across tables. The revisions of watched services have some, too: "shop/api@12". */
#define TABLE_REVISION_MARK "@"
struct table_ids {
  uint32_t (*service)(void *arg, const char *name);
  uint32_t (*slot)(void *arg, const char *instance, const char *address, uint32_t port, uint64_t *incarnation);
  void *arg;
  /* Where a host of forward_auth is: a service's name, as its own project knows it. false: unknown. */
  bool (*address)(void *arg, const char *project, const char *host, uint32_t port, union table_addr *ret);
  void (*keep)(void *arg, uint32_t slot); /* it is in the next table, too */
};

#define TABLE_TIMEOUT_MS UINT64_C(60000)
#define TABLE_GRPC_TIMEOUT_MS UINT64_C(3600000) /* as for any stream without a byte */
#define TABLE_RESTART_WAIT_MS UINT64_C(30000)
#define TABLE_MAX_BODY (UINT64_C(100) << 20)

/* routes: sorted by PROJECT/NAME. One without a project is the API itself: it comes first, and no other gets its domain. Invalid addresses and
 * domains are skipped and counted in *skipped. Returns NULL when memory runs out. */
struct table *table_build(const Node__Route *const *routes, size_t count, char *const *trusted, size_t trusted_count, const struct table_ids *ids,
                          unsigned *skipped);
/* A table with other endpoints for some services, which shares all else with the old one: the cost does not grow with the number of paths. NULL:
 * build a whole one. routes: those that have changed, in nothing that table_build() puts into the index (see routes_apply()). */
struct table *table_change(const struct table *old, Node__Route *const *routes, size_t count, const struct table_ids *ids, unsigned *skipped);
void table_free(struct table *t);

struct table_match {
  const struct table_service *service; /* NULL: no route */
  size_t prefix_len;                   /* length of the prefix that strip_prefix removes */
  bool host_known;
};
struct table_match table_lookup(const struct table *t, const char *host, size_t host_len, struct span path);

/* Finds a service by id, for a retry after the table has changed. NULL when it was removed. */
const struct table_service *table_service(const struct table *t, uint32_t id);
/* Whether an instance that is no endpoint of the service is on a node that does not answer. */
bool table_is_unreachable(const struct table_service *s, const char *instance);

#endif
