#include "orca-apiserver/state/stats.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "orca-apiserver/state/usage_peaks.h"

#define SIDECARS_MAX 64u /* more than a spec can have */
#define REPORTS_MS 10000 /* interval of an unwatched proxy's reports */
#define QUEUED_MS 100    /* reports that arrive closer together were probably delayed */
#define LATE_MS 3000     /* after its interval plus this time, a report no longer counts: the proxy had no requests */

static void traffic_free(void *value) {
  struct api_traffic *t = value;
  if (t && t->last)
    node__service_stats__free_unpacked(t->last, NULL);
  free(t);
}

static void proxy_free(void *value) {
  struct api_proxy_stats *p = value;
  if (p)
    api_smap_clear(&p->services, traffic_free);
  free(p);
}

static void usage_free(void *value) {
  struct api_usage *usage = value;
  if (usage)
    free(usage->sidecars);
  free(usage);
}

void api_stats_fini(struct api_stats *f) {
  api_smap_clear(&f->figures, pb_free);
  api_smap_clear(&f->usage, usage_free);
  api_smap_clear(&f->peaks, free);
  api_smap_clear(&f->nodes, free);
  api_smap_clear(&f->proxies, proxy_free);
}

static uint64_t rate(uint64_t now, uint64_t before, int64_t ms) {
  return ms > 0 && now >= before ? (uint64_t)((double)(now - before) * 1000 / (double)ms) : 0;
}

static void copy_sidecars(const Node__Usage *from, struct api_usage *to) {
  if (!from->n_sidecars || from->n_sidecars > SIDECARS_MAX)
    return;

  to->sidecars = xcalloc(from->n_sidecars, sizeof *to->sidecars);
  to->sidecar_count = from->n_sidecars;
  for (size_t i = 0; i < from->n_sidecars; i++) {
    to->sidecars[i] = (struct api_sidecar_usage){.cpu_milli = from->sidecars[i]->cpu_milli, .memory = from->sidecars[i]->memory};
    snprintf(to->sidecars[i].name, sizeof to->sidecars[i].name, "%s", PB_STR(from->sidecars[i]->name));
  }
}

void api_stats_set_instance(struct api_stats *f, const char *project, const char *service, uint64_t number, const Node__Usage *usage,
                            int64_t now_ms) {
  char key[KEY_MAX];
  key_numbered(key, "", project, service, number);
  struct api_usage *u = api_smap_record(&f->usage, key, sizeof *u);
  struct api_usage next = {.cpu_ns = usage->cpu_ns,
                           .memory = usage->memory,
                           .cpu_milli = usage->cpu_milli,
                           .pids = usage->pids,
                           .of_start = PB_GET(usage, of_start, false),
                           .has_net = usage->has_net_rx && usage->has_net_tx,
                           .net_rx = usage->net_rx,
                           .net_tx = usage->net_tx,
                           .has_io = usage->has_read_bytes && usage->has_written_bytes,
                           .read_bytes = usage->read_bytes,
                           .written_bytes = usage->written_bytes,
                           .at_ms = now_ms};
  if (u->has_net && next.has_net && now_ms > u->at_ms) {
    next.has_rates = true;
    next.rx_rate = rate(next.net_rx, u->net_rx, now_ms - u->at_ms);
    next.tx_rate = rate(next.net_tx, u->net_tx, now_ms - u->at_ms);
  }
  copy_sidecars(usage, &next);
  free(u->sidecars);
  *u = next;
  snprintf(key, sizeof key, "%.64s/%.64s", project, service);
  usage_peaks_add(&f->peaks, key, usage->memory, usage->cpu_milli, now_ms);
}

void api_stats_remove_instance(struct api_stats *f, const char *project, const char *service, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, "", project, service, number);
  usage_free(api_smap_take(&f->usage, key));
}

void api_stats_set_node(struct api_stats *f, const char *node, uint64_t cpu_ns, uint64_t memory, int64_t now_ms) {
  struct api_node_use *u = api_smap_record(&f->nodes, node, sizeof *u);
  if (u->at_ms && now_ms > u->at_ms && cpu_ns >= u->cpu_ns) {
    u->cpu_milli = (uint32_t)((cpu_ns - u->cpu_ns) / 1000 / (uint64_t)(now_ms - u->at_ms));
    u->has_cpu = true;
  }
  if (cpu_ns) {
    u->cpu_ns = cpu_ns;
    u->at_ms = now_ms;
  }
  if (memory)
    u->memory = memory;
}

/* Others carry what containers of one machine send each other, or what goes through a device that counts already. */
static bool leads_out(const char *device) {
  static const char *const inner[] = {"lo", "docker", "br-", "veth", "virbr", "vxlan", "orca", "cni", "flannel", "tap", "tun", "wg"};
  for (size_t i = 0; i < sizeof inner / sizeof *inner; i++)
    if (strncmp(device, inner[i], strlen(inner[i])) == 0)
      return false;
  return true;
}

void api_stats_set_figures(struct api_stats *f, const char *node, const Node__NodeFigures *figures, int64_t now_ms) {
  struct api_node_use *u = api_smap_record(&f->nodes, node, sizeof *u);
  void **slot = api_smap_slot(&f->figures, node);
  uint64_t rx = 0, tx = 0;

  pb_free(*slot);
  *slot = pb_clone(&figures->base);
  for (size_t i = 0; i < figures->n_networks; i++)
    if (leads_out(PB_STR(figures->networks[i]->device))) {
      rx += figures->networks[i]->rx_bytes;
      tx += figures->networks[i]->tx_bytes;
    }
  u->has_rates = u->net_ms && now_ms > u->net_ms;
  u->rx_rate = rate(rx, u->net_rx, now_ms - u->net_ms);
  u->tx_rate = rate(tx, u->net_tx, now_ms - u->net_ms);
  u->net_rx = rx;
  u->net_tx = tx;
  u->net_ms = now_ms;
}

/* ---- proxies ---- */

/* Counters that have decreased belong to a restarted process: count them from 0. */
static uint64_t grown(uint64_t now, uint64_t before, bool anew) {
  return anew || now < before ? now : now - before;
}

static void add_latency(struct api_totals *t, const uint64_t *now, size_t count, const uint64_t *before, size_t before_count, bool anew) {
  for (size_t i = 0; i < API_LATENCY_BUCKETS && i < count; i++)
    t->latency[i] += grown(now[i], i < before_count ? before[i] : 0, anew);
}

static struct api_totals *totals_of_revision(struct api_traffic *t, uint64_t revision) {
  size_t at = 0;
  for (size_t i = 0; i < t->revision_count; i++) {
    if (t->revisions[i].revision == revision)
      return &t->revisions[i].totals;
    if (t->revisions[i].revision < t->revisions[at].revision)
      at = i; /* the oldest one gives way */
  }
  if (t->revision_count < API_REVISIONS_MAX)
    at = t->revision_count++;
  t->revisions[at] = (struct api_revision_traffic){.revision = revision};
  return &t->revisions[at].totals;
}

static void revisions(struct api_traffic *t, const Node__ServiceStats *now, const Node__ServiceStats *old, bool anew) {
  static const Node__RevisionStats none = NODE__REVISION_STATS__INIT;
  for (size_t i = 0; i < now->n_revisions; i++) {
    const Node__RevisionStats *r = now->revisions[i], *before = &none;
    for (size_t k = 0; k < old->n_revisions; k++)
      if (old->revisions[k]->revision == r->revision)
        before = old->revisions[k];
    struct api_totals *totals = totals_of_revision(t, r->revision);
    anew |= r->requests < before->requests;
    totals->requests += grown(r->requests, before->requests, anew);
    totals->errors_5xx += grown(r->errors_5xx, before->errors_5xx, anew);
    totals->failed += grown(r->failed, before->failed, anew);
    add_latency(totals, r->latency, r->n_latency, before->latency, before->n_latency, anew);
  }
}

static void traffic(struct api_proxy_stats *p, const Node__ServiceStats *stats) {
  char id[160];
  snprintf(id, sizeof id, "%.64s/%.64s", PB_STR(stats->project), PB_STR(stats->service));
  struct api_traffic *t = api_smap_record(&p->services, id, sizeof *t);
  Node__ServiceStats *copy = (Node__ServiceStats *)(void *)pb_clone(&stats->base);
  const Node__ServiceStats none = NODE__SERVICE_STATS__INIT, *old = t->last ? t->last : &none;
  bool anew = copy->requests < old->requests;
  t->seq = p->seq;
  t->is_first = !t->last;
  t->spans_outage = t->reports_ended;
  t->reports_ended = false;
  t->requests = grown(copy->requests, old->requests, anew);
  t->errors_4xx = grown(copy->errors_4xx, old->errors_4xx, anew);
  t->errors_5xx = grown(copy->errors_5xx, old->errors_5xx, anew);
  t->bytes_in = grown(copy->bytes_in, old->bytes_in, anew);
  t->bytes_out = grown(copy->bytes_out, old->bytes_out, anew);
  for (size_t i = 0; i < API_LATENCY_BUCKETS; i++)
    t->latency[i] = i < copy->n_latency ? grown(copy->latency[i], i < old->n_latency ? old->latency[i] : 0, anew) : 0;
  if (t->requests || copy->open || old->open || t->bytes_in || grown(copy->port_connections, old->port_connections, anew))
    t->request_ms = p->at_ms;
  if (t->last) { /* the first report may be of many days */
    t->totals.requests += t->requests;
    t->totals.errors_5xx += t->errors_5xx;
    t->totals.failed += grown(copy->failed, old->failed, anew);
    add_latency(&t->totals, copy->latency, copy->n_latency, old->latency, old->n_latency, anew);
    revisions(t, copy, old, anew);
  }
  pb_free(t->last);
  t->last = copy;
}

void api_stats_set_proxy(struct api_stats *f, const char *node, const Node__ProxyStats *stats, int64_t now_ms) {
  struct api_proxy_stats *p = api_smap_record(&f->proxies, node, sizeof *p);
  int64_t since = p->at_ms ? now_ms - p->at_ms : 0;
  p->interval_ms = since > REPORTS_MS ? REPORTS_MS : since;
  p->at_ms = now_ms;
  p->seq++;
  p->connections = stats->connections;
  p->accepted = stats->accepted;
  for (size_t i = 0; i < stats->n_services; i++)
    traffic(p, stats->services[i]);
}

void api_stats_proxy_disconnected(struct api_stats *f, const char *node) {
  const struct api_proxy_stats *p = api_smap_get(&f->proxies, node);
  for (size_t i = 0; p && i < p->services.count; i++)
    ((struct api_traffic *)p->services.list[i].value)->reports_ended = true;
}

const struct api_usage *api_stats_instance(const struct api_stats *f, const char *project, const char *service, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, "", project, service, number);
  return api_smap_get(&f->usage, key);
}
const struct api_node_use *api_stats_node(const struct api_stats *f, const char *node) {
  return api_smap_get(&f->nodes, node);
}

int64_t api_stats_quantile(const uint64_t buckets[API_LATENCY_BUCKETS], double share) {
  uint64_t all = 0, below = 0;
  for (size_t i = 0; i < API_LATENCY_BUCKETS; i++)
    all += buckets[i];
  if (!all)
    return -1;
  for (size_t i = 0; i < API_LATENCY_BUCKETS - 1; i++) {
    below += buckets[i];
    if ((double)below >= share * (double)all)
      return INT64_C(64) << i;
  }
  return INT64_C(64) << (API_LATENCY_BUCKETS - 2);
}

static void add_totals(struct api_totals *to, const struct api_totals *from) {
  to->requests += from->requests;
  to->errors_5xx += from->errors_5xx;
  to->failed += from->failed;
  for (size_t i = 0; i < API_LATENCY_BUCKETS; i++)
    to->latency[i] += from->latency[i];
}

uint32_t api_stats_totals(const struct api_stats *f, const char *service, uint64_t revision, struct api_totals *ret) {
  uint32_t waiting = 0;
  *ret = (struct api_totals){0};
  for (size_t i = 0; i < f->proxies.count; i++) {
    const struct api_proxy_stats *p = f->proxies.list[i].value;
    const struct api_traffic *t = p ? api_smap_get(&p->services, service) : NULL;
    if (!t)
      continue;
    waiting += PB_GET(t->last, waiting, 0);
    if (!revision)
      add_totals(ret, &t->totals);
    for (size_t k = 0; k < t->revision_count && revision; k++)
      if (t->revisions[k].revision == revision)
        add_totals(ret, &t->revisions[k].totals);
  }
  return waiting;
}

int64_t api_stats_last_request(const struct api_stats *f, const char *service) {
  int64_t last = 0;
  for (size_t i = 0; i < f->proxies.count; i++) {
    const struct api_proxy_stats *p = f->proxies.list[i].value;
    const struct api_traffic *t = p ? api_smap_get(&p->services, service) : NULL;
    if (t && t->request_ms > last)
      last = t->request_ms;
  }
  return last;
}

void api_stats_traffic(const struct api_stats *f, const char *service, int64_t now_ms, struct api_rates *ret) {
  uint64_t latency[API_LATENCY_BUCKETS] = {0};
  *ret = (struct api_rates){0};
  for (size_t i = 0; i < f->proxies.count; i++) {
    const struct api_proxy_stats *p = f->proxies.list[i].value;
    const struct api_traffic *t = p ? api_smap_get(&p->services, service) : NULL;
    if (!t)
      continue;
    ret->known = true;
    if (t->seq == p->seq && now_ms - p->at_ms <= REPORTS_MS + LATE_MS) {
      ret->from_first_report |= t->is_first;
      ret->unreliable |= t->spans_outage || p->interval_ms < QUEUED_MS;

      /* When a watch ends, the proxy returns to its long interval. Until then, silence does not mean that there were no requests. */
      ret->unreliable |= now_ms - p->at_ms > p->interval_ms + LATE_MS;
    }
    if (t->seq != p->seq || p->interval_ms <= 0 || now_ms - p->at_ms > p->interval_ms + LATE_MS)
      continue;
    double seconds = (double)p->interval_ms / 1000;
    ret->requests += (double)t->requests / seconds;
    ret->errors_4xx += (double)t->errors_4xx / seconds;
    ret->errors_5xx += (double)t->errors_5xx / seconds;
    ret->bytes_in += (double)t->bytes_in / seconds;
    ret->bytes_out += (double)t->bytes_out / seconds;
    for (size_t k = 0; k < API_LATENCY_BUCKETS; k++)
      latency[k] += t->latency[k];
  }
  ret->p50_us = api_stats_quantile(latency, 0.5);
  ret->p99_us = api_stats_quantile(latency, 0.99);
}
