/* The rule `snat to @nh,192,32` of common/overlay/client_ip.h. The program nft 1.1 refuses a raw payload as an address, so the rule is
 * sent through netlink.
 *
 * The output of `nft list ruleset` must stay loadable, because hosts boot with it. The rule is therefore encoded so that nft lists it as
 * `snat to ip saddr`, which changes no address when it is loaded. Threads: any. */
#ifndef ORCA_AGENT_NETWORK_CLIENT_IP_RULE_H
#define ORCA_AGENT_NETWORK_CLIENT_IP_RULE_H

#include <stdbool.h>

#include "common/err.h"

/* Inserts the rule at the start of a chain in a table of the family ip. */
int client_ip_rule_insert(const char *table, const char *chain, struct err *err);
/* Also true if the chain has only the copy from a saved ruleset. False if the kernel cannot be queried. */
bool client_ip_rule_is_missing(const char *table, const char *chain);

#endif
