/* Follows stored operations. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H
#define ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H

#include "orcactl/core/ctl.h"

/* Prints each change of a step until the operation ends. Returns the exit code. */
int operation_follow(struct ctl *ctl, const char *id);
/* Like operation_follow(), but also returns once the operation has been blocked for `blocked_timeout_ms`, which returns 0 while it makes progress.
 * *ret_blocked is then the operation, which the caller decrefs. */
int operation_follow_until(struct ctl *ctl, const char *id, int64_t (*blocked_timeout_ms)(const json_t *operation), json_t **ret_blocked);
int operation_get(struct ctl *ctl, const char *id, json_t **ret, struct err *err);
/* action: "/cancel" or "/retry". */
int operation_request(struct ctl *ctl, const char *id, const char *action, struct err *err);

#endif
