#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"

#define STATS_EVERY (10 * NS_PER_SEC)
#define SERVICE_WATCHED_EVERY (1 * NS_PER_SEC) /* while some service scales by itself or is being rolled out */
#define REVISIONS_MAX 8                        /* of one service that have endpoints */
#define WATCHED_EVERY_MIN (2 * NS_PER_SEC)
#define WATCHED_FOR_MAX (60 * NS_PER_SEC)

struct sums {
  uint64_t requests, errors_4xx, errors_5xx, bytes_in, bytes_out, failed, port_connections, open, latency[WORKER_LATENCY_BUCKETS];
};

static void sum_up(const struct control *c, uint32_t id, struct sums *s) {
  struct udp_counters udp = udp_relay_counters(c->udp, id);
  *s = (struct sums){.port_connections = udp.clients, .bytes_in = udp.bytes_in, .bytes_out = udp.bytes_out};
  for (unsigned i = 0; i < c->worker_count; i++) {
    const struct service_counters *k = worker_counters(c->workers[i], id);
    if (!k)
      continue;
    s->requests += atomic_load_explicit(&k->requests, memory_order_relaxed);
    s->errors_4xx += atomic_load_explicit(&k->errors_4xx, memory_order_relaxed);
    s->errors_5xx += atomic_load_explicit(&k->errors_5xx, memory_order_relaxed);
    s->bytes_in += atomic_load_explicit(&k->bytes_in, memory_order_relaxed);
    s->bytes_out += atomic_load_explicit(&k->bytes_out, memory_order_relaxed);
    s->failed += atomic_load_explicit(&k->failed, memory_order_relaxed);
    s->port_connections += atomic_load_explicit(&k->port_connections, memory_order_relaxed);
    s->open += atomic_load_explicit(&k->open, memory_order_relaxed);
    for (unsigned b = 0; b < WORKER_LATENCY_BUCKETS; b++)
      s->latency[b] += atomic_load_explicit(&k->latency[b], memory_order_relaxed);
  }
}

struct revisions_message {
  Node__RevisionStats stats[REVISIONS_MAX], *list[REVISIONS_MAX];
  struct sums sums[REVISIONS_MAX];
  size_t count;
};
struct stats_message {
  Node__ServiceStats stats;
  struct sums sums;
  struct revisions_message *revisions; /* NULL: the service is not watched */
  char name[192];
};

static void add_revision(const struct control *c, struct revisions_message *r, const struct table_endpoint *e) {
  for (size_t i = 0; i < r->count; i++)
    if (r->stats[i].revision == e->revision)
      return;
  if (r->count == REVISIONS_MAX || e->revision_id == UINT32_MAX)
    return;
  Node__RevisionStats *m = r->list[r->count] = &r->stats[r->count];
  struct sums *s = &r->sums[r->count++];
  sum_up(c, e->revision_id, s);
  node__revision_stats__init(m);
  PB_SET(m, revision, e->revision);
  PB_SET(m, requests, s->requests);
  PB_SET(m, errors_5xx, s->errors_5xx);
  PB_SET(m, failed, s->failed);
  m->latency = s->latency;
  m->n_latency = WORKER_LATENCY_BUCKETS;
}

/* Without memory the revisions are missing in this report. */
static void add_watched(const struct control *c, struct stats_message *m, const struct table_service *s) {
  const struct table *t = c->tables.newest;
  PB_SET(&m->stats, waiting, s->id < WORKER_SERVICES_MAX ? atomic_load_explicit(&c->shared.waiting[s->id], memory_order_relaxed) : 0);
  PB_SET(&m->stats, open, (uint32_t)m->sums.open);
  if (!(m->revisions = calloc(1, sizeof *m->revisions)))
    return;
  for (uint32_t i = 0; i < s->count; i++)
    add_revision(c, m->revisions, &t->endpoints[s->first + i]);
  m->stats.revisions = m->revisions->list;
  m->stats.n_revisions = m->revisions->count;
}

/* Returns whether the service is to be reported: it had requests since the last time, or is watched. */
static bool fill(struct control *c, uint32_t id, struct stats_message *m) {
  const char *name = service_ids_name(c->ids, id);
  const struct table_service *s = c->tables.newest ? table_service(c->tables.newest, id) : NULL;
  if (strstr(name, TABLE_REVISION_MARK)) /* reported with its service */
    return false;
  sum_up(c, id, &m->sums);
  bool watched = s && s->watched;
  uint64_t activity = m->sums.requests + m->sums.port_connections + (m->sums.port_connections ? m->sums.bytes_in + m->sums.bytes_out : 0);
  if (activity == c->stats.last_activity[id] && !watched)
    return false;
  c->stats.last_activity[id] = activity;
  snprintf(m->name, sizeof m->name, "%s", name);
  char *slash = strchr(m->name, '/');
  if (!slash)
    return false;
  *slash = 0;
  node__service_stats__init(&m->stats);
  m->stats.project = m->name;
  m->stats.service = slash + 1;
  PB_SET(&m->stats, requests, m->sums.requests);
  PB_SET(&m->stats, errors_4xx, m->sums.errors_4xx);
  PB_SET(&m->stats, errors_5xx, m->sums.errors_5xx);
  PB_SET(&m->stats, failed, m->sums.failed);
  PB_SET(&m->stats, bytes_in, m->sums.bytes_in);
  PB_SET(&m->stats, bytes_out, m->sums.bytes_out);
  if (m->sums.port_connections)
    PB_SET(&m->stats, port_connections, m->sums.port_connections);
  m->stats.latency = m->sums.latency;
  m->stats.n_latency = WORKER_LATENCY_BUCKETS;
  if (watched)
    add_watched(c, m, s);
  return true;
}

static void report(struct control *c);

static void report_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  struct control *c = arg;
  c->stats.report = NULL;
  if (c->stats.due)
    report(c);
}

static void report_failed(void *arg, const struct err *why) {
  struct control *c = arg;
  c->stats.report = NULL;
  log_debug("the counters did not arrive", "error", why->msg); /* counters only increase: the next report includes these */
  control_stats_repeat(c);
}

void control_stats_repeat(struct control *c) {
  if (c->stats.last_size)
    memset(c->stats.last_activity, 0xff, c->stats.last_size * sizeof *c->stats.last_activity);
}

static bool remember_all(struct control *c, size_t count) {
  if (count <= c->stats.last_size)
    return true;
  uint64_t *last = reallocarray(c->stats.last_activity, count, sizeof *last);
  if (!last)
    return false;
  memset(last + c->stats.last_size, 0, (count - c->stats.last_size) * sizeof *last);
  c->stats.last_activity = last;
  c->stats.last_size = count;
  return true;
}

/* Sends the counters of services that are watched or had requests since the last time. */
static void report(struct control *c) {
  static const struct bus_call_ops ops = {.done = report_done, .failed = report_failed}, ignored = {0};
  size_t count = service_ids_count(c->ids), changed = 0;
  struct bus_conn *conn = control_link_conn(c), *other;
  c->stats.due = c->stats.report != NULL;
  if (!conn || c->stats.report || !remember_all(c, count))
    return;
  Node__ProxyStats stats = NODE__PROXY_STATS__INIT;
  uint64_t connections = 0, accepted = 0;
  for (unsigned i = 0; i < c->worker_count; i++) {
    connections += worker_connections(c->workers[i]);
    accepted += worker_accepted(c->workers[i]);
  }
  struct stats_message *messages = calloc(count + 1, sizeof *messages);
  Node__ServiceStats **list = calloc(count + 1, sizeof *list);
  for (size_t id = 0; messages && list && id < count; id++)
    if (fill(c, (uint32_t)id, &messages[changed])) {
      list[changed] = &messages[changed].stats;
      changed++;
    }
  if (changed || connections != c->stats.last_connections || loop_now(c->loop) < c->stats.watched_until) {
    c->stats.last_connections = connections;
    Node__Call call = NODE__CALL__INIT;
    stats.services = list;
    stats.n_services = changed;
    PB_SET(&stats, connections, connections);
    PB_SET(&stats, accepted, accepted);
    call.body_case = NODE__CALL__BODY_PROXY_STATS;
    call.proxy_stats = &stats;
    c->stats.report = bus_call(conn, &call.base, CONTROL_CALL_TIMEOUT, &ops, c);
    for (size_t i = 0; (other = control_link_connected(c, i)); i++)
      if (other != conn && !bus_call(other, &call.base, CONTROL_CALL_TIMEOUT, &ignored, NULL))
        log_debug("no memory for counters", "peer", bus_peer_name(other));
  }
  for (size_t i = 0; messages && i < changed; i++)
    free(messages[i].revisions);
  free(messages);
  free(list);
}

static int64_t interval(const struct control *c) {
  if (c->tables.newest && c->tables.newest->watched)
    return SERVICE_WATCHED_EVERY;
  return loop_now(c->loop) < c->stats.watched_until ? c->stats.watched_every : STATS_EVERY;
}

static void on_stats(void *arg) {
  struct control *c = arg;
  report(c);
  loop_timer_in(c->loop, &c->stats.next, interval(c));
}

void control_stats_watch(struct control *c, const Node__WatchFigures *watch) {
  int64_t now = loop_now(c->loop), every = PB_GET(watch, interval_ms, 0) * NS_PER_MS, length = PB_GET(watch, for_ms, 0) * NS_PER_MS;
  bool began = now < c->stats.watched_until;
  c->stats.watched_every = every < WATCHED_EVERY_MIN ? WATCHED_EVERY_MIN : every > STATS_EVERY ? STATS_EVERY : every;
  c->stats.watched_until = now + (length > WATCHED_FOR_MAX ? WATCHED_FOR_MAX : length);
  if (!began)
    loop_timer_in(c->loop, &c->stats.next, 0);
}

void control_stats_follow(struct control *c) {
  if (loop_timer_is_set(&c->stats.next) && c->stats.next.at > loop_now(c->loop) + interval(c))
    loop_timer_in(c->loop, &c->stats.next, interval(c));
}

static void report_now(void *arg) {
  report(arg);
}

void control_stats_waiting(void *arg) {
  struct control *c = arg;
  if (loop_post(c->loop, report_now, c) < 0)
    log_warn("reporting of a queued request is delayed", "error", "out of memory");
}

void control_stats_start(struct control *c) {
  c->stats.next = (struct loop_timer){.cb = on_stats, .arg = c};
  loop_timer_in(c->loop, &c->stats.next, STATS_EVERY);
}

void control_stats_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->stats.next);
  loop_post_cancel(c->loop, report_now, c);
  free(c->stats.last_activity);
  c->stats.last_activity = NULL;
  c->stats.last_size = 0;
}
