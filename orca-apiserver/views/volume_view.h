/* Volumes as people see them: lists, details, what is wrong with them, and the commands that help. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_VOLUME_VIEW_H
#define ORCA_APISERVER_VIEWS_VOLUME_VIEW_H

#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/health_summary.h"

/* Whether the backup is complete, and has the volume or a dump for its restore_hook. */
bool volume_is_in_backup(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__Backup *backup);
/* The newest such backup; borrowed. NULL: there is none. */
const Model__Backup *volume_last_backup(const struct api_cache *cache, const Model__VolumeRecord *record);

/* sizes: NODE/COPY → uint64_t, of the copies that were measured. */
void volume_rows_json(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, const struct api_smap *sizes,
                      struct api_json *json);
void volume_detail_json(const struct api_cache *cache, const char *cluster_id, const Model__VolumeRecord *record, int64_t now_ms,
                        const struct api_smap *sizes, struct api_json *json);

/* Adds a volume that can't be used to the summary, and the way back to `problems`, an open array. */
void volume_health(const struct api_cache *cache, const Model__VolumeRecord *record, int64_t now_ms, struct health_summary *h,
                   struct api_json *problems);

/* -1 with ERR_CONFLICT: volumes would be lost with the node; the message lists them. */
int volumes_check_node_removal(const struct api_cache *cache, const char *node, struct err *err);
/* Writes the array "volumes": those whose current copies are on the node, with their last backups. */
void volumes_of_node_json(const struct api_cache *cache, const char *node, struct api_json *json);

#endif
