/* The nftables rules of [service.egress]: what some containers of this node may reach.
 *
 * Their interfaces have MAC addresses that begin alike, so that a container is limited from its first packet on, before its address is known here.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_EGRESS_RULES_H
#define ORCA_AGENT_NETWORK_EGRESS_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/overlay/overlay.h"

#define EGRESS_MAC_SIZE 18
#define EGRESS_TABLE_SIZE 24
#define EGRESS_CHAIN "forward" /* every version of the table has it */

struct egress_target {
  struct overlay_range range;
  uint32_t port; /* 0: all */
};
struct egress_container {
  uint32_t address;
  const char *bridge;                   /* the device of its network on this node; NULL: not known yet */
  const struct overlay_range *networks; /* the subnets that it reaches on each node: without the bits that say which */
  size_t network_count;
  uint32_t node_bits;
  const struct egress_target *targets;
  size_t target_count;
  size_t denied_count; /* the first targets are denied, the others allowed */
  bool incomplete;     /* a denied hostname has not been looked up, so no target is allowed yet */
};

/* The MAC address of an instance's container. */
void egress_mac(const char *cluster_id, const char *instance, char out[EGRESS_MAC_SIZE]);
/* "orca-CLUSTER8-out" */
void egress_table(const char *cluster_id, char out[EGRESS_TABLE_SIZE]);
/* Appends the commands that replace the table in one transaction. */
void egress_write(const char *cluster_id, const struct egress_container *list, size_t count, struct buf *to);

#endif
