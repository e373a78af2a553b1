/* The sender's side of BuildKit's FileSync.DiffCopy: it lists files, the receiver requests the contents of some, and both end with FIN.
 * Threads: pure functions; one owner. */
#ifndef ORCA_AGENT_BUILDS_FILE_SYNC_H
#define ORCA_AGENT_BUILDS_FILE_SYNC_H

#include <stdbool.h>

#include "common/buf.h"
#include "orca-agent/builds/context_index.h"

struct file_sync {
  const struct context_file *files; /* borrowed; the caller sets it and `count`, and zeroes the rest */
  size_t count;
  size_t listed; /* count + 1: the end of the list is sent too */
  uint32_t *requests;
  size_t requested, capacity, answered;
  size_t offset; /* in the file that is being sent */
  bool ending;   /* the receiver has all it wants */
  bool done;     /* nothing more is sent */
};

/* Takes one packet of the receiver. Returns false for one that is malformed, or that reports an error. */
bool file_sync_receive(struct file_sync *sync, const uint8_t *packet, size_t len);
/* Appends the next packet, which may have no bytes. Returns false when there is none now. */
bool file_sync_next(struct file_sync *sync, struct buf *to);
void file_sync_fini(struct file_sync *sync);

#endif
