/* Runs git without a shell, with a home of its own: no hooks, no configuration of the machine or of a user, no questions, and limits on time and
 * size. Threads: none. */
#ifndef ORCA_GIT_GIT_H
#define ORCA_GIT_GIT_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

#define GIT_FETCH_MAX ((size_t)128 << 20) /* of the fetched history on disk */
#define GIT_FILES_MAX ((size_t)256 << 20) /* of a checkout, with its submodules and files of Git LFS */

/* Prepares `home`, an existing folder of this process alone, for git: sets the environment of all commands, and the time after which they are ended.
 */
int git_open(const char *home, int seconds, struct err *err);
int home_write(const char *path, const char *text, struct err *err); /* a file in the home that only this user reads */
/* Runs a program in the home. argv ends with NULL. Returns the exit code, or -1: it didn't run, or was ended. errors: append what it prints to stderr
 * too. */
int program_run(const char *const *argv, const char *input, bool errors, struct buf *output, struct err *err);
/* Runs `git ARGS` on the repository in the home. args ends with NULL. Returns the exit code, or -1: it didn't run, or was ended. errors: append what
 * it prints to stderr too. */
int git_run(const char *const *args, bool errors, struct buf *output, struct err *err);
int git_run_with_input(const char *const *args, const char *input, bool errors, struct buf *output, struct err *err);

#endif
