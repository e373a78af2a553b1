/* Makes commands default to the current directory's project. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_CURRENT_PROJECT_H
#define ORCA_ORCACTL_INFRA_CURRENT_PROJECT_H

#include "orcactl/core/ctl.h"

/* Returns the directory's project in static storage, or NULL. For commands that would otherwise fail for lack of a project. */
const char *current_project_name(struct ctl *ctl);
/* The same, but only if the project has services in the cluster. */
const char *current_project_if_deployed(struct ctl *ctl);
/* Adds the directory's project to arguments that would be rejected without one: volume names, and ambiguous service and job names.
 * Refuses, or warns about, a bare name that exists only in another project. Returns an exit code. */
int current_project_qualify_names(struct ctl *ctl);
/* Warns if a project that the user specified has no services or jobs, which suggests a typo. */
void current_project_warn_if_unknown(struct ctl *ctl, const char *project);

/* For commands that only read. Sets --project if the Compose project is deployed and has the services that the arguments name. Returns whether it
 * did. */
bool current_project_apply(struct ctl *ctl);
/* The same, with a note, for a command that otherwise lists the whole cluster. JSON output is unaffected, because scripts rely on it. */
void current_project_limit_listing(struct ctl *ctl);

#endif
