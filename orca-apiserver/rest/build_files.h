/* The files in which the contexts of builds wait for a node: on disk, without a name. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_FILES_H
#define ORCA_APISERVER_BUILD_FILES_H

#include <stdint.h>

#include "common/err.h"

/* Uploads that are being received, wait for a node or are being built. */
struct build_load {
  unsigned count;
  uint64_t bytes;
};

static inline void build_load_add(struct build_load *load, uint64_t bytes) {
  load->count++;
  load->bytes += bytes;
}

/* Pure. Whether a master may hold so much, of all senders and of one. ERR_BUSY says what to do. */
int build_load_check(struct build_load all, struct build_load own, struct err *err);
/* An upload that a build has taken. It counts from build_upload_hold() to build_upload_release(), and must not move meanwhile. */
struct build_upload {
  char by[128];
  uint64_t bytes; /* 0: it is not held */
  struct build_upload *next;
};
void build_upload_hold(struct build_upload *upload, const char *by, uint64_t bytes);
void build_upload_release(struct build_upload *upload);
/* build_load_check() of the uploads that are being received together with those that are held. own: of the sender `by`. */
int build_uploads_fit(const char *by, struct build_load all, struct build_load own, struct err *err);

/* Returns the descriptor of a new one. */
int build_file_new(struct err *err);

#endif
