/* Follows the entries of commands.toml after a deploy. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_SERVICES_CMD_COMMANDS_H
#define ORCA_ORCACTL_COMMANDS_SERVICES_CMD_COMMANDS_H

#include "orcactl/core/ctl.h"

/* Prints the progress of the plan's "commands" until all have finished, and adds their records to them. Returns whether all have succeeded. */
bool commands_follow(struct ctl *ctl, const json_t *plan);

#endif
