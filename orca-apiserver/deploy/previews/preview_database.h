/* Detaches the preview of a PostgreSQL service from production's archive and members. Threads: pure functions. */
#ifndef ORCA_APISERVER_PREVIEW_DATABASE_H
#define ORCA_APISERVER_PREVIEW_DATABASE_H

#include "common/spec/spec.h"

/* Removes pgBackRest's variables and repository mounts, in sidecars too, and reduces a replicated database to one member. */
void preview_database_detach(Model__ServiceSpec *spec);

/* Returns whether the variable locates or unlocks a pgBackRest repository. */
bool preview_is_archive_variable(const char *name);

#endif
