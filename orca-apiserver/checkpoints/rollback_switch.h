/* The transaction in which a rollback with data takes effect. Threads: the loop's. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ROLLBACK_SWITCH_H
#define ORCA_APISERVER_CHECKPOINTS_ROLLBACK_SWITCH_H

#include "orca-apiserver/access/secret_history.h"
#include "orca-apiserver/checkpoints/rollback_plan.h"

/* Switches the volumes, revisions and secrets, starts the services, and stores the replaced state as a checkpoint. The plan must have been checked,
 * and its items must be the operation's members, all stopped. An error leaves the volumes and revisions unchanged. */
int rollback_switch(const struct secret_edit *edit, struct rollback_plan *plan, Model__Operation *operation, struct err *err);

#endif
