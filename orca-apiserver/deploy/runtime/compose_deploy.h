/* The parts of a deploy that concern Compose projects: orphans, copied volumes and nodes of earlier releases.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_COMPOSE_DEPLOY_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_COMPOSE_DEPLOY_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

/* Removes [service.compose] from the set while a master of an earlier release would take it for a new revision. */
void compose_deploy_prepare(const struct api_cache *cache, struct spec_set *set);
/* Returns whether the service is in the set's Compose file, with its profile off. */
bool compose_deploy_is_inactive(const struct spec_set *set, const char *project, const char *name);
/* Like spec_same_revision(), but ignores that `wanted` lacks the copy_from of a volume that has been copied. */
bool compose_deploy_same_revision(const struct api_cache *cache, const Model__ServiceSpec *wanted, const Model__ServiceSpec *deployed);
/* Returns whether the rules differ only by the generated [service.compose], as for an unchanged Compose file after an upgrade. */
bool compose_deploy_only_adds_settings(const struct spec_set *set, const Model__ServiceSpec *wanted, const Model__ServiceSpec *deployed);
void compose_deploy_warn(const struct api_cache *cache, const struct spec_set *set, bool prunes, struct api_json *json);

#endif
