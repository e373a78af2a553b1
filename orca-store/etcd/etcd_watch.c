#include "orca-store/etcd/etcd_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-store/etcd/convert.h"
#include "orca-store/etcd/etcd_error.h"
#include "orca-store/kv/kv.h"
#include "orca-store/rpc/call_check.h"

#define MAX_WATCHES 1000u
#define MAX_WAITING 100000u          /* items that a client has not taken yet */
#define TICK_EVERY (60 * NS_PER_SEC) /* so that idle watches know a revision that is not compacted yet */

struct waiting {
  Store__Item *item;
  struct waiting *next;
};

struct watching {
  struct etcd_watches *all;
  struct bus_call *call;
  struct grpc_call *remote;
  Store__WatchRequest *request;
  uint64_t now; /* etcd's revision when the watch began */
  bool greeted; /* it was told that it has caught up */
  struct waiting *first, **last;
  size_t count;
  struct watching *next, *prev;
};

struct etcd_watches {
  struct loop *loop;
  struct grpc *grpc;
  char *prefix, *tick, *end; /* "/orca/kv", "/orca/tick/n1", "/orca/txn0": behind the marks of transactions */
  struct grpc_call *ticking;
  bool again; /* a watch began while a tick was on its way */
  struct loop_timer timer;
  struct watching *list;
  size_t count;
};

static void watching_free(struct watching *w) {
  grpc_cancel(w->remote);
  while (w->first) {
    struct waiting *next = w->first->next;
    store__item__free_unpacked(w->first->item, NULL);
    free(w->first);
    w->first = next;
  }
  if (w->prev)
    w->prev->next = w->next;
  else
    w->all->list = w->next;
  if (w->next)
    w->next->prev = w->prev;
  w->all->count--;
  if (w->request)
    store__watch_request__free_unpacked(w->request, NULL);
  free(w);
}

static void watching_fail(struct watching *w, const struct err *err) {
  struct bus_call *call = w->call;
  watching_free(w);
  bus_fail(call, err);
}

/* ---- ticks ---- */

static void tick(struct etcd_watches *all);

static void tick_message(void *arg, const uint8_t *data, size_t len) {
  (void)arg, (void)data, (void)len;
}

static void tick_ended(void *arg, int status, const char *why) {
  struct etcd_watches *all = arg;
  bool again = all->again;
  (void)status, (void)why; /* when it failed, the watches have failed too, or the timer tries again */
  all->ticking = NULL;
  all->again = false;
  if (again)
    tick(all);
}

static void tick(struct etcd_watches *all) {
  static const struct grpc_call_ops ops = {.message = tick_message, .ended = tick_ended};
  Etcd__PutRequest put = ETCD__PUT_REQUEST__INIT;
  loop_timer_in(all->loop, &all->timer, TICK_EVERY);
  if (all->ticking) {
    all->again = true;
    return;
  }
  put.has_key = 1;
  put.key = (ProtobufCBinaryData){strlen(all->tick), (uint8_t *)all->tick};
  all->ticking = grpc_start(all->grpc, "/etcdserverpb.KV/Put", &put.base, false, &ops, all);
}

static void on_timer(void *arg) {
  struct etcd_watches *all = arg;
  if (all->count)
    tick(all);
  else
    loop_timer_in(all->loop, &all->timer, TICK_EVERY);
}

/* ---- items ---- */

/* false: the watch has ended. */
static bool drain(struct watching *w) {
  struct err err;
  while (w->first) {
    struct waiting *first = w->first;
    int rc = bus_push(w->call, &first->item->base);
    if (rc > 0)
      return true; /* continued by watching_ready() */
    if (rc < 0) {
      err_set(&err, ERR_TOO_LARGE, "revision %" PRIu64 " is too large for one message", first->item->watch->revision);
      watching_fail(w, &err);
      return false;
    }
    if (!(w->first = first->next))
      w->last = &w->first;
    w->count--;
    store__item__free_unpacked(first->item, NULL);
    free(first);
  }
  return true;
}

static void watching_ready(void *arg) {
  drain(arg);
}

static Store__Item *new_item(uint64_t revision, size_t events) {
  Store__Item *item = xmalloc(sizeof *item);
  store__item__init(item);
  item->body_case = STORE__ITEM__BODY_WATCH;
  item->watch = xmalloc(sizeof *item->watch);
  store__watch_item__init(item->watch);
  PB_SET(item->watch, revision, revision);
  item->watch->events = xcalloc(events, sizeof *item->watch->events);
  return item;
}

/* Takes the item. */
static void add_item(struct watching *w, Store__Item *item) {
  struct waiting *e = xmalloc(sizeof *e);
  *e = (struct waiting){.item = item};
  *w->last = e;
  w->last = &e->next;
  w->count++;
}

static void add_progress(struct watching *w, uint64_t revision) {
  Store__Item *item = new_item(revision, 0);
  PB_SET(item->watch, progress, true);
  w->greeted = true;
  add_item(w, item);
}

/* Else it is a tick, or the mark of a transaction. */
static bool is_data(const struct watching *w, const Etcd__KeyValue *kv) {
  size_t n = strlen(w->all->prefix);
  return kv && kv->key.len >= n && memcmp(kv->key.data, w->all->prefix, n) == 0;
}

static bool is_wanted(const struct watching *w, const Etcd__KeyValue *kv) {
  size_t cut = strlen(w->all->prefix);
  if (!is_data(w, kv))
    return false;
  for (size_t i = 0; i < w->request->n_ranges; i++) {
    struct kv_bounds b = kv_bounds(&w->request->ranges[i]->key, &w->request->ranges[i]->range_end);
    if (kv_in_bounds(&b, kv->key.data + cut, kv->key.len - cut))
      return true;
  }
  return false;
}

static Store__WatchEvent *new_event(const struct watching *w, const Etcd__Event *from) {
  size_t cut = strlen(w->all->prefix);
  Store__WatchEvent *to = xmalloc(sizeof *to);
  store__watch_event__init(to);
  PB_SET(to, type, PB_GET(from, type, ETCD__EVENT_TYPE__PUT) == ETCD__EVENT_TYPE__DELETE ? STORE__EVENT_TYPE__DELETE : STORE__EVENT_TYPE__PUT);
  to->kv = convert_key_value(cut, from->kv);
  if (from->prev_kv)
    to->prev = convert_key_value(cut, from->prev_kv);
  return to;
}

/* One revision: events[0..n). When it changed none of the cluster's keys, the watch tells its number: clients wait until they have seen the revision
 * that a transaction was answered with. */
static void add_revision(struct watching *w, uint64_t revision, Etcd__Event *const *events, size_t n) {
  Store__Item *item = new_item(revision, n);
  bool data = false;
  for (size_t i = 0; i < n; i++) {
    if (is_wanted(w, events[i]->kv))
      item->watch->events[item->watch->n_events++] = new_event(w, events[i]);
    data = data || is_data(w, events[i]->kv);
  }
  if (!item->watch->n_events)
    store__item__free_unpacked(item, NULL);
  else
    add_item(w, item);
  if (!(w->greeted && data) && revision >= w->now)
    add_progress(w, revision);
}

static void add_events(struct watching *w, const Etcd__WatchResponse *r) {
  for (size_t i = 0, n; i < r->n_events; i += n) {
    uint64_t revision = r->events[i]->kv ? (uint64_t)PB_GET(r->events[i]->kv, mod_revision, 0) : 0;
    for (n = 1; i + n < r->n_events && r->events[i + n]->kv && (uint64_t)PB_GET(r->events[i + n]->kv, mod_revision, 0) == revision;)
      n++;
    if (revision)
      add_revision(w, revision, r->events + i, n);
  }
}

static void on_message(void *arg, const uint8_t *data, size_t len) {
  struct watching *w = arg;
  struct err err;
  Etcd__WatchResponse *r = (Etcd__WatchResponse *)pb_unpack(&etcd__watch_response__descriptor, data, len, &err);
  uint64_t start = PB_GET(w->request, start_revision, 0);
  if (!r) {
    watching_fail(w, &err);
    return;
  }
  if (PB_GET(r, canceled, false)) {
    if (PB_GET(r, compact_revision, 0))
      err_set(&err, ERR_COMPACTED, "revision %" PRIu64 " was compacted: history begins at %" PRId64, start, r->compact_revision);
    else
      err_set(&err, ERR_UNAVAILABLE, "etcd canceled the watch: %s", PB_STR(r->cancel_reason));
    etcd__watch_response__free_unpacked(r, NULL);
    watching_fail(w, &err);
    return;
  }
  if (PB_GET(r, created, false)) {
    w->now = r->header ? (uint64_t)PB_GET(r->header, revision, 0) : 0;
    if (!start || start > w->now)
      add_progress(w, w->now);
    else
      tick(w->all);
  }
  add_events(w, r);
  etcd__watch_response__free_unpacked(r, NULL);
  if (drain(w) && w->count > MAX_WAITING) {
    err_set(&err, ERR_BUSY, "the watch was canceled with %zu unread changes: resume from revision %" PRIu64, w->count,
            w->first->item->watch->revision);
    watching_fail(w, &err);
  }
}

static void on_ended(void *arg, int status, const char *why) {
  struct watching *w = arg;
  struct err err;
  w->remote = NULL;
  if (status == GRPC_TOO_LARGE) /* etcd sends up to 1,000 missed revisions as one message */
    err_set(&err, ERR_COMPACTED, "the missed changes are too large for a watch: read the keys again");
  else
    etcd_error(status ? status : GRPC_UNAVAILABLE, why, &err);
  watching_fail(w, &err);
}

/* ---- from outside ---- */

int etcd_watch_check(const struct etcd_watches *all, enum acl_role role, const Store__WatchRequest *q, struct err *err) {
  if (call_check_watch(role, q, err) < 0)
    return -1;
  return all->count < MAX_WATCHES ? 0 : err_set(err, ERR_BUSY, "reached the limit of %u watches", MAX_WATCHES);
}

static void watching_cancelled(void *arg) {
  watching_free(arg);
}

void etcd_watch_start(struct etcd_watches *all, struct bus_call *call, const Store__WatchRequest *q) {
  static const struct bus_answer_ops answer = {.cancelled = watching_cancelled, .ready = watching_ready};
  static const struct grpc_call_ops ops = {.message = on_message, .ended = on_ended};
  struct watching *w = xcalloc(1, sizeof *w);
  struct err err;
  *w = (struct watching){.all = all, .call = call, .next = all->list, .last = &w->first};
  if (all->list)
    all->list->prev = w;
  all->list = w;
  all->count++;
  bus_answer_on(call, &answer, w);
  w->request = (Store__WatchRequest *)pb_clone(&q->base);
  Etcd__WatchCreateRequest create = ETCD__WATCH_CREATE_REQUEST__INIT;
  Etcd__WatchRequest request = ETCD__WATCH_REQUEST__INIT;
  create.has_key = create.has_range_end = 1;
  create.key = (ProtobufCBinaryData){strlen(all->prefix), (uint8_t *)all->prefix};
  create.range_end = (ProtobufCBinaryData){strlen(all->end), (uint8_t *)all->end};
  PB_SET(&create, start_revision, (int64_t)PB_GET(q, start_revision, 0));
  PB_SET(&create, prev_kv, PB_GET(q, prev_kv, false));
  request.request_case = ETCD__WATCH_REQUEST__REQUEST_CREATE;
  request.create = &create;
  if (!(w->remote = grpc_start(all->grpc, "/etcdserverpb.Watch/Watch", &request.base, true, &ops, w))) {
    err_set(&err, ERR_UNAVAILABLE, "etcd is unreachable");
    watching_fail(w, &err);
  }
}

size_t etcd_watch_count(const struct etcd_watches *all) {
  return all->count;
}

struct etcd_watches *etcd_watches_new(struct loop *loop, struct grpc *grpc, const char *prefix, const char *node) {
  struct etcd_watches *all = xcalloc(1, sizeof *all);
  *all = (struct etcd_watches){.loop = loop, .grpc = grpc, .timer = {.cb = on_timer, .arg = all}};
  all->prefix = xasprintf("%s/kv", prefix);
  all->tick = xasprintf("%s/tick/%s", prefix, node);
  all->end = xasprintf("%s/txn0", prefix);
  loop_timer_in(loop, &all->timer, TICK_EVERY);
  return all;
}

void etcd_watches_free(struct etcd_watches *all) {
  struct err err;
  if (!all)
    return;
  err_set(&err, ERR_UNAVAILABLE, "the store is stopping");
  while (all->list)
    watching_fail(all->list, &err);
  grpc_cancel(all->ticking);
  loop_timer_cancel(all->loop, &all->timer);
  free(all->prefix);
  free(all->tick);
  free(all->end);
  free(all);
}
