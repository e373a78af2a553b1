/* A read barrier: waits until the cache contains everything that the store had committed when the wait began, through whichever master. What is
 * read from the cache afterwards is linearizable.
 *
 * It asks the leader of the store for its revision, which writes nothing. One question is on its way at a time; all who arrive meanwhile share the
 * next one. Threads: the loop's. */
#ifndef ORCA_APISERVER_BARRIER_H
#define ORCA_APISERVER_BARRIER_H

#include <stdbool.h>

#include "common/err.h"
#include "common/loop.h"

struct api;

/* Called when the store has lost the state that the cache has or had. It should end the process at once. */
typedef void api_state_lost_fn(const struct err *why);

struct api_barrier {
  struct storec_mirror *mirror; /* feeds the cache. Whoever sets api->store sets this and the next */
  api_state_lost_fn *state_lost;
  struct barrier_round *next; /* those who wait for a question that has not been asked yet; NULL: nobody */
  bool asking;
  struct loop_timer ask;
};

/* err: NULL when the cache is current; else ERR_UNAVAILABLE or ERR_NO_LEADER. */
typedef void api_barrier_fn(void *arg, const struct err *err);
/* Calls done once, within API_COMMIT_TIMEOUT. It does so before it returns only if there is no connection to the store, or api->store is NULL. */
void api_barrier_wait(struct api *api, api_barrier_fn *done, void *arg);
/* Fails those whose question has not been asked. Call it after the connection to the store was closed. */
void api_barrier_cancel(struct api *api);

#endif
