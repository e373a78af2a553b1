#include "common/bus/bus.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/internal.h"
#include "common/crypto/crypto.h"

/* ---- tables ---- */

static size_t bucket(const struct bus_table *t, uint64_t key) {
  assert(t->bits);
  return (size_t)((key * t->multiplier) >> (64 - t->bits));
}

struct bus_slot *bus_table_find(const struct bus_table *t, uint64_t key) {
  if (!t->bits)
    return NULL;
  struct bus_slot *s = t->heads[bucket(t, key)];
  while (s && s->key != key)
    s = s->next;
  return s;
}

static void grow(struct bus_table *t) {
  struct bus_table bigger = {.bits = t->bits ? t->bits + 1 : 4, .count = t->count, .multiplier = t->multiplier ? t->multiplier : bus_random() | 1};
  bigger.heads = xcalloc((size_t)1 << bigger.bits, sizeof(struct bus_slot *));
  for (size_t i = 0; t->bits && i < (size_t)1 << t->bits; i++)
    for (struct bus_slot *s = t->heads[i], *next; s; s = next) {
      next = s->next;
      size_t b = bucket(&bigger, s->key);
      s->next = bigger.heads[b];
      bigger.heads[b] = s;
    }
  free(t->heads);
  *t = bigger;
}

void bus_table_add(struct bus_table *t, struct bus_slot *slot, uint64_t key) {
  if (!t->bits || t->count >= (size_t)2 << t->bits)
    grow(t);
  slot->key = key;
  size_t b = bucket(t, key);
  slot->next = t->heads[b];
  t->heads[b] = slot;
  t->count++;
}

void bus_table_remove(struct bus_table *t, struct bus_slot *slot) {
  if (!t->bits)
    return;
  for (struct bus_slot **at = &t->heads[bucket(t, slot->key)]; *at; at = &(*at)->next)
    if (*at == slot) {
      *at = slot->next;
      t->count--;
      return;
    }
}

struct bus_slot *bus_table_any(const struct bus_table *t) {
  if (t->count)
    for (size_t i = 0; i < (size_t)1 << t->bits; i++)
      if (t->heads[i])
        return t->heads[i];
  return NULL;
}

void bus_table_free(struct bus_table *t) {
  free(t->heads);
  *t = (struct bus_table){0};
}

/* ---- small things ---- */

uint64_t bus_random(void) {
  uint64_t v = 0;
  while (v == 0)
    if (crypto_random(&v, sizeof v, NULL) < 0)
      abort(); /* a machine without randomness cannot have keys either */
  return v;
}

void bus_defer_free(struct bus *bus, struct bus_deferred_free *deferred_free) {
  deferred_free->next = bus->deferred_frees;
  bus->deferred_frees = deferred_free;
}

void bus_report(struct bus *bus, int64_t *last, const char *peer, const char *what) {
  int64_t now = loop_now(bus->loop);
  if (!bus->report || (*last && now - *last < 60 * NS_PER_SEC))
    return;
  *last = now;
  /* Count reconnections under the same name as one peer. */
  struct bus_named *slot = &bus->named[0];
  for (size_t i = 0; i < sizeof bus->named / sizeof *bus->named; i++) {
    struct bus_named *n = &bus->named[i];
    if (n->at && strncmp(n->peer, peer, sizeof n->peer - 1) == 0) {
      if (now - n->at < 60 * NS_PER_SEC)
        return;
      slot = n;
      break;
    }
    if (n->at < slot->at)
      slot = n;
  }
  snprintf(slot->peer, sizeof slot->peer, "%s", peer);
  slot->at = now;
  bus->report(bus->report_arg, peer, what);
}

/* ---- sockets ---- */

static void bus_pump_all(struct bus *bus) {
  bus->worked |= bus_zap_pump(bus);
  for (struct bus_listener *l = bus->listeners; l; l = bus->listener_cursor) {
    bus->listener_cursor = l->next;
    bus->worked |= bus_listener_pump(l);
  }
  for (struct bus_conn *c = bus->connectors; c; c = bus->connector_cursor) {
    bus->connector_cursor = c->next;
    bus->worked |= bus_connector_pump(c);
  }
}

/* ZMQ_FD stays readable until libzmq has looked into its mailbox, and every send looks, too. So a socket is asked for its events (two system
 * calls) after its descriptor has said something and after each send, and not else. */
void bus_on_descriptor(void *arg, uint32_t events) {
  (void)events;
  struct bus_socket *s = arg;
  s->check_events = true;
  bus_pump_all(s->bus);
}

/* ---- the bus ---- */

static void run_deferred_frees(struct bus *bus) {
  while (bus->deferred_frees) {
    struct bus_deferred_free *deferred_free = bus->deferred_frees;
    bus->deferred_frees = deferred_free->next;
    free(deferred_free);
  }
}

static bool close_broken(struct bus *bus) {
  bool worked = false;
  while (bus->broken) {
    struct bus_conn *conn = bus->broken;
    bus->broken = conn->next_broken;
    conn->next_broken = NULL;
    worked = true;
    if (conn->gone)
      continue;
    if (conn->listener)
      bus_listener_lost(conn);
    else
      bus_connector_lost(conn);
  }
  return worked;
}

static void flush_queued(struct bus *bus) {
  struct bus_conn *conn = bus->queued;
  bus->queued = NULL;
  while (conn) {
    struct bus_conn *next = conn->next_queued;
    conn->next_queued = NULL;
    conn->on_queued = false;
    if (!conn->gone && !bus_conn_flush(conn) && !conn->on_queued) {
      conn->on_queued = true;
      conn->next_queued = bus->queued;
      bus->queued = conn;
    }
    conn = next;
  }
}

/* Every send makes libzmq look into its mailbox, and takes the descriptor's signal with it when a message has just come. If another hook sends after
 * this one, the loop could sleep although that message has arrived. */
void bus_touched(struct bus *bus, struct bus_socket *s) {
  s->check_events = true;
  if (!bus->in_hook && !loop_timer_is_set(&bus->again))
    loop_timer_in(bus->loop, &bus->again, 0);
}

static void on_again(void *arg) {
  (void)arg; /* it has kept the loop awake; the hook does the rest */
}

/* After the sends of this very hook. */
static bool more_to_read(struct bus *bus) {
  bool more = bus_zap_readable(bus);
  for (struct bus_listener *l = bus->listeners; l && !more; l = l->next)
    more = bus_socket_readable(&l->socket);
  for (struct bus_conn *c = bus->connectors; c && !more; c = c->next)
    more = bus_socket_readable(&c->socket);
  return more;
}

/* Before each wait. True when something was done: callbacks may have left work to the other hooks or to this one. */
static bool bus_hook(void *arg) {
  struct bus *bus = arg;
  bus->in_hook = true;
  loop_timer_cancel(bus->loop, &bus->again);
  run_deferred_frees(bus);
  bus_pump_all(bus);
  bus->worked |= close_broken(bus);
  flush_queued(bus);
  bus->worked |= bus_calls_deliver_resumed(bus);
  bool worked = bus->worked;
  bus->worked = false;
  bus->in_hook = false;
  return worked || bus->broken || bus->resumed || more_to_read(bus);
}

bool bus_key_decode(const char *text, uint8_t ret[32]) {
  /* libzmq: czmq's zarmour_decode does not report invalid text, and leaves copies of a secret on the heap. */
  return text && strnlen(text, BUS_KEY_LEN + 1) == BUS_KEY_LEN && zmq_z85_decode(ret, text);
}

/* Returns NULL when they are not keys. */
static zcert_t *cert_new(const struct bus_key_pair *keys) {
  uint8_t public_key[32], secret_key[32];
  bool valid = bus_key_decode(keys->public_key, public_key) && bus_key_decode(keys->secret_key, secret_key);
  zcert_t *cert = valid ? zcert_new_from(public_key, secret_key) : NULL;
  crypto_wipe(secret_key, sizeof secret_key);
  return cert;
}

/* zcert_destroy() does not wipe its two copies of the secret key. */
static void cert_free(zcert_t *cert) {
  crypto_wipe((void *)(uintptr_t)zcert_secret_key(cert), 32);
  crypto_wipe((void *)(uintptr_t)zcert_secret_txt(cert), BUS_KEY_LEN);
  zcert_destroy(&cert);
}

struct bus *bus_new(struct loop *loop, const struct bus_config *config, struct err *err) {
  zcert_t *cert = cert_new(config->keys);
  if (!cert) {
    err_set(err, ERR_INVALID, "invalid bus key pair");
    return NULL;
  }
  struct bus *bus = xcalloc(1, sizeof *bus);
  bus->loop = loop;
  bus->cert = cert;
  bus->heartbeat = config->heartbeat_ns > 0 ? config->heartbeat_ns : NS_PER_SEC;
  bus->report = config->report;
  bus->report_arg = config->report_arg;
  bus->hook = (struct loop_hook){.cb = bus_hook, .arg = bus};
  bus->again = (struct loop_timer){.cb = on_again, .arg = bus};
  loop_hook_add(loop, &bus->hook);
  return bus;
}

const struct bus_counters *bus_counters(const struct bus *bus) {
  return &bus->counters;
}

void bus_free(struct bus *bus) {
  if (!bus)
    return;
  while (bus->connectors)
    bus_conn_free(bus->connectors);
  while (bus->listeners)
    bus_listener_free(bus->listeners);
  struct err why;
  err_set(&why, ERR_CANCELLED, "shutting down");
  while (bus->orphans) {
    struct bus_call *call = bus->orphans;
    bus_call_fail(call, &why);
  }
  bus_zap_close(bus);
  loop_hook_remove(bus->loop, &bus->hook);
  loop_timer_cancel(bus->loop, &bus->again);
  bus_context_release(bus);
  run_deferred_frees(bus);
  cert_free(bus->cert);
  free(bus);
}
