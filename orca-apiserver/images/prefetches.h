/* Has nodes get the images of revisions before their instances are assigned, for volume moves and stop-first rollouts. Threads: the loop's. */
#ifndef ORCA_APISERVER_IMAGES_PREFETCHES_H
#define ORCA_APISERVER_IMAGES_PREFETCHES_H

#include "orca-apiserver/controllers/controller.h"

enum prefetch_state { PREFETCH_PENDING, PREFETCH_READY, PREFETCH_FAILED };

struct prefetch {
  const Model__Revision *revision; /* has a spec */
  const char *node;
};

struct prefetches { /* the owner sets the first three fields, and must not move the struct afterwards */
  const struct controller_context *ctx;
  void (*changed)(void *arg); /* a node has answered */
  void *arg;
  struct api_smap requests; /* one for each node and container of a revision */
  char error[800];          /* with PREFETCH_FAILED */
};

/* Requests the listed images, and cancels other requests. The entries are distinct, and of one project. Call it every second, for retries. An entry
 * is ready at once if its node or a master runs an earlier release. */
enum prefetch_state prefetches_step(struct prefetches *images, const struct prefetch *list, size_t count);
void prefetches_fini(struct prefetches *images);

#endif
