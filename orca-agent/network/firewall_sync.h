/* Keeps the private network's tables (firewall.h), and its rules in other programs' chains (host_chains.h), in the kernel.
 *
 *   step            runs nft to                              then
 *   CHECK           list everything at once                  idle if nothing has changed, else COMPARE_TABLES
 *   COMPARE_TABLES  list orca's tables                       FIND_CHAINS if they are unchanged, else LOAD
 *   LOAD            replace orca's tables                    LIST_TABLES, after NO_CLIENT_IP if that rule cannot be inserted
 *   NO_CLIENT_IP    empty the chain for client IP addresses  LIST_TABLES
 *   LIST_TABLES     learn how nft prints the new tables      FIND_CHAINS
 *   FIND_CHAINS     list the names of all chains             LIST_CHAINS
 *   LIST_CHAINS     list the chains that need rules          INSERT if a rule is missing, else idle
 *   INSERT          add the missing rules                    idle
 *
 * Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_FIREWALL_SYNC_H
#define ORCA_AGENT_NETWORK_FIREWALL_SYNC_H

#include "orca-agent/context.h"
#include "orca-agent/network/network_plan.h"

struct firewall_sync;

/* Calls `idle` whenever the last step has ended. */
struct firewall_sync *firewall_sync_new(struct agent_context *agent, void (*idle)(void *arg), void *arg);
void firewall_sync_free(struct firewall_sync *sync); /* the rules stay */

/* Returns 1 when the kernel has the plan's rules, and 0 while they are being loaded: call it again from `idle`. Returns -1 once after a failed
 * attempt, and the next call retries. */
int firewall_sync_ensure(struct firewall_sync *sync, const struct network_plan *plan, bool api_is_open, struct err *err);
/* Starts to compare the kernel's rules with the loaded ones, and to repair them. Returns false if other steps are still running. */
bool firewall_sync_check(struct firewall_sync *sync);
/* Loads the tables again at once if they have been deleted, because networks reach each other without them. */
void firewall_sync_restore(struct firewall_sync *sync);
/* Returns whether the kernel has a table of this cluster, also one that an earlier process has loaded. */
bool firewall_sync_has_table(const struct firewall_sync *sync);

#endif
