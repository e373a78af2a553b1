/* Checks before the first order of a name: whether the certificate authority would reach this cluster under that name. A wrong finding holds the
 * order back, since a failed validation counts against the authority's limits. What can't be found out from here is only a warning.
 * Threads: pure functions. */
#ifndef ORCA_ACME_PREFLIGHT_H
#define ORCA_ACME_PREFLIGHT_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

#include "orca-apiserver/helpers/acme/dns_answer.h"

enum preflight_answer {
  PREFLIGHT_TOKEN,      /* it answered with the token that the proxies have */
  PREFLIGHT_OTHER,      /* another answer: another server */
  PREFLIGHT_REDIRECT,   /* to another address */
  PREFLIGHT_CLOSED,     /* no connection */
  PREFLIGHT_UNREACHABLE /* of this machine or its network alone: nobody else reaches it, and it was not asked */
};

struct preflight_address {
  char text[INET6_ADDRSTRLEN];
  bool of_node, of_proxy; /* a node's; in [proxy] trusted_proxies */
  enum preflight_answer answer;
};

struct preflight_facts {
  const char *name;
  unsigned port, proxy_port; /* what the authority asks; what the cluster's proxies listen on */
  bool by_dns;               /* dns-01: no address is needed */
  bool dns_failed;           /* the DNS server did not answer */
  const struct preflight_address *addresses;
  size_t address_count;
  enum { PREFLIGHT_CAA_ALLOWS, PREFLIGHT_CAA_REFUSES, PREFLIGHT_CAA_UNKNOWN } caa;
  const char *caa_name, *authority; /* where the CAA record is; how it would name the authority */
};

enum preflight_level { PREFLIGHT_WELL, PREFLIGHT_WARNING, PREFLIGHT_WRONG };
struct preflight_finding {
  enum preflight_level level;
  char check[16]; /* dns, port or caa */
  char text[500]; /* with what to change */
};
#define PREFLIGHT_FINDINGS_MAX 16u

/* Returns the number of findings. */
size_t preflight_judge(const struct preflight_facts *facts, struct preflight_finding findings[PREFLIGHT_FINDINGS_MAX]);

/* Whether a name's CAA records (RFC 8659) allow an authority that calls itself by one of these names; without records: yes. */
bool preflight_caa_allows(const struct dns_caa *records, size_t count, bool wildcard, const char *const *authorities, size_t authority_count);

#endif
