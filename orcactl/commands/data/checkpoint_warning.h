/* Warns before a command makes checkpoints unusable. */
#ifndef ORCA_ORCACTL_COMMANDS_DATA_CHECKPOINT_WARNING_H
#define ORCA_ORCACTL_COMMANDS_DATA_CHECKPOINT_WARNING_H

#include "orcactl/core/ctl.h"

/* Prints the consequence and the IDs of the project's checkpoints, if it has any. volume: only those that contain it; NULL: all. */
int checkpoint_warning(struct ctl *ctl, const char *project, const char *volume, const char *consequence, struct err *err);

#endif
