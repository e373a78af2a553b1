/* Which files of a folder a build needs: those that its ignore file leaves, the Dockerfile and the ignore file. Threads: one owner. */
#ifndef ORCA_COMMON_CONTEXT_CONTEXT_FILTER_H
#define ORCA_COMMON_CONTEXT_CONTEXT_FILTER_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/context/ignore.h"
#include "common/err.h"

struct context_filter {
  bool has_dockerfile;
  struct buf rules; /* the text of the ignore file */
  struct ignore ignore;
  char *needed[4]; /* the Dockerfile and the ignore file, and where they lead if they are links; or NULL */
};

/* dockerfile: relative to the folder. Free the filter after an error, too. */
int context_filter_read(struct context_filter *ret, const char *folder, const char *dockerfile, struct err *err);
void context_filter_free(struct context_filter *filter);
/* path: relative to the folder. A folder is taken when something in it may be. */
bool context_filter_takes(const struct context_filter *filter, const char *path, bool is_folder);

/* Whether `path` is `folder` or lies below it. Every path lies below "". */
bool context_path_is_within(const char *path, const char *folder);

#endif
