#include "orca-store/rpc/watch_rpc.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-store/rpc/call_check.h"
#include "orca-store/rpc/watch.h"

#define CATCH_UP_EVENTS 1000 /* per watcher and turn */
#define STALLED_NS (60 * NS_PER_SEC)
#define STALL_CHECK_NS (10 * NS_PER_SEC)
#define MAX_WATCHERS 100000u

struct watching {
  struct watch_rpc *rpc;
  struct bus_call *call;
  struct watcher *watcher;
  bool greet; /* a progress item is due once it has caught up */
  bool ended;
  bool too_large; /* the next revision to send */
  bool waits;     /* for credit */
  int64_t waits_since;
  bool queued; /* in the list of lagging watchers with credit */
  struct watching *next;
};

struct watch_rpc {
  struct loop *loop;
  struct store *store;
  struct watch_set *watches;
  uint64_t published; /* live watchers have received revisions up to here */
  size_t ahead;       /* live watchers that may wait for their first progress item: they start at a revision that is not here yet */
  struct watching *lagging, **lagging_last;
  struct loop_hook hook;
  struct loop_timer stall;
};

static void watching_free(struct watching *w) {
  watch_remove(w->rpc->watches, w->watcher);
  w->watcher = NULL;
  w->ended = true;
  if (w->queued)
    return; /* freed when it is removed from the list */
  free(w);
}

static void watching_fail(struct watching *w, const struct err *err) {
  struct bus_call *call = w->call;
  w->call = NULL;
  watching_free(w);
  bus_fail(call, err);
}

static void watching_cancelled(void *arg) {
  struct watching *w = arg;
  w->call = NULL;
  watching_free(w);
}

static void start_lagging(struct watching *w) {
  if (w->queued || w->ended)
    return;
  w->queued = true;
  w->next = NULL;
  *w->rpc->lagging_last = w;
  w->rpc->lagging_last = &w->next;
}

static void watching_ready(void *arg) {
  struct watching *w = arg;
  w->waits = false;
  if (!watch_is_live(w->watcher))
    start_lagging(w);
}

static void wait_for_credit(struct watching *w) {
  if (w->waits)
    return;
  w->waits = true;
  w->waits_since = loop_now(w->rpc->loop);
  if (!loop_timer_is_set(&w->rpc->stall))
    loop_timer_in(w->rpc->loop, &w->rpc->stall, STALL_CHECK_NS);
}

static bool send_watch(void *owner, const Store__WatchItem *watch_item) {
  struct watching *w = owner;
  Store__Item item = STORE__ITEM__INIT;
  item.body_case = STORE__ITEM__BODY_WATCH;
  item.watch = (Store__WatchItem *)(uintptr_t)watch_item;
  switch (bus_push(w->call, &item.base)) {
  case 0:
    return true;
  case 1:
    wait_for_credit(w);
    return false;
  default:
    w->too_large = true; /* the caller still uses it: it fails later, from the list */
    start_lagging(w);
    return false;
  }
}

static bool publish_one(void *arg, uint64_t revision, const struct kv_event *events, size_t count) {
  struct watch_rpc *rpc = arg;
  watch_publish(rpc->watches, revision, events, count);
  return true;
}

static void send_progress(void *arg, struct watcher *w) {
  struct watch_rpc *rpc = arg;
  if (watch_is_live(w) && watch_next(w) <= rpc->published)
    watch_progress(rpc->watches, w, rpc->published);
}

/* Sends the first progress item to a watcher that another member, which was ahead, had told of a later revision. */
static void greet(void *arg, struct watcher *watcher) {
  struct watch_rpc *rpc = arg;
  struct watching *w = watch_owner(watcher);
  if (!w->greet || !watch_is_live(watcher))
    return;
  if (watch_next(watcher) <= rpc->published + 1 && watch_progress(rpc->watches, watcher, rpc->published))
    w->greet = false;
  else
    rpc->ahead++;
}

/* catch_up() replays the unpublished revisions to the watcher, or fails the watch if they were compacted. */
static void fall_behind(void *arg, struct watcher *watcher) {
  struct watch_rpc *rpc = arg;
  if (!watch_is_live(watcher) || watch_next(watcher) > kv_state(store_kv(rpc->store))->revision)
    return;

  watch_caught_up(watcher, rpc->published + 1, false);
  start_lagging(watch_owner(watcher));
}

static void publish(struct watch_rpc *rpc, uint64_t revision) {
  struct err err;
  uint64_t next;
  int rc = kv_history(store_kv(rpc->store), rpc->published + 1, revision, SIZE_MAX, publish_one, rpc, &next, &err);
  rpc->published = next - 1;
  if (rc == 0)
    return;

  store_check(rpc->store, &err);

  /* The leader's snapshot, or a compaction in the same batch, can remove revisions before they are published. */
  if (err.code == ERR_COMPACTED) {
    watch_each(rpc->watches, fall_behind, rpc);
    rpc->published = revision;
  }
}

void watch_rpc_changed(struct watch_rpc *rpc, bool compacted) {
  uint64_t revision = kv_state(store_kv(rpc->store))->revision;
  if (watch_count(rpc->watches) == 0)
    rpc->published = revision;
  if (rpc->published < revision)
    publish(rpc, revision);

  if (rpc->ahead) {
    rpc->ahead = 0;
    watch_each(rpc->watches, greet, rpc);
  }
  if (compacted) /* otherwise idle watchers would request compacted history after a reconnection */
    watch_each(rpc->watches, send_progress, rpc);
}

static bool replay_one(void *arg, uint64_t revision, const struct kv_event *events, size_t count) {
  struct watching *w = arg;
  bool sent = watch_replay(w->rpc->watches, w->watcher, revision, events, count);
  return sent;
}

/* Returns false when nothing more can be sent now. Frees w when the watch has ended. */
static bool catch_up(struct watch_rpc *rpc, struct watching *w) {
  struct err err;
  uint64_t next;
  if (kv_history(store_kv(rpc->store), watch_next(w->watcher), rpc->published, CATCH_UP_EVENTS, replay_one, w, &next, &err) < 0) {
    store_check(rpc->store, &err);
    if (err.code == ERR_COMPACTED)
      err_set(&err, ERR_COMPACTED, "revision %" PRIu64 " was compacted before it was delivered: history begins at %" PRIu64, watch_next(w->watcher),
              kv_state(store_kv(rpc->store))->compact_revision);
    watching_fail(w, &err);
    return false;
  }
  if (w->waits || w->too_large)
    return false;
  watch_caught_up(w->watcher, next, next > rpc->published);
  if (!watch_is_live(w->watcher))
    return true;
  if (w->greet && watch_progress(rpc->watches, w->watcher, rpc->published))
    w->greet = false;
  if (w->greet)
    watch_caught_up(w->watcher, next, false); /* no credit for the first item: continued by watching_ready() */
  return false;
}

static bool catch_up_some(void *arg) {
  struct watch_rpc *rpc = arg;
  struct watching *list = rpc->lagging;
  rpc->lagging = NULL;
  rpc->lagging_last = &rpc->lagging;
  for (struct watching *w = list, *next; w; w = next) {
    next = w->next;
    w->queued = false;
    struct err err;
    if (w->ended) {
      free(w);
    } else if (w->too_large) {
      err_set(&err, ERR_TOO_LARGE, "revision %" PRIu64 " is too large for one message", watch_next(w->watcher));
      watching_fail(w, &err);
    } else if (!w->waits && !watch_is_live(w->watcher) && catch_up(rpc, w)) {
      start_lagging(w);
    }
  }
  return list != NULL; /* what was sent may have swallowed the bus's wake-up: it looks again before the loop sleeps */
}

struct stalled {
  struct watch_rpc *rpc;
  bool some;
};

static void check_stalled(void *arg, struct watcher *watcher) {
  struct stalled *st = arg;
  struct watching *w = watch_owner(watcher);
  if (!w->waits)
    return;
  if (loop_now(st->rpc->loop) - w->waits_since < STALLED_NS) {
    st->some = true;
    return;
  }
  struct err err;
  err_set(&err, ERR_BUSY, "the watch was canceled after stalling for %d s: resume from revision %" PRIu64, (int)(STALLED_NS / NS_PER_SEC),
          watch_next(watcher));
  watching_fail(w, &err);
}

static void on_stall(void *arg) {
  struct stalled st = {.rpc = arg};
  watch_each(st.rpc->watches, check_stalled, &st);
  if (st.some)
    loop_timer_in(st.rpc->loop, &st.rpc->stall, STALL_CHECK_NS);
}

int watch_rpc_check(struct watch_rpc *rpc, enum acl_role role, const Store__WatchRequest *q, struct err *err) {
  uint64_t start = PB_GET(q, start_revision, 0), compact = kv_state(store_kv(rpc->store))->compact_revision;
  if (call_check_watch(role, q, err) < 0)
    return -1;
  if (start && start < compact)
    return err_set(err, ERR_COMPACTED, "revision %" PRIu64 " was compacted: history begins at %" PRIu64, start, compact);
  if (watch_count(rpc->watches) >= MAX_WATCHERS)
    return err_set(err, ERR_BUSY, "reached the limit of %u watches", MAX_WATCHERS);
  return 0;
}

void watch_rpc_start(struct watch_rpc *rpc, struct bus_call *call, const Store__WatchRequest *q) {
  static const struct bus_answer_ops ops = {.cancelled = watching_cancelled, .ready = watching_ready};
  uint64_t start = PB_GET(q, start_revision, 0), now = kv_state(store_kv(rpc->store))->revision;
  struct watching *w = xcalloc(1, sizeof *w);
  if (watch_count(rpc->watches) == 0)
    rpc->published = now;
  bool live = start == 0 || start > rpc->published;
  *w = (struct watching){.rpc = rpc, .call = call, .greet = true};
  w->watcher = watch_add(rpc->watches, q->ranges, q->n_ranges, PB_GET(q, prev_kv, false), start ? start : rpc->published + 1, live, w);
  bus_answer_on(call, &ops, w);
  if (!live)
    start_lagging(w);
  else
    greet(rpc, w->watcher);
}

size_t watch_rpc_count(const struct watch_rpc *rpc) {
  return watch_count(rpc->watches);
}

struct watch_rpc *watch_rpc_new(struct loop *loop, struct store *store) {
  struct watch_rpc *rpc = xcalloc(1, sizeof *rpc);
  rpc->watches = watch_set_new(send_watch);
  rpc->loop = loop;
  rpc->store = store;
  rpc->published = kv_state(store_kv(store))->revision;
  rpc->lagging_last = &rpc->lagging;
  rpc->stall = (struct loop_timer){.cb = on_stall, .arg = rpc};
  rpc->hook = (struct loop_hook){.cb = catch_up_some, .arg = rpc};
  loop_hook_add(loop, &rpc->hook);
  return rpc;
}

static void end_watch(void *arg, struct watcher *watcher) {
  struct err err;
  (void)arg;
  err_set(&err, ERR_UNAVAILABLE, "the store is stopping");
  watching_fail(watch_owner(watcher), &err);
}

void watch_rpc_free(struct watch_rpc *rpc) {
  watch_each(rpc->watches, end_watch, rpc);
  catch_up_some(rpc); /* frees watches that ended while they were queued */
  loop_hook_remove(rpc->loop, &rpc->hook);
  loop_timer_cancel(rpc->loop, &rpc->stall);
  watch_set_free(rpc->watches);
  free(rpc);
}
