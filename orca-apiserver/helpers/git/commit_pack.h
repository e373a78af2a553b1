/* Passes a fetched commit from one task to the next as a Git pack file, so that a push is fetched only once. Threads: none. */
#ifndef ORCA_GIT_COMMIT_PACK_H
#define ORCA_GIT_COMMIT_PACK_H

#include <jansson.h>

#include "orca-apiserver/helpers/git/branch.h"

/* Writes the pack of the only fetch so far to an empty file. */
int commit_pack_save(int fd, struct err *err);

/* Does what branch_fetch() does for the request's "commit", but reads the pack in the file. Leaves the file empty.
 * Returns 1 on success, 0 if the file lacks that commit, which must then be fetched, or -1. */
int commit_pack_restore(const json_t *request, int fd, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err);

#endif
