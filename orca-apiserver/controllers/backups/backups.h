/* The controller of backups: on the leading master it writes records for what is due by the schedule, and has the nodes' keepers carry out every
 * record with open work. While a restored cluster is held it only has the repositories listed.
 *
 * The records are the queue, so nothing is forgotten when this process ends or stops leading: work that was in progress is begun again. It uses
 * nothing but the cache, commits, calls to agents and the loop's clock. Threads: the loop's. */
#ifndef ORCA_APISERVER_BACKUPS_H
#define ORCA_APISERVER_BACKUPS_H

#include "orca-apiserver/rest/api.h"

void backups_open(struct api *api);
void backups_changed(struct backups *backups, enum api_kind kind); /* call it for each change of the cache; accepts NULL */

struct backup_progress {
  const char *step; /* "saving: /var/lib/orca/backups", "waiting: node n2 is not connected"; borrowed */
  unsigned percent;
  bool running; /* a node works on it */
};
/* Of the open work on a backup. false: this master knows of none. */
bool backups_progress(const struct backups *backups, const Model__Backup *backup, struct backup_progress *ret);

#endif
