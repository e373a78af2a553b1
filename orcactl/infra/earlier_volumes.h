/* A Compose project that ran on this machine has its data in Docker's volumes, and a deploy makes new ones. Threads: none. */
#ifndef ORCA_ORCACTL_EARLIER_VOLUMES_H
#define ORCA_ORCACTL_EARLIER_VOLUMES_H

#include "common/spec/import/import.h"
#include "orcactl/core/ctl.h"

/* For each volume that this machine's Docker has and the cluster has not, does what --volumes says: `copy` makes the set's volume begin with its
 * data, `empty` does nothing. -1: the option is needed, and missing. */
int earlier_volumes_apply(struct ctl *ctl, const struct import_project *project, struct spec_set *set, struct err *err);

#endif
