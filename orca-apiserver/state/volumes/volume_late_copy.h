/* Copies with newer data on a node that was unreachable during a recovery. Threads: pure functions. */
#ifndef ORCA_APISERVER_VOLUME_LATE_COPY_H
#define ORCA_APISERVER_VOLUME_LATE_COPY_H

#include "orca-apiserver/state/volumes/volume_edit.h"

/* Returns the newest old copy that has newer data than the active one and was unreachable during a recovery, or NULL. Accepts NULL. */
const Model__VolumeCopy *volume_late_copy(const struct api_cache *cache, const Model__VolumeRecord *record);

/* Makes the newest late copy the first option of a volume that awaits a choice. The recovery could only estimate its date. */
void volume_rank_late_option(struct volume_edit *edit, const Model__VolumeRecord *cached);

/* Returns the node's old copy with the newest data according to its notes, or NULL if they date none. */
const Model__VolumeCopy *volume_last_noted_copy(const struct api_cache *cache, const Model__VolumeRecord *record, const char *node);

/* Records the age of the data that the volume's restore, revert or reset is about to activate. Returning copies are compared with it. */
void volume_record_chosen_data(const struct api_cache *cache, Model__VolumeRecord *record, bool starts_empty);

/* Sets `record->recovery` if the volume was created after the last recovery and the newly adopted copy may predate that recovery, so that
 * volume_late_copy() can report the copy. note may be NULL. */
void volume_record_missed_recovery(const struct api_cache *cache, Model__VolumeRecord *record, const Model__VolumeCopy *copy,
                                   const Model__CopyNote *note);

/* Updates the record when the active copy's node, which was unreachable during the recovery, reports the copy again. */
void volume_record_return(const struct api_cache *cache, Model__VolumeRecord *record);

/* Returns whether an old copy is older than the backup or copy that was activated after the recovery. */
bool volume_copy_predates_chosen_data(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__VolumeCopy *copy);

/* Records that the user has decided against the copies that were reachable at `decided_ms`. */
void volume_dismiss_late_copies(const struct api_cache *cache, Model__VolumeRecord *record, int64_t decided_ms);

#endif
