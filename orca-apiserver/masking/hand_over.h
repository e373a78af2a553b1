/* Gives the masked volumes of a stopped sandbox to a preview. No data is copied. Threads: pure functions. */
#ifndef ORCA_APISERVER_MASKING_HAND_OVER_H
#define ORCA_APISERVER_MASKING_HAND_OVER_H

#include "orca-apiserver/state/volumes/volume_edit.h"

/* Returns the sandbox's ready volume of this name, which may be a member's, or NULL. */
const Model__VolumeRecord *hand_over_volume(const struct api_cache *cache, const char *sandbox, const char *name);

/* Deletes the volume's other copies, which are not masked, and has its node scrub and flush the current one. Returns 1 once all of that is done, and
 * 0 until then. The error may contain the names of production's files. */
int hand_over_prepare(struct volume_edit *edit, const Model__VolumeRecord *record, struct err *err);

/* Moves all prepared volumes, and lets the preview start. Changes no volume or preview if it fails. */
int hand_over_commit(struct record_writer *writer, const Model__Project *sandbox, const Model__Preview *preview, struct storec_txn *txn,
                     struct err *err);

#endif
