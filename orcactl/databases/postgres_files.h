/* How many members a new PostgreSQL gets. Threads: none. */
#ifndef ORCA_ORCACTL_POSTGRES_FILES_H
#define ORCA_ORCACTL_POSTGRES_FILES_H

#include "common/spec/templates/database_text.h"
#include "orcactl/core/ctl.h"

/* --replicas; 0: the usage error has been printed. */
unsigned postgres_members_option(struct ctl *ctl);
/* Refuses more members than the cluster has nodes. Without a cluster to ask, it only says what is needed. */
int postgres_check_nodes(struct ctl *ctl, unsigned members, struct err *err);

#endif
