/* Takes the agent's orders for backups (proto/keeper.proto), has it carry out the steps that backup_core.h decides, and reports progress and the
 * result. Nothing is stored here: when the keeper or the connection ends, the agent knows what was left behind, and orders its end.
 * Threads: the loop's. */
#ifndef ORCA_KEEPER_BACKUP_BACKUP_LINK_H
#define ORCA_KEEPER_BACKUP_BACKUP_LINK_H

#include "common/bus/bus.h"
#include "common/loop.h"

struct backup_link;
struct backup_link *backup_link_new(struct loop *loop, struct bus_conn *agent); /* agent: borrowed */
void backup_link_up(struct backup_link *link);                                  /* call it after each connection */
void backup_link_free(struct backup_link *link);                                /* accepts NULL */

#endif
