/* The files of a commit for a build, as `git clone --recurse-submodules` with Git LFS writes them. Submodules and files of Git LFS that the build's
 * context leaves out are not fetched. Threads: none. */
#ifndef ORCA_GIT_CHECKOUT_H
#define ORCA_GIT_CHECKOUT_H

#include <jansson.h>
#include <limits.h>

#include "common/context/context_filter.h"
#include "common/err.h"

/* Writes the commit, which is fetched, to the folder "files" of the home, and removes the repository. request: of the build. */
int checkout_write(const json_t *request, const char *commit, struct err *err);
/* Resolves a path of the checkout. Returns it relative to "files", borrowed from `real`; NULL when it is missing, or a link leads out. */
const char *checkout_resolve(const char *path, char real[PATH_MAX]);

/* How the request builds the folder that checkout_resolve() gives for its context. It borrows both. */
struct context_source checkout_source(const json_t *request, const char *folder);

#endif
