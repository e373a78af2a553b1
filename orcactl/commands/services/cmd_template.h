/* The end of `orcactl template add`, for the other verbs that write services. Threads: none. */
#ifndef ORCA_ORCACTL_CMD_TEMPLATE_H
#define ORCA_ORCACTL_CMD_TEMPLATE_H

#include "orcactl/core/ctl.h"
#include "orcactl/import/template.h"

/* Writes the files, says what to do next, and returns the exit code. */
int template_write(struct ctl *ctl, const struct template_addition *addition);

#endif
