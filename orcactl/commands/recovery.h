/* Takes a restored cluster from its hold to running services: waits for the plan, shows it, asks, and follows the restores. Threads: none. */
#ifndef ORCA_ORCACTL_RECOVERY_H
#define ORCA_ORCACTL_RECOVERY_H

#include "orcactl/core/ctl.h"

/* *ret: the cluster is held, or the restores that ended its hold are not over. */
int recovery_is_open(struct ctl *ctl, bool *ret, struct err *err);
/* Continues wherever it is. Returns the exit code: the worst of all. */
int recovery_continue(struct ctl *ctl);

#endif
