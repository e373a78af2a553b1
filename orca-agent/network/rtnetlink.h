/* Reads and changes links, addresses, routes and neighbours of this machine, by rtnetlink. Changes need CAP_NET_ADMIN.
 * Each call waits for the kernel's answer, which takes microseconds. Threads: one at a time for each struct. */
#ifndef ORCA_AGENT_NETWORK_RTNETLINK_H
#define ORCA_AGENT_NETWORK_RTNETLINK_H

#include "common/err.h"
#include "orca-agent/network/kernel_state.h"

struct rtnetlink;

struct rtnetlink *rtnetlink_open(struct err *err);
void rtnetlink_close(struct rtnetlink *nl); /* takes NULL */

/* v6: how the private network's IPv6 addresses begin. Without it, IPv6 is left alone. */
void rtnetlink_use_v6(struct rtnetlink *nl, const uint8_t v6[NETWORK_V6_START]);
/* Fills *ret, an empty or earlier state, anew. */
int rtnetlink_read(struct rtnetlink *nl, struct kernel_state *ret, struct err *err);
void kernel_state_fini(struct kernel_state *state);

/* Creates a VXLAN device, or without is_vxlan a bridge, that is up, and sets link->index. */
int rtnetlink_create_link(struct rtnetlink *nl, struct kernel_link *link, struct err *err);
int rtnetlink_set_master(struct rtnetlink *nl, int index, int bridge, struct err *err);
int rtnetlink_set_hairpin(struct rtnetlink *nl, int index, struct err *err);
/* It is down and has no configuration. sys_errno EOPNOTSUPP: the kernel has no WireGuard. */
int rtnetlink_create_wireguard(struct rtnetlink *nl, const char *name, struct err *err);
int rtnetlink_change_link(struct rtnetlink *nl, const struct kernel_link *link, struct err *err); /* its MTU, and up */
int rtnetlink_remove_link(struct rtnetlink *nl, const char *name, struct err *err);

/* source: of packets that this machine sends by an added route. What is there already, or is gone already, is no error. */
int rtnetlink_add(struct rtnetlink *nl, const struct kernel_entry *entry, uint32_t source, struct err *err);
int rtnetlink_remove(struct rtnetlink *nl, const struct kernel_entry *entry, struct err *err);

#endif
