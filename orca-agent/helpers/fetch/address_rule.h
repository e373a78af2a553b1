/* Where a download may connect. A project chooses the URL, and the node's own network reaches more than the project's containers do. Threads: pure
 * functions. */
#ifndef ORCA_FETCH_ADDRESS_RULE_H
#define ORCA_FETCH_ADDRESS_RULE_H

#include "common/cidr.h"

#define ADDRESS_RULE_MAX 8

struct address_rule {
  struct cidr ranges[ADDRESS_RULE_MAX]; /* of the cluster's containers */
  uint16_t ports[ADDRESS_RULE_MAX];     /* of the daemons, at any address: a node can't know all that lead to the others */
  unsigned range_count, port_count;
};

/* words: ranges and ports, with spaces between. false: one is neither, or there are too many. */
bool address_rule_parse(const char *words, struct address_rule *ret);
/* NULL: it may be connected to; else what it is, such as "a loopback address". */
const char *address_rule_refuses(const struct address_rule *rule, const struct sockaddr *address);

#endif
