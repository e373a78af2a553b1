/* PostgreSQL clusters with a pgBackRest archive, and their restore under the same name.
 *
 * A restore gives every member an empty volume copy with `from_archive`. Instances on such a copy get the member image's restore variables, which
 * take effect only when no member has data. The stored spec stays as it is, so a deploy can neither notice nor interrupt the restore.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_BACKUPS_ARCHIVED_DATABASES_H
#define ORCA_APISERVER_STATE_BACKUPS_ARCHIVED_DATABASES_H

#include "orca-apiserver/state/volumes/volume_lookup.h"

#define ARCHIVE_NAME_MAX 400

/* Returns the spec that the service runs if it is an archived database, else NULL. Accepts NULL. */
const Model__ServiceSpec *archived_database_spec(const struct api_cache *cache, const Model__Service *service);
const Model__Service *archived_database_of_volume(const struct api_cache *cache, const Model__VolumeRecord *volume); /* NULL: none */
const Model__VolumeRecord *archived_database_volume(const struct api_cache *cache, const Model__ServiceSpec *spec, uint32_t member);
/* Returns whether it is an archived database that had data, and no reachable node has a member's volume. */
bool archived_database_is_lost(const struct api_cache *cache, const Model__Service *service);
void archived_database_location(const Model__ServiceSpec *spec, char out[ARCHIVE_NAME_MAX]); /* "https://HOST/BUCKET/PATH (stanza db-17)" */

/* Returns a copy of the revision with the variables of a restore or data rollback, which the caller frees.
 * NULL: the instance runs the revision unchanged. */
Model__Revision *archived_database_revision(const struct api_cache *cache, const Model__Instance *instance, const Model__Revision *revision);

#endif
