/* Gives records to copies that nodes have and the state does not know: at the upgrade from a release without records, when a node returns, and when
 * the state was restored from a backup. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_ADOPTION_H
#define ORCA_APISERVER_VOLUMES_VOLUME_ADOPTION_H

#include "orca-apiserver/state/volumes/volume_edit.h"

#define VOLUME_REASON_UNCONFIRMED "a node has an untracked copy: activate it with `orcactl volume revert`"

/* Makes the records of all volumes that an earlier release has left, and then sets StorageState.recorded_ms. Where there are several copies, the one
 * in use counts. Returns false once that is done; until then nothing else may write records. */
bool volumes_migrate(struct volume_edit *edit);

/* Adds the unknown copies of a node as old ones. A report never makes a copy count for a volume that has a record; a volume without one is lost
 * until somebody chooses the copy, unless it is on a master. */
void volumes_adopt_found(struct volume_edit *edit, const Model__NodeStatus *status);
/* Returns whether a node reports a copy that volumes_adopt_found() has not recorded yet. Such a copy may have the newest data, so the
 * recovery hold must continue until the copy is recorded. */
bool volumes_await_adoption(const struct api_cache *cache);

bool volume_copy_has_snapshot_name(const char *copy);

#endif
