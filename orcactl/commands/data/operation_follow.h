/* Follows stored operations. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H
#define ORCA_ORCACTL_COMMANDS_DATA_OPERATION_FOLLOW_H

#include "orcactl/core/ctl.h"

/* Prints each change of a step until the operation ends. Returns the exit code. */
int operation_follow(struct ctl *ctl, const char *id);
/* action: "/cancel" or "/retry". */
int operation_request(struct ctl *ctl, const char *id, const char *action, struct err *err);

#endif
