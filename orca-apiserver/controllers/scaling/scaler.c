/* Changes the number of instances of services with replicas = "auto" or "per-node", and promotes or withdraws canaries that have an analysis.
 *
 * It also counts the requests during each rollout, for `orcactl history`.
 *
 * It looks at the figures once a second, and when a request waits for an instance. Of several masters, the one whose scheduler leads does it.
 * Threads: the loop's. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/controllers/scaling/autoscale.h"
#include "orca-apiserver/controllers/scaling/canary_judge.h"
#include "orca-apiserver/controllers/scaling/instance_load.h"
#include "orca-apiserver/controllers/scaling/scale_schedule.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "common/spec/rollout/current.h"

#define EVERY NS_PER_SEC
#define FRESH_MS 40000      /* older figures of an instance count as missing */
#define NODE_GONE_MS 30000  /* a node that answers again sooner keeps its instance */
#define SAMPLES 3u          /* requests are counted over the last two seconds */
#define LAST_REPORT_MS 2500 /* after the end of a rollout, the proxies have told of its last requests */
#define CHANGES_MAX 100u    /* of one transaction */

struct sample {
  int64_t at_ms;
  struct api_totals totals;
};

struct service_memory {
  struct autoscale_memory autoscale;
  struct sample samples[SAMPLES]; /* the newest first */
  uint64_t mod;                   /* of the service whose schedule was looked at */
  int64_t min_until_ms;
  uint32_t min;
  int64_t fewer_nodes_ms; /* since when fewer nodes answer than there are instances; 0: they don't */
  uint64_t canary;        /* the revision that is being judged, and its weight */
  uint32_t weight;
  struct sample canary_start;
  struct api_totals stable_start;
  uint64_t rollout; /* the revision that is being rolled out; 0: none */
  struct api_totals rollout_start;
  int64_t rollout_ended_ms;
  bool seen;
};

struct scaler {
  struct controller controller;
  const struct controller_context *ctx;
  struct api_smap services; /* PROJECT/NAME → struct service_memory */
};

struct round {
  struct scaler *scaler;
  struct storec_txn *txn;
  unsigned changes;
  int64_t now;
  bool needs_usage; /* cpu or memory decide */
};

/* ---- changes ---- */

static void put(struct round *r, const Model__Service *service, uint64_t mod) {
  api_put_service(r->txn, mod, service);
  r->changes++;
}

static void set_count(struct round *r, const Model__Service *old, uint64_t mod, uint32_t replicas, const char *reason) {
  Model__Service changed = *old; /* borrows from the cache */
  PB_SET(&changed, replicas, replicas);
  PB_SET(&changed, scaled_ms, r->now);
  PB_SET(&changed, updated_ms, r->now);
  changed.scaled_reason = PB_BORROW(reason);
  put(r, &changed, mod);
  writer_service_event(r->scaler->ctx->writer, r->txn, NULL, "service.scaled", old->project, old->name, "from %u to %u replicas: %s", old->replicas,
                       replicas, reason);
}

/* ---- figures ---- */

struct sum {
  double total;
  uint32_t count;
};

/* A negative value is unknown. */
static void add(struct sum *sum, double value) {
  if (value < 0)
    return;

  sum->total += value;
  sum->count++;
}

static double average(const struct sum *sum, uint32_t of) {
  return sum->count && sum->count == of ? sum->total / of : -1; /* one that is missing makes all unknown */
}

static void measure_instances(const struct round *r, const Model__Service *service, const Model__ServiceSpec *spec, struct autoscale_input *in) {
  const struct controller_context *ctx = r->scaler->ctx;
  struct sum cpu = {0}, memory = {0}, node_cpu = {0};
  Model__MetricsStrategy strategy = service->scale->metrics_strategy;
  struct api_records all = api_records_of(ctx->cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(ctx->cache, instance);
    if (PB_GET(instance, job, false) || PB_GET(instance, desired, 0) != MODEL__DESIRED__DESIRED_RUN || !status || !PB_GET(status, ready, false))
      continue;
    in->measured++;
    const struct api_usage *use = api_stats_instance(ctx->stats, service->project, service->name, instance->number);
    const struct api_node_use *node = api_stats_node(ctx->stats, PB_STR(instance->node));
    const Model__NodeStatus *machine = api_cache_node_status(ctx->cache, PB_STR(instance->node));
    if (use && use->of_start) /* what a program needs to start says nothing about its load, nor about its node's */
      continue;
    if (use && use->at_ms > r->now - FRESH_MS) {
      add(&cpu, instance_load_percent(spec, strategy, use, LOAD_CPU));
      add(&memory, instance_load_percent(spec, strategy, use, LOAD_MEMORY));
    }
    if (use && node && node->has_cpu && node->at_ms > r->now - FRESH_MS && machine && PB_GET(machine, cpu_milli, 0))
      add(&node_cpu, 100.0 * node->cpu_milli / machine->cpu_milli);
  }
  in->figures[AUTOSCALE_CPU] = average(&cpu, in->measured);
  in->figures[AUTOSCALE_MEMORY] = average(&memory, in->measured);
  in->figures[AUTOSCALE_NODE_CPU] = average(&node_cpu, in->measured);
}

static void subtract(struct api_totals *from, const struct api_totals *what) {
  from->requests -= what->requests;
  from->errors_5xx -= what->errors_5xx;
  from->failed -= what->failed;
  for (size_t i = 0; i < API_LATENCY_BUCKETS; i++)
    from->latency[i] -= what->latency[i];
}

static void measure_requests(const struct round *r, const char *id, struct service_memory *m, struct autoscale_input *in) {
  const struct controller_context *ctx = r->scaler->ctx;
  struct sample now = {.at_ms = r->now};
  in->waiting = api_stats_totals(ctx->stats, id, 0, &now.totals);
  in->requests_known = ctx->nodes->has_proxies(ctx->host);
  in->last_request_ms = api_stats_last_request(ctx->stats, id);
  struct sample before = m->samples[SAMPLES - 1];
  if (r->now >= m->samples[0].at_ms + EVERY / NS_PER_MS / 2) { /* not in an extra round */
    memmove(m->samples + 1, m->samples, (SAMPLES - 1) * sizeof *m->samples);
    m->samples[0] = now;
  }
  if (!before.at_ms || !in->requests_known || now.at_ms <= before.at_ms || !in->measured)
    return;
  subtract(&now.totals, &before.totals);
  int64_t p95 = api_stats_quantile(now.totals.latency, 0.95);
  in->figures[AUTOSCALE_RPS] = (double)now.totals.requests * 1000 / (double)(now.at_ms - before.at_ms) / in->measured;
  in->figures[AUTOSCALE_LATENCY] = p95 < 0 ? 0 : (double)p95 / 1000;
}

/* ---- one service ---- */

/* It would complete without instances, although the revision may not work. */
static bool has_open_rollout(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout &&
         (!rollout_is_current(rollout, service) || (rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING && !rollout->canary_ready));
}

static void scale(struct round *r, const char *id, const Model__Service *service, uint64_t mod, const Model__ServiceSpec *spec,
                  struct service_memory *m) {
  struct autoscale_input in = {.rules = service->scale, .current = service->replicas};
  char reason[AUTOSCALE_REASON];
  if (m->mod != mod || r->now >= m->min_until_ms) {
    m->mod = mod;
    m->min = scale_schedule_min(service->scale, r->now, &m->min_until_ms);
  }
  in.min = m->min;
  for (size_t i = 0; i < AUTOSCALE_FIGURES; i++)
    in.figures[i] = -1;
  r->needs_usage |= service->scale->has_cpu_percent || service->scale->has_cpu_node_percent || service->scale->has_memory_percent;
  measure_instances(r, service, spec, &in);
  measure_requests(r, id, m, &in);
  uint32_t wanted = autoscale_decide(&in, &m->autoscale, r->now, reason);
  if (wanted != service->replicas && (wanted || !has_open_rollout(r->scaler->ctx->cache, service)))
    set_count(r, service, mod, wanted, reason);
}

static void follow_nodes(struct round *r, const Model__Service *service, uint64_t mod, const Model__ServiceSpec *spec, struct service_memory *m) {
  uint32_t nodes = eligible_nodes(r->scaler->ctx->cache, spec, false), with_lost = eligible_nodes(r->scaler->ctx->cache, spec, true);
  char reason[AUTOSCALE_REASON];
  if (nodes >= service->replicas)
    m->fewer_nodes_ms = 0;
  else if (!m->fewer_nodes_ms)
    m->fewer_nodes_ms = r->now;
  if (m->fewer_nodes_ms && r->now < m->fewer_nodes_ms + NODE_GONE_MS)
    nodes = with_lost < service->replicas ? with_lost : service->replicas;
  if (nodes == service->replicas)
    return;
  snprintf(reason, sizeof reason, "one on each of %u node%s", nodes, nodes == 1 ? "" : "s");
  set_count(r, service, mod, nodes, reason);
}

/* ---- canaries ---- */

static void promote(struct round *r, const Model__Service *old, uint64_t mod, const Model__DeployPolicy *deploy) {
  Model__Service changed = *old;
  uint32_t next = PB_GET(old, stepped_revision, 0) == old->revision ? PB_GET(old, canary_step, 0) + 1 : 1;
  if (next < deploy->n_steps) {
    PB_SET(&changed, stepped_revision, old->revision);
    PB_SET(&changed, canary_step, next);
    writer_service_event(r->scaler->ctx->writer, r->txn, NULL, "service.promoted", old->project, old->name,
                         "revision %" PRIu64 " receives %" PRIu32 "%% of traffic: canary analysis passed", old->revision, deploy->steps[next]);
  } else {
    PB_SET(&changed, promoted_revision, old->revision);
    writer_service_event(r->scaler->ctx->writer, r->txn, NULL, "service.promoted", old->project, old->name,
                         "revision %" PRIu64 " was promoted: canary analysis passed", old->revision);
  }
  put(r, &changed, mod);
}

static void withdraw(struct round *r, const Model__Service *old, uint64_t mod, const char *reason) {
  Model__Service changed = *old;
  PB_SET(&changed, withdrawn_revision, old->revision);
  changed.withdrawn_reason = PB_BORROW(reason);
  put(r, &changed, mod); /* the scheduler's events say what follows */
}

static void judge(struct round *r, const char *id, const Model__Service *service, uint64_t mod, const Model__ServiceSpec *spec,
                  struct service_memory *m) {
  const struct controller_context *ctx = r->scaler->ctx;
  const Model__Rollout *rollout = api_cache_rollout(ctx->cache, service->project, service->name);
  uint32_t weight = rollout && rollout->revision == service->revision ? PB_GET(rollout, canary_weight, 0) : 0;
  struct api_totals canary, stable;
  char reason[CANARY_REASON];
  if (!weight || !PB_GET(rollout, canary_ready, false) || PB_GET(service, withdrawn_revision, 0) == service->revision ||
      PB_GET(service, promoted_revision, 0) == service->revision) {
    m->canary = 0;
    return;
  }
  api_stats_totals(ctx->stats, id, service->revision, &canary);
  api_stats_totals(ctx->stats, id, rollout->stable_revision, &stable);
  if (m->canary != service->revision || m->weight != weight) {
    m->canary = service->revision;
    m->weight = weight;
    m->canary_start = (struct sample){.at_ms = r->now, .totals = canary};
    m->stable_start = stable;
    return;
  }
  subtract(&canary, &m->canary_start.totals);
  subtract(&stable, &m->stable_start);
  switch (canary_judge(spec->deploy->analysis, &canary, &stable, r->now - m->canary_start.at_ms, reason)) {
  case CANARY_GOOD:
    promote(r, service, mod, spec->deploy);
    return;
  case CANARY_BAD:
    withdraw(r, service, mod, reason);
    return;
  case CANARY_WAITS:
    return;
  }
}

/* ---- the record of a rollout ---- */

static void write_rollout_record(struct round *r, const Model__Service *service, uint64_t number, const struct api_totals *counted) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, service->project, service->name, number);
  const struct api_object *old = api_cache_object(r->scaler->ctx->cache, API_REVISION_STATUS, key);
  if (!old || !counted->requests)
    return;
  Model__RevisionStatus status = *(const Model__RevisionStatus *)(const void *)old->msg;
  PB_SET(&status, rollout_requests, counted->requests);
  PB_SET(&status, rollout_failed, counted->failed);
  api_put_at(r->txn, key, old->mod, &status.base);
  r->changes++;
}

static bool is_rolling(const Model__Rollout *rollout) {
  Model__RolloutState state = rollout ? PB_GET(rollout, state, 0) : MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
  return state == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING || state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK;
}

static void count_rollout(struct round *r, const char *id, const Model__Service *service, const Model__Rollout *rollout, struct service_memory *m) {
  struct api_totals now;
  if (is_rolling(rollout)) {
    if (m->rollout != rollout->revision)
      api_stats_totals(r->scaler->ctx->stats, id, 0, &m->rollout_start);
    m->rollout = rollout->revision;
    m->rollout_ended_ms = 0;
    return;
  }
  if (!m->rollout)
    return;
  if (!m->rollout_ended_ms)
    m->rollout_ended_ms = r->now;
  if (r->now < m->rollout_ended_ms + LAST_REPORT_MS)
    return;
  api_stats_totals(r->scaler->ctx->stats, id, 0, &now);
  subtract(&now, &m->rollout_start);
  write_rollout_record(r, service, m->rollout, &now);
  m->rollout = 0;
}

/* ---- all services ---- */

static void look_at(struct round *r, const char *id, const Model__Service *service, uint64_t mod) {
  Model__ReplicasMode mode = service_replicas_mode(service);
  const Model__ServiceSpec *spec = api_service_spec(r->scaler->ctx->cache, service);
  const Model__Rollout *rollout = api_cache_rollout(r->scaler->ctx->cache, service->project, service->name);
  const struct service_memory *known = api_smap_get(&r->scaler->services, id);
  bool analysis = spec && spec->deploy && spec->deploy->analysis, counted = is_rolling(rollout) || (known && known->rollout);
  if (!spec || PB_GET(service, stopped, false) || (mode == MODEL__REPLICAS_MODE__REPLICAS_FIXED && !analysis && !counted))
    return;
  struct service_memory *m = api_smap_record(&r->scaler->services, id, sizeof *m);
  m->seen = true;
  count_rollout(r, id, service, rollout, m);
  unsigned before = r->changes;
  if (mode == MODEL__REPLICAS_MODE__REPLICAS_AUTO && service->scale)
    scale(r, id, service, mod, spec, m);
  else if (mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    follow_nodes(r, service, mod, spec, m);
  if (analysis && r->changes == before) /* one change of a service in a transaction */
    judge(r, id, service, mod, spec, m);
}

static void forget_unseen(struct scaler *s) {
  for (size_t i = s->services.count; i-- > 0;) {
    struct service_memory *m = s->services.list[i].value;
    if (!m->seen)
      free(api_smap_take(&s->services, s->services.list[i].key));
    else
      m->seen = false;
  }
}

static void run(void *arg) {
  struct scaler *s = arg;
  const struct controller_context *ctx = s->ctx;
  if (s->controller.storing || !ctx->store->is_connected(ctx->host) || ctx->cache->revision < s->controller.revision)
    return;
  if (!controller_leads(ctx)) {
    api_smap_clear(&s->services, free);
    return;
  }
  struct round r = {.scaler = s, .txn = storec_txn_new(), .now = controller_now_ms(ctx)};
  struct api_records all = api_records(ctx->cache, API_SERVICES);
  for (const Model__Service *service; r.changes < CHANGES_MAX && (service = api_next(&all));)
    look_at(&r, all.key + strlen(KEY_SERVICES), service, all.mod);
  if (r.changes < CHANGES_MAX)
    forget_unseen(s);
  if (r.needs_usage)
    ctx->nodes->watch_stats(ctx->host);
  if (r.changes)
    controller_commit(&s->controller, r.txn);
  else
    storec_txn_free(r.txn);
}

static void on_timer(void *arg) {
  struct scaler *s = arg;
  controller_run_in(&s->controller, EVERY);
  run(s);
}

static void stop(void *arg) {
  struct scaler *s = arg;
  api_smap_clear(&s->services, free);
}

static void start(void *arg) {
  struct scaler *s = arg;
  s->ctx = s->controller.ctx;
  controller_run_in(&s->controller, EVERY);
}

const struct controller_ops scaling_controller = {
    .size = sizeof(struct scaler),
    .start = start,
    .run = on_timer,
    .stop = stop,
    .requests_wait = run,
    .not_stored = "failed to change the replica count",
};
