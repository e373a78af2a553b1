/* Relates a project's deleted services to the ones that have their names or volumes now. Threads: the loop's; records are borrowed. */
#ifndef ORCA_APISERVER_CHECKPOINTS_DELETED_SERVICES_H
#define ORCA_APISERVER_CHECKPOINTS_DELETED_SERVICES_H

#include "orca-apiserver/state/dependencies/service_dependencies.h"

bool specs_share_volume(const Model__ServiceSpec *a, const Model__ServiceSpec *b);
/* Returns a deleted service that mounted one of the spec's volumes, or NULL. */
const Model__ServiceSpec *deleted_volume_user(const struct api_cache *cache, const Model__ServiceSpec *spec);
/* Returns whether the spec has the name of a deleted service, as its own name or as an alias. */
bool deleted_name_is_reused(const struct api_cache *cache, const Model__ServiceSpec *spec);
/* Adds the deleted services whose names no longer resolve. */
void deleted_add_to_scope(struct dependency_scope *scope);

#endif
