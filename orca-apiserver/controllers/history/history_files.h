/* Keeps the metrics history on disk, with one file per slot. Files are replaced atomically, one at a time, on a background thread.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_HISTORY_FILES_H
#define ORCA_APISERVER_HISTORY_FILES_H

#include "common/loop.h"
#include "orca-apiserver/state/history.h"

struct history_files;

/* Loads the files into an empty history whose time is set. This blocks, so call it before the loop runs. Unreadable files are logged and skipped.
 * history and cluster are borrowed. */
struct history_files *history_files_open(struct loop *loop, const char *directory, const char *cluster, struct history *history);
/* Starts saving the segments that are at least this urgent. A segment that cannot be saved is retried by the next call. */
void history_files_save(struct history_files *files, enum history_save urgency);
bool history_files_busy(const struct history_files *files);
/* Returns why the last save failed, or NULL. Accepts NULL. */
const struct err *history_files_error(const struct history_files *files);
/* Saves all changes and waits for the disk. Accepts NULL. */
void history_files_close(struct history_files *files);

#endif
