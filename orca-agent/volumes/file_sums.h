/* Checksums of the files of volumes, by which a move compares both copies while its services are stopped.
 *
 * So that they need not wait until everything is read, the files are read ahead while the services run. Such a checksum belongs to an inode, and
 * counts for as long as its ctime shows no change (change_scan.h). Threads: any; it blocks. */
#ifndef ORCA_AGENT_VOLUMES_FILE_SUMS_H
#define ORCA_AGENT_VOLUMES_FILE_SUMS_H

#include <stdio.h>

#include "common/err.h"
#include "orca-agent/volumes/change_scan.h"

struct file_sums;

/* For reading ahead. The file systems must have been written to the disk since the mark. */
struct file_sums *file_sums_new(struct change_mark mark);
/* With those that file_sums_save() has left at the path, if there are any. NULL with err. */
struct file_sums *file_sums_load(const char *path, struct err *err);
int file_sums_save(struct file_sums *sums, const char *path, struct err *err);
void file_sums_free(struct file_sums *sums);

/* Remembers the checksums of the files of ROOT/NAME. Those that change or vanish meanwhile are left out. */
int file_sums_read_ahead(struct file_sums *sums, const char *root, const char *name, struct err *err);
/* Prints a line for each regular file of ROOT/NAME: checksum, size and path. */
int file_sums_print(struct file_sums *sums, const char *root, const char *name, FILE *to, struct err *err);

#endif
