/* Anchored services (`anchor = "db"`): placed on the nodes of another service, and replaced when that one has moved or, by choice, was restarted.
 *
 *   the anchor's instances are                     an instance of the anchored service
 *   nowhere                                        stays; new ones wait
 *   on its node                                    stays
 *   on its node, all newer than the one it         is replaced, with restart_with_anchor
 *   was placed beside
 *   on its node, and one was restarted there       is replaced, with restart_on_anchor_crash, once that one has been ready for its min_ready, and
 *   since this one started                         this one is older than anchor_cooldown
 *   on other nodes only                            is replaced there, once one of them has room: tried 2, 10, 60, 300 and 900 s after the
 *                                                  anchor's arrival, then every 900 s, and whenever the cluster changes
 *
 * Threads: pure functions of the state. Times: Unix ms. */
#ifndef ORCA_SCHEDULER_ANCHOR_H
#define ORCA_SCHEDULER_ANCHOR_H

#include "orca-scheduler/sched_state.h"

struct placement_constraints;

/* Sets which nodes the anchor allows, for placement. */
void anchor_gather(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                   const struct sched_revision *revision);

/* Returns why the instance is to be replaced, a literal; NULL: it stays, and is looked at again at *ret_next_ms at the latest (ROLLOUT_NEVER). */
const char *anchor_replaces(const struct sched_state *state, const struct sched_instance *instance, int64_t now_ms, int64_t *ret_next_ms);

/* The newest instance of the anchor, for Instance.anchor_instance of one that is placed now; 0: it has none. */
uint64_t anchor_newest_instance(const struct sched_state *state, const struct sched_instance *instance);

/* When a move that has no room is tried again: the first time after now_ms. */
int64_t anchor_next_try(int64_t since_ms, int64_t now_ms);

#endif
