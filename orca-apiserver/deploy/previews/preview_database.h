/* Detaches a preview's databases from production, and makes release commands wait for them. Threads: pure functions. */
#ifndef ORCA_APISERVER_PREVIEW_DATABASE_H
#define ORCA_APISERVER_PREVIEW_DATABASE_H

#include "common/spec/spec.h"

/* Removes pgBackRest's variables and repository mounts, in sidecars too, and reduces a replicated database to one member. */
void preview_database_detach(Model__ServiceSpec *spec);

/* Makes a service with a release command depend on the databases that its variables name. In production, these were running before it was deployed.
 * sources: the preview's specs, followed by NULL. */
void preview_database_await(Model__ServiceSpec *spec, const Model__ServiceSpec *const *sources);

/* Returns whether the variable locates or unlocks a pgBackRest repository. */
bool preview_is_archive_variable(const char *name);

#endif
