/* The files of a working directory that must not be uploaded: `.env`, the infra directory, installed dependencies, and what Git
 * ignores. Threads: one owner. */
#ifndef ORCA_COMMON_CONTEXT_PRIVATE_FILES_H
#define ORCA_COMMON_CONTEXT_PRIVATE_FILES_H

#include <jansson.h>

#include "common/context/ignore.h"
#include "common/err.h"

struct private_files { /* all zeroes: no file is private */
  struct ignore always;
  struct ignore gitignore; /* outside a repository: the rules of the directory's own .gitignore */
  json_t *ignored;         /* inside one: the paths that Git reports, as keys */
};

/* Returns the patterns of the files that are private whatever Git reports, in the format of .dockerignore. The text is static. */
const char *private_files_rules(const char *directory);

/* Free *ret after an error, too. */
int private_files_read(struct private_files *ret, const char *directory, struct err *err);
void private_files_free(struct private_files *files);

/* path: relative to the directory. Do not descend into a directory that is private. */
bool private_files_contain(const struct private_files *files, const char *path);

#endif
