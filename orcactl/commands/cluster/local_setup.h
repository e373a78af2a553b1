/* `orcactl setup --local`: creates a cluster on this server and prints a login link. It never changes a node that was set up before. Threads: none.
 */
#ifndef ORCA_ORCACTL_LOCAL_SETUP_H
#define ORCA_ORCACTL_LOCAL_SETUP_H

#include "orcactl/core/ctl.h"

/* Returns an exit code. */
int local_setup_run(struct ctl *ctl);

#endif
