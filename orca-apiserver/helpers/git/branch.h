/* The newest commit of a branch, and its files. The repository lies in the home that git_open() has prepared. Threads: none. */
#ifndef ORCA_GIT_BRANCH_H
#define ORCA_GIT_BRANCH_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

#define GIT_COMMIT_MAX 80

/* request: {"repo", "branch", "key", "known_hosts"}. Fetches the newest `commits` commits; adds "commit" and "known_hosts" to the answer.
 * If the request has "commit", that commit replaces the branch's head. */
int branch_fetch(const json_t *request, unsigned commits, json_t *answer, char commit[GIT_COMMIT_MAX], struct err *err);
/* Asks the host without fetching. 1: `commit` is the branch's newest, and the answer has the same as after a fetch. 0: it is not, or is "". */
int branch_is_at(const json_t *request, const char *commit, json_t *answer, struct err *err);
/* The branch that the repository's HEAD names. */
int branch_find_default(const json_t *request, char out[256], struct err *err);
void commit_add_subject(const char *commit, json_t *answer); /* as "subject" */
/* Writes them to an existing folder, and adds their size to *bytes, which may reach GIT_FILES_MAX. links: symbolic links become such; else files with
 * their target as text. */
int commit_write_into(const char *commit, const char *folder, bool links, uint64_t *bytes, struct err *err);
int commit_write_files(const char *commit, struct err *err); /* to a new folder "files" of the home, without links */

/* Fetches a refspec with the key in the file "key". commits 0: all. Returns what git_run() does. */
int git_fetch(const char *repo, const char *refs, unsigned commits, struct buf *output, struct err *err);
/* Sets the cause that a person can act on, from what git or ssh printed, and returns -1. branch may be "". */
int git_explain(const char *repo, const char *branch, struct buf *output, struct err *err);
/* One line of git's output without its end. -1: git failed. */
int git_line(const char *const *args, char *out, size_t size);
void home_add_known_hosts(json_t *answer); /* as "known_hosts" */
void home_remove(const char *path);        /* with everything below it */

#endif
