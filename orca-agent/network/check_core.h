/* Decides which checks of the network are due, and what their results mean.
 *
 *   fault           is checked by
 *   FAULT_NAMES     a DNS query to the node's proxy
 *   FAULT_PATH      a full-size echo request to each node that reports its MTU. After a miss also a small one, and one that its agent answers,
 *                   since a kernel may be told to ignore them
 *   FAULT_OVERLAY   the result of setting up the private network
 *   FAULT_ADDRESS   the machine's addresses
 *
 * A check is made every CHECK_EVERY rounds, and in each round after a miss. CHECK_MISSES misses in a row are a fault; CHECK_PASSES passes in a row
 * end it. Rounds are counted instead of time, so an agent that did not run finds nothing. A check that is new, or whose nodes have other addresses or
 * keys, may miss CHECK_GRACE more: WireGuard repeats a handshake after 5 s. Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_CHECK_CORE_H
#define ORCA_AGENT_NETWORK_CHECK_CORE_H

#include <stdbool.h>

#include "common/err.h"
#include "common/overlay/overlay.h"
#include "orca-agent/network/check_packet.h"
#include "proto/node.pb-c.h"

#define CHECK_EVERY 3u
#define CHECK_MISSES 10
#define CHECK_PASSES 2
#define CHECK_GRACE 5

struct check {
  int misses, passes; /* in a row; misses begin below 0 */
  bool asked, heard;  /* since the last round */
  bool failed;
};

struct check_path {
  char node[64];     /* "": nobody is checked */
  uint32_t settings; /* a hash of what the path depends on */
  struct check full, small;
  bool only_small; /* packets pass */
};

struct check_core { /* all zeroes at first */
  uint32_t round;
  struct check names, overlay, address;
  struct check_path paths[OVERLAY_NODES]; /* by the nodes' indexes */
};

struct check_facts {
  const Node__Overlay *overlay; /* NULL: the cluster has no private network */
  struct overlay_range subnet;  /* prefix 0: this node is not part of it; the next three are set otherwise */
  uint32_t node, mtu;
  bool encrypted;
  struct err error;         /* why it is not set up or repaired; ERR_CONFLICT: an overlap, with the remedy after a colon */
  uint32_t missing_address; /* the node's, which the machine should have and has not; else 0 */
  bool can_send;            /* packets of checks */
  bool docker_runs;         /* it turns forwarding on, so paths are not checked without it */
  bool forwarding_is_off;
};

/* The functions must not call back into the core. */
struct check_actions {
  void (*send)(void *arg, const uint8_t *packet, size_t len);
  /* May repeat what holds already. text NULL: there is no such fault. */
  void (*report)(void *arg, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy);
  void *arg;
};

/* The address from which a node's checks are sent: next to its own, so that it is no container's. */
uint32_t check_address(struct overlay_range subnet, uint32_t node);
/* Call it once a second, after check_receive() for all that has arrived. */
void check_round(struct check_core *core, const struct check_facts *facts, const struct check_actions *actions);
/* Calls passed() for each check with CHECK_PASSES consecutive passes. A check without a fault may not have a result yet. */
void check_each_passed(const struct check_core *core, void (*passed)(void *arg, Model__NodeFaultKind kind, const char *peer), void *arg);
/* Takes a packet to the node's check_address(). May overwrite it. */
void check_receive(struct check_core *core, const struct check_facts *facts, uint8_t *packet, size_t len, const struct check_actions *actions);

#endif
