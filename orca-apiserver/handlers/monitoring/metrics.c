/* GET /metrics: Prometheus text (exposition format 0.0.4) for the whole cluster, and for this process. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/bus/bus.h"
#include "common/bus/pb.h"
#include "common/packages/version.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/controllers/triggers/triggers.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/handlers/monitoring/metrics_text.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/role_holders.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/views/role_view.h"
#include "orca-apiserver/state/volumes/volume_standby.h"
#include "orca-apiserver/views/status_view.h"

#define LATENCY_BUCKETS 20

static void of_service(struct buf *out, const char *name, const Model__Service *s) {
  buf_add_str(out, name);
  metrics_label(out, "project", PB_STR(s->project), true);
  metrics_label(out, "service", PB_STR(s->name), false);
}

struct metric {
  const char *name, *help;
};

/* The next service that the token sees. */
static const Model__Service *next_service(struct api_request *r, struct api_records *all) {
  const Model__Service *s = api_next(all);
  while (s && !api_request_sees(r, PB_STR(s->project)))
    s = api_next(all);
  return s;
}

static void roles(struct api_request *r, struct buf *out) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_SERVICES);
  metrics_head(out, "orca_service_role_instances", "gauge", "Instances that have the role.");
  for (const Model__Service *s; (s = next_service(r, &all));) {
    const Model__ServiceSpec *spec = routed_spec(cache, s);
    for (size_t i = 0; spec && i < spec->n_roles; i++) {
      struct role_holders holders = role_holders_of(cache, s->project, s->name, PB_STR(spec->roles[i]->name));
      size_t count = 0;
      while (role_holders_next(&holders))
        count++;
      of_service(out, "orca_service_role_instances", s);
      metrics_label(out, "role", holders.role, false);
      buf_printf(out, "} %zu\n", count);
    }
  }
}

static void checks(struct api_request *r, struct buf *out) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_SERVICES);
  struct failed_check failed[NAMED_PROBES_MAX];
  metrics_head(out, "orca_service_check_failing_instances", "gauge", "Instances on which the check fails.");
  for (const Model__Service *s; (s = next_service(r, &all));) {
    const Model__ServiceSpec *spec = routed_spec(cache, s);
    size_t count = spec && spec->n_checks ? failed_checks_of(cache, s, failed, NAMED_PROBES_MAX) : 0;
    for (size_t i = 0; spec && i < spec->n_checks; i++) {
      size_t at = 0;
      while (at < count && strcmp(failed[at].name, PB_STR(spec->checks[i]->name)) != 0)
        at++;
      of_service(out, "orca_service_check_failing_instances", s);
      metrics_label(out, "check", PB_STR(spec->checks[i]->name), false);
      buf_printf(out, "} %zu\n", at < count ? failed[at].instances : 0);
    }
  }
}

static void services(struct api_request *r, struct buf *out) {
  struct api *api = r->api;
  static const struct metric gauges[] = {{"orca_service_replicas", "Desired replicas."},
                                         {"orca_service_running_replicas", "Running replicas."},
                                         {"orca_service_ready_replicas", "Replicas that receive requests."},
                                         {"orca_service_memory_bytes", "Memory in use, without page cache."},
                                         {"orca_service_cpu_cores", "CPU cores in use, over the last sampling interval."},
                                         {"orca_service_restarts_total", "Restarts of existing instances."}};
  for (size_t g = 0; g < sizeof gauges / sizeof gauges[0]; g++) {
    metrics_head(out, gauges[g].name, g == 5 ? "counter" : "gauge", gauges[g].help);
    struct api_records all = api_records(&api->cache, API_SERVICES);
    for (const Model__Service *s; (s = next_service(r, &all));) {
      struct api_view v;
      api_view(&api->cache, &api->stats, s, &v);
      of_service(out, gauges[g].name, s);
      if (g == 4)
        buf_printf(out, "} %" PRIu64 ".%03u\n", v.cpu_milli / 1000, (unsigned)(v.cpu_milli % 1000));
      else
        buf_printf(out, "} %" PRIu64 "\n", g == 0 ? v.replicas : g == 1 ? v.running : g == 2 ? v.ready : g == 3 ? v.memory : v.restarts);
    }
  }
  metrics_head(out, "orca_service_status", "gauge", "1 for the current status of the service.");
  struct api_records all = api_records(&api->cache, API_SERVICES);
  for (const Model__Service *s; (s = next_service(r, &all));) {
    struct api_view v;
    api_view(&api->cache, &api->stats, s, &v);
    of_service(out, "orca_service_status", s);
    metrics_label(out, "status", v.status, false);
    buf_add_str(out, "} 1\n");
  }
  roles(r, out);
  checks(r, out);
}

/* ---- triggers ---- */

static void triggers(struct api_request *r, struct buf *out) {
  static const struct metric counters[] = {
      {"orca_trigger_deliveries_total", "Messages, events and scheduled calls delivered by this master to a WebAssembly service."},
      {"orca_trigger_failures_total", "Failed trigger deliveries."},
      {"orca_trigger_duration_seconds_total", "Time spent on trigger deliveries."}};
  for (size_t c = 0; c < sizeof counters / sizeof counters[0]; c++) {
    metrics_head(out, counters[c].name, "counter", counters[c].help);
    struct api_records all = api_records(&r->api->cache, API_SERVICES);
    for (const Model__Service *s; (s = next_service(r, &all));) {
      const struct trigger_counts *of = triggers_counts(&r->api->controllers, PB_STR(s->project), PB_STR(s->name));
      if (!of)
        continue;
      of_service(out, counters[c].name, s);
      buf_printf(out, "} %.15g\n", c == 0 ? (double)of->delivered : c == 1 ? (double)of->failed : (double)of->us / 1e6);
    }
  }
}

/* ---- jobs ---- */

static void of_job(struct buf *out, const char *name, const Model__Job *job) {
  buf_add_str(out, name);
  metrics_label(out, "project", PB_STR(job->project), true);
  metrics_label(out, "job", PB_STR(job->name), false);
}

static void jobs(struct api_request *r, struct buf *out) {
  static const struct {
    const char *name, *type, *help;
  } stats[] = {{"orca_job_runs_total", "counter", "Finished runs, by result."},
               {"orca_job_runs_live", "gauge", "Runs that are running or pending."},
               {"orca_job_last_success_timestamp_seconds", "gauge", "Time of the last successful run; absent if there is none."},
               {"orca_job_next_tick_timestamp_seconds", "gauge", "Time of the next scheduled run; absent if there is none."}};
  const struct api_cache *cache = &r->api->cache;
  for (size_t f = 0; f < sizeof stats / sizeof stats[0]; f++) {
    metrics_head(out, stats[f].name, stats[f].type, stats[f].help);
    struct api_records all = api_records(cache, API_JOBS);
    for (const Model__Job *job; (job = api_next(&all));) {
      const Model__JobState *state = api_cache_job_state(cache, PB_STR(job->project), PB_STR(job->name));
      if (job->task || !api_request_sees(r, PB_STR(job->project))) /* each task is a separate job: that would create unlimited series */
        continue;
      for (size_t k = MODEL__RUN_STATE__RUN_SUCCEEDED; f == 0 && state && k < state->n_ended && k <= MODEL__RUN_STATE__RUN_STOPPED; k++) {
        of_job(out, stats[f].name, job);
        metrics_label(out, "state", api_run_state_text((Model__RunState)k), false);
        buf_printf(out, "} %" PRIu64 "\n", state->ended[k]);
      }
      if (f == 1) {
        struct api_records list = api_records_of(cache, API_JOB_RUNS, PB_STR(job->project), PB_STR(job->name));
        size_t live = 0;
        for (const Model__JobRun *run; (run = api_next(&list));)
          live += !api_run_is_over(run);
        of_job(out, stats[f].name, job);
        buf_printf(out, "} %zu\n", live);
      }
      int64_t at = !state ? 0 : f == 2 ? state->last_success_ms : f == 3 && !job->suspended ? state->next_tick_ms : 0;
      if (at) {
        of_job(out, stats[f].name, job);
        buf_printf(out, "} %" PRId64 ".%03d\n", at / 1000, (int)(at % 1000));
      }
    }
  }
}

/* ---- backups ---- */

static void backups(struct api_request *r, struct buf *out) {
  static const struct metric gauges[] = {
      {"orca_backup_last_success_timestamp_seconds", "Completion time of the last complete backup; absent if there is none."},
      {"orca_backup_last_proof_timestamp_seconds", "Time of the last successful backup verification; absent if there is none."},
      {"orca_backup_size_bytes", "Size of the last complete backup."},
      {"orca_backup_failed", "1 if the last backup failed."}};
  for (size_t g = 0; g < sizeof gauges / sizeof gauges[0]; g++) {
    metrics_head(out, gauges[g].name, "gauge", gauges[g].help);
    struct api_records all = api_records(&r->api->cache, API_SERVICES);
    for (const Model__Service *service; (service = next_service(r, &all));) {
      struct backup_summary s;
      backup_summary(&r->api->cache, PB_STR(service->project), PB_STR(service->name), &s);
      if (!(g == 1 ? s.proven : g == 3 ? s.newest : s.complete))
        continue;
      of_service(out, gauges[g].name, service);
      if (g < 2)
        buf_printf(out, "} %" PRId64 "\n", (g == 0 ? s.complete->ended_ms : s.proven->verify->ended_ms) / 1000);
      else
        buf_printf(out, "} %" PRIu64 "\n", g == 2 ? s.complete->size : (uint64_t)(*PB_STR(s.newest->error) != 0));
    }
  }
}

/* ---- standby copies ---- */

static void standby_copies(struct api_request *r, struct buf *out) {
  static const struct metric gauges[] = {{"orca_volume_standby_timestamp_seconds", "Timestamp of a volume's standby copy; 0 if it has none yet."},
                                         {"orca_volume_standby_pause_seconds", "Time that containers were paused to create the standby copy."}};
  for (size_t g = 0; g < sizeof gauges / sizeof gauges[0]; g++) {
    metrics_head(out, gauges[g].name, "gauge", gauges[g].help);
    struct api_records all = api_records(&r->api->cache, API_VOLUMES);
    for (const Model__VolumeRecord *volume; (volume = api_next(&all));) {
      if (!volume->standby || !api_request_sees(r, volume->project))
        continue;
      int64_t ms = g ? (int64_t)volume->standby->pause_ms : volume_standby(volume) ? volume_standby(volume)->moment_ms : 0;
      buf_add_str(out, gauges[g].name);
      metrics_label(out, "project", volume->project, true);
      metrics_label(out, "volume", volume->name, false);
      buf_printf(out, "} %" PRId64 ".%03d\n", ms / 1000, (int)(ms % 1000));
    }
  }
}

/* ---- certificates ---- */

struct certificates {
  struct api_request *request;
  struct buf *out;
  bool failures; /* else the time of expiry */
};

static void of_certificate(void *arg, const char *name, const Model__Service *service) {
  const struct certificates *c = arg;
  const Model__Certificate *cert = site_cert_get(&c->request->api->cache, name, NULL);
  if (!cert || (service && !api_request_sees(c->request, PB_STR(service->project))) || (!c->failures && !cert->chain_pem.len))
    return;
  buf_add_str(c->out, c->failures ? "orca_certificate_failures" : "orca_certificate_expiry_timestamp_seconds");
  metrics_label(c->out, "name", name, true);
  metrics_label(c->out, "project", service ? PB_STR(service->project) : "", false);
  metrics_label(c->out, "service", service ? PB_STR(service->name) : "", false);
  buf_printf(c->out, "} %" PRId64 "\n", c->failures ? (int64_t)cert->failures : cert->not_after_ms / 1000);
}

static void certificates(struct api_request *r, struct buf *out) {
  struct certificates c = {.request = r, .out = out};
  metrics_head(out, "orca_certificate_expiry_timestamp_seconds", "gauge", "Certificate expiration time; absent if the domain has no certificate.");
  site_certs_each(&r->api->cache, of_certificate, &c);
  c.failures = true;
  metrics_head(out, "orca_certificate_failures", "gauge", "Failed orders since the domain's last certificate.");
  site_certs_each(&r->api->cache, of_certificate, &c);
}

/* ---- proxies ---- */

static void stats_line(struct buf *out, const char *name, const char *node, const Node__ServiceStats *s) {
  buf_add_str(out, name);
  metrics_label(out, "node", node, true);
  metrics_label(out, "project", PB_STR(s->project), false);
  metrics_label(out, "service", PB_STR(s->service), false);
}

static uint64_t counter_of(const Node__ServiceStats *s, size_t which) {
  const uint64_t values[] = {s->requests, s->errors_4xx, s->errors_5xx, s->bytes_in, s->bytes_out, s->port_connections};
  return values[which];
}

static void latency(struct buf *out, const char *node, const Node__ServiceStats *s) {
  uint64_t sum = 0;
  for (size_t b = 0; b < LATENCY_BUCKETS && b < s->n_latency; b++) {
    sum += s->latency[b];
    stats_line(out, "orca_proxy_request_duration_seconds_bucket", node, s);
    buf_printf(out, ",le=\"%.6f\"} %" PRIu64 "\n", (double)(UINT64_C(64) << b) / 1e6, sum);
  }
  stats_line(out, "orca_proxy_request_duration_seconds_bucket", node, s);
  buf_printf(out, ",le=\"+Inf\"} %" PRIu64 "\n", s->requests > sum ? s->requests : sum);
  stats_line(out, "orca_proxy_request_duration_seconds_count", node, s);
  buf_printf(out, "} %" PRIu64 "\n", s->requests > sum ? s->requests : sum);
}

static void proxies(struct api_request *r, struct buf *out) {
  static const struct metric counters[] = {{"orca_proxy_requests_total", "Requests served, by service."},
                                           {"orca_proxy_errors_4xx_total", "Responses with a 4xx status."},
                                           {"orca_proxy_errors_5xx_total", "Responses with a 5xx status."},
                                           {"orca_proxy_bytes_in_total", "Request bytes."},
                                           {"orca_proxy_bytes_out_total", "Response bytes."},
                                           {"orca_proxy_port_connections_total", "TCP connections and UDP clients on a service's node ports."}};
  const struct api_smap *all = &r->api->stats.proxies;
  for (size_t c = 0; c <= sizeof counters / sizeof counters[0]; c++) {
    bool histogram = c == sizeof counters / sizeof counters[0];
    if (histogram)
      metrics_head(out, "orca_proxy_request_duration_seconds", "histogram", "Response time.");
    else
      metrics_head(out, counters[c].name, "counter", counters[c].help);
    for (size_t p = 0; p < all->count; p++) {
      const struct api_proxy_stats *of = all->list[p].value;
      for (size_t i = 0; of && i < of->services.count; i++) {
        const struct api_traffic *traffic = of->services.list[i].value;
        const Node__ServiceStats *s = traffic ? traffic->last : NULL;
        if (!s || !api_request_sees(r, PB_STR(s->project)))
          continue;
        if (histogram) {
          latency(out, all->list[p].key, s);
        } else {
          stats_line(out, counters[c].name, all->list[p].key, s);
          buf_printf(out, "} %" PRIu64 "\n", counter_of(s, c));
        }
      }
    }
  }
  metrics_head(out, "orca_proxy_connections", "gauge", "Open client connections.");
  for (size_t p = 0; p < all->count; p++) {
    const struct api_proxy_stats *of = all->list[p].value;
    buf_add_str(out, "orca_proxy_connections");
    metrics_label(out, "node", all->list[p].key, true);
    buf_printf(out, "} %" PRIu64 "\n", of ? of->connections : 0);
  }
}

/* ---- nodes ---- */

static void nodes(struct api *api, struct buf *out) {
  static const struct metric gauges[] = {{"orca_node_ready", "1 if the node's agent is connected and reporting."},
                                         {"orca_node_docker_ok", "1 if the node's Docker Engine is responding."},
                                         {"orca_node_cpu_cores", "CPU cores of the node."},
                                         {"orca_node_memory_bytes", "Memory of the node."},
                                         {"orca_node_cpu_used_cores", "Cores in use."},
                                         {"orca_node_memory_used_bytes", "Memory in use."}};
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&api->cache, API_NODES, &count);
  for (size_t g = 0; g < sizeof gauges / sizeof gauges[0]; g++) {
    metrics_head(out, gauges[g].name, "gauge", gauges[g].help);
    for (size_t i = 0; i < count; i++) {
      const char *name = PB_STR(API_MSG(&all[i], Model__Node)->name);
      const Model__NodeStatus *s = api_cache_node_status(&api->cache, name);
      const struct api_node_use *u = api_stats_node(&api->stats, name);
      const double values[] = {s && s->state == MODEL__NODE_STATE__NODE_READY,
                               s && s->docker_ok,
                               s ? s->cpu_milli / 1e3 : 0,
                               s ? (double)s->memory : 0,
                               u ? u->cpu_milli / 1e3 : 0,
                               u ? (double)u->memory : 0};
      buf_add_str(out, gauges[g].name);
      metrics_label(out, "node", name, true);
      buf_printf(out, "} %.15g\n", values[g]);
    }
  }
}

/* ---- this process ---- */

static void number(struct buf *out, const char *name, const char *type, const char *help, double value) {
  metrics_head(out, name, type, help);
  buf_printf(out, "%s %.15g\n", name, value);
}

static void process(struct api *api, struct buf *out) {
  struct timespec cpu = {0};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
  number(out, "process_cpu_seconds_total", "counter", "CPU time of this process.", (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
  number(out, "process_start_time_seconds", "gauge", "Start time of this process.", (double)api->started_ms / 1e3);
  FILE *f = fopen("/proc/self/statm", "re");
  long pages = 0, resident = 0;
  if (f && fscanf(f, "%ld %ld", &pages, &resident) == 2)
    number(out, "process_resident_memory_bytes", "gauge", "Resident memory.", (double)resident * (double)sysconf(_SC_PAGESIZE));
  if (f)
    fclose(f);
  metrics_head(out, "orca_api_requests_total", "counter", "API requests, by status class.");
  for (size_t i = 2; i < 6; i++)
    buf_printf(out, "orca_api_requests_total{class=\"%zuxx\"} %" PRIu64 "\n", i, api->requests[i]);
  number(out, "orca_api_wrong_tokens_total", "counter", "Requests with an unknown token.", (double)api->wrong_tokens);
  number(out, "orca_api_streams", "gauge", "Open streams.", (double)api->stream_count);
  number(out, "orca_api_cache_revision", "gauge", "Latest store revision in the cache.", (double)api->cache.revision);
  number(out, "orca_api_cache_refused_total", "counter", "Stored values that could not be decoded.", (double)api->cache.refused);
  number(out, "orca_api_store_up", "gauge", "1 while connected to the store.", api->store_connected);
}

static void gateway_and_bus(struct api *api, struct buf *out) {
  if (api->gateway) {
    struct gateway_counters c;
    gateway_counters(api->gateway, &c);
    number(out, "orca_gateway_agents", "gauge", "Connected agents.", (double)c.agents);
    number(out, "orca_gateway_proxies", "gauge", "Connected proxies.", (double)c.proxies);
    number(out, "orca_gateway_reports_total", "counter", "Agent reports received.", (double)c.reports);
    number(out, "orca_gateway_rounds_total", "counter", "Transactions that stored reports.", (double)c.rounds);
    number(out, "orca_gateway_refused_total", "counter", "Rejected calls from agents and proxies.", (double)c.refused);
    number(out, "orca_gateway_routes", "gauge", "Services in the route table.", (double)c.routes);
  }
  const struct bus_counters *b = api->bus_counters;
  number(out, "orca_bus_sent_total", "counter", "Messages sent on the bus.", (double)b->sent);
  number(out, "orca_bus_received_total", "counter", "Messages received on the bus.", (double)b->received);
  number(out, "orca_bus_refused_malformed_total", "counter", "Malformed messages refused.", (double)b->refused_malformed);
  number(out, "orca_bus_refused_too_large_total", "counter", "Oversized messages refused.", (double)b->refused_too_large);
  number(out, "orca_bus_refused_unauthorized_total", "counter", "Peers refused.", (double)b->refused_unauthorized);
  number(out, "orca_bus_cut_slow_total", "counter", "Peers disconnected for reading too slowly.", (double)b->cut_slow);
  number(out, "orca_bus_reconnects_total", "counter", "Reconnections.", (double)b->reconnects);
}

void api_get_metrics(struct api_request *r) {
  struct buf *out = &r->out;
  metrics_head(out, "orca_build_info", "gauge", "Always 1, labeled with the version.");
  buf_add_str(out, "orca_build_info");
  metrics_label(out, "version", orca_version, true);
  buf_add_str(out, "} 1\n");
  services(r, out);
  triggers(r, out);
  jobs(r, out);
  backups(r, out);
  standby_copies(r, out);
  certificates(r, out);
  nodes(r->api, out);
  proxies(r, out);
  if (!api_auth_is_limited(&r->api->cache, &r->who)) /* these numbers include all projects */
    gateway_and_bus(r->api, out);
  process(r->api, out);
  if (buf_failed(out))
    api_fail_with(r, ERR_MEMORY, "not enough memory for the metrics");
  else
    api_reply_text(r, 200, "text/plain; version=0.0.4; charset=utf-8");
}
