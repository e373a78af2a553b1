/* Which files of a folder a build needs: those that its ignore file leaves, the Dockerfile and the ignore file. Threads: one owner. */
#ifndef ORCA_COMMON_CONTEXT_CONTEXT_FILTER_H
#define ORCA_COMMON_CONTEXT_CONTEXT_FILTER_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/context/ignore.h"
#include "common/err.h"

#define CONTEXT_ADDED_DOCKERFILE ".orca.Dockerfile" /* in the archive: a Dockerfile that is no file of the context */

/* What a build is made from. All borrowed. */
struct context_source {
  const char *folder;     /* the context */
  const char *dockerfile; /* relative to it; NULL or "": "Dockerfile" */
  const char *text;       /* of the Dockerfile, instead; NULL or "": it is a file */
  const char *top;        /* the folder that a Dockerfile outside of the context must be in; NULL: there may be none */
  const char *builder;    /* for a context without a Dockerfile: builder.h; may be NULL */
  bool omits_private;     /* the folder is somebody's working directory: private_files.h */
};
/* The name that the Dockerfile has in the archive. Borrowed from the argument. */
const char *context_dockerfile_name(const char *dockerfile, const char *text);

struct context_filter {
  bool has_dockerfile;
  bool adds_dockerfile; /* it is no file of the context, and `dockerfile` has its text */
  struct buf dockerfile;
  struct buf rules; /* the text of the ignore file */
  struct ignore ignore;
  char *needed[4]; /* the Dockerfile and the ignore file, and where they lead if they are links; or NULL */
};

/* Free the filter after an error, too. */
int context_filter_read(struct context_filter *ret, const struct context_source *source, struct err *err);
void context_filter_free(struct context_filter *filter);
/* path: relative to the folder. A folder is taken when something in it may be. */
bool context_filter_takes(const struct context_filter *filter, const char *path, bool is_folder);
/* Returns whether the path is the Dockerfile or its ignore file, or a folder above them. */
bool context_filter_needs(const struct context_filter *filter, const char *path);

/* Whether `path` is `folder` or lies below it. Every path lies below "". */
bool context_path_is_within(const char *path, const char *folder);

#endif
