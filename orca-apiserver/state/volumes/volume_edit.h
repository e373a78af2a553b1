/* Changes of volumes' records, collected for one transaction. A record is read, changed any number of times, and written once, on the condition that
 * nobody else has changed it. Threads: pure but for the writer; valid while the cache does not change. */
#ifndef ORCA_APISERVER_VOLUMES_VOLUME_EDIT_H
#define ORCA_APISERVER_VOLUMES_VOLUME_EDIT_H

#include "orca-apiserver/state/record_writer.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define VOLUME_OLD_COPY_DAYS 7 /* how long a replaced copy is kept */

struct volume_edit {
  const struct api_cache *cache;
  struct storec_txn *txn;
  int64_t now_ms;
  const char *by;               /* name of a token, or of the daemon */
  struct record_writer *writer; /* takes its events */
  struct api_smap records;      /* PROJECT/NAME[@SLOT] → Model__VolumeRecord */
};

/* An edit that adds to the transaction, with this master's clock and history. by: borrowed until volume_edit_end(). */
struct volume_edit volume_edit_begin(struct record_writer *writer, struct storec_txn *txn, const char *by);
/* Writes the records that differ from the cache into the transaction, and frees the edit. A removed volume without copies is deleted. Returns
 * whether anything was written. Call it also after an error. */
bool volume_edit_end(struct volume_edit *edit);

/* The record as changed so far, owned by the edit. Never NULL: a volume that does not exist is VOLUME_REMOVED. */
Model__VolumeRecord *volume_edit_open(struct volume_edit *edit, const char *project, const char *name, const char *slot);
bool volume_edit_has(const struct volume_edit *edit, const char *project, const char *name, const char *slot); /* it was opened */
bool volume_edit_is_full(const struct volume_edit *edit); /* further records that can wait belong into the next transaction */
Model__VolumeRecord *volume_edit_record(struct volume_edit *edit, const Model__VolumeRecord *cached);
void volume_edit_event(struct volume_edit *edit, const Model__VolumeRecord *record, const char *severity, const char *kind, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));

/* Removes a volume that is filling. Its node may still finish the copy, so the record remembers it: an unknown copy would make the volume lost. */
void volume_abandon(const struct volume_edit *edit, Model__VolumeRecord *record);
const Model__VolumeCopy *volume_abandoned_copy(const Model__VolumeRecord *record); /* NULL: there is none */
/* Returns whether the volume exists, or volume_abandon() removed it while its node was still creating it. A cleanup must call volume_remove()
 * in both cases. Otherwise, the volume reappears when the node reports that it has created it. */
bool volume_needs_removal(const Model__VolumeRecord *record);

/* Makes a removed volume a new one, with an identity and no current copy. */
void volume_create(const struct volume_edit *edit, Model__VolumeRecord *record, Model__VolumeStorage storage, Model__VolumeState state);
/* name NULL: one that no copy has ever had. The result is valid until a copy is dropped. */
Model__VolumeCopy *volume_add_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node, const char *name,
                                   Model__CopyRole role, const char *origin);
/* The first copy of a new volume: it has the plain name if no recorded copy on that Docker has it. */
void volume_add_first_copy(const struct volume_edit *edit, Model__VolumeRecord *record, const char *node);
/* A copy that becomes old expires after VOLUME_OLD_COPY_DAYS if `expires`. */
void volume_set_role(const struct volume_edit *edit, Model__VolumeRecord *record, uint32_t number, Model__CopyRole role, bool expires);
void volume_set_replaced(const struct volume_edit *edit, Model__VolumeRecord *record, uint32_t number, const char *operation, bool expires);
void volume_date_by_sync(Model__VolumeCopy *copy, const Model__CopyNote *sync); /* for an old copy, by its node's note */
/* Sets the copy to expire in VOLUME_OLD_COPY_DAYS days. */
void volume_start_expiry(const struct volume_edit *edit, Model__VolumeCopy *copy);
/* Makes the copy part of no snapshot. It is never activated, and expires like an old copy. */
void volume_set_orphaned_snapshot(const struct volume_edit *edit, Model__VolumeCopy *copy);
void volume_drop_copy(Model__VolumeRecord *record, uint32_t number);                              /* from the record; its node is not told */
void volume_set_state(Model__VolumeRecord *record, Model__VolumeState state, const char *reason); /* reason may be NULL */

#endif
