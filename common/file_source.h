/* Files that people have written, wherever they are: in a folder, or in memory.
 *
 * Paths have / between their parts. Threads: one owner. */
#ifndef ORCA_COMMON_FILE_SOURCE_H
#define ORCA_COMMON_FILE_SOURCE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

enum file_kind { FILE_KIND_ABSENT, FILE_KIND_REGULAR, FILE_KIND_FOLDER, FILE_KIND_LINK, FILE_KIND_OTHER };

struct file_facts {
  enum file_kind kind;
  uint32_t mode; /* permission bits */
  uint32_t uid, gid;
  uint64_t size;
};

struct file_source {
  /* A path that does not exist is no error. */
  int (*describe)(const struct file_source *source, const char *path, struct file_facts *ret, struct err *err);
  /* Appends a regular file as it is. ERR_TOO_LARGE beyond the buffer's cap. */
  int (*read)(const struct file_source *source, const char *path, struct buf *to, struct err *err);
  /* The names in a folder, sorted; the caller frees them with free_strings(). */
  int (*list)(const struct file_source *source, const char *path, char ***ret, size_t *ret_count, struct err *err);
  /* The absolute path on this machine, which the caller frees. NULL: it is not on a disk, or only in a checkout; owners mean nothing then, and
   * `read` gives the target of a FILE_KIND_LINK. */
  char *(*locate)(const struct file_source *source, const char *path);
};

struct folder_source {
  struct file_source source;
  int fd;
  char *path;
  bool confined;
};

/* confined: for a folder that others write to. No link is followed, and a path that leaves the folder is refused with ERR_DENIED. Otherwise paths may
 * be absolute, and links are followed: FILE_KIND_LINK is one that leads nowhere. */
int folder_source_open(struct folder_source *ret, const char *folder, bool confined, struct err *err);
void folder_source_close(struct folder_source *folder);

/* For a program that has checked out a commit with its symbolic links as plain files, as git does with core.symlinks=false: from now on folder
 * sources locate nothing in that folder, and describe these files as links. links: paths below the folder, each followed by a NUL; copied. */
int folder_source_declare_checkout(const char *folder, const char *links, size_t len, struct err *err);

/* 1: the path itself is a symbolic link, and *ret is its target, which the caller frees. 0: it is none. */
int file_source_read_link(const struct file_source *source, const char *path, char **ret, struct err *err);
/* Appends a text file as UTF-8: what is marked as UTF-16 or UTF-32 is converted. */
int file_source_read_text(const struct file_source *source, const char *path, struct buf *to, struct err *err);
/* FILE_KIND_ABSENT also after an error. */
enum file_kind file_source_kind(const struct file_source *source, const char *path);

void file_names_sort(char **names, size_t count); /* as list() returns them */

/* `path` from `folder` on, without ".", and with ".." only at its beginning: "a/../b" is "b". "." is the folder that relative paths begin at. The
 * caller frees. */
char *path_join(const char *folder, const char *path);
/* What follows `folder` in `path`: "" for the folder itself, NULL for a path outside of it. Both are results of path_join(). */
const char *path_below(const char *folder, const char *path);

#endif
