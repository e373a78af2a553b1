/* Answers RunBackup, by which a master orders the reboot of the machine. Masters of earlier releases send backups the same way: those are refused
 * as "busy", so that they wait for an updated master. Threads: the loop's. */
#ifndef ORCA_AGENT_BACKUP_REBOOT_H
#define ORCA_AGENT_BACKUP_REBOOT_H

#include "orca-agent/backup/backup_context.h"

void reboot_run(struct backup_context *ctx, struct bus_call *call, const Node__RunBackup *order);

#endif
