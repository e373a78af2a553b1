/* Removals of containers that wait for the readers of their logs. The wait is limited: one second for readers that take no lines, ten for slow ones,
 * and JOB_OUTPUT_WAIT_SECS for a user who follows a finished job, whose output may be its result. Threads: the loop's. */
#ifndef ORCA_AGENT_LOGS_DELAYED_REMOVALS_H
#define ORCA_AGENT_LOGS_DELAYED_REMOVALS_H

#include "orca-agent/context.h"

/* The progress of all readers of one instance's log. */
struct log_readers {
  bool behind;          /* a reader has not reached the end of the log */
  bool follower_behind; /* such a reader is a user who follows the log */
  uint64_t lines;       /* taken so far */
};

struct delayed_removals_ops {
  struct log_readers (*readers)(void *arg, const char *instance);
  void (*remove_container)(void *arg, const struct agent_action *removal);
};

struct delayed_removals { /* the pointers are borrowed */
  const struct agent_context *agent;
  const struct delayed_removals_ops *ops;
  void *arg;
  struct delayed_removal *list; /* starts as NULL */
};

/* Queues a copy of a container removal. It runs when the log readers have caught up, or after a timeout. */
void delayed_removals_add(struct delayed_removals *all, const struct agent_action *removal);
/* Carries out the removals whose readers have caught up. Call it when a reader has finished a read or was closed. */
void delayed_removals_check(struct delayed_removals *all);
/* Drops the waiting removals without carrying them out. */
void delayed_removals_clear(struct delayed_removals *all);

#endif
