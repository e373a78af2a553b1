#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"

#define SAVE_DELAY (200 * NS_PER_MS)
#define SAVE_AGAIN (5 * NS_PER_SEC) /* retry after a failure, as on a full disk */
#define ROUTES_FILE "routes"
#define API_TIMEOUT_MS UINT64_C(120000)    /* until the API begins to answer */
#define API_MAX_BODY (UINT64_C(256) << 20) /* as the API's own for files that are to be built; it has lower ones for the rest */

/* ---- publishing ---- */

struct old_table {
  struct old_table *next;
  struct table *table;
};

static uint32_t give_service(void *arg, const char *name) {
  struct control *c = arg;
  return service_ids_get(c->ids, name);
}

static uint32_t give_slot(void *arg, const char *instance, const char *address, uint32_t port, uint64_t *incarnation) {
  struct control *c = arg;
  return drain_slot(c->drain, instance, address, port, incarnation);
}

static void keep_slot(void *arg, uint32_t slot) {
  const struct control *c = arg;
  drain_keep(c->drain, slot);
}

/* NAME or NAME.PROJECT, at the port that the rule says. */
static bool find_address(void *arg, const char *project, const char *host, uint32_t port, union table_addr *ret) {
  const struct control *c = arg;
  const char *dot = strchr(host, '.');
  size_t len = dot ? (size_t)(dot - host) : strlen(host);
  if (table_parse_addr(host, port, ret))
    return true;
  for (size_t i = 0; i < routes_count(c->routes); i++) {
    const Node__Route *r = routes_list(c->routes)[i];
    if (r->n_endpoints && strcmp(PB_STR(r->project), dot ? dot + 1 : project) == 0 && strlen(PB_STR(r->service)) == len &&
        memcmp(r->service, host, len) == 0)
      return table_parse_addr(PB_STR(r->endpoints[0]->address), port, ret);
  }
  return false;
}

/* [proxy] fallback: a route without a domain. */
struct fallback_route {
  Node__Route route;
  Model__Endpoint endpoint, *endpoints[1];
  char address[64], instance[80], project[16], service[16];
};

/* false: there is none. */
static bool fallback_route_make(struct fallback_route *r, const struct control *c) {
  unsigned port = 80;
  const char *url = routes_fallback(c->routes), *host = strncmp(url, "http://", 7) == 0 ? url + 7 : "";
  size_t len = *host == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
  if (!*host || len >= sizeof r->address)
    return false;
  if (host[len] == ':')
    port = (unsigned)strtoul(host + len + 1, NULL, 10);
  bool brackets = *host == '[';
  node__route__init(&r->route);
  model__endpoint__init(&r->endpoint);
  snprintf(r->address, sizeof r->address, "%.*s", (int)(len - 2 * brackets), host + brackets);
  snprintf(r->instance, sizeof r->instance, "%.*s:%u", (int)len, host, port);
  snprintf(r->project, sizeof r->project, TABLE_FALLBACK);
  snprintf(r->service, sizeof r->service, "fallback");
  r->endpoint.address = r->address;
  r->endpoint.instance = r->instance;
  PB_SET(&r->endpoint, port, port);
  r->endpoints[0] = &r->endpoint;
  r->route.project = r->project;
  r->route.service = r->service;
  r->route.endpoints = r->endpoints;
  r->route.n_endpoints = 1;
  return true;
}

/* The route to the apiserver, from the API's own addresses and for its domain. */
struct api_route {
  Node__Route route;
  Model__Endpoint endpoint, *endpoints[1];
  Model__ProxyRules rules;
  char address[8], instance[16], service[16];
  char *domains[1];
};

static const Node__Route *api_route_make(struct api_route *r, const struct control *c) {
  node__route__init(&r->route);
  model__endpoint__init(&r->endpoint);
  model__proxy_rules__init(&r->rules);
  snprintf(r->service, sizeof r->service, "orca-apiserver");
  snprintf(r->address, sizeof r->address, TABLE_API_ADDRESS);
  snprintf(r->instance, sizeof r->instance, "orca-apiserver");
  r->endpoint.address = r->address;
  r->endpoint.instance = r->instance;
  r->endpoints[0] = &r->endpoint;
  r->domains[0] = (char *)(uintptr_t)routes_api_domain(c->routes);
  PB_SET(&r->rules, timeout_ms, API_TIMEOUT_MS);
  PB_SET(&r->rules, max_body, API_MAX_BODY);
  r->route.service = r->service;
  r->route.rules = &r->rules;
  r->route.endpoints = r->endpoints;
  r->route.n_endpoints = c->daemon->config.role == NODE_MASTER; /* other nodes have no apiserver */
  r->route.domains = r->domains;
  r->route.n_domains = *r->domains[0] != 0;
  return &r->route;
}

static struct table_default find_default(struct control *c, uint16_t port) {
  char name[256];
  for (size_t i = 0; i < routes_count(c->routes); i++) {
    const Node__Route *r = routes_list(c->routes)[i];
    for (size_t n = 0; n < r->n_node_ports; n++) {
      const Model__PortMap *map = r->node_ports[n];
      if (map->host_port != port || map->protocol != MODEL__PROTOCOL__TCP || PB_GET(map, count, 1) != 1)
        continue;
      snprintf(name, sizeof name, "%s/%s", r->project, r->service);
      return (struct table_default){service_ids_get(c->ids, name), (uint16_t)map->container_port};
    }
  }
  return (struct table_default){0};
}

static struct table *build_table(struct control *c, const struct table_ids *ids, unsigned *skipped) {
  char *const *trusted;
  size_t trusted_count = routes_trusted(c->routes, &trusted), count = 1;
  struct api_route api;
  struct fallback_route fallback;
  const Node__Route **list = calloc(routes_count(c->routes) + 2, sizeof *list);
  if (!list)
    return NULL;
  list[0] = api_route_make(&api, c);
  for (size_t i = 0; i < routes_count(c->routes); i++)
    if (table_serves(routes_list(c->routes)[i]))
      list[count++] = routes_list(c->routes)[i];
  if (fallback_route_make(&fallback, c))
    list[count++] = &fallback.route;
  struct table *t = table_build(list, count, trusted, trusted_count, ids, skipped);
  free(list);
  if (t) {
    t->http_default = find_default(c, control_http_port(c));
    t->tls_default = find_default(c, control_https_port(c));
  }
  return t;
}

/* change: what routes_apply() has just applied; NULL: the saved routes. */
static int publish(struct control *c, const Node__RouteTable *change, struct err *err) {
  log_follow_level(routes_log_level(c->routes));
  control_spans_follow(c);
  unsigned skipped;
  struct table_ids ids = {give_service, give_slot, c, find_address, keep_slot};
  struct old_table *old = c->tables.newest ? malloc(sizeof *old) : NULL;
  struct table *t = NULL;
  if (old && change && !routes_reshaped(c->routes))
    t = table_change(c->tables.newest, change->routes, change->n_routes, &ids, &skipped);
  if (!t && (old || !c->tables.newest))
    t = build_table(c, &ids, &skipped);
  if (!t) {
    free(old);
    return err_set(err, ERR_MEMORY, "out of memory for the route table");
  }
  if (skipped)
    log_warn("parts of the route table are unusable", "version", log_u64(routes_version(c->routes)), "parts", log_u64(skipped));
  t->version = routes_version(c->routes);
  t->seq = ++c->tables.seq;
  if (old) {
    *old = (struct old_table){.next = c->tables.old, .table = c->tables.newest};
    c->tables.old = old;
  }
  c->tables.newest = t;
  control_requests_follow(c);
  if (routes_reshaped(c->routes))
    control_requests_forget_removed(c);
  drain_publish(c->drain, t->seq, t->version);
  atomic_store_explicit(&c->shared.table, t, memory_order_release);
  for (unsigned i = 0; i < c->worker_count; i++)
    worker_wake(c->workers[i]);
  return 0;
}

static void free_old_tables(struct control *c) {
  uint64_t seq = drain_seq(c->drain);
  for (struct old_table **at = &c->tables.old; *at;) {
    struct old_table *o = *at;
    if (o->table->seq >= seq) {
      at = &o->next;
      continue;
    }
    *at = o->next;
    table_free(o->table);
    free(o);
  }
}

/* ---- on disk ---- */

void control_tables_save(struct control *c) {
  struct err err;
  struct buf file = BUF_INIT(ROUTES_FILE_MAX + 64);
  if (routes_to_file(c->routes, &file, &err) < 0 || state_write(c->state, ROUTES_FILE, &file, 0600, &err) < 0) {
    log_error("the route table could not be saved", "error", err.msg);
    if (!c->ending)
      loop_timer_in(c->loop, &c->tables.save, SAVE_AGAIN);
  }
  buf_free(&file);
}

static void on_save(void *arg) {
  control_tables_save(arg);
}

static void save_soon(struct control *c) {
  if (!loop_timer_is_set(&c->tables.save))
    loop_timer_in(c->loop, &c->tables.save, SAVE_DELAY);
}

static int load(struct control *c, struct err *err) {
  struct buf file = BUF_INIT(ROUTES_FILE_MAX + 65536);
  int rc = state_read(c->state, ROUTES_FILE, &file, err);
  if (rc == 0) {
    Node__RouteTable *t = routes_from_file(file.data, file.len, err);
    rc = t ? routes_apply(c->routes, t, err) : -1;
    if (t)
      node__route_table__free_unpacked(t, NULL);
  }
  buf_free(&file);
  return rc;
}

/* ---- life ---- */

int control_tables_open(struct control *c, struct err *err) {
  struct err why;
  c->tables.save = (struct loop_timer){.cb = on_save, .arg = c};
  if (load(c, &why) < 0 && why.code != ERR_NOT_FOUND)
    log_error("failed to load the saved route table", "error", why.msg);
  return publish(c, NULL, err);
}

int control_tables_apply(struct control *c, const Node__RouteTable *routes, struct err *err) {
  bool changes = PB_GET(routes, full, false) || PB_GET(routes, settings_changed, false) || routes->n_routes || routes->n_removed;
  if (routes_apply(c->routes, routes, err) < 0)
    return -1;
  control_dns_routes_changed(c);
  if (publish(c, routes, err) < 0)
    return -1;
  control_stats_follow(c);
  log_debug("route table", "version", log_u64(routes_version(c->routes)), "routes", log_u64(routes_count(c->routes)));
  if (changes) /* else it only wants the newer version acknowledged */
    save_soon(c);
  return 0;
}

void control_tables_save_due(struct control *c) {
  if (!loop_timer_is_set(&c->tables.save))
    return;
  loop_timer_cancel(c->loop, &c->tables.save);
  control_tables_save(c);
}

void control_tables_close(struct control *c) {
  while (c->tables.old) {
    struct old_table *o = c->tables.old;
    c->tables.old = o->next;
    table_free(o->table);
    free(o);
  }
  table_free(c->tables.newest);
}

/* ---- events of workers ---- */

struct handover {
  struct control *control;
  unsigned worker;
  bool switched;
  uint64_t seq;
  size_t count;
  uint32_t slots[];
};

static void take_over(void *arg) {
  struct handover *h = arg;
  struct control *c = h->control;
  uint64_t version = drain_version(c->drain), seq = drain_seq(c->drain);
  size_t draining = drain_list(c->drain, NULL, 0);
  if (h->switched)
    drain_switched(c->drain, h->worker, h->seq, h->slots, h->count);
  else
    drain_idle(c->drain, h->worker, h->slots[0]);
  free(h);
  if (drain_seq(c->drain) != seq)
    free_old_tables(c);
  if (drain_version(c->drain) != version || drain_list(c->drain, NULL, 0) != draining)
    control_link_ack(c);
}

static void hand_over(struct control *c, unsigned worker, bool switched, uint64_t seq, const uint32_t *slots, size_t count) {
  struct handover *h = malloc(sizeof *h + count * sizeof h->slots[0]);
  if (h) {
    *h = (struct handover){.control = c, .worker = worker, .switched = switched, .seq = seq, .count = count};
    if (count)
      memcpy(h->slots, slots, count * sizeof slots[0]);
  }
  if (!h || loop_post(c->loop, take_over, h) < 0) {
    /* No memory for the event: the next table acknowledges this one too. Until then instances drain longer than necessary. */
    log_error("out of memory while reporting a route table switch");
    free(h);
  }
}

void control_tables_switched(void *arg, unsigned worker, uint64_t seq, const uint32_t *busy, size_t count) {
  hand_over(arg, worker, true, seq, busy, count);
}

void control_tables_idle(void *arg, unsigned worker, uint32_t slot) {
  hand_over(arg, worker, false, 0, &slot, 1);
}
