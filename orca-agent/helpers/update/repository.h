/* Queries orca's package repository. Only repository_subscribe() changes the machine's APT source. Threads: none; waits for programs. */
#ifndef ORCA_UPDATE_REPOSITORY_H
#define ORCA_UPDATE_REPOSITORY_H

#include "common/packages/package_order.h"

#define STAGED_SOURCES PACKAGE_RESULT_DIR "/sources.list.d"

/* Fetches a channel's index, which the next two functions then use. */
int repository_open(const char *channel, struct err *err);
/* ERR_NOT_FOUND: the channel does not have this version. */
int repository_state_format(const char *version, unsigned *ret, struct err *err);
int repository_download(const char *package, const char *version, const char *directory, struct err *err);

int repository_find_newest(const char *channel, struct package_found *ret, struct err *err);

/* Fills STAGED_SOURCES with the machine's APT sources, as they would be after repository_subscribe(). */
int repository_stage_sources(const char *channel, struct err *err);
/* Writes the channel to the machine's APT source. */
int repository_subscribe(const char *channel, struct err *err);

#endif
