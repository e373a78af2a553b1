/* Networks of a cluster on one machine, with `local_dns`. There is no private network, and Docker chooses the subnets. The proxy answers DNS at the
 * address of each network's bridge, whose name says which cluster and network it belongs to. Threads: any. */
#ifndef ORCA_OVERLAY_LOCAL_NETWORK_H
#define ORCA_OVERLAY_LOCAL_NETWORK_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/overlay/overlay.h"

#define LOCAL_BRIDGE_NAME_SIZE 16 /* IFNAMSIZ */

/* What routes call the network in place of an index; never a valid index. name: by spec_network_name(). */
uint32_t local_network_number(const char *name);
void local_bridge_name(const char *cluster_id, uint32_t network, char out[LOCAL_BRIDGE_NAME_SIZE]);
/* All bridges of the cluster, as a pattern of nftables. */
void local_bridge_pattern(const char *cluster_id, char out[LOCAL_BRIDGE_NAME_SIZE]);

struct local_bridge {
  uint32_t network;
  uint32_t address; /* the machine's own on it */
  struct overlay_range subnet;
};
/* Asks the kernel for the cluster's bridges. The caller frees *ret. */
int local_bridges_read(const char *cluster_id, struct local_bridge **ret, size_t *ret_count, struct err *err);

#endif
