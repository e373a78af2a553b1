/* A rollback with data also returns services that the user did not name, so it must not lift their access restrictions. Threads: pure functions. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ACCESS_RULES_H
#define ORCA_APISERVER_CHECKPOINTS_ACCESS_RULES_H

#include "orca-apiserver/state/records.h"

/* Copies the restrictions that the service has now into `target`. Returns whether that has changed it. */
bool access_rules_keep(const struct api_cache *cache, const Model__Service *service, Model__ServiceSpec *target);

#endif
