/* Reads and writes small files, blocking. Threads: any. */
#ifndef ORCA_COMMON_FILE_H
#define ORCA_COMMON_FILE_H

#include <dirent.h>
#include <stddef.h>
#include <sys/types.h>

#include "common/buf.h"
#include "common/err.h"

enum file_flags {
  FILE_SECRET = 1,  /* refuse a file that other users can read (key_file_check()) */
  FILE_NO_LINK = 2, /* refuse a symbolic link, and do not wait for a FIFO */
};

/* Appends the whole file. ERR_TOO_LARGE beyond the buffer's cap; sys_errno is ENOENT when there is no file. */
int file_read(const char *path, unsigned flags, struct buf *to, struct err *err);
/* Reads at most size - 1 bytes, followed by a NUL: for /proc, /sys and files of one line. Returns the length, or -1 with errno and "". */
ssize_t file_read_start(const char *path, char *out, size_t size);

/* Replaces the file atomically: writes and syncs PATH.new, renames it and syncs the folder. The umask does not change the mode. */
int file_write(const char *path, const void *data, size_t len, mode_t mode, struct err *err);
/* The same without waiting for the disk: after a power failure the file may be old or empty. */
int file_write_unsynced(const char *path, const void *data, size_t len, mode_t mode, struct err *err);
/* Writes everything to a blocking descriptor. -1 with errno. */
int file_write_all(int fd, const void *data, size_t len);

/* opendir(3) of a name in a folder, without following a link. NULL with errno. */
DIR *file_open_dir(int parent, const char *name);
/* Makes a folder with this mode, and missing folders above it with 0755. */
int file_mkdir_p(const char *path, mode_t mode, struct err *err);
/* Removes a file, or a folder with its contents. Follows no link and stays on one file system. Removes what it can; -1 with errno if something is
 * left. */
int file_remove_tree(const char *path);

#endif
