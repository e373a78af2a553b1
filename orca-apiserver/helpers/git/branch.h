/* The newest commit of a branch, and its files. The repository lies in the home that git_open() has prepared. Threads: none. */
#ifndef ORCA_GIT_BRANCH_H
#define ORCA_GIT_BRANCH_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define GIT_COMMIT_MAX 80

/* request: {"repo", "branch", "key", "known_hosts"}. Fetches the newest `commits` commits; adds "commit" and "known_hosts" to the answer. */
int branch_fetch(const json_t *request, unsigned commits, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err);
/* Asks the host without fetching. 1: `commit` is the branch's newest, and the answer has the same as after a fetch. 0: it is not, or is "". */
int branch_is_at(const json_t *request, const char *commit, json_t *answer, struct err *err);
void commit_add_subject(const char *commit, json_t *answer); /* as "subject" */
/* Writes them to the folder "files" of the home. links: symbolic links become such; else files with their target as text. */
int commit_write_files(const char *commit, bool links, struct err *err);

/* One line of git's output without its end. -1: git failed. */
int git_line(const char *const *args, char *out, size_t size);
void home_remove(const char *path); /* with everything below it */

#endif
