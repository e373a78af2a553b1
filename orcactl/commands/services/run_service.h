/* `orcactl run --service`: a one-off container with the settings of a service or job. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_SERVICES_RUN_SERVICE_H
#define ORCA_ORCACTL_COMMANDS_SERVICES_RUN_SERVICE_H

#include "orcactl/core/ctl.h"

/* body: the command and the options that tasks have too; the others are added to it. Returns the exit code. */
int run_service(struct ctl *ctl, json_t *body);

#endif
