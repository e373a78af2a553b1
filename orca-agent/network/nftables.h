/* Reads and replaces nftables rules by the program `nft`, which needs CAP_NET_ADMIN. Each call waits for it: some milliseconds, two seconds at most.
 * Several in a row can take longer on a busy node than masters wait for a heartbeat, so each first sends those of `bus`, unless that is NULL.
 * Threads: that of the bus. */
#ifndef ORCA_AGENT_NETWORK_NFTABLES_H
#define ORCA_AGENT_NETWORK_NFTABLES_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

struct bus;

/* Runs commands as one transaction: all of them take effect at once, or none does. */
int nftables_run(struct bus *bus, const char *commands, struct err *err);
/* Writes the rules of a table or chain ("table ip NAME", "chain ip TABLE NAME") to an empty buffer, as text without counters. Returns 1, or 0 when it
 * does not exist. */
int nftables_list(struct bus *bus, const char *what, struct buf *rules, struct err *err);
/* Runs commands that list something, and appends what they print, without counters. */
int nftables_read(struct bus *bus, const char *commands, struct buf *listed, struct err *err);
/* Returns whether the kernel says that a table of the family ip, or its chain, does not exist. Starts no program, and takes microseconds. */
bool nftables_lacks_chain(const char *table, const char *chain);

#endif
