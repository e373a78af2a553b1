/* What a file or folder of a source consists of, without the content. Inside of common/spec only. Threads: one owner. */
#ifndef ORCA_COMMON_SPEC_FOLDER_LISTING_H
#define ORCA_COMMON_SPEC_FOLDER_LISTING_H

#include "common/file_source.h"

#define LISTING_MAX 5000 /* files and links; also folders */

struct listed_file {
  char *path;              /* in the source */
  const char *below;       /* the end of `path`, below the listed folder; "" for that itself */
  char *link;              /* the target of a symbolic link; NULL: it is none */
  struct file_facts facts; /* of a link: of what it leads to, in a source that follows links */
};
struct folder_listing {
  struct listed_file *files; /* a folder, then what is in it by name; links are not entered */
  size_t count, size, folders;
};

/* path: a result of path_join(); if it is a link itself, the source decides whether that is followed. ERR_TOO_LARGE beyond the limits. Free the
 * listing also after an error. */
int folder_listing_read(const struct file_source *source, const char *path, struct folder_listing *ret, struct err *err);
void folder_listing_free(struct folder_listing *listing);

#endif
