/* Detects external changes to an nftables table without running nft. The expected counts come from the commands that define the table, so a change
 * cannot go unnoticed because it coincides with an update. Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_TABLE_SUMMARY_H
#define ORCA_AGENT_NETWORK_TABLE_SUMMARY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct table_summary {
  size_t rules;
  size_t elements;   /* of the table's only named set or map */
  uint32_t checksum; /* of the rules as the kernel reports them; 0: unknown */
};

/* Returns the summary of the table that `commands` create, without a checksum. Each rule is an `add rule` line, or a line with four spaces of
 * indentation in a chain. Each element is an `add element` line. */
struct table_summary table_summary_of(const char *commands);
/* Compares the checksums only if `expected` has one. */
bool table_summary_matches(const struct table_summary *expected, const struct table_summary *found);

#endif
