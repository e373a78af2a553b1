/* orca-proxy in the simulation: its tables, what drains, and its conversations with masters. Workers are simulated: they use the real tables, and
 * switch to a new one late, as threads do that are busy. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/spec/ids.h"
#include "orca-proxy/control/control_internal.h"
#include "tests/sim/house/disk.h"
#include "tests/sim/house/house.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/time.h"

#define WORKERS 2

struct exchange { /* a request in progress */
  struct worker *worker;
  uint32_t slot;
  char instance[INSTANCE_ID_MAX];
  struct loop_timer end;
  struct exchange *next;
};

struct worker {
  struct control *control;
  unsigned index;
  const struct table *table;
  struct exchange *requests;
  struct loop_timer wake;
};

struct state {
  char dir[64];
};

struct part {
  struct control control;
  struct worker workers[WORKERS];
  struct state state;
};

static struct bus *opening;

/* ---- replacements for modules that are not linked ---- */

struct bus *daemon_bus(struct daemon *d, struct err *err) {
  (void)d;
  (void)err;
  return opening;
}

int state_write(struct state *s, const char *name, const struct buf *data, mode_t mode, struct err *err) {
  char path[128];
  (void)mode;
  (void)err;
  snprintf(path, sizeof path, "%s/%s", s->dir, name);
  disk_put(path, data->data, data->len);
  return 0;
}

int state_read(struct state *s, const char *name, struct buf *data, struct err *err) {
  char path[128];
  size_t len;
  snprintf(path, sizeof path, "%s/%s", s->dir, name);
  const void *found = disk_get(path, &len);
  if (!found)
    return err_set(err, ERR_NOT_FOUND, "%s", path);
  buf_add(data, found, len);
  return 0;
}

#define NOTHING(name)                                                                                                                                \
  void name(struct control *c) {                                                                                                                     \
    (void)c;                                                                                                                                         \
  }
NOTHING(control_spans_follow)
NOTHING(control_requests_follow)
NOTHING(control_requests_forget_removed)
NOTHING(control_listen_follow)
NOTHING(control_dns_follow)
NOTHING(control_dns_routes_changed)
NOTHING(control_stats_follow)
NOTHING(control_stats_repeat)

void control_udp_follow(struct control *c, struct err *fault) {
  (void)c;
  (void)fault;
}

void control_stats_watch(struct control *c, const Node__WatchFigures *watch) {
  (void)c;
  (void)watch;
}

void control_requests_read(struct control *c, struct bus_call *call, const Node__ReadLogs *what) {
  (void)c;
  (void)what;
  bus_reply(call, NULL);
}

void control_stats_start(struct control *c) {
  (void)c;
}

int control_sites_apply(struct control *c, const Node__Sites *message, struct err *err) {
  (void)c;
  (void)message;
  (void)err;
  return 0;
}

uint16_t control_listen_port(const struct control *c) {
  return c->daemon->config.port_http;
}

const char *control_listen_fault(const struct control *c) {
  (void)c;
  return "";
}

const char *control_dns_fault(const struct control *c) {
  (void)c;
  return "";
}

int64_t certificate_ends_s(const struct certificate *c) {
  (void)c;
  return 0;
}

void certificate_follow_ca(struct certificate *c, const char *sha256) {
  (void)c;
  (void)sha256;
}

void certificate_connected(struct certificate *c, struct bus_conn *conn) {
  (void)c;
  (void)conn;
}

/* ---- workers, as in worker.c ---- */

static bool in_table(const struct worker *w, uint32_t slot) {
  for (size_t i = 0; i < w->table->endpoint_count; i++)
    if (w->table->endpoints[i].slot == slot)
      return true;
  return false;
}

static bool is_busy(const struct worker *w, uint32_t slot) {
  for (const struct exchange *x = w->requests; x; x = x->next)
    if (x->slot == slot)
      return true;
  return false;
}

static void on_wake(void *arg) {
  struct worker *w = arg;
  uint32_t busy[256];
  size_t count = 0;
  const struct drain *drain = w->control->drain;
  if (w->table && w->table->seq <= drain_seq(drain) && w->table->version < drain_version(drain))
    house_fault("a proxy acknowledges the routes of revision %llu while a worker uses older ones", (unsigned long long)drain_version(drain));
  w->table = atomic_load(&w->control->shared.table);
  for (const struct exchange *x = w->requests; x; x = x->next) {
    bool known = in_table(w, x->slot);
    for (size_t i = 0; i < count; i++)
      known |= busy[i] == x->slot;
    if (!known && count < sizeof busy / sizeof *busy)
      busy[count++] = x->slot;
  }
  control_tables_switched(w->control, w->index, w->table->seq, busy, count);
}

void worker_wake(struct worker *w) {
  if (!loop_timer_is_set(&w->wake))
    loop_timer_in(w->control->loop, &w->wake, sim_delay(10 * NS_PER_US, sim_chance(2) ? NS_PER_SEC : 2 * NS_PER_MS));
}

static void request_free(struct exchange *x) {
  struct exchange **at = &x->worker->requests;
  while (*at != x)
    at = &(*at)->next;
  *at = x->next;
  loop_timer_cancel(x->worker->control->loop, &x->end);
  free(x);
}

static void on_request_end(void *arg) {
  struct exchange *x = arg;
  struct worker *w = x->worker;
  uint32_t slot = x->slot;
  request_free(x);
  if (!is_busy(w, slot) && !in_table(w, slot))
    control_tables_idle(w->control, w->index, slot);
}

int house_proxy_count(const void *proxy, const char *host) {
  const struct part *p = proxy;
  const struct table_service *service = table_lookup(p->control.tables.newest, host, strlen(host), SPAN("/")).service;
  return service ? (int)service->count : -1;
}

bool house_proxy_uses(const void *proxy, const char *instance) {
  const struct part *p = proxy;
  for (unsigned i = 0; i < WORKERS; i++)
    for (const struct exchange *x = p->workers[i].requests; x; x = x->next)
      if (strcmp(x->instance, instance) == 0)
        return true;
  return false;
}

const char *house_proxy_request(void *proxy, const char *host, uint64_t *ret_version) {
  struct part *p = proxy;
  struct worker *w = &p->workers[sim_random(WORKERS)];
  if (!w->table)
    return NULL;
  struct table_match match = table_lookup(w->table, host, strlen(host), SPAN("/"));
  if (!match.service || !match.service->count)
    return NULL;
  const struct table_endpoint *to = &w->table->endpoints[match.service->first + sim_random(match.service->count)];
  struct exchange *x = calloc(1, sizeof *x);
  if (!x)
    abort();
  *x = (struct exchange){.worker = w, .slot = to->slot, .end = {.cb = on_request_end, .arg = x}, .next = w->requests};
  w->requests = x;
  snprintf(x->instance, sizeof x->instance, "%s", to->instance);
  loop_timer_in(p->control.loop, &x->end, sim_delay(NS_PER_MS, 10 * NS_PER_SEC));
  *ret_version = w->table->version;
  return to->instance;
}

/* ---- life ---- */

void *house_proxy_open(const struct house_place *place) {
  struct part *p = calloc(1, sizeof *p);
  struct control *c = &p->control;
  struct err err;
  c->daemon = place->daemon;
  c->loop = place->daemon->loop;
  control_link_init(c);
  c->routes = routes_new();
  c->drain = drain_new(WORKERS);
  c->ids = service_ids_new();
  c->state = &p->state;
  snprintf(p->state.dir, sizeof p->state.dir, "%s/proxy", place->daemon->config.state_dir);
  for (unsigned i = 0; i < WORKERS; i++) {
    p->workers[i] = (struct worker){.control = c, .index = i, .wake = {.cb = on_wake, .arg = &p->workers[i]}};
    c->workers[c->worker_count++] = &p->workers[i];
  }
  opening = place->bus;
  if (control_tables_open(c, &err) < 0 || control_connect(c, &err) < 0)
    house_fault("proxy: %s", err.msg);
  return p;
}

void house_proxy_close(void *proxy) {
  struct part *p = proxy;
  struct control *c = &p->control;
  for (unsigned i = 0; i < WORKERS; i++) {
    while (p->workers[i].requests)
      request_free(p->workers[i].requests);
    loop_timer_cancel(c->loop, &p->workers[i].wake);
  }
  c->link.bus = NULL; /* the caller's */
  control_link_close(c);
  if (house_is_crashing())
    loop_timer_cancel(c->loop, &c->tables.save);
  else
    control_tables_save_due(c);
  control_tables_close(c);
  routes_free(c->routes);
  drain_free(c->drain);
  service_ids_free(c->ids);
  free(p);
}
