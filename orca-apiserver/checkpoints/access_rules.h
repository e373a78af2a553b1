/* Access restrictions in rollbacks. A rollback with data keeps them, because it also returns services that the user did not name. Other
 * rollbacks restore the complete revision, and report wider access. Threads: pure functions. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ACCESS_RULES_H
#define ORCA_APISERVER_CHECKPOINTS_ACCESS_RULES_H

#include "orca-apiserver/state/records.h"

/* Copies the restrictions that the service has now into `target`. Returns whether that has changed it. */
bool access_rules_keep(const struct api_cache *cache, const Model__Service *service, Model__ServiceSpec *target);

/* Returns a warning if `target` may admit clients that the service rejects now, or NULL. target may be NULL. The caller frees the result. */
char *access_rules_warning(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *target);

#endif
