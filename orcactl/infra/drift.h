/* Compares local files with the cluster's services and jobs. `deployed` is an item of GET /export. Threads: none. */
#ifndef ORCA_ORCACTL_DRIFT_H
#define ORCA_ORCACTL_DRIFT_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Returns the items that the arguments and `project` (may be NULL) select. The caller decrefs the array. */
json_t *drift_fetch(struct ctl *ctl, const char *project, struct err *err);

/* Returns [{"field", "edit", "local", "cause"}] for the fields that differ. local: the difference may be an undeployed edit of the file, which is in
 * the checkout `source`. The caller decrefs the array. */
json_t *drift_fields(const json_t *file, const json_t *deployed, const char *source);

/* `orcactl drift` without an infra repository. Returns an exit code. */
int drift_show(struct ctl *ctl);

#endif
