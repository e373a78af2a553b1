/* Adds opened volume records to an operation, with the copies that it needs. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_VOLUME_JOIN_H
#define ORCA_APISERVER_STATE_VOLUMES_VOLUME_JOIN_H

#include "orca-apiserver/state/volumes/volume_operation.h"

#define VOLUME_ORIGIN_EMPTY "began empty" /* VolumeCopy.origin after a reset */

/* Returns the fields that all volumes of the operation share. It borrows the strings. */
Model__VolumeOperation volume_operation_of(const char *id, Model__VolumeWork work, const char *node);
/* Adds a new copy on the operation's node. */
void volume_join_filled(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared, Model__VolumeFill fill,
                        const char *origin);
/* Adds an empty copy. A host path or a driver's storage is not emptied: it is used as the node has it. */
void volume_join_empty(const struct volume_edit *edit, Model__VolumeRecord *record, const Model__VolumeOperation *shared, const char *origin);
/* Makes the operation save the content of a host path or a driver's storage, and then overwrite it in place. */
void volume_add_write_back(const struct volume_edit *edit, Model__VolumeRecord *record);

#endif
