/* Decides what the machine needs for the private network, and by which steps it gets there from what it has.
 * Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_NETWORK_PLAN_H
#define ORCA_AGENT_NETWORK_NETWORK_PLAN_H

#include "common/err.h"
#include "orca-agent/network/kernel_state.h"
#include "proto/node.pb-c.h"

#define NETWORK_VXLAN_OVERHEAD 50u     /* bytes of the outer IPv4, UDP, VXLAN and Ethernet headers */
#define NETWORK_WIREGUARD_OVERHEAD 60u /* IPv4, UDP and WireGuard's own */
#define NETWORK_MAX_ENTRIES (6u * OVERLAY_NODES)

struct network_plan {
  struct overlay_range subnet;
  uint32_t node;                   /* this node's index */
  uint32_t members[OVERLAY_NODES]; /* where VXLAN packets may come from: the addresses of all nodes, this one first */
  size_t member_count;
  struct overlay_range earlier[OVERLAY_NETWORKS]; /* networks with containers on this node from before [overlay] subnet was changed */
  size_t earlier_count;
  struct kernel_link link; /* the VXLAN device; without its index */
  bool v6;                 /* each IPv4 range has its IPv6 range, too */
  struct network_builders {
    char bridge[NETWORK_DEVICE_SIZE]; /* of the steps of a build; "": none runs */
    bool v6;                          /* it has IPv6, or had it at an earlier build */
  } builders;                         /* network_plan_make() leaves it empty */
  Model__Network *const *networks;    /* borrowed from the masters' message */
  size_t network_count;
  bool has_sets;                     /* of networks: containers reach other subnets than theirs */
  char slice6[NETWORK_V6_TEXT_SIZE]; /* the IPv6 range of this node's containers */
  bool encrypted;
  bool has_address;          /* the machine has the node's address, members[0] */
  struct err overlap;        /* ERR_CONFLICT: one that was added after the private network was set up, and would keep it from being set up again */
  struct kernel_link tunnel; /* the WireGuard device: its name, MTU and own address; only with `encrypted` it is wanted */
  struct kernel_entry entries[NETWORK_MAX_ENTRIES];
  size_t entry_count;
};

/* Fails when the subnet overlaps addresses or routes that are not orca's (ERR_CONFLICT; names them, and after a colon the remedy), or when the
 * masters' message is not usable. A plan without members: this node has no place in the private network. */
int network_plan_make(const Node__Overlay *overlay, const char *node, const char *cluster_id, const struct kernel_state *has,
                      struct network_plan *ret, struct err *err);

enum network_link_step { NETWORK_LINK_KEEP, NETWORK_LINK_CHANGE, NETWORK_LINK_CREATE, NETWORK_LINK_REPLACE };

struct network_steps {
  enum network_link_step link; /* before the others; CHANGE: its MTU, and that it is up */
  struct kernel_entry remove[NETWORK_MAX_ENTRIES], add[NETWORK_MAX_ENTRIES];
  size_t remove_count, add_count; /* more superfluous entries than fit are removed with the next comparison */
};
/* No step: the machine has what the plan wants. */
void network_plan_compare(const struct network_plan *plan, const struct kernel_state *has, struct network_steps *ret);

#endif
