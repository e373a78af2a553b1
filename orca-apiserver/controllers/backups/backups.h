/* The controller of backups: on the leading master it writes records for what is due by the schedule, and has the nodes' keepers carry out every
 * record with open work. While a restored cluster is held it only has the repositories listed.
 *
 * The records are the queue, so nothing is forgotten when this process ends or stops leading: work that was in progress is begun again. It uses
 * nothing but the cache, commits, calls to agents and the loop's clock. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUPS_H
#define ORCA_APISERVER_BACKUPS_H

#include "orca-apiserver/controllers/controller_set.h"
#include "orca-apiserver/state/backups/backup_state.h"

/* Of the open work on a backup. false: this master knows of none. */
bool backups_progress(const struct controller_set *set, const Model__Backup *backup, struct backup_progress *ret);

#endif
