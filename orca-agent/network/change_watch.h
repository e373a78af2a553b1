/* Reports that links, addresses, routes or nftables rules of this machine have changed, whoever did it.
 * Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_CHANGE_WATCH_H
#define ORCA_AGENT_NETWORK_CHANGE_WATCH_H

#include "common/loop.h"

struct mnl_socket;

struct change_watch {
  struct loop *loop;
  struct loop_io io[2];
  struct mnl_socket *sockets[2];
  void (*changed)(void *arg);
  void *arg;
  bool rules_changed; /* nftables rules; the owner resets it */
  bool links_changed; /* links, addresses or routes; likewise */
};

/* The struct must not move until it is closed. A failed one needs no closing. */
int change_watch_open(struct change_watch *watch, struct loop *loop, void (*changed)(void *arg), void *arg, struct err *err);
void change_watch_close(struct change_watch *watch); /* takes one of all zeroes */

#endif
