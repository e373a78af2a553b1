/* Which members of a service with `identity` start and stop next: the part of rollout.h that replaces instances, for such a service.
 *
 *   - A member gets an instance once it has none but lost ones. All members without one get theirs at once.
 *   - A member of another revision, or on a node that it has to leave, is stopped only while all others are available. Members that stay on their
 *     node go first, among them the holder of the service's role last, and otherwise the highest first.
 *   - A member of another revision that is down does not wait. One that was ready when the rollout began counts as down after MEMBER_UNREADY_MS: it
 *     may only be following the change of another member.
 *   - A member that rollout.c has spared is not stopped.
 *   - A member whose node does not answer is left as it is, and the others wait for it.
 *
 * Threads: a pure function. */
#ifndef ORCA_SCHEDULER_MEMBER_ROLLOUT_H
#define ORCA_SCHEDULER_MEMBER_ROLLOUT_H

#include "orca-scheduler/rollout.h"

#define MEMBER_UNREADY_MS 30000

struct member_target {
  uint64_t revision, generation;
  uint32_t count, loading_member;         /* members 1 to count are wanted, and that one */
  bool recreate;                          /* all members of other revisions end before any starts */
  bool lacks_images;                      /* old members keep running until their nodes have the new images */
  int64_t started_ms;                     /* of the rollout */
  const char *why_replaced, *why_surplus; /* for the instances' `why` */
};

/* Sets the actions of instances that still keep running, and out->create, members and next_ms. wait: why the member that is next is not stopped;
 * "": none waits. */
void member_rollout_step(const struct member_target *target, struct rollout_instance *list, size_t count, int64_t now_ms, struct rollout_output *out,
                         char wait[ROLLOUT_TEXT]);

#endif
