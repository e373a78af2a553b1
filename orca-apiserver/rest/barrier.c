#include "orca-apiserver/rest/barrier.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/mutant.h"
#include "orca-apiserver/rest/api.h"

struct barrier_waiter {
  api_barrier_fn *done;
  void *arg;
};

/* All who share one question. */
struct barrier_round {
  struct api *api;
  int64_t deadline;  /* of its first waiter */
  uint64_t seen;     /* the cache's revision when the question was asked */
  uint64_t revision; /* the store's answer */
  struct barrier_waiter *waiters;
  size_t count, size;
};

static void end_round(struct barrier_round *round, const struct err *err) {
  for (size_t i = 0; i < round->count; i++)
    round->waiters[i].done(round->waiters[i].arg, err);
  free(round->waiters);
  free(round);
}

static void fail_round(struct barrier_round *round, enum err_code code, const char *why) {
  struct err err;
  err_set(&err, code, "%s", why);
  end_round(round, &err);
}

static void on_cache_advanced(void *arg) {
  struct barrier_round *round = arg;
  if (!round->api->store_connected)
    fail_round(round, ERR_UNAVAILABLE, round->api->not_ready_reason);
  else if (round->api->cache.revision < round->revision)
    fail_round(round, ERR_UNAVAILABLE, "this master is lagging behind the other masters: try again, or use another master");
  else
    end_round(round, NULL);
}

static void on_revision(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct barrier_round *round = arg;
  struct api *api = round->api;
  (void)succeeded;
  api->barrier.asking = false;
  if (api->barrier.next)
    loop_timer_in(api->loop, &api->barrier.ask, 0);
  if (err) { /* also a timeout is "unavailable": nothing was written, so the request may be repeated anywhere */
    fail_round(round, err->code == ERR_NO_LEADER ? ERR_NO_LEADER : ERR_UNAVAILABLE, err->msg);
    return;
  }
  if (revision < round->seen) {
    struct err why;
    err_set(&why, ERR_UNAVAILABLE, "the store's state was replaced by an older or empty one: the API server must restart");
    api->barrier.state_lost(&why);
    end_round(round, &why);
    return;
  }
  round->revision = revision;
  storec_mirror_expect(api->barrier.mirror, revision);
  api_wait_for_revision(api, revision, round->deadline - loop_now(api->loop), on_cache_advanced, round);
}

static void ask(void *arg) {
  struct api *api = arg;
  struct barrier_round *round = api->barrier.next;
  api->barrier.next = NULL;
  api->barrier.asking = true;
  round->seen = api->cache.revision;
  storec_read_revision(api->store, KEY_CLUSTER, round->deadline - loop_now(api->loop), on_revision, round);
}

void api_barrier_wait(struct api *api, api_barrier_fn *done, void *arg) {
  struct api_barrier *b = &api->barrier;
  if (!api->store_connected) {
    struct err err;
    err_set(&err, ERR_UNAVAILABLE, "%s", api->not_ready_reason);
    done(arg, &err);
    return;
  }
  if (!api->store || MUTANT(ANSWER_FROM_CACHE)) { /* in a test without a store, the cache is the state */
    done(arg, NULL);
    return;
  }
  if (!b->next) {
    b->next = xmalloc(sizeof *b->next);
    *b->next = (struct barrier_round){.api = api, .deadline = loop_now(api->loop) + API_COMMIT_TIMEOUT};
    b->ask = (struct loop_timer){.cb = ask, .arg = api};
    if (!b->asking)
      loop_timer_in(api->loop, &b->ask, 0);
  }
  ARRAY_PUSH(b->next->waiters, b->next->count, b->next->size) = (struct barrier_waiter){done, arg};
}

void api_barrier_cancel(struct api *api) {
  struct barrier_round *round = api->barrier.next;
  api->barrier.next = NULL;
  loop_timer_cancel(api->loop, &api->barrier.ask);
  if (round)
    fail_round(round, ERR_UNAVAILABLE, "the API server is shutting down");
}
