/* Takes a restored cluster from its hold to running services: waits for the plan, shows it, asks, and follows the restores. Threads: none. */
#ifndef ORCA_ORCACTL_RECOVERY_H
#define ORCA_ORCACTL_RECOVERY_H

#include "orcactl/core/ctl.h"

/* *ret_open: the cluster is held, or the restores that ended its hold are not over. *ret_failed: the services, as {project, service, slot}, whose
 * restore has failed then; NULL: there are none. The caller decrefs it. */
int recovery_read(struct ctl *ctl, bool *ret_open, json_t **ret_failed, struct err *err);
/* Fails with the remedy if a failed recovery is still open. */
int recovery_check_not_failed(struct ctl *ctl, struct err *err);
/* Continues wherever it is. Returns the exit code: the worst of all. */
int recovery_continue(struct ctl *ctl, const char *local_node); /* the name of this machine's node; NULL: unknown */

#endif
