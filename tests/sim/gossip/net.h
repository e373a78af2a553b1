/* Agents' gossip cores over a simulated network, in the groups that a master makes. Times are milliseconds. There is one simulation at a time. */
#ifndef ORCA_TESTS_SIM_GOSSIP_NET_H
#define ORCA_TESTS_SIM_GOSSIP_NET_H

#include "orca-agent/gossip/swim.h"

struct sim_node {
  struct swim swim;
  int64_t tick_at, reported_at;   /* reported_at: when it was first found failed while it was down */
  int64_t distance;               /* a packet takes that of its sender plus that of its receiver */
  unsigned side;                  /* of a partition */
  bool down, firewalled, starved; /* starved: it reads its packets only every few seconds */
  const struct sim_node *cut_from;
};

struct sim_net {
  struct sim_node *nodes;
  size_t count;
  int64_t now;
  unsigned loss, replays; /* percent of the packets */
  bool plain, count_bytes;
  uint64_t bytes;        /* with the headers of IP and UDP */
  uint64_t false_alarms; /* a node that is neither down nor starved was found failed */
};
extern struct sim_net net;

void net_begin(size_t count, uint64_t seed, bool plain);
void net_end(void);
void net_run(int64_t ms);
void net_restart(struct sim_node *node); /* it forgets all */
unsigned net_random(size_t below);

#endif
