/* Saves a file with file_write() on a thread of its own, so that a slow disk does not stall the loop. If several versions wait, only the newest is
 * written. Threads: call everything from the loop's. */
#ifndef ORCA_COMMON_BACKGROUND_FILE_H
#define ORCA_COMMON_BACKGROUND_FILE_H

#include <pthread.h>

#include "common/loop.h"

struct background_file {
  struct loop *loop;
  char *path;
  void (*failed)(void *arg, const struct err *err);
  void (*idle)(void *arg); /* optional, set after init: the thread has ended and nothing waits. It may finalize the struct. */
  void *arg;

  struct background_content {
    void *data; /* NULL: none */
    size_t len;
  } writing, waiting;
  pthread_t thread; /* runs while there is `writing`, and alone uses that and `error` */
  struct err error;
};

/* The file gets mode 0600. The struct must not move until background_file_fini(). */
void background_file_init(struct background_file *file, struct loop *loop, const char *path, void (*failed)(void *arg, const struct err *err),
                          void *arg);
/* Copies the data. `failed` may be called before this returns. */
void background_file_write(struct background_file *file, const void *data, size_t len);
/* Waits until the newest version is written. */
void background_file_fini(struct background_file *file);

#endif
