/* The seed versions that deployed specs expect of their volumes. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUMES_SEED_VERSIONS_H
#define ORCA_APISERVER_STATE_VOLUMES_SEED_VERSIONS_H

#include "orca-apiserver/state/records.h"

#define REVISION_SOURCE_WEB_UI "the web UI"                /* Revision.source of an edit */
#define REVISION_SOURCE_ATTACHMENT "a database attachment" /* likewise; orcactl compares it too */

bool revision_is_edit(const Model__Revision *revision);

bool seed_has_version(const Model__Volume *volume, const char *version);

/* Returns whether all users of the volume have this version in their specs, and no rollout of theirs is unfinished or has failed. */
bool seed_version_is_settled(const struct api_cache *cache, const Model__VolumeRecord *record, const char *version);

/* Returns whether the instance is the first of its service or job to deliver this seed. Other instances must start despite a conflict, for example on
 * a restored volume or in a rollback. */
bool seed_version_is_required(const struct api_cache *cache, const Model__Instance *instance, const Model__Volume *volume);

/* Returns whether the instance's revision has only inherited this seed, and another user of the volume has delivered newer files. */
bool seed_version_is_superseded(const struct api_cache *cache, const Model__Instance *instance, const Model__Volume *volume);

/* Returns a copy of the spec, which the caller frees. Seeds without a version and without new files get the version of `current`, which may be NULL.
 * The same files from another checkout keep their deployed owners and modes, so that nothing restarts. */
Model__ServiceSpec *seed_versions_inherit(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Revision *current);

#endif
