/* Recognizes files of a volume that are consistent only as a set. The result only ever prevents a change. Threads: any; blocks. */
#ifndef ORCA_AGENT_VOLUMES_SEED_DATABASE_H
#define ORCA_AGENT_VOLUMES_SEED_DATABASE_H

#include <limits.h>
#include <stdbool.h>

/* Returns whether the path belongs to a database in the volume `top`, and sets `out` to its data directory or SQLite file. */
bool seed_database_of(int top, const char *path, char out[PATH_MAX]);
/* Like seed_database_of(), but also true for configuration files in a data directory. */
bool seed_database_contains(int top, const char *path, char out[PATH_MAX]);
/* Returns whether the name alone suggests that the file is part of a database. */
bool seed_database_is_marker(const char *path);

#endif
