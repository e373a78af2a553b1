#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/storec/storec_int.h"

#define READ_TIMEOUT (10 * NS_PER_SEC)
#define AGAIN_NS (50 * NS_PER_MS)
#define DENIED_AGAIN_NS NS_PER_SEC
#define SILENCE_NS (25 * NS_PER_MS) /* of a watch whose owner expects a revision; doubles while that does not come */
#define SILENCE_MAX_NS (2 * NS_PER_SEC)

/* The keys and revisions that the owner knows, needed to compute the difference after a compaction. Open addressing; a deleted key stays as a
 * tombstone until the table is rebuilt. */
struct known {
  char *key;             /* NULL: empty */
  uint64_t mod_revision; /* 0: told as deleted */
  uint32_t generation;   /* of the read that last saw it */
  uint32_t hash;
};

struct storec_mirror {
  struct storec *c;
  char **prefixes;
  size_t count;
  struct storec_mirror_ops ops;
  void *arg;
  struct storec_user user;
  const char *limited_prefix; /* NULL: none */
  uint32_t page_keys;

  struct known *known;
  size_t known_size, known_used; /* used: with tombstones */

  struct storec_op *reading;
  struct bus_call *watch;
  struct loop_timer retry;
  size_t prefix;          /* being read */
  struct buf from;        /* the key to go on from */
  uint64_t read_revision; /* 0: not known yet */
  uint32_t generation;
  uint64_t revision; /* told up to here; 0: nothing */
  bool synced, told_lost;

  uint64_t expected;         /* by the owner */
  struct loop_timer silence; /* set until `revision` has reached that */
  uint64_t silent_at;        /* `revision` when the timer was set */
  int64_t silence_ns;

  unsigned calling; /* inside a callback of the owner's: freeing waits */
  bool dead;
};

static void start(struct storec_mirror *m);
static void read_on(struct storec_mirror *m);

/* ---------------------------------------------------------------- the table */

static struct known *slot(struct known *table, size_t size, const char *key, size_t len, uint32_t hash) {
  size_t i = hash & (size - 1);
  while (table[i].key && (table[i].hash != hash || strncmp(table[i].key, key, len) != 0 || table[i].key[len]))
    i = (i + 1) & (size - 1);
  return &table[i];
}

static void make_room(struct storec_mirror *m) {
  if (2 * (m->known_used + 1) <= m->known_size)
    return;
  size_t live = 0;
  for (size_t i = 0; i < m->known_size; i++)
    live += m->known[i].key && m->known[i].mod_revision;
  size_t size = 32;
  while (size < 4 * live)
    size *= 2;
  struct known *fresh = xcalloc(size, sizeof *fresh);
  for (size_t i = 0; i < m->known_size; i++) {
    struct known *k = &m->known[i];
    if (k->key && k->mod_revision)
      *slot(fresh, size, "", 0, k->hash) = *k; /* no key is empty, so this finds a free slot */
    else
      free(k->key);
  }
  free(m->known);
  m->known = fresh;
  m->known_size = size;
  m->known_used = live;
}

static struct known *known_get(struct storec_mirror *m, const char *key, size_t len, bool make) {
  if (make)
    make_room(m);
  if (!m->known_size)
    return NULL;
  uint32_t hash = storec_hash(key, len);
  struct known *k = slot(m->known, m->known_size, key, len, hash);
  if (k->key || !make)
    return k->key ? k : NULL;
  k->key = xstrndup(key, len);
  k->hash = hash;
  m->known_used++;
  return k;
}

/* ---------------------------------------------------------------- callbacks */

static void destroy(struct storec_mirror *m) {
  for (size_t i = 0; i < m->known_size; i++)
    free(m->known[i].key);
  free(m->known);
  for (size_t i = 0; i < m->count; i++)
    free(m->prefixes[i]);
  free(m->prefixes);
  buf_free(&m->from);
  free(m);
}

/* Ends a section with callbacks. Returns false when the owner has freed the mirror meanwhile: it must not be used. */
static bool leave(struct storec_mirror *m) {
  if (--m->calling == 0 && m->dead) {
    destroy(m);
    return false;
  }
  return !m->dead;
}

static void notify_lost(struct storec_mirror *m, const struct err *why) {
  m->synced = false;
  if (m->told_lost || !m->ops.lost)
    return;
  m->told_lost = true;
  m->ops.lost(m->arg, why);
}

static void notify_synced(struct storec_mirror *m) {
  if (m->synced)
    return;
  m->synced = true;
  m->told_lost = false;
  m->ops.synced(m->arg, m->revision);
}

/* Keys with a NUL cannot be passed on as text; orca does not use them. */
static bool is_text_key(const ProtobufCBinaryData *key) {
  return key->len && !memchr(key->data, 0, key->len);
}

static void notify_put(struct storec_mirror *m, const Store__KeyValue *kv) {
  if (!is_text_key(&kv->key))
    return;
  struct known *k = known_get(m, (const char *)kv->key.data, kv->key.len, true);
  uint64_t mod = PB_GET(kv, mod_revision, 0);
  k->generation = m->generation;
  if (k->mod_revision == mod)
    return;
  k->mod_revision = mod;
  m->ops.put(m->arg, k->key, kv->value.data, kv->value.len, mod);
}

static void notify_delete(struct storec_mirror *m, const ProtobufCBinaryData *key, uint64_t mod_revision) {
  struct known *k = is_text_key(key) ? known_get(m, (const char *)key->data, key->len, false) : NULL;
  if (!k || !k->mod_revision)
    return;
  k->mod_revision = 0;
  m->ops.del(m->arg, k->key, mod_revision);
}

/* ---------------------------------------------------------------- failures */

static void retry(void *arg) {
  start(arg);
}

static void stop(struct storec_mirror *m) {
  storec_op_cancel(m->reading);
  m->reading = NULL;
  if (m->watch)
    bus_call_cancel(m->watch);
  m->watch = NULL;
  loop_timer_cancel(m->c->loop, &m->retry);
}

/* Not in touch: tries again, soon, or when the connection is back. Inside of calling++. */
static void failed(struct storec_mirror *m, const struct err *why) {
  stop(m);
  if (why->code == ERR_COMPACTED && bus_conn_is_up(m->c->conn)) {
    /* The history was compacted: read everything again and report the difference. */
    m->read_revision = 0;
    m->revision = 0;
    m->synced = false;
  } else {
    notify_lost(m, why);
  }
  if (!m->dead && bus_conn_is_up(m->c->conn))
    loop_timer_in(m->c->loop, &m->retry, why->code == ERR_COMPACTED ? 0 : why->code == ERR_DENIED ? DENIED_AGAIN_NS : AGAIN_NS);
}

/* ---------------------------------------------------------------- watching */

static void watch_failed(void *arg, const struct err *why) {
  struct storec_mirror *m = arg;
  m->watch = NULL;
  m->calling++;
  failed(m, why);
  leave(m);
}

static void watch_done(void *arg, const uint8_t *body, size_t len) {
  struct err err;
  (void)body;
  (void)len;
  err_set(&err, ERR_UNAVAILABLE, "the store closed the watch");
  watch_failed(arg, &err);
}

static void watch_item(void *arg, const uint8_t *body, size_t len) {
  struct storec_mirror *m = arg;
  struct err err;
  Store__Item *item = (Store__Item *)pb_unpack(&store__item__descriptor, body, len, &err);
  m->calling++;
  if (!item || item->body_case != STORE__ITEM__BODY_WATCH) {
    if (item)
      err_set(&err, ERR_INVALID, "unexpected store response to a watch");
    failed(m, &err);
  } else {
    const Store__WatchItem *w = item->watch;
    uint64_t revision = PB_GET(w, revision, 0);
    for (size_t i = 0; i < w->n_events && !m->dead && revision > m->revision; i++) {
      const Store__WatchEvent *e = w->events[i];
      if (!e->kv)
        continue;
      if (PB_GET(e, type, STORE__EVENT_TYPE__PUT) == STORE__EVENT_TYPE__DELETE)
        notify_delete(m, &e->kv->key, PB_GET(e->kv, mod_revision, revision));
      else
        notify_put(m, e->kv);
    }
    if (!m->dead) {
      bool fresh = revision > m->revision;
      if (fresh)
        m->revision = revision;
      if (fresh && (w->n_events || m->synced)) /* progress: the owner may wait for a revision that changed nothing here */
        m->ops.end_of_revision(m->arg, revision);
      if (!m->dead && PB_GET(w, progress, false))
        notify_synced(m);
    }
  }
  if (item)
    store__item__free_unpacked(item, NULL);
  leave(m);
}

static void watch(struct storec_mirror *m) {
  static const struct bus_call_ops ops = {.done = watch_done, .failed = watch_failed, .item = watch_item};
  Store__Call call = STORE__CALL__INIT;
  Store__WatchRequest request = STORE__WATCH_REQUEST__INIT;
  Store__KeyRange *ranges = xcalloc(m->count, sizeof *ranges), **list = xcalloc(m->count, sizeof(Store__KeyRange *));
  for (size_t i = 0; i < m->count; i++) {
    store__key_range__init(&ranges[i]);
    list[i] = &ranges[i];
    ranges[i].has_key = ranges[i].has_range_end = 1;
    storec_prefix_range(m->prefixes[i], &ranges[i].key, &ranges[i].range_end);
  }
  request.n_ranges = m->count;
  request.ranges = list;
  PB_SET(&request, start_revision, m->revision + 1);
  call.body_case = STORE__CALL__BODY_WATCH;
  call.watch = &request;
  m->watch = bus_call(m->c->conn, &call.base, 0, &ops, m);
  for (size_t i = 0; i < m->count; i++) {
    free(ranges[i].key.data);
    free(ranges[i].range_end.data);
  }
  free(ranges);
  free(list);
}

/* ---------------------------------------------------------------- reading: all prefixes as of one revision, page by page */

static void read_ended(struct storec_mirror *m) {
  for (size_t i = 0; i < m->known_size && !m->dead; i++) {
    struct known *k = &m->known[i];
    if (!k->key || !k->mod_revision || k->generation == m->generation)
      continue;
    k->mod_revision = 0;
    m->ops.del(m->arg, k->key, m->read_revision);
  }
  if (m->dead)
    return;
  m->revision = m->read_revision;
  m->ops.end_of_revision(m->arg, m->revision);
  if (!m->dead)
    notify_synced(m);
  if (!m->dead && !m->watch && bus_conn_is_up(m->c->conn))
    watch(m);
}

static void read_page(void *arg, const Store__Reply *reply, const struct err *err) {
  struct storec_mirror *m = arg;
  struct err wrong;
  m->reading = NULL;
  m->calling++;
  if (!err && reply->body_case != STORE__REPLY__BODY_RANGE) {
    err_set(&wrong, ERR_INVALID, "unexpected store response to a range request");
    err = &wrong;
  }
  if (err) {
    failed(m, err);
    leave(m);
    return;
  }
  const Store__RangeReply *r = reply->range;
  if (!m->read_revision)
    m->read_revision = PB_GET(r, revision, 0);
  for (size_t i = 0; i < r->n_kvs && !m->dead; i++)
    notify_put(m, r->kvs[i]);
  if (!m->dead) {
    buf_reset(&m->from);
    if (PB_GET(r, more, false) && r->n_kvs) {
      const ProtobufCBinaryData *last = &r->kvs[r->n_kvs - 1]->key;
      buf_add(&m->from, last->data, last->len);
      buf_add_byte(&m->from, 0); /* the next key there can be */
    } else {
      m->prefix++;
    }
    if (m->prefix < m->count)
      read_on(m);
    else
      read_ended(m);
  }
  leave(m);
}

static void read_on(struct storec_mirror *m) {
  Store__Call *call = storec_new_call();
  Store__RangeRequest *r = xmalloc(sizeof *r);
  store__range_request__init(r);
  call->body_case = STORE__CALL__BODY_RANGE;
  call->range = r;
  r->has_key = r->has_range_end = 1;
  storec_prefix_range(m->prefixes[m->prefix], &r->key, &r->range_end);
  if (m->from.len) {
    free(r->key.data);
    r->key = storec_bytes(m->from.data, m->from.len);
  }
  if (m->read_revision)
    PB_SET(r, revision, m->read_revision);
  if (m->limited_prefix && strcmp(m->prefixes[m->prefix], m->limited_prefix) == 0)
    PB_SET(r, limit, m->page_keys);
  m->reading = storec_op_new(m->c, call, READ_TIMEOUT, read_page, m);
}

void storec_mirror_limit_pages(struct storec_mirror *m, const char *prefix, uint32_t keys) {
  m->limited_prefix = prefix;
  m->page_keys = keys;
}

static void start(struct storec_mirror *m) {
  if (m->reading || m->watch || !bus_conn_is_up(m->c->conn))
    return;
  m->calling++;
  if (m->revision) {
    watch(m);
  } else {
    m->generation++;
    m->read_revision = 0;
    m->prefix = 0;
    buf_reset(&m->from);
    read_on(m);
  }
  leave(m);
}

/* ---------------------------------------------------------------- a revision that the owner expects */

static void await_expected(struct storec_mirror *m, int64_t ns) {
  m->silent_at = m->revision;
  m->silence_ns = ns < SILENCE_MAX_NS ? ns : SILENCE_MAX_NS;
  loop_timer_in(m->c->loop, &m->silence, m->silence_ns);
}

/* A watch says nothing of revisions that change only other keys. A new one begins by telling how far the store is. */
static void on_silence(void *arg) {
  struct storec_mirror *m = arg;
  bool silent = m->revision == m->silent_at;
  if (m->revision >= m->expected)
    return;
  await_expected(m, silent ? 2 * m->silence_ns : SILENCE_NS);
  if (silent && m->watch) {
    stop(m);
    start(m);
  }
}

void storec_mirror_expect(struct storec_mirror *m, uint64_t revision) {
  if (!m || revision <= m->revision)
    return;
  if (m->revision >= m->expected) /* else it waits already */
    await_expected(m, SILENCE_NS);
  if (revision > m->expected)
    m->expected = revision;
}

/* ---------------------------------------------------------------- the connection */

static void on_up(void *arg) {
  struct storec_mirror *m = arg;
  loop_timer_cancel(m->c->loop, &m->retry);
  start(m);
}

static void on_down(void *arg, const struct err *why) {
  struct storec_mirror *m = arg;
  m->calling++;
  stop(m);
  notify_lost(m, why);
  leave(m);
}

/* Its keys would be read and watched twice. */
static bool is_within_another(const char *const *prefixes, size_t count, size_t at) {
  for (size_t i = 0; i < count; i++)
    if (strlen(prefixes[i]) < strlen(prefixes[at]) && strncmp(prefixes[i], prefixes[at], strlen(prefixes[i])) == 0)
      return true;
  return false;
}

struct storec_mirror *storec_mirror_new(struct storec *c, const char *const *prefixes, size_t count, const struct storec_mirror_ops *ops, void *arg) {
  struct storec_mirror *m = xcalloc(1, sizeof *m);
  *m = (struct storec_mirror){.c = c, .prefixes = xcalloc(count, sizeof(char *)), .ops = *ops, .arg = arg, .from = BUF_INIT(1024)};
  for (size_t i = 0; i < count; i++)
    if (!is_within_another(prefixes, count, i))
      m->prefixes[m->count++] = xstrdup(prefixes[i]);
  m->retry = (struct loop_timer){.cb = retry, .arg = m};
  m->silence = (struct loop_timer){.cb = on_silence, .arg = m};
  m->user = (struct storec_user){.up = on_up, .down = on_down, .arg = m};
  /* Never from within this call: the first word comes from the loop. */
  loop_timer_in(c->loop, &m->retry, 0);
  storec_user_add(c, &m->user);
  return m;
}

void storec_mirror_free(struct storec_mirror *m) {
  if (!m)
    return;
  stop(m);
  loop_timer_cancel(m->c->loop, &m->silence);
  storec_user_remove(m->c, &m->user);
  m->dead = true;
  if (!m->calling)
    destroy(m);
}
