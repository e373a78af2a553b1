/* The --project options that limit a token or user. Each value may be a comma-separated list. Threads: none. */
#ifndef ORCA_ORCACTL_PROJECT_LIST_H
#define ORCA_ORCACTL_PROJECT_LIST_H

#include "orcactl/core/ctl.h"

json_t *project_list_read(const struct ctl *ctl); /* returns a new array */
void project_list_warn_if_unknown(struct ctl *ctl);

#endif
