/* Finds the files of a volume that may have changed since a mark, whatever their sizes and modification times say.
 *
 * The kernel sets a file's ctime with every change, and no program can set it back. A write through mmap sets it only when it hits a clean page, so a
 * mark holds only if the file system was written to the disk after it was taken. Threads: any; it blocks. */
#ifndef ORCA_AGENT_VOLUMES_CHANGE_SCAN_H
#define ORCA_AGENT_VOLUMES_CHANGE_SCAN_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "common/err.h"
#include "common/spec/volume_tool_words.h"

#define CHANGE_SLACK_S 1 /* for coarse timestamps, and for a write that has set ctime and is still copying its data */

struct change_mark {
  int64_t wall_ns;
  int64_t boot_ns; /* when the machine has started, by that clock: it differs after a reboot, and after the clock was set */
  uint64_t layout; /* change_scan.layout of a scan since this mark */
};

struct change_mark change_mark_now(void);
void change_mark_text(struct change_mark mark, char out[COPY_MARK_MAX]);
/* The ctime from which on files count as changed since the mark. 0, which means all, for a text that is no mark, and for a mark of another clock. */
int64_t change_mark_since(const char *text, struct change_mark now);
/* Returns false if a directory that is older than the mark has been renamed or removed. */
bool change_mark_has_layout(const char *text, uint64_t layout);
int64_t change_time_of(const struct stat *st); /* its ctime in nanoseconds */
bool change_is_tracked(int fd);                /* whether its file system sets ctime as described above */

struct change_scan {
  int64_t since_ns;
  bool ignores_future; /* Files with a future ctime count as unchanged: they were written before the clock was set back. */
  void (*found)(void *arg, const char *path, const struct stat *st); /* each regular file that may have changed, as NAME/…; may be NULL */
  void *arg;
  bool wants_layout;
  bool layout_changed; /* since the mark */
  /* Results, which add up over several calls. */
  uint64_t layout;  /* a digest of the paths and inodes of the directories that were created before since_ns */
  uint64_t changes; /* of files and folders */
  uint64_t bytes;   /* that all files take on the disk */
  bool sparse;      /* a file has holes */
  bool untracked;   /* the file system does not set ctime as described above: every file is found */
};

/* Walks ROOT/NAME, and follows no symbolic link. What vanishes meanwhile is a change, and no error. */
int change_scan_walk(struct change_scan *scan, const char *root, const char *name, struct err *err);

#endif
