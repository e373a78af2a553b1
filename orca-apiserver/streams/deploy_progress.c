#include "orca-apiserver/streams/deploy_progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rollout/current.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/views/addresses.h"
#include "orca-apiserver/views/deploy_result.h"
#include "orca-apiserver/views/deploy_view.h"
#include "orca-apiserver/views/explain_view.h"
#include "orca-apiserver/views/status_view.h"

#define GRACE_MS 60000
#define ROUTED (2 * NS_PER_SEC)
#define SETTINGS_APPLIED (10 * NS_PER_SEC)
#define OUTPUT_WAIT (12 * NS_PER_SEC) /* more than the usual stop_grace */

struct followed {
  char project[64], name[64];
  const char *status; /* last reported status: static text */
  char phase[128], error[160];
  uint32_t ready, replicas, old_ready;
  uint64_t release; /* run of its release command; 0: none */
  /* Of its failed revision. They are copied since the return of an atomic deploy takes the failure out of the cache. */
  ProtobufCBinaryData output;
  bool release_failed;
  char failed_job[64]; /* whose output that is; "": its own */
};
struct follow {
  struct api *api;
  struct api_principal who;
  struct buf plan; /* empty once it is sent */
  char id[DEPLOY_ID_MAX];
  Model__Deploy *own; /* in place of a stored record */
  struct deploy_watch watch;
  struct followed *list;
  size_t count, size;
  int64_t progress_at; /* of the loop's clock, as the next */
  int64_t routed_by;   /* deadline for the proxies; 0: not set */
  int64_t output_by;   /* deadline for the last output of failed instances */
};

static void follow_free(void *arg) {
  struct follow *f = arg;
  for (size_t i = 0; i < f->count; i++)
    free(f->list[i].output.data);
  buf_free(&f->plan);
  pb_free(f->own);
  free(f->list);
  free(f);
}

/* Whether the run has a container, or had one. Before that it may wait for a secret, and nobody should wait for its output. */
static bool has_begun(const struct api_cache *cache, const Model__JobRun *run) {
  const Model__Instance *instance = api_cache_instance(cache, PB_STR(run->project), PB_STR(run->name), run->instance);
  const Model__InstanceStatus *status = instance ? api_cache_instance_status(cache, instance) : NULL;
  return run->state != MODEL__RUN_STATE__RUN_PENDING || (status && status->phase != MODEL__PHASE__PHASE_WAITING);
}

static void write_progress(struct followed *one, const struct api_view *v, struct buf *out) {
  const char *phase = v->rollout ? PB_STR(v->rollout->phase) : "";
  char short_phase[sizeof one->phase], error[sizeof one->error];
  api_message_copy(short_phase, sizeof short_phase, phase);
  api_message_copy(error, sizeof error, v->last_error);
  uint32_t old_ready = v->ready + v->completed - v->target_ready;
  old_ready = old_ready < v->ready ? old_ready : v->ready;
  const Model__JobRun *run = v->rollout && v->rollout->state != MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE ? api_release_run(v->cache, v->service) : NULL;
  uint64_t release = run && has_begun(v->cache, run) ? run->number : one->release;
  if (one->release == release && one->status == v->status && one->ready == v->target_ready && one->replicas == v->replicas &&
      one->old_ready == old_ready && strcmp(one->phase, short_phase) == 0 && strcmp(one->error, error) == 0)
    return;
  one->release = release;
  one->status = v->status;
  one->ready = v->target_ready;
  one->replicas = v->replicas;
  one->old_ready = old_ready;
  memcpy(one->phase, short_phase, sizeof one->phase);
  memcpy(one->error, error, sizeof one->error);
  struct api_json json = api_event_begin(out, "progress");
  api_json_id(&json, "service", one->project, one->name);
  api_json_str(&json, "state", v->status);
  api_json_str(&json, "phase", short_phase);
  api_json_u64(&json, "ready", v->target_ready);
  api_json_u64(&json, "replicas", v->replicas);
  api_json_u64(&json, "old_ready", old_ready); /* instances of the previous revision, which serve until they are replaced */
  api_json_str(&json, "last_error", v->last_error);
  if (release)
    api_json_u64(&json, "release_run", release); /* its output: /services/NAME/logs?run=N */
  api_event_end(&json);
}

/* Until the scheduler has seen the deploy, the rollout record describes an earlier rollout, which may have failed too. */
static bool is_followed_rollout(const struct follow *f, const struct api_view *v) {
  if (!v->rollout || rollout_is_current(v->rollout, v->service))
    return true;

  const Model__Deploy *deploy = f->own ? f->own : api_record(v->cache, API_DEPLOYS, f->id, NULL);
  const Model__DeployedService *entry = deploy ? deploy_find_service(deploy, v->service->project, v->service->name) : NULL;
  return entry && entry->revision == v->rollout->revision && entry->generation == v->rollout->generation;
}

static void keep_failure(const struct api_cache *cache, struct followed *one) {
  const Model__JobRun *job = api_failed_dependency(cache, one->project, one->name);
  if (job)
    snprintf(one->failed_job, sizeof one->failed_job, "%.63s", PB_STR(job->name));
  const ProtobufCBinaryData output = api_failed_output(cache, one->project, one->name);
  one->release_failed |= api_failed_release(cache, one->project, one->name) != NULL;
  if (!output.len)
    return;
  free(one->output.data);
  one->output = (ProtobufCBinaryData){.len = output.len, .data = xmemdup(output.data, output.len)};
}

static bool is_failed_job(const Model__DeployedService *entry) {
  return entry->job && entry->rolls && entry->has_result && entry->result != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED;
}

static void write_failed_job(const struct follow *f, const Model__DeployedService *entry, struct api_json *json) {
  const Model__JobRun *run = api_last_run(&f->api->cache, PB_STR(entry->project), PB_STR(entry->name), false);
  api_json_object(json, NULL);
  api_json_id(json, "service", PB_STR(entry->project), PB_STR(entry->name));
  api_json_str(json, "state", PB_STR(entry->status));
  api_json_str(json, "reason", PB_STR(entry->reason));
  api_json_bool(json, "ok", false);
  api_json_bool(json, "returned", false);
  api_addresses_json(&f->api->cache, NULL, f->api->config, json);
  api_json_bool(json, "release_failed", false);
  api_lines_json(json, "output", run && run->revision >= entry->revision ? &run->last_lines : &(ProtobufCBinaryData){0});
  api_json_object_end(json);
}

static bool shows_job(const Model__Deploy *deploy, const char *project, const char *name) {
  for (size_t i = 0; *name && i < deploy->n_services; i++)
    if (is_failed_job(deploy->services[i]) && strcmp(PB_STR(deploy->services[i]->name), name) == 0 &&
        strcmp(PB_STR(deploy->services[i]->project), project) == 0)
      return true;
  return false;
}

static void write_service(const struct follow *f, const struct followed *one, const Model__Deploy *deploy, struct api_json *json) {
  const Model__DeployedService *entry = deploy_find_service(deploy, one->project, one->name);
  if (entry && !entry->has_result && !deploy_is_open(deploy)) /* the deploy has not waited for it */
    entry = NULL;
  const Model__Service *service = api_cache_service(&f->api->cache, one->project, one->name, NULL);
  struct api_view v = {.status = "removed", .last_error = ""};
  bool ok = !entry || (entry->has_result && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED);
  bool has_failed = entry && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED;
  if (service)
    api_view(&f->api->cache, &f->api->stats, service, &v);
  api_json_object(json, NULL);
  api_json_id(json, "service", one->project, one->name);
  api_json_str(json, "state", !entry ? v.status : entry->has_result ? PB_STR(entry->status) : "timeout");
  api_json_str(json, "reason", entry && entry->has_result ? PB_STR(entry->reason) : v.last_error);
  api_json_bool(json, "ok", ok);
  api_json_bool(json, "returned", entry && entry->returned);
  api_addresses_json(&f->api->cache, ok && v.ready ? v.spec : NULL, f->api->config, json);
  api_json_bool(json, "release_failed", has_failed && one->release_failed);
  api_lines_json(json, "output", has_failed && !shows_job(deploy, one->project, one->failed_job) ? &one->output : &(ProtobufCBinaryData){0});
  api_json_object_end(json);
}

/* Whether the proxy has acknowledged the current cluster.toml. The route table can lag behind the cache. */
static bool has_settings(const struct api *api, const struct api_proxy *proxy) {
  uint64_t stored = 0;
  api_cache_cluster(&api->cache, &stored);
  return proxy->acked >= stored && proxy->acked >= gateway_routes(api->gateway)->settings_version;
}

static bool proxies_have_settings(const struct api *api) {
  const struct api_smap *proxies = &gateway_routes(api->gateway)->proxies;
  for (size_t i = 0; i < proxies->count; i++) {
    const struct api_proxy *proxy = proxies->list[i].value;
    if (proxy->connected && !has_settings(api, proxy))
      return false;
  }
  return true;
}

static bool reports_proxy_ports(const struct follow *f, const Model__Deploy *deploy) {
  return deploy->cluster_changed && f->api->gateway && !api_auth_is_limited(&f->api->cache, &f->who);
}

/* Returns NULL if there is nothing to report. The caller frees the result. */
static char *port_warning(const struct api *api, const struct api_proxy *proxy) {
  if (!proxy->connected)
    return NULL;
  if (!has_settings(api, proxy))
    return xasprintf("warning: the proxy on node %s has not confirmed the new settings; see `orcactl status`", proxy->name);
  if (!strstr(proxy->fault, "listen on ") && !strstr(proxy->fault, "listen for the API on "))
    return NULL;

  const char *remedy = strstr(proxy->fault, "already in use") ? "; free the port, or choose another and deploy again" : "";
  return xasprintf("warning: the proxy on node %s can't %s%s", proxy->name, proxy->fault, remedy);
}

static void write_port_faults(const struct api *api, struct api_json *json) {
  const struct api_smap *proxies = &gateway_routes(api->gateway)->proxies;
  for (size_t i = 0; i < proxies->count; i++) {
    char *note = port_warning(api, proxies->list[i].value);
    if (note)
      api_json_str(json, NULL, note);
    free(note);
  }
}

static void write_notes(const struct follow *f, const Model__Deploy *deploy, struct api_json *json) {
  api_json_array(json, "notes");
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    for (size_t k = 0; k < entry->n_notes && api_auth_sees(&f->api->cache, &f->who, PB_STR(entry->project)); k++) {
      char *note = xasprintf("%s/%s: %s", PB_STR(entry->project), PB_STR(entry->name), entry->notes[k]);
      api_json_str(json, NULL, note);
      free(note);
    }
  }
  if (deploy->returning && deploy->cluster_changed && !api_auth_is_limited(&f->api->cache, &f->who))
    api_json_str(json, NULL, "cluster.toml: changes are not rolled back");
  if (reports_proxy_ports(f, deploy))
    write_port_faults(f->api, json);
  api_json_array_end(json);
}

static void write_done(const struct follow *f, const Model__Deploy *deploy, struct buf *out) {
  Model__DeployResult result = deploy_result(&f->api->cache, &f->who, deploy);
  struct api_json json = api_event_begin(out, "done");
  api_json_bool(&json, "ok", !deploy_is_open(deploy) && result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED);
  api_json_array(&json, "services");
  for (size_t i = 0; i < deploy->n_services; i++)
    if (is_failed_job(deploy->services[i]) && api_auth_sees(&f->api->cache, &f->who, PB_STR(deploy->services[i]->project)))
      write_failed_job(f, deploy->services[i], &json);
  for (size_t i = 0; i < f->count; i++)
    write_service(f, &f->list[i], deploy, &json);
  api_json_array_end(&json);
  api_json_str(&json, "result", deploy_is_open(deploy) ? NULL : deploy_result_text(result));
  api_json_bool(&json, "returned", deploy->returning);
  write_notes(f, deploy, &json);
  api_event_end(&json);
}

/* Waits until the proxies serve the new routes and settings, so that requests after a deploy reach it. An unresponsive proxy times out. */
static bool is_routed(struct follow *f, const Model__Deploy *deploy) {
  struct api *api = f->api;
  bool routed = !reports_proxy_ports(f, deploy) || proxies_have_settings(api);
  int64_t timeout = routed ? ROUTED : SETTINGS_APPLIED;
  for (size_t i = 0; api->gateway && i < f->count && routed; i++)
    routed = gateway_is_routed(api->gateway, f->list[i].project, f->list[i].name);
  if (!routed && !f->routed_by) {
    f->routed_by = loop_now(api->loop) + timeout;
    api_wait_for_revision(api, UINT64_MAX, timeout, api_wake_streams, api);
  }
  return routed || loop_now(api->loop) >= f->routed_by;
}

/* After a rollback, waits until the failed instances have stopped and their last output is stored. */
static bool has_output(struct follow *f) {
  struct api *api = f->api;
  bool due = false;
  for (size_t i = 0; i < f->count; i++)
    due |= api_failed_output_is_due(&api->cache, f->list[i].project, f->list[i].name);
  if (due && !f->output_by) {
    f->output_by = loop_now(api->loop) + OUTPUT_WAIT;
    api_wait_for_revision(api, UINT64_MAX, OUTPUT_WAIT, api_wake_streams, api);
  }
  return !due || loop_now(api->loop) >= f->output_by;
}

/* Does for a deploy without a record what the controller does for the others. */
static void advance_own(struct follow *f) {
  Model__Deploy *next = api_copy_or_new(f->own, &model__deploy__descriptor);
  enum deploy_step step = deploy_advance(&f->api->cache, &f->api->stats, next, &f->watch, loop_now(f->api->loop) / NS_PER_MS);
  if (step == DEPLOY_ENDS)
    PB_SET(next, ended_ms, api_now_ms(f->api));
  pb_free(step == DEPLOY_WAITS ? next : f->own);
  if (step != DEPLOY_WAITS)
    f->own = next;
}

/* An open record ends by itself, unless its result can't be stored, or does not reach this master. */
static bool may_still_end(struct follow *f, const Model__Deploy *deploy, int64_t now) {
  if (f->own || f->progress_at == now || (now - f->progress_at) / NS_PER_MS < deploy_patience_ms(&f->api->cache, deploy) + GRACE_MS)
    return true;
  Model__Deploy *copy = api_copy_or_new(deploy, &model__deploy__descriptor);
  bool is_busy = deploy_advance(&f->api->cache, &f->api->stats, copy, &f->watch, now / NS_PER_MS) == DEPLOY_WAITS; /* as with a long build */
  pb_free(copy);
  f->progress_at = is_busy ? now : f->progress_at;
  return is_busy;
}

static enum api_piece fill(void *arg, struct buf *out) {
  static const Model__Deploy missing = MODEL__DEPLOY__INIT;
  struct follow *f = arg;
  const struct api_cache *cache = &f->api->cache;
  int64_t now = loop_now(f->api->loop);
  size_t len = out->len;
  if (f->plan.len) {
    struct api_json json = api_event_begin(out, "plan");
    buf_add(out, f->plan.data, f->plan.len);
    api_event_end(&json);
    buf_free(&f->plan);
  }
  for (size_t i = 0; i < f->count; i++) {
    const Model__Service *service = api_cache_service(cache, f->list[i].project, f->list[i].name, NULL);
    struct api_view v;
    if (!service)
      continue;
    api_view(cache, &f->api->stats, service, &v);
    write_progress(&f->list[i], &v, out);
    if (is_followed_rollout(f, &v))
      keep_failure(cache, &f->list[i]);
  }
  if (f->own && deploy_is_open(f->own))
    advance_own(f);
  const Model__Deploy *deploy = f->own ? f->own : api_record(cache, API_DEPLOYS, f->id, NULL);
  deploy = deploy ? deploy : &missing;
  if (out->len != len)
    f->progress_at = now;
  if (deploy_is_open(deploy) ? may_still_end(f, deploy, now) : !is_routed(f, deploy) || !has_output(f))
    return out->len ? API_PIECE_SOME : API_PIECE_NONE;
  write_done(f, deploy, out);
  return API_PIECE_LAST;
}

static const struct api_stream_ops follow_ops = {.fill = fill, .free = follow_free};

static struct follow *follow_new(struct api_request *r, const char *id) {
  struct follow *f = xmalloc(sizeof *f);
  *f = (struct follow){.api = r->api, .who = r->who, .progress_at = loop_now(r->api->loop)};
  api_text_copy(f->id, sizeof f->id, id);
  return f;
}

/* known: PROJECT/NAME of those that are followed. */
static void follow_service(struct follow *f, struct api_smap *known, const char *project, const char *name) {
  char id[SERVICE_ID_MAX];
  if (api_smap_has(known, service_id(id, project, name)) || !api_auth_sees(&f->api->cache, &f->who, project))
    return;
  api_smap_slot(known, id);
  struct followed *one = &ARRAY_PUSH(f->list, f->count, f->size);
  *one = (struct followed){0};
  snprintf(one->project, sizeof one->project, "%.63s", project);
  snprintf(one->name, sizeof one->name, "%.63s", name);
}

/* Jobs may run for days; `job run` waits for one. set and deploy may be NULL. */
static void reply(struct api_request *r, struct follow *f, const struct spec_set *set, const Model__Deploy *deploy) {
  struct api_smap known = {0};
  for (size_t i = 0; set && i < set->service_count; i++)
    if (!set->services[i]->job)
      follow_service(f, &known, set->services[i]->project, set->services[i]->name);
  for (size_t i = 0; deploy && i < deploy->n_services; i++)
    if (!deploy->services[i]->job && !deploy_removes(deploy->services[i]))
      follow_service(f, &known, PB_STR(deploy->services[i]->project), PB_STR(deploy->services[i]->name));
  api_smap_clear(&known, NULL);
  api_reply_stream(r, &follow_ops, f);
}

void deploy_progress_reply(struct api_request *r, const struct spec_set *set, const char *id, struct buf plan) {
  const struct api_cache *cache = &r->api->cache;
  struct follow *f = follow_new(r, id);
  f->plan = plan;
  f->own = *id ? NULL : pb_new(&model__deploy__descriptor);
  if (f->own)
    PB_SET(f->own, planned_at, cache->revision);

  for (size_t i = 0; f->own && i < set->service_count; i++) {
    const Model__Service *service = api_cache_service(cache, set->services[i]->project, set->services[i]->name, NULL);
    if (service && !deploy_service_is_settled(cache, &r->api->stats, service))
      deploy_add_service(f->own, cache, "none", service, NULL);
  }
  reply(r, f, set, api_record(cache, API_DEPLOYS, id, NULL));
}

void deploy_progress_resume(struct api_request *r, const Model__Deploy *deploy) {
  reply(r, follow_new(r, PB_STR(deploy->id)), NULL, deploy);
}
