/* Which major version of PostgreSQL a service runs. One can't open the data of another. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_POSTGRES_VERSION_H
#define ORCA_COMMON_SPEC_POSTGRES_VERSION_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/model.pb-c.h"

#define POSTGRES_INIT_SCRIPTS "/docker-entrypoint-initdb.d" /* the official image runs them in a new data directory */

/* Of Docker's image and those that are named like it, or have "pg17" in their tag. 0: it is none, or its tag does not say.
 * *ret_at, *ret_len: where the whole version stands in the name; both may be NULL. */
unsigned postgres_image_major(const char *image, size_t *ret_at, size_t *ret_len);
/* Returns whether it runs orca's member image, however that image was built. False for NULL. */
bool postgres_runs_patroni(const Model__ServiceSpec *spec);
/* Returns whether it also builds that image for a major version, as `orcactl db create --replicas` declares it. */
bool postgres_has_members(const Model__ServiceSpec *spec);
/* Returns the pgBackRest stanza that such a database archives to. NULL: it has no archive, or spec is NULL. */
const char *postgres_archive_stanza(const Model__ServiceSpec *spec);
unsigned postgres_major(const Model__ServiceSpec *spec); /* 0: unknown */
/* Whether both are known, and differ. */
bool postgres_majors_differ(const Model__ServiceSpec *a, const Model__ServiceSpec *b);
bool postgres_path_is_within(const char *path, const char *folder); /* or is that folder */
/* A volume or host path that both have where PostgreSQL keeps its data. Borrowed; NULL: none. */
const char *postgres_shared_data(const Model__ServiceSpec *a, const Model__ServiceSpec *b);

#endif
