/* From where a submodule is fetched, and whether with a key. `.gitmodules` is the repository's, and so untrusted. Threads: pure functions. */
#ifndef ORCA_GIT_SUBMODULE_H
#define ORCA_GIT_SUBMODULE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define SUBMODULE_ADDRESS_MAX 1025

/* A setting ("url", "update") of the submodule at `path`, from the output of `git config -z --list`, which has a NUL after it. NULL: it has none. */
const char *submodule_setting(const char *config, size_t len, const char *path, const char *name);

struct submodule_source {
  char address[SUBMODULE_ADDRESS_MAX];
  bool with_key;
};
/* request: of the build, with "repo", "fork" and "submodules": {"key", "only"}. parent: the address of the repository that has the submodule.
 *
 * The key goes only to the host of "repo", never with a fork's commit, and with "only" to these repositories alone. An SSH address that gets no key
 * is read over HTTPS. */
int submodule_source(const json_t *request, const char *parent, const char *url, struct submodule_source *ret, struct err *err);

#endif
