/* Starts, finds and follows operations. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H
#define ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H

#include <stdio.h>

#include "orcactl/core/ctl.h"

/* The caller decrefs each *ret in this header. */

/* Sends the request that starts an operation, or that attaches to the same one. */
int operation_start(struct ctl *ctl, const char *path, const json_t *body, json_t **ret, struct err *err);
int operations_of_kind(struct ctl *ctl, const char *kind, json_t **ret, struct err *err);                          /* *ret: an array */
int operation_find_running(struct ctl *ctl, const char *kind, const char *subject, json_t **ret, struct err *err); /* *ret: NULL if none */
void operation_say_attached(const json_t *operation);
bool operation_has_state(const json_t *operation, const char *state); /* also for a step */

struct operation_watch {                               /* each field may be NULL */
  FILE *progress;                                      /* gets a line for each change of a step */
  void (*step_changed)(void *arg, const json_t *step); /* while it runs */
  void (*step_ended)(void *arg, const json_t *step);
  void *arg;
  int64_t (*blocked_timeout_ms)(const json_t *operation); /* see operation_follow_until() */
};
/* Waits until the operation has ended, also through a master failover. */
int operation_wait(struct ctl *ctl, const char *id, const struct operation_watch *watch, json_t **ret, struct err *err);
/* Prints the error of an operation that has not succeeded, and returns the exit code. */
int operation_report_failure(struct ctl *ctl, const json_t *operation);

/* Prints each change of a step until the operation ends. Returns the exit code. */
int operation_follow(struct ctl *ctl, const char *id);
/* Like operation_follow(), but also returns once the operation has been blocked for `blocked_timeout_ms`, which returns 0 while it makes progress.
 * *ret_blocked is then the operation, which the caller decrefs. */
int operation_follow_until(struct ctl *ctl, const char *id, int64_t (*blocked_timeout_ms)(const json_t *operation), json_t **ret_blocked);
int operation_get(struct ctl *ctl, const char *id, json_t **ret, struct err *err);
/* action: "/cancel" or "/retry". */
int operation_request(struct ctl *ctl, const char *id, const char *action, struct err *err);

#endif
