/* Finds the deleted, renamed and recreated services that the restored revisions need. Threads: the loop's. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ROLLBACK_DEPENDENCIES_H
#define ORCA_APISERVER_CHECKPOINTS_ROLLBACK_DEPENDENCIES_H

#include "orca-apiserver/checkpoints/rollback_plan.h"

/* Lets recreated dependencies start with their current revisions, and sets `missing` in the items that would start without a dependency. */
void rollback_resolve_dependencies(struct rollback_plan *plan, const struct keyring *ring);
int rollback_check_dependencies(const struct rollback_plan *plan, struct err *err);

#endif
