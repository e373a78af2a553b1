/* The rule `snat to @nh,192,32` of common/overlay/client_ip.h. The program nft 1.1 refuses a raw payload as an address, so the rule is
 * sent through netlink. Threads: any. */
#ifndef ORCA_AGENT_NETWORK_CLIENT_IP_RULE_H
#define ORCA_AGENT_NETWORK_CLIENT_IP_RULE_H

#include "common/err.h"

/* Inserts the rule at the start of a chain in a table of the family ip. */
int client_ip_rule_insert(const char *table, const char *chain, struct err *err);

#endif
