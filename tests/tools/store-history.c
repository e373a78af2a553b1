/* A random history of a store's clients: store-history -c NODE.toml SEED STEPS
 *
 * Prints every call and its answer. The same seed makes the same calls of any store, so two stores that answer alike print the same lines. Revisions
 * are printed as the number of changes up to them, because a store on etcd has revisions that are not its own. The store must be empty. The line
 * "restart" asks who runs this to restart the store, and to write a line to stdin then. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/spec/faults.h"
#include "common/spec/node_config.h"
#include "common/storec/storec.h"

#define TIMEOUT (20 * NS_PER_SEC)
#define SYNC "/h/sync"
#define WATCHES 4u /* the first one is of every key: it tells which revisions were changes */
#define LEASES 6u
#define KEPT_MS 10000u /* kept alive all the time: a long history shows that it outlives this */

struct watching {
  struct history *h;
  unsigned number;
  struct storec_stream *stream;
  Store__KeyRange ranges[2];
  size_t count;
  bool prev, caught_up;
  enum err_code ended; /* why; ERR_NONE: it goes on */
  uint64_t last, told; /* the revision of its last change; up to which it has told all */
  Store__Item **items; /* not printed yet: the first watch may not have told that they are changes */
  size_t item_count;
};

struct history {
  struct loop *loop;
  struct storec *store;
  uint64_t random, ids;
  uint64_t *changes; /* the revision of each, ascending */
  size_t count, size, compacted;
  struct watching watches[WATCHES];
  uint64_t leases[LEASES];
  bool names_leases;   /* the next txn: else it may read old revisions. Which of two reasons refuses it is up to the backend */
  Store__Reply *reply; /* of the last call; NULL: refused */
  struct err err;
  bool answered;
};

[[noreturn]] static void fail(const char *what) {
  fprintf(stderr, "store-history: %s\n", what);
  exit(1);
}

static uint64_t draw(struct history *h, uint64_t below) {
  h->random ^= h->random << 13;
  h->random ^= h->random >> 7;
  h->random ^= h->random << 17;
  return (h->random >> 11) % below;
}

static void turn(struct history *h) {
  struct err err;
  if (loop_once(h->loop, 100 * NS_PER_MS, &err) < 0)
    fail(err.msg);
}

static ProtobufCBinaryData bytes(const char *text) {
  return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

/* ---- revisions as numbers of changes ---- */

static size_t number_of(const struct history *h, uint64_t revision) {
  size_t n = h->count;
  while (n && h->changes[n - 1] > revision)
    n--;
  return n;
}

static uint64_t revision_of(const struct history *h, size_t number) {
  return number ? h->changes[number - 1] : 0;
}

static void add_change(struct history *h, uint64_t revision) {
  if (h->count == h->size && !(h->changes = realloc(h->changes, (h->size = 2 * h->size + 64) * sizeof *h->changes)))
    fail("out of memory");
  h->changes[h->count++] = revision;
}

/* ---- answers as text ---- */

static void print_kv(const struct history *h, struct buf *to, const Store__KeyValue *kv) {
  buf_printf(to, " %.*s=%.*s@%zu/%zu/%" PRIu64, (int)kv->key.len, (const char *)kv->key.data, (int)kv->value.len, (const char *)kv->value.data,
             number_of(h, PB_GET(kv, create_revision, 0)), number_of(h, PB_GET(kv, mod_revision, 0)), PB_GET(kv, version, 0));
  if (PB_GET(kv, lease, 0))
    buf_printf(to, "/lease %" PRIu64, kv->lease);
}

static void print_range(const struct history *h, struct buf *to, const Store__RangeReply *r) {
  buf_printf(to, " %" PRIu64 " keys%s at %zu:", PB_GET(r, count, 0), PB_GET(r, more, false) ? ", more," : "", number_of(h, PB_GET(r, revision, 0)));
  for (size_t i = 0; i < r->n_kvs; i++)
    print_kv(h, to, r->kvs[i]);
}

static void print_txn(const struct history *h, struct buf *to, const Store__TxnReply *t, bool repeated) {
  buf_printf(to, " %s at %zu", PB_GET(t, succeeded, false) ? "then" : "else", number_of(h, PB_GET(t, revision, 0)));
  for (size_t i = 0; i < t->n_replies && !repeated; i++) {
    const Store__OpReply *r = t->replies[i];
    if (r->reply_case == STORE__OP_REPLY__REPLY_RANGE) {
      print_range(h, to, r->range);
      buf_printf(to, ";");
    } else if (r->reply_case == STORE__OP_REPLY__REPLY_DELETED) {
      buf_printf(to, " %" PRIu64 " deleted;", r->deleted);
    } else {
      buf_printf(to, " put;");
    }
  }
}

static void print_answer(struct history *h, bool repeated) {
  struct buf text = BUF_INIT((size_t)1 << 20);
  const Store__Reply *r = h->reply;
  if (!r)
    buf_printf(&text, " %s", err_code_text(h->err.code));
  else if (r->body_case == STORE__REPLY__BODY_RANGE)
    print_range(h, &text, r->range);
  else if (r->body_case == STORE__REPLY__BODY_TXN)
    print_txn(h, &text, r->txn, repeated);
  else if (r->body_case == STORE__REPLY__BODY_LEASE)
    buf_printf(&text, " lease %" PRIu64 ", %" PRIu64 " ms", PB_GET(r->lease, id, 0), PB_GET(r->lease, ttl_ms, 0));
  else
    buf_printf(&text, " done");
  printf("  →%.*s\n", (int)text.len, (const char *)text.data);
  buf_free(&text);
}

/* ---- calls ---- */

static void on_reply(void *arg, const Store__Reply *reply, const struct err *err) {
  struct history *h = arg;
  if (reply)
    h->reply = (Store__Reply *)pb_clone(&reply->base);
  if (err)
    h->err = *err;
  h->answered = true;
}

static void ask(struct history *h, const Store__Call *call) {
  if (h->reply)
    store__reply__free_unpacked(h->reply, NULL);
  h->reply = NULL;
  h->answered = false;
  storec_call(h->store, call, TIMEOUT, on_reply, h);
  while (!h->answered)
    turn(h);
  if (!h->reply && (h->err.code == ERR_TIMEOUT || h->err.code == ERR_UNAVAILABLE || h->err.code == ERR_MEMORY))
    fail(h->err.msg);
}

static void ask_lease(struct history *h, int body, uint64_t id, uint64_t ttl_ms) {
  Store__Call call = STORE__CALL__INIT;
  Store__LeaseGrant grant = STORE__LEASE_GRANT__INIT;
  Store__LeaseKeepAlive keep = STORE__LEASE_KEEP_ALIVE__INIT;
  Store__LeaseRevoke revoke = STORE__LEASE_REVOKE__INIT;
  PB_SET(&grant, id, id);
  PB_SET(&grant, ttl_ms, ttl_ms);
  PB_SET(&keep, id, id);
  PB_SET(&revoke, id, id);
  call.body_case = (Store__Call__BodyCase)body;
  if (body == STORE__CALL__BODY_LEASE_GRANT)
    call.lease_grant = &grant;
  else if (body == STORE__CALL__BODY_LEASE_KEEP_ALIVE)
    call.lease_keep_alive = &keep;
  else
    call.lease_revoke = &revoke;
  ask(h, &call);
}

static void put(struct history *h, const char *key, const char *value, uint64_t lease) {
  Store__Call call = STORE__CALL__INIT;
  Store__TxnRequest txn = STORE__TXN_REQUEST__INIT;
  Store__Op op = STORE__OP__INIT, *ops = &op;
  Store__Put p = STORE__PUT__INIT;
  p.has_key = p.has_value = 1;
  p.key = bytes(key);
  p.value = bytes(value);
  PB_SET(&p, lease, lease);
  op.op_case = STORE__OP__OP_PUT;
  op.put = &p;
  txn.n_success = 1;
  txn.success = &ops;
  call.body_case = STORE__CALL__BODY_TXN;
  call.txn = &txn;
  ask(h, &call);
}

/* ---- watches ---- */

static void on_item(void *arg, const Store__Item *item) {
  struct watching *w = arg;
  struct history *h = w->h;
  const Store__WatchItem *i = item->watch;
  uint64_t revision = PB_GET(i, revision, 0);
  if (PB_GET(i, progress, false)) {
    w->caught_up = true;
    w->told = revision;
    return;
  }
  if (revision <= w->last)
    fail("a watch told a revision twice, or out of order");
  w->last = w->told = revision;
  if (w->number == 0 && revision > revision_of(h, h->count))
    add_change(h, revision);
  if (!(w->items = realloc(w->items, (w->item_count + 1) * sizeof *w->items)) || !(w->items[w->item_count++] = (Store__Item *)pb_clone(&item->base)))
    fail("out of memory");
}

static void on_end(void *arg, const struct err *err) {
  ((struct watching *)arg)->ended = err ? err->code : ERR_INTERNAL;
}

static void print_item(const struct history *h, const struct watching *w, const Store__WatchItem *item) {
  struct buf text = BUF_INIT((size_t)1 << 20);
  for (size_t i = 0; i < item->n_events; i++) {
    const Store__WatchEvent *e = item->events[i];
    buf_printf(&text, PB_GET(e, type, 0) == STORE__EVENT_TYPE__DELETE ? " gone" : " put");
    print_kv(h, &text, e->kv);
    if (e->prev) {
      buf_printf(&text, " was");
      print_kv(h, &text, e->prev);
    }
  }
  printf("  watch %u, %zu:%.*s\n", w->number, number_of(h, PB_GET(item, revision, 0)), (int)text.len, (const char *)text.data);
  buf_free(&text);
}

static void unwatch(struct watching *w) {
  storec_stream_free(w->stream);
  w->stream = NULL;
}

/* Opens it, and waits until it has told all there is. */
static void watch(struct history *h, struct watching *w, uint64_t start) {
  Store__Call call = STORE__CALL__INIT;
  Store__WatchRequest q = STORE__WATCH_REQUEST__INIT;
  Store__KeyRange *ranges[] = {&w->ranges[0], &w->ranges[1]};
  q.n_ranges = w->count;
  q.ranges = ranges;
  PB_SET(&q, start_revision, start);
  PB_SET(&q, prev_kv, w->prev);
  call.body_case = STORE__CALL__BODY_WATCH;
  call.watch = &q;
  w->caught_up = false;
  w->ended = ERR_NONE;
  w->stream = storec_stream_new(h->store, &call, on_item, on_end, w);
  while (!w->caught_up && !w->ended)
    turn(h);
}

/* Makes a change that every watch tells, and prints what they have told up to it. */
static void print_watches(struct history *h) {
  put(h, SYNC, "", 0);
  uint64_t revision = h->reply ? PB_GET(h->reply->txn, revision, 0) : 0;
  for (struct watching *w = h->watches; w < h->watches + WATCHES; w++) {
    while (w->stream && !w->ended && w->last < revision)
      turn(h);
    for (size_t i = 0; i < w->item_count; i++) {
      print_item(h, w, w->items[i]->watch);
      store__item__free_unpacked(w->items[i], NULL);
    }
    w->item_count = 0;
    if (w->ended) {
      printf("  watch %u: %s\n", w->number, err_code_text(w->ended));
      unwatch(w);
    }
  }
  if (h->watches[0].ended)
    fail("the watch of every key has ended");
}

/* ---- what is drawn ---- */

static const char *const keys[] = {"/h/a", "/h/a/1", "/h/a/2", "/h/b", "/h/b/1", "/h/c", "/h/d\xc3\xbf", "/h/e"};

static const char *draw_key(struct history *h) {
  return keys[draw(h, sizeof keys / sizeof *keys)];
}

/* One key, those below it, some, or all to the last one of the store. */
static void draw_range(struct history *h, ProtobufCBinaryData *key, ProtobufCBinaryData *end, protobuf_c_boolean *has_end) {
  static uint8_t last[] = {0};
  *key = bytes(draw_key(h));
  *has_end = 1;
  switch (draw(h, 5)) {
  case 0:
    *end = bytes("/h/a0");
    break;
  case 1:
    *end = bytes(draw_key(h)); /* may come before the key: an empty range */
    break;
  case 2:
    *end = (ProtobufCBinaryData){1, last};
    break;
  default:
    *has_end = 0;
  }
  printf(" [%.*s,%s%.*s)", (int)key->len, (const char *)key->data,
         !*has_end           ? "one"
         : end->data == last ? "last"
                             : "",
         *has_end && end->data != last ? (int)end->len : 0, (const char *)end->data);
}

/* A revision that is there, was compacted, or is yet to come. */
static uint64_t draw_revision(struct history *h) {
  uint64_t kind = draw(h, 20);
  size_t number = kind < 2 ? 0 : (size_t)draw(h, h->count) + 1;
  if (kind == 2) {
    printf(" at a later revision");
    return revision_of(h, h->count) + 1000000;
  }
  printf(" at %zu", number);
  return revision_of(h, number);
}

static uint64_t draw_lease(struct history *h) {
  if (!h->names_leases)
    return 0;
  uint64_t lease = draw(h, 2) ? 0 : h->leases[draw(h, LEASES)];
  return lease || draw(h, 30) ? lease : 999999; /* there is none such */
}

static void draw_get(struct history *h, Store__RangeRequest *r, bool old) {
  store__range_request__init(r);
  r->has_key = 1;
  draw_range(h, &r->key, &r->range_end, &r->has_range_end);
  if (old && draw(h, 2) == 0)
    PB_SET(r, revision, draw_revision(h));
  if (draw(h, 3) == 0)
    PB_SET(r, limit, draw(h, 4));
  PB_SET(r, keys_only, draw(h, 6) == 0);
  PB_SET(r, count_only, draw(h, 6) == 0);
  printf(" limit %" PRIu64 "%s%s", PB_GET(r, limit, 0), r->keys_only ? " keys" : "", r->count_only ? " count" : "");
}

static void draw_compare(struct history *h, Store__Compare *c) {
  store__compare__init(c);
  c->has_key = 1;
  draw_range(h, &c->key, &c->range_end, &c->has_range_end);
  PB_SET(c, result, (Store__CompareResult)draw(h, 4));
  static const char *const results[] = {"=", "!=", "<", ">"};
  printf(" %s", results[c->result]);
  switch (draw(h, 5)) {
  case 0:
    c->target_case = STORE__COMPARE__TARGET_VERSION;
    printf(" version %" PRIu64, c->version = draw(h, 4));
    break;
  case 1:
    c->target_case = STORE__COMPARE__TARGET_CREATE_REVISION;
    c->create_revision = draw_revision(h);
    break;
  case 2:
    c->target_case = STORE__COMPARE__TARGET_MOD_REVISION;
    c->mod_revision = draw_revision(h);
    break;
  case 3:
    c->target_case = STORE__COMPARE__TARGET_LEASE;
    printf(" lease %" PRIu64, c->lease = draw_lease(h));
    break;
  default:
    c->target_case = STORE__COMPARE__TARGET_VALUE;
    c->value = bytes(draw(h, 2) ? "1" : "");
    printf(" value %zu", c->value.len);
  }
}

struct change {
  Store__Op op;
  Store__Put put;
  Store__DeleteRange del;
  Store__RangeRequest get;
};

static void draw_op(struct history *h, struct change *c) {
  static const char *const values[] = {"", "1", "2", "three"};
  store__op__init(&c->op);
  switch (draw(h, 6)) {
  case 0:
    store__delete_range__init(&c->del);
    c->op.op_case = STORE__OP__OP_DELETE_RANGE;
    c->op.delete_range = &c->del;
    c->del.has_key = 1;
    printf(" delete");
    draw_range(h, &c->del.key, &c->del.range_end, &c->del.has_range_end);
    break;
  case 1:
    c->op.op_case = STORE__OP__OP_RANGE;
    c->op.range = &c->get;
    printf(" get");
    draw_get(h, &c->get, !h->names_leases);
    break;
  default:
    store__put__init(&c->put);
    c->op.op_case = STORE__OP__OP_PUT;
    c->op.put = &c->put;
    c->put.has_key = c->put.has_value = 1;
    c->put.key = bytes(draw_key(h));
    c->put.value = bytes(values[draw(h, 4)]);
    PB_SET(&c->put, lease, draw_lease(h));
    printf(" put %s=%s lease %" PRIu64, (const char *)c->put.key.data, (const char *)c->put.value.data, c->put.lease);
  }
}

/* ---- steps ---- */

static void step_range(struct history *h) {
  Store__Call call = STORE__CALL__INIT;
  Store__RangeRequest r;
  printf("range");
  draw_get(h, &r, true);
  PB_SET(&r, serializable, draw(h, 2));
  printf("\n");
  call.body_case = STORE__CALL__BODY_RANGE;
  call.range = &r;
  ask(h, &call);
  print_answer(h, false);
}

static void step_txn(struct history *h) {
  Store__Call call = STORE__CALL__INIT;
  Store__TxnRequest txn = STORE__TXN_REQUEST__INIT;
  Store__Compare compares[2], *if_list[] = {&compares[0], &compares[1]};
  struct change ops[6];
  Store__Op *list[] = {&ops[0].op, &ops[1].op, &ops[2].op, &ops[3].op, &ops[4].op, &ops[5].op};
  h->names_leases = draw(h, 2);
  printf("txn if");
  for (txn.n_compare = 0; txn.n_compare < 2 && draw(h, 2);)
    draw_compare(h, &compares[txn.n_compare++]);
  printf(" then");
  for (txn.n_success = 0; txn.n_success < 3 && draw(h, 4);)
    draw_op(h, &ops[txn.n_success++]);
  printf(" else");
  for (txn.n_failure = 0; txn.n_failure < 3 && draw(h, 2);)
    draw_op(h, &ops[3 + txn.n_failure++]);
  printf("\n");
  uint64_t id[2] = {++h->ids, 0};
  txn.compare = if_list;
  txn.success = list;
  txn.failure = list + 3;
  txn.has_id = 1;
  txn.id = (ProtobufCBinaryData){sizeof id, (uint8_t *)id};
  call.body_case = STORE__CALL__BODY_TXN;
  call.txn = &txn;
  ask(h, &call);
  /* A client that waits for the revision of an answer, changed or not, must see it. */
  while (h->reply && h->watches[0].told < h->reply->txn->revision)
    turn(h);
  print_answer(h, false);
  if (h->reply && draw(h, 4) == 0) {
    printf("again\n");
    ask(h, &call);
    print_answer(h, true);
  }
}

static void step_watch(struct history *h) {
  struct watching *w = &h->watches[1 + draw(h, WATCHES - 1)];
  print_watches(h);
  unwatch(w);
  printf("watch %u", w->number);
  w->count = 2;
  draw_range(h, &w->ranges[0].key, &w->ranges[0].range_end, &w->ranges[0].has_range_end);
  w->prev = draw(h, 2);
  w->last = 0;
  uint64_t start = draw(h, 4) ? revision_of(h, (size_t)draw(h, h->count) + 1) : 0;
  printf(" from %zu%s\n", number_of(h, start), w->prev ? " with what was" : "");
  watch(h, w, start);
  print_watches(h);
}

static void step_compact(struct history *h) {
  Store__Call call = STORE__CALL__INIT;
  Store__Compact c = STORE__COMPACT__INIT;
  printf("compact");
  size_t number = draw(h, 3) ? h->compacted + (size_t)draw(h, h->count - h->compacted) / 2 + 1 : 0;
  PB_SET(&c, revision, number ? revision_of(h, number) : draw_revision(h));
  printf(" %zu\n", number);
  call.body_case = STORE__CALL__BODY_COMPACT;
  call.compact = &c;
  ask(h, &call);
  print_answer(h, false);
  if (h->reply && number)
    h->compacted = number;
}

static void step_lease(struct history *h) {
  size_t i = 1 + (size_t)draw(h, LEASES - 1);
  if (!h->leases[i] || draw(h, 3) == 0) {
    uint64_t id = h->leases[i] && draw(h, 2) ? h->leases[i] : 1000 + ++h->ids, ttl = draw(h, 8) ? 600000 : draw(h, 2) * 100000000;
    printf("grant %" PRIu64 " %" PRIu64 " ms\n", id, ttl);
    ask_lease(h, STORE__CALL__BODY_LEASE_GRANT, id, ttl);
    h->leases[i] = h->reply ? id : h->leases[i];
    print_answer(h, false);
  } else if (draw(h, 2)) {
    printf("keep alive %" PRIu64 "\n", h->leases[i]);
    ask_lease(h, STORE__CALL__BODY_LEASE_KEEP_ALIVE, h->leases[i], 0);
    print_answer(h, false);
  } else { /* the lease stays in the list: later puts name one that has ended */
    printf("revoke %" PRIu64 "\n", h->leases[i]);
    ask_lease(h, STORE__CALL__BODY_LEASE_REVOKE, h->leases[i], 0);
    print_answer(h, false);
    print_watches(h);
  }
}

/* A lease ends while another one is kept alive. */
static void step_expire(struct history *h) {
  uint64_t id = 1000 + ++h->ids;
  printf("expire %" PRIu64 "\n", id);
  ask_lease(h, STORE__CALL__BODY_LEASE_GRANT, id, 2000);
  print_answer(h, false);
  put(h, "/h/b/1", "short", id);
  put(h, "/h/expires", "short", id);
  uint64_t bound = h->reply ? PB_GET(h->reply->txn, revision, 0) : 0;
  while (h->watches[0].last <= bound) { /* the next change is its end */
    ask_lease(h, STORE__CALL__BODY_LEASE_KEEP_ALIVE, h->leases[0], 0);
    turn(h);
  }
  ask_lease(h, STORE__CALL__BODY_LEASE_KEEP_ALIVE, id, 0);
  print_answer(h, false);
  print_watches(h);
}

static void step_restart(struct history *h) {
  print_watches(h);
  for (size_t i = 0; i < WATCHES; i++)
    if (h->watches[i].stream)
      unwatch(&h->watches[i]);
    else
      h->watches[i].last = 0;
  printf("restart\n");
  if (fflush(stdout) != 0 || getchar() != '\n')
    fail("nobody restarts the store");
  ask_lease(h, STORE__CALL__BODY_LEASE_KEEP_ALIVE, h->leases[0], 0);
  print_answer(h, false);
  for (size_t i = 0; i < WATCHES; i++)
    if (h->watches[i].last)
      watch(h, &h->watches[i], h->watches[i].last + 1);
  print_watches(h);
}

static void run(struct history *h, uint64_t steps) {
  static uint8_t last[] = {0};
  for (unsigned i = 0; i < WATCHES; i++) {
    struct watching *w = &h->watches[i];
    *w = (struct watching){.h = h, .number = i, .count = 1};
    store__key_range__init(&w->ranges[0]);
    store__key_range__init(&w->ranges[1]);
    w->ranges[0].has_key = w->ranges[1].has_key = 1;
    w->ranges[1].key = bytes(SYNC);
  }
  struct watching *all = &h->watches[0];
  all->ranges[0].key = bytes("/");
  all->ranges[0].has_range_end = 1;
  all->ranges[0].range_end = (ProtobufCBinaryData){1, last};
  h->leases[0] = 1000;
  ask_lease(h, STORE__CALL__BODY_LEASE_GRANT, h->leases[0], KEPT_MS);
  print_answer(h, false);
  watch(h, all, 0);
  put(h, "/h/kept", "", h->leases[0]);
  print_watches(h); /* the first watch has told both changes: what is drawn depends on their number */
  for (uint64_t i = 1; i <= steps; i++) {
    uint64_t kind = draw(h, 100);
    alarm(30); /* a call that is never answered ends the history */
    printf("%" PRIu64 " ", i);
    if (i % 150 == 50)
      step_restart(h);
    else if (i % 150 == 100)
      step_expire(h);
    else if (kind < 50)
      step_txn(h);
    else if (kind < 80)
      step_range(h);
    else if (kind < 88)
      step_watch(h);
    else if (kind < 92)
      step_compact(h);
    else
      step_lease(h);
  }
  print_watches(h);
}

int main(int argc, char **argv) {
  struct node_config config;
  struct spec_faults faults = {0};
  struct err err;
  if (argc != 5 || strcmp(argv[1], "-c") != 0 || node_config_read(argv[2], &config, &faults, &err) < 0 || config.master_count == 0) {
    fprintf(stderr, "usage: store-history -c NODE.toml SEED STEPS\n");
    return 2;
  }
  struct history h = {.random = (strtoull(argv[3], NULL, 10) + 1) * UINT64_C(0x9e3779b97f4a7c15)};
  struct bus_key_pair key_pair;
  char endpoint[320];
  snprintf(endpoint, sizeof endpoint, "tcp://%s:%u", config.masters[0].address, config.port_store);
  if (!(h.loop = loop_new(NULL, &err)) || bus_key_load(config.key_dir, "admin", &key_pair, &err) < 0)
    fail(err.msg);
  struct bus_config bus_config = {.keys = &key_pair};
  struct bus_address address = {.endpoint = endpoint, .server_key = config.masters[0].store_key};
  struct bus *bus = bus_new(h.loop, &bus_config, &err);
  if (!bus || !(h.store = storec_new(bus, h.loop, &address, 1, &err)))
    fail(err.msg);
  setlinebuf(stdout);
  run(&h, strtoull(argv[4], NULL, 10));
  for (size_t i = 0; i < WATCHES; i++) {
    unwatch(&h.watches[i]);
    free(h.watches[i].items);
  }
  if (h.reply)
    store__reply__free_unpacked(h.reply, NULL);
  free(h.changes);
  storec_free(h.store);
  bus_free(bus);
  loop_free(h.loop);
  node_config_free(&config);
  return 0;
}
