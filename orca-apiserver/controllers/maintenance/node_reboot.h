/* Maintenance of nodes, one at a time: reboots, updates of the distribution's packages, updates of orca.
 *
 *   state       leaves it when                                                          for
 *   WAITING     it is the node's turn (orca's packages only)                            INSTALLING
 *               the update of another node has failed                                   FAILED
 *   DRAINING    no instance is left that may run elsewhere, or 10 minutes are over      INSTALLING with packages, else REBOOTING
 *               members still wait for their peers after an hour, or it is undrained    FAILED: it takes instances again
 *   INSTALLING  the node says that it is done                                           REBOOTING if it has to, else DONE
 *               the node says that it has failed, or an hour is over                    FAILED
 *   REBOOTING   the node is ready after another boot                                    DONE
 *               15 minutes are over                                                     FAILED: it stays drained, and [maintenance] goes no further
 *
 * A node with a member that has peers stays DRAINING until the scheduler has stopped that member, however long others take.
 * A master is touched only while all other nodes that are masters are ready. It also waits while the store needs its vote because another voter
 * is disconnected; undraining it then cancels a reboot. Threads: pure functions. Times: Unix ms. */
#ifndef ORCA_APISERVER_MAINTENANCE_NODE_REBOOT_H
#define ORCA_APISERVER_MAINTENANCE_NODE_REBOOT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

struct reboot_facts {
  Model__RebootState state;
  Model__NodeWork work;
  int64_t since_ms;                   /* in that state */
  size_t movable;                     /* instances on the node that may run elsewhere */
  size_t members;                     /* instances there that stop only while the other members of their service are ready */
  bool undrained;                     /* by hand, since the request */
  bool ready;                         /* the node */
  bool booted;                        /* since the order */
  bool is_master, others;             /* others: all other masters are ready */
  bool holds_quorum;                  /* the store may lose quorum without the node, because another voter is disconnected */
  bool turn;                          /* WAITING: reboot_turn() names this node */
  const char *stopped_by;             /* WAITING: the node whose update has failed; "": none */
  const Model__PackageWork *packages; /* what the node says of this order; NULL: nothing yet */
  bool must_reboot;                   /* after INSTALLING */
};

/* The state to be in now; why: of FAILED. */
Model__RebootState reboot_next(const struct reboot_facts *facts, int64_t now_ms, char why[400]);

struct reboot_candidate {
  const char *name;
  bool is_master, leads;    /* leads: this master decides about maintenance */
  bool ready, wanted;       /* wanted: it needs a reboot, or [maintenance] is for every node */
  Model__RebootState state; /* of its newest reboot */
  int64_t requested_ms;     /* of that; 0: there was none */
};

/* The node that is rebooted next in the window that began at window_ms: workers first. NULL: none, or one is under way, or one has failed. */
const char *reboot_choose(const struct reboot_candidate *nodes, size_t count, int64_t window_ms);

/* Of the nodes that wait for an update, the next one: workers, then masters, and the one that leads last. NULL: none, or another node is not ready or
 * is being worked on. */
const char *reboot_turn(const struct reboot_candidate *nodes, size_t count);

/* When the window that is open now began; 0: none is. window: cron, in UTC. */
int64_t reboot_window(const char *window, uint64_t length_ms, int64_t now_ms);

#endif
