#include "tests/sim/house/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/spec/ids.h"
#include "common/storec/storec.h"
#include "orca-store/rpc/acl.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/net.h"
#include "tests/sim/house/time.h"

#define CHUNK ((size_t)1 << 20)

struct change {
  uint64_t revision;
  const char *key;
  const uint8_t *value; /* NULL: deleted */
  size_t len;
};

struct chunk {
  struct chunk *next;
  size_t used;
  uint8_t bytes[CHUNK];
};

struct storec {
  struct loop *loop;
  struct bus *bus;
  unsigned machine;
  enum acl_role role;
  bool away;
  struct loop_timer back;
  struct storec_mirror *mirrors;
  struct storec_lease *leases;
  struct op *ops;
  struct storec *next;
};

struct op {         /* a transaction on its way */
  struct storec *c; /* NULL: the client has ended */
  struct storec_txn *txn;
  storec_txn_fn *done;
  void *arg;
  int64_t sent_at, deadline;
  bool decided, succeeded, lease_ended;
  uint64_t revision;
  unsigned machine;
  enum acl_role role;
  struct loop_timer timer;
  struct op *next, *next_of_client;
};

struct storec_mirror {
  bool expects;
  struct storec *c;
  const char **prefixes;
  size_t count, at; /* at: the next change */
  struct storec_mirror_ops ops;
  void *arg;
  bool read, lost, dead, calling;
  struct loop_timer timer;
  struct storec_mirror *next;
};

struct storec_lease {
  struct storec *c; /* NULL: the client has ended, and the store has not noticed */
  int64_t ttl, good_until;
  struct storec_lease_ops ops;
  void *arg;
  uint64_t id;
  struct loop_timer renew, expiry; /* the client's, the store's */
  struct storec_lease *next, *next_of_client;
};

static struct {
  unsigned masters[NET_MACHINES];
  size_t master_count;
  void (*changed)(const char *key, const uint8_t *value, size_t len);
  uint64_t revision, next_lease;
  bool faults;
  int64_t sent_at;
  struct store_record **records; /* by key */
  size_t count, size;
  struct store_record *saved;
  size_t saved_count;
  struct change *changes;
  size_t change_count, change_size;
  struct chunk *chunks;
  struct storec *clients;
  struct op *ops;
  struct storec_lease *leases;
} s;

/* ---- memory: all of a simulation is freed at its end ---- */

static void *keep(const void *data, size_t len) {
  size_t need = (len + 15) & ~(size_t)15;
  if (need > CHUNK) {
    house_fault("a value of %zu bytes", len);
    return NULL;
  }
  if (!s.chunks || s.chunks->used + need > CHUNK) {
    struct chunk *more = malloc(sizeof *more);
    if (!more)
      abort();
    more->next = s.chunks;
    more->used = 0;
    s.chunks = more;
  }
  void *to = s.chunks->bytes + s.chunks->used;
  s.chunks->used += need;
  memcpy(to, data, len);
  return to;
}

/* ---- the records ---- */

static size_t lower(const char *key) {
  size_t from = 0, to = s.count;
  while (from < to) {
    size_t middle = (from + to) / 2;
    if (strcmp(s.records[middle]->key, key) < 0)
      from = middle + 1;
    else
      to = middle;
  }
  return from;
}

static struct store_record *find(const char *key) {
  size_t at = lower(key);
  return at < s.count && strcmp(s.records[at]->key, key) == 0 ? s.records[at] : NULL;
}

const struct store_record *store_find(const char *key) {
  return find(key);
}

const struct store_record *const *store_range(const char *prefix, size_t *ret_count) {
  size_t from = lower(prefix), to = from, len = strlen(prefix);
  while (to < s.count && strncmp(s.records[to]->key, prefix, len) == 0)
    to++;
  *ret_count = to - from;
  return (const struct store_record *const *)(s.records ? s.records + from : NULL);
}

uint64_t store_revision(void) {
  return s.revision;
}

static void add_change(const char *key, const uint8_t *value, size_t len) {
  if (s.change_count == s.change_size) {
    s.change_size = s.change_size ? s.change_size * 2 : 1024;
    s.changes = reallocarray(s.changes, s.change_size, sizeof *s.changes);
    if (!s.changes)
      abort();
  }
  s.changes[s.change_count++] = (struct change){s.revision, key, value, len};
  s.changed(key, value, len);
}

static void put(enum acl_role role, const char *key, const uint8_t *value, size_t len, uint64_t lease) {
  struct store_record *r = find(key);
  static const uint8_t nothing;
  if (!r) {
    if (s.count == s.size) {
      s.size = s.size ? s.size * 2 : 256;
      s.records = reallocarray(s.records, s.size, sizeof *s.records);
      if (!s.records)
        abort();
    }
    size_t at = lower(key);
    struct store_record fresh = {.key = keep(key, strlen(key) + 1), .writer = (int)role};
    r = keep(&fresh, sizeof fresh);
    memmove(s.records + at + 1, s.records + at, (s.count++ - at) * sizeof *s.records);
    s.records[at] = r;
  }
  if (r->writer != (int)role)
    house_fault("%s is written by %s and by %s", key, acl_role_name((enum acl_role)r->writer), acl_role_name(role));
  r->value = len ? keep(value, len) : &nothing;
  r->len = len;
  r->mod = s.revision;
  r->lease = lease;
  add_change(r->key, r->value, len);
}

static void drop(size_t at) {
  const char *key = s.records[at]->key;
  memmove(s.records + at, s.records + at + 1, (--s.count - at) * sizeof *s.records);
  add_change(key, NULL, 0);
}

/* ---- who hears of it ---- */

bool store_has_quorum(unsigned machine) {
  size_t n = 0;
  for (size_t i = 0; i < s.master_count; i++)
    n += net_reaches(machine, s.masters[i]);
  return 2 * n > s.master_count;
}

static void wake_mirrors(void) {
  for (struct storec *c = s.clients; c; c = c->next)
    for (struct storec_mirror *m = c->mirrors; m; m = m->next)
      if (m->read && !loop_timer_is_set(&m->timer))
        loop_timer_in(c->loop, &m->timer, sim_delay(100 * NS_PER_US, sim_chance(1) ? NS_PER_SEC : 5 * NS_PER_MS));
}

void store_save(void) {
  s.saved = reallocarray(s.saved, s.count, sizeof *s.saved);
  if (!s.saved)
    abort();
  s.saved_count = 0;
  for (size_t i = 0; i < s.count; i++)
    if (!s.records[i]->lease)
      s.saved[s.saved_count++] = *s.records[i];
}

bool store_restore(void) {
  if (!s.saved)
    return false;
  s.revision++;
  while (s.count)
    drop(s.count - 1);
  for (size_t i = 0; i < s.saved_count; i++)
    put((enum acl_role)s.saved[i].writer, s.saved[i].key, s.saved[i].value, s.saved[i].len, 0);
  return true;
}

void store_put(const char *key, const ProtobufCMessage *value) {
  size_t len = protobuf_c_message_get_packed_size(value);
  uint8_t *packed = malloc(len + 1);
  if (!packed)
    abort();
  protobuf_c_message_pack(value, packed);
  s.revision++;
  put(ACL_APISERVER, key, packed, len, 0);
  free(packed);
  wake_mirrors();
}

/* ---- transactions ---- */

static void text_of(const ProtobufCBinaryData *data, char out[KEY_MAX]) {
  snprintf(out, KEY_MAX, "%.*s", (int)data->len, (const char *)data->data);
}

static bool conditions_hold(const Store__TxnRequest *t) {
  for (size_t i = 0; i < t->n_compare; i++) {
    char key[KEY_MAX];
    text_of(&t->compare[i]->key, key);
    const struct store_record *r = find(key);
    uint64_t mod = r ? r->mod : 0, than = t->compare[i]->mod_revision;
    if (t->compare[i]->result != (mod < than   ? STORE__COMPARE_RESULT__LESS
                                  : mod > than ? STORE__COMPARE_RESULT__GREATER
                                               : STORE__COMPARE_RESULT__EQUAL))
      return false;
  }
  return true;
}

static void apply_op(enum acl_role role, const Store__Op *op) {
  char key[KEY_MAX], end[KEY_MAX];
  struct err err;
  const ProtobufCBinaryData *k = op->op_case == STORE__OP__OP_PUT ? &op->put->key : &op->delete_range->key;
  const ProtobufCBinaryData *e = op->op_case == STORE__OP__OP_DELETE_RANGE && op->delete_range->has_range_end ? &op->delete_range->range_end : NULL;
  if (acl_check_write(role, k, e, &err) < 0)
    house_fault("%s", err.msg);
  text_of(k, key);
  if (op->op_case == STORE__OP__OP_PUT) {
    put(role, key, op->put->value.data, op->put->value.len, op->put->lease);
    return;
  }
  if (e)
    text_of(e, end);
  for (size_t at = lower(key); at < s.count && (e ? strcmp(s.records[at]->key, end) < 0 : strcmp(s.records[at]->key, key) == 0);)
    drop(at);
}

static bool has_ended_lease(const Store__TxnRequest *t) {
  for (size_t i = 0; i < t->n_success; i++) {
    uint64_t id = t->success[i]->op_case == STORE__OP__OP_PUT ? t->success[i]->put->lease : 0;
    const struct storec_lease *l = s.leases;
    while (id && l && !(l->id == id && loop_timer_is_set(&l->expiry)))
      l = l->next;
    if (id && !l)
      return true;
  }
  return false;
}

static void decide(struct op *op) {
  const Store__TxnRequest *t = storec_txn_request(op->txn);
  op->succeeded = conditions_hold(t);
  op->lease_ended = op->succeeded && has_ended_lease(t);
  op->succeeded &= !op->lease_ended;
  op->decided = true;
  if (op->succeeded && t->n_success) {
    s.revision++;
    s.sent_at = op->sent_at;
    for (size_t i = 0; i < t->n_success; i++)
      apply_op(op->role, t->success[i]);
    wake_mirrors();
  }
  op->revision = s.revision;
}

static void op_free(struct op *op) {
  struct op **at = &s.ops;
  while (*at != op)
    at = &(*at)->next;
  *at = op->next;
  if (op->c) {
    for (at = &op->c->ops; *at != op;)
      at = &(*at)->next_of_client;
    *at = op->next_of_client;
  }
  loop_timer_cancel(time_world(), &op->timer);
  if (op->txn)
    storec_txn_free(op->txn);
  free(op);
}

static void answer(void *arg) {
  struct op copy = *(struct op *)arg;
  struct err err;
  op_free(arg);
  bool late = !copy.decided || time_now() > copy.deadline;
  err_set(&err, late ? ERR_TIMEOUT : ERR_NOT_FOUND, late ? "the store did not respond in time" : "the lease has ended");
  copy.done(copy.arg, copy.succeeded, copy.revision, late || copy.lease_ended ? &err : NULL);
}

/* The request reaches the leader; its answer may come long after, or never. */
static void on_request(void *arg) {
  struct op *op = arg;
  bool reaches = store_has_quorum(op->machine) && !(op->c && op->c->away);
  if (!op->decided && reaches && op->txn)
    decide(op);
  if (!op->c) { /* nobody waits for an answer */
    op_free(op);
    return;
  }
  if ((!op->decided || !reaches) && time_now() < op->deadline) {
    loop_timer_in(time_world(), &op->timer, 20 * NS_PER_MS);
    return;
  }
  op->timer.cb = answer;
  loop_timer_in(op->c->loop, &op->timer, sim_delay(200 * NS_PER_US, 5 * NS_PER_MS));
}

static struct op *op_new(const struct op *values, int64_t delay) {
  struct op *op = malloc(sizeof *op);
  if (!op)
    abort();
  *op = *values;
  op->next = s.ops;
  s.ops = op;
  if (op->c) {
    op->next_of_client = op->c->ops;
    op->c->ops = op;
  }
  op->timer.arg = op;
  loop_timer_in(time_world(), &op->timer, delay);
  return op;
}

int64_t store_sent_at(void) {
  return s.sent_at;
}

void store_set_faults(bool faults) {
  s.faults = faults;
}

void storec_commit(struct storec *c, struct storec_txn *txn, int64_t timeout_ns, storec_txn_fn *done, void *arg) {
  struct op op = {.c = c,
                  .txn = txn,
                  .done = done,
                  .arg = arg,
                  .sent_at = time_now(),
                  .deadline = time_now() + timeout_ns,
                  .machine = c->machine,
                  .role = c->role,
                  .timer = {.cb = on_request}};
  if (!s.faults || !sim_chance(1)) {
    op_new(&op, sim_delay(200 * NS_PER_US, sim_chance(1) ? 2 * NS_PER_SEC : 10 * NS_PER_MS));
    return;
  }
  /* A later leader of the store finds it in its log, or nobody does. */
  struct op late = op;
  late.c = NULL;
  op.txn = NULL;
  op.timer.cb = answer;
  op_new(&op, timeout_ns);
  op_new(&late, sim_delay(NS_PER_MS, 15 * NS_PER_SEC));
}

void storec_read_revision(struct storec *c, const char *key, int64_t timeout_ns, storec_txn_fn *done, void *arg) {
  (void)key;
  storec_commit(c, storec_txn_new(), timeout_ns, done, arg);
}

void storec_call(struct storec *c, const Store__Call *call, int64_t timeout_ns, storec_reply_fn *done, void *arg) {
  struct err err;
  (void)c;
  (void)call;
  (void)timeout_ns;
  err_set(&err, ERR_UNSUPPORTED, "the simulated store has transactions, mirrors and leases");
  done(arg, NULL, &err);
}

/* ---- clients ---- */

static void on_back(void *arg) {
  struct storec *c = arg;
  c->away = false;
  for (struct storec_mirror *m = c->mirrors; m; m = m->next)
    loop_timer_in(c->loop, &m->timer, NS_PER_MS);
}

struct storec *storec_new(struct bus *bus, struct loop *loop, const struct bus_address *stores, size_t count, struct err *err) {
  (void)stores;
  (void)count;
  (void)err;
  struct storec *c = calloc(1, sizeof *c);
  if (!c)
    abort();
  *c = (struct storec){.loop = loop, .bus = bus, .machine = net_machine(bus), .next = s.clients};
  c->role = strncmp(net_key(bus), "scheduler", 9) == 0 ? ACL_SCHEDULER : ACL_APISERVER;
  c->back = (struct loop_timer){.cb = on_back, .arg = c};
  s.clients = c;
  return c;
}

void storec_free(struct storec *c) {
  struct storec **at = &s.clients;
  struct err err;
  if (!c)
    return;
  err_set(&err, ERR_CANCELLED, "the client ends");
  for (struct op *op; (op = c->ops);) {
    c->ops = op->next_of_client;
    op->c = NULL;
    if (op->timer.cb == answer) { /* only the answer is lost */
      op->timer.cb = on_request;
      loop_timer_at(time_world(), &op->timer, time_now());
    }
    op->done(op->arg, false, 0, &err);
  }
  loop_timer_cancel(c->loop, &c->back);
  while (*at != c)
    at = &(*at)->next;
  *at = c->next;
  free(c);
}

bool storec_is_up(const struct storec *c) {
  return !c->away;
}

bool storec_has_no_leader(const struct storec *c) {
  return !store_has_quorum(c->machine);
}

/* ---- mirrors ---- */

static bool mirrors(const struct storec_mirror *m, const char *key) {
  for (size_t i = 0; i < m->count; i++)
    if (strncmp(key, m->prefixes[i], strlen(m->prefixes[i])) == 0)
      return true;
  return false;
}

static void read_all(struct storec_mirror *m) {
  m->at = s.change_count;
  m->read = true;
  for (size_t i = 0; i < s.count && !m->dead; i++)
    if (mirrors(m, s.records[i]->key))
      m->ops.put(m->arg, s.records[i]->key, s.records[i]->value, s.records[i]->len, s.records[i]->mod);
  if (!m->dead)
    m->ops.end_of_revision(m->arg, s.revision);
  if (!m->dead)
    m->ops.synced(m->arg, s.revision);
}

static void read_changes(struct storec_mirror *m) {
  while (m->at < s.change_count && !m->dead) {
    uint64_t revision = s.changes[m->at].revision;
    bool any = false;
    for (; m->at < s.change_count && s.changes[m->at].revision == revision && !m->dead; m->at++) {
      const struct change *change = &s.changes[m->at];
      if (!mirrors(m, change->key))
        continue;
      any = true;
      if (change->value)
        m->ops.put(m->arg, change->key, change->value, change->len, revision);
      else
        m->ops.del(m->arg, change->key, revision);
    }
    if (any && !m->dead)
      m->ops.end_of_revision(m->arg, revision);
  }
}

static void mirror_destroy(struct storec_mirror *m) {
  free(m->prefixes);
  free(m);
}

static void on_mirror(void *arg) {
  struct storec_mirror *m = arg;
  if (m->c->away || !store_has_quorum(m->c->machine)) {
    loop_timer_in(m->c->loop, &m->timer, 100 * NS_PER_MS);
    return;
  }
  m->calling = true;
  if (m->read)
    read_changes(m);
  else
    read_all(m);
  if (m->expects && !m->dead) /* also revisions that changed none of its keys */
    m->ops.end_of_revision(m->arg, s.revision);
  m->expects = false;
  if (m->lost && !m->dead) {
    m->lost = false;
    m->ops.synced(m->arg, s.revision);
  }
  m->calling = false;
  if (m->dead)
    mirror_destroy(m);
}

struct storec_mirror *storec_mirror_new(struct storec *c, const char *const *prefixes, size_t count, const struct storec_mirror_ops *ops, void *arg) {
  struct storec_mirror *m = calloc(1, sizeof *m);
  if (!m || !(m->prefixes = calloc(count, sizeof *m->prefixes)))
    abort();
  memcpy(m->prefixes, prefixes, count * sizeof *prefixes);
  *m = (struct storec_mirror){.c = c, .prefixes = m->prefixes, .count = count, .ops = *ops, .arg = arg, .next = c->mirrors};
  m->timer = (struct loop_timer){.cb = on_mirror, .arg = m};
  c->mirrors = m;
  loop_timer_in(c->loop, &m->timer, sim_delay(NS_PER_MS, 50 * NS_PER_MS));
  return m;
}

void storec_mirror_free(struct storec_mirror *m) {
  if (!m)
    return;
  struct storec_mirror **at = &m->c->mirrors;
  while (*at != m)
    at = &(*at)->next;
  *at = m->next;
  loop_timer_cancel(m->c->loop, &m->timer);
  m->dead = true;
  if (!m->calling)
    mirror_destroy(m);
}

/* Only apiservers expect revisions, and they mirror every key that is written here. */
void storec_mirror_expect(struct storec_mirror *m, uint64_t revision) {
  (void)revision;
  if (!m)
    return;
  m->expects = true;
  if (!loop_timer_is_set(&m->timer))
    loop_timer_in(m->c->loop, &m->timer, 50 * NS_PER_MS);
}

void store_restart(unsigned machine) {
  struct err why;
  err_set(&why, ERR_UNAVAILABLE, "the store restarts");
  for (struct storec *c = s.clients; c; c = c->next) {
    if (c->machine != machine || c->away)
      continue;
    c->away = true;
    loop_timer_in(c->loop, &c->back, sim_delay(50 * NS_PER_MS, 4 * NS_PER_SEC));
    loop_enter(c->loop);
    for (struct storec_mirror *m = c->mirrors; m; m = m->next) {
      m->lost = m->read;
      if (m->read && m->ops.lost)
        m->ops.lost(m->arg, &why);
    }
    loop_leave(c->loop);
  }
}

/* ---- leases ---- */

static void lease_free(struct storec_lease *l) {
  struct storec_lease **at = &s.leases;
  while (*at != l)
    at = &(*at)->next;
  *at = l->next;
  loop_timer_cancel(time_world(), &l->expiry);
  free(l);
}

static void drop_records_of(uint64_t lease) {
  bool first = true;
  for (size_t i = 0; i < s.count;) {
    if (s.records[i]->lease != lease) {
      i++;
      continue;
    }
    s.revision += first;
    first = false;
    drop(i);
  }
  if (!first)
    wake_mirrors();
}

/* The store's count began later than the client's, so this comes after the client knows. */
static void on_expiry(void *arg) {
  struct storec_lease *l = arg;
  uint64_t id = l->id;
  if (!l->c)
    lease_free(l);
  drop_records_of(id);
}

static void on_renew(void *arg) {
  struct storec_lease *l = arg;
  bool reaches = store_has_quorum(l->c->machine) && !l->c->away;
  loop_timer_in(l->c->loop, &l->renew, reaches ? l->ttl / 3 : 100 * NS_PER_MS);
  if (reaches && (!l->id || loop_timer_is_set(&l->expiry))) {
    bool fresh = !l->id;
    if (fresh)
      l->id = ++s.next_lease;
    l->good_until = time_now() + l->ttl;
    loop_timer_in(time_world(), &l->expiry, l->ttl + sim_delay(NS_PER_MS, 100 * NS_PER_MS));
    if (fresh)
      l->ops.granted(l->arg, l->id);
  } else if (l->id && time_now() >= l->good_until) {
    /* The store's own count goes on under another lease, so that this one can be granted again. */
    struct storec_lease *old = calloc(1, sizeof *old);
    if (!old)
      abort();
    *old = (struct storec_lease){.id = l->id, .expiry = {.cb = on_expiry, .arg = old}, .next = s.leases};
    s.leases = old;
    loop_timer_at(time_world(), &old->expiry, l->expiry.at);
    loop_timer_cancel(time_world(), &l->expiry);
    l->id = 0;
    if (l->ops.lost)
      l->ops.lost(l->arg);
  }
}

struct storec_lease *storec_lease_new(struct storec *c, int64_t ttl_ns, const struct storec_lease_ops *ops, void *arg) {
  struct storec_lease *l = calloc(1, sizeof *l);
  if (!l)
    abort();
  *l = (struct storec_lease){.c = c, .ttl = ttl_ns, .ops = *ops, .arg = arg, .next = s.leases};
  l->renew = (struct loop_timer){.cb = on_renew, .arg = l};
  l->expiry = (struct loop_timer){.cb = on_expiry, .arg = l};
  s.leases = l;
  loop_timer_in(c->loop, &l->renew, NS_PER_MS);
  return l;
}

void storec_lease_free(struct storec_lease *l) {
  if (!l)
    return;
  loop_timer_cancel(l->c->loop, &l->renew);
  if (!l->id) {
    lease_free(l);
    return;
  }
  if (!house_is_crashing()) /* revoked */
    loop_timer_in(time_world(), &l->expiry, NS_PER_MS);
  l->c = NULL;
}

/* ---- */

void store_begin(const unsigned *masters, size_t count, void (*changed)(const char *key, const uint8_t *value, size_t len)) {
  struct store_record **records = s.records;
  struct change *changes = s.changes;
  size_t size = s.size, change_size = s.change_size;
  struct chunk *chunks = s.chunks;
  memset(&s, 0, sizeof s);
  s.records = records;
  s.size = size;
  s.changes = changes;
  s.change_size = change_size;
  s.chunks = chunks; /* one, from the simulation before */
  memcpy(s.masters, masters, count * sizeof *masters);
  s.master_count = count;
  s.changed = changed;
}

void store_end(void) {
  free(s.saved);
  s.saved = NULL;
  while (s.ops)
    op_free(s.ops);
  while (s.leases)
    lease_free(s.leases);
  while (s.chunks && s.chunks->next) {
    struct chunk *old = s.chunks;
    s.chunks = old->next;
    free(old);
  }
  if (s.chunks)
    s.chunks->used = 0;
}
