/* A digest of the files that `[service.build] watch` names: commits with the same one give the same image. Threads: pure functions. */
#ifndef ORCA_GIT_WATCHED_FILES_H
#define ORCA_GIT_WATCHED_FILES_H

#include <jansson.h>
#include <stddef.h>

#define WATCHED_DIGEST_MAX 65

/* request: of the build, with "watch", "context" and "dockerfile"; the Dockerfile and the ignore files are always watched.
 * tree: the output of `git ls-tree -r -z`, with a NUL after it. */
void watched_files_digest(const json_t *request, const char *tree, size_t len, char out[WATCHED_DIGEST_MAX]);

#endif
