/* In the directory of a Compose project, commands that only read default to that project. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_CURRENT_PROJECT_H
#define ORCA_ORCACTL_INFRA_CURRENT_PROJECT_H

#include "orcactl/core/ctl.h"

/* Sets --project if the project is deployed and has the services that the arguments name. Returns whether it did. */
bool current_project_apply(struct ctl *ctl);
/* The same, with a note, for a command that otherwise lists the whole cluster. JSON output is unaffected, because scripts rely on it. */
void current_project_limit_listing(struct ctl *ctl);

#endif
