/* Follows the upgrade, import or restore of a database. Threads: none. */
#ifndef ORCA_ORCACTL_DATABASES_DATABASE_OPERATION_H
#define ORCA_ORCACTL_DATABASES_DATABASE_OPERATION_H

#include "orcactl/commands/data/operation_follow.h"

/* Prints the progress on stderr until the operation ends, and reports a failure. Returns the exit code. The caller decrefs *ret, which is set unless
 * the result is unknown. */
int database_operation_follow(struct ctl *ctl, const json_t *started, json_t **ret);
/* With -o json, prints the result of the operation's deploy in the format of `orcactl deploy`. */
void database_operation_print_deploy(struct ctl *ctl, const json_t *operation);

#endif
