/* The rules of [service.proxy], made ready for the data path: immutable, a part of the route table. NULL for a service without rules, which costs
 * nothing then. Threads: any may read. */
#ifndef ORCA_PROXY_RULES_H
#define ORCA_PROXY_RULES_H

#include <stdbool.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdint.h>

#include "common/cidr.h"
#include "orca-proxy/http/head.h"
#include "orca-proxy/routing/breaker.h"
#include "orca-proxy/routing/path_rule.h"
#include "orca-proxy/routing/rate.h"
#include "proto/model.pb-c.h"

union table_addr {
  struct sockaddr sa;
  struct sockaddr_in in;
  struct sockaddr_in6 in6;
};

struct rules {
  Model__ProxyRules *from; /* owned; the texts below are parts of it */
  struct cidr *allow;
  unsigned allow_count;
  struct path_rule *redirects, *rewrites;
  unsigned redirect_count, rewrite_count;
  struct rate_limit rate;
  struct breaker_rule breaker;
  char *fields; /* of `headers`, each with its CR LF */
  size_t fields_len;
  char *cookie; /* name of the sticky cookie; NULL: not sticky */
  uint64_t max_header;
  bool team;                  /* auth = "team" */
  const char *forward_auth;   /* the service's own URL; NULL: none */
  union table_addr auth_addr; /* of forward_auth; family 0: it is not known */
  uint32_t queue_size;
  int64_t queue_ms;
};

/* service: "shop/api". *ret is NULL when there are no rules. -1: out of memory. */
int rules_new(const Model__ProxyRules *from, const char *service, struct rules **ret);
void rules_free(struct rules *r); /* accepts NULL */

/* The page for this status; empty: none. */
struct span rules_page(const struct rules *r, unsigned status);

/* Writes the fields that an answer gets besides the instance's own, and marks those of h that they replace, so that they are not forwarded. https:
 * the client's connection. Returns the length, at most cap. */
bool rules_drop_field(struct head *h, const char *name); /* it is not forwarded; false: there is none */
size_t rules_answer_fields(const struct rules *r, struct head *h, bool https, char *out, size_t cap);

/* The client's address: that of the connection, or what trusted proxies say of it. */
void rules_client_address(const struct head *h, const struct cidr *trusted, unsigned trusted_count, const uint8_t peer[16], uint8_t out[16]);

#endif
