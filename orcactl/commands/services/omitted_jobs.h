/* Warns if a deploy of selected services omits a job, such as a migration, that has to run before one of them. Threads: none. */
#ifndef ORCA_ORCACTL_OMITTED_JOBS_H
#define ORCA_ORCACTL_OMITTED_JOBS_H

#include <jansson.h>

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* The arguments are the results of infra_load_selection(). Changes nothing in the cluster. Returns an exit code, which is CTL_OK unless the cluster
 * is unreachable. */
int omitted_jobs_warn(struct ctl *ctl, const struct spec_set *set, const json_t *body, const struct spec_set *omitted);

#endif
