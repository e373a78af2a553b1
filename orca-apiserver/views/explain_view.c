#include "orca-apiserver/views/explain_view.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/job_view.h"
#include "orca-apiserver/views/role_view.h"
#include "orca-apiserver/views/route_order.h"

#define LINE_MAX_BYTES 4096u

/* ---- an instance ---- */

void api_lines_json(struct api_json *json, const char *key, const ProtobufCBinaryData *lines) {
  api_json_array(json, key);
  const uint8_t *at = lines->data;
  for (size_t left = lines->len; left > 0;) {
    const uint8_t *end = memchr(at, '\n', left);
    size_t len = end ? (size_t)(end - at) : left, cut = len < LINE_MAX_BYTES ? len : LINE_MAX_BYTES;
    char line[LINE_MAX_BYTES + 1];
    memcpy(line, at, cut);
    line[cut] = 0;
    bool valid = pb_utf8_valid(line, cut) && !memchr(line, 0, cut);
    for (size_t i = 0; i < cut && !valid; i++)
      if ((unsigned char)line[i] >= 0x80 || !line[i])
        line[i] = '?';
    api_json_str(json, NULL, line);
    len += end != NULL;
    at += len;
    left -= len;
  }
  api_json_array_end(json);
}

static void end_text(const Model__InstanceStatus *s, char out[160]) {
  if (*PB_STR(s->ended_by))
    api_text_copy(out, 160, s->ended_by);
  else if (s->oom_killed)
    snprintf(out, 160, "out of memory");
  else if (s->has_exit_code)
    snprintf(out, 160, "exit code %d", s->exit_code);
  else
    out[0] = 0;
}

void api_explain_instance_fields(const Model__Instance *instance, const Model__InstanceStatus *status, struct api_json *json) {
  if (instance->member)
    api_json_u64(json, "member", instance->member);
  api_json_u64(json, "revision", instance->revision);
  api_json_u64(json, "restarts", status ? status->restarts : 0);
  api_json_time(json, "since", status && status->since_ms ? status->since_ms : instance->desired_since_ms);
  api_json_time(json, "next_try", status ? status->next_try_ms : 0);
  api_json_str(json, "progress", status ? PB_STR(status->progress) : "");
  char by[160] = "";
  if (status)
    end_text(status, by);
  if (*by) {
    api_json_object(json, "last_end");
    api_json_str(json, "by", by);
    api_json_time(json, "time", status->ended_ms);
    if (status->has_exit_code)
      api_json_i64(json, "exit_code", status->exit_code);
    else
      api_json_null(json, "exit_code");
    api_json_bool(json, "oom_killed", status->oom_killed);
    const ProtobufCBinaryData none = {0};
    api_lines_json(json, "lines", status->has_last_lines ? &status->last_lines : &none);
    api_json_object_end(json);
  } else {
    api_json_null(json, "last_end");
  }
  api_containers_json(status, json);
  api_json_array(json, "verdicts");
  for (size_t k = 0; k < instance->n_verdicts; k++) {
    const Model__NodeVerdict *verdict = instance->verdicts[k];
    api_json_object(json, NULL);
    api_json_str(json, "node", PB_STR(verdict->node));
    api_json_bool(json, "chosen", verdict->chosen);
    api_json_bool(json, "fits", verdict->fits);
    api_json_str(json, "reason", PB_STR(verdict->reason));
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* ---- requests ---- */

static bool not_routed(char why[API_WHY_MAX], const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static bool not_routed(char why[API_WHY_MAX], const char *fmt, ...) {
  char whole[2 * API_WHY_MAX];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(whole, sizeof whole, fmt, ap);
  va_end(ap);
  api_message_copy(why, API_WHY_MAX, whole);
  return false;
}

/* Lists the proxies that still finish requests of a draining instance. */
static void list_draining_proxies(const struct route_table *table, const char *id, char out[128]) {
  out[0] = 0;
  for (size_t i = 0; table && i < table->proxies.count; i++) {
    const struct api_proxy *p = table->proxies.list[i].value;
    size_t used = strlen(out);
    if (p && route_table_proxy_drains(p, id) && used < 100)
      snprintf(out + used, 128 - used, "%s%.24s", used ? ", " : "; still draining in the proxy on ", p->name);
  }
}

static const Model__Endpoint *endpoint_of(const Node__Route *route, const char *id) {
  for (size_t i = 0; route && i < route->n_endpoints; i++)
    if (strcmp(PB_STR(route->endpoints[i]->instance), id) == 0)
      return route->endpoints[i];
  return NULL;
}

static bool not_running(const Model__InstanceStatus *status, char why[API_WHY_MAX]) {
  const char *reason = PB_STR(status->reason), *colon = *reason ? ": " : "";
  switch (status->phase) {
  case MODEL__PHASE__PHASE_RUNNING:
    return not_routed(why, "not ready%s%s", colon, reason);
  case MODEL__PHASE__PHASE_WAITING:
    return not_routed(why, "it is waiting%s%s", colon, reason);
  case MODEL__PHASE__PHASE_PULLING:
    return not_routed(why, "its image is being pulled%s%s", *PB_STR(status->progress) ? ": " : "", PB_STR(status->progress));
  case MODEL__PHASE__PHASE_CREATING:
  case MODEL__PHASE__PHASE_STARTING:
    return not_routed(why, "it is being started%s%s", colon, reason);
  case MODEL__PHASE__PHASE_BACKOFF:
    return not_routed(why, "it exited and will be restarted%s%s", colon, reason);
  case MODEL__PHASE__PHASE_STOPPING:
    return not_routed(why, "it is being stopped%s%s", colon, reason);
  case MODEL__PHASE__PHASE_EXITED:
    return not_routed(why, "it exited%s%s", colon, reason);
  case MODEL__PHASE__PHASE_FAILED:
    return not_routed(why, "it can't be started%s%s", colon, reason);
  case _MODEL__PHASE_IS_INT_SIZE:
    break;
  }
  return not_routed(why, "its state is unknown");
}

static bool node_is_suspected(const struct api_cache *cache, const char *node) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  return status && PB_GET(status, suspected, false);
}

static bool node_is_silent(const struct api_cache *cache, const Model__Instance *instance) {
  return instance_is_lost(cache, instance) || node_is_suspected(cache, PB_STR(instance->node));
}

bool api_explain_receives(const struct api_cache *cache, const struct route_table *table, const Model__Instance *instance, char why[API_WHY_MAX]) {
  char id[INSTANCE_ID_MAX], service[INSTANCE_ID_MAX], proxies[128];
  instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  snprintf(service, sizeof service, "%s/%s", PB_STR(instance->project), PB_STR(instance->service));
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  const char *reason = PB_STR(instance->reason);
  const Node__Route *route = table ? route_table_get(table, service) : NULL;
  why[0] = 0;
  if (route && route->by_role && endpoint_of(route, id))
    return true;
  if (route && route->by_role && status && status->phase == MODEL__PHASE__PHASE_RUNNING && !instance_is_lost(cache, instance))
    return not_routed(why, "it does not have the role %s", PB_STR(instance->service));
  if (instance->completed)
    return not_routed(why, "it has completed");
  if (!*PB_STR(instance->node))
    return not_routed(why, "it is not assigned to a node yet%s%s", *reason ? ": " : "", reason);
  if (instance->desired != MODEL__DESIRED__DESIRED_RUN) {
    list_draining_proxies(table, id, proxies);
    return not_routed(why, "%s%s%s%s", instance->desired == MODEL__DESIRED__DESIRED_DRAIN ? "it is draining" : "it is being stopped",
                      *reason ? ": " : "", reason, proxies);
  }
  /* The route keeps the last instances on silent nodes: such a node may only be cut off from the masters. */
  if (node_is_silent(cache, instance) && endpoint_of(route, id))
    return true;
  if (instance_is_lost(cache, instance)) {
    instance_lost_reason(cache, instance, why, API_WHY_MAX);
    return false;
  }
  if (!status)
    return not_routed(why, "the agent on %s has not reported it yet", instance->node);
  if (status->phase != MODEL__PHASE__PHASE_RUNNING || !status->ready)
    return not_running(status, why);
  if (instance->release)
    return not_routed(why, "it is running the release command");
  if (!*PB_STR(status->address))
    return not_routed(why, "it has no address");
  if (!route)
    return not_routed(why, "its service has no route");
  if (node_is_suspected(cache, instance->node))
    return not_routed(why, "its node %s is suspected to have failed", instance->node);
  if (!endpoint_of(route, id))
    return not_routed(why, "it is ready, but not in the route table yet");
  return true;
}

/* ---- the route ---- */

static void texts(struct api_json *json, const char *key, char *const *list, size_t count) {
  api_json_array(json, key);
  for (size_t i = 0; i < count; i++)
    api_json_str(json, NULL, PB_STR(list[i]));
  api_json_array_end(json);
}

static void route_json(const struct route_table *table, const char *service, const Model__ServiceSpec *spec, struct api_json *json) {
  const Node__Route *route = table ? route_table_get(table, service) : NULL;
  if (!route) {
    api_json_null(json, "route");
    api_json_str(json, "no_route",
                 !table             ? "the gateway is not open yet"
                 : !spec            ? "its revision record is missing"
                 : !spec->n_domains ? "it has no domain: other services reach it by hostname"
                 : !spec->port      ? "it has a domain, but no port"
                                    : "it is not in the route table yet");
    return;
  }
  api_json_object(json, "route");
  texts(json, "domains", spec ? spec->domains : route->domains, spec ? spec->n_domains : route->n_domains);
  texts(json, "paths", route->paths, route->n_paths);
  if (route->has_node_port)
    api_json_u64(json, "node_port", route->node_port);
  if (route->n_node_ports) {
    api_json_array(json, "node_ports");
    for (size_t i = 0; i < route->n_node_ports; i++) {
      const Model__PortMap *map = route->node_ports[i];
      char text[32], last[8] = "";
      if (PB_GET(map, count, 1) > 1)
        snprintf(last, sizeof last, "-%u", (map->host_port + map->count - 1) & UINT16_MAX);
      snprintf(text, sizeof text, "%u%s/%s", map->host_port & UINT16_MAX, last, map->protocol == MODEL__PROTOCOL__UDP ? "udp" : "tcp");
      api_json_str(json, NULL, text);
    }
    api_json_array_end(json);
  }
  api_route_order_json(table, route, json);
  api_json_u64(json, "endpoints", route->n_endpoints);
  uint64_t version = route_table_changed_at(table, service);
  api_json_u64(json, "version", version);
  api_json_array(json, "proxies");
  for (size_t i = 0; i < table->proxies.count; i++) {
    const struct api_proxy *p = table->proxies.list[i].value;
    if (!p)
      continue;
    api_json_object(json, NULL);
    api_json_str(json, "node", p->name);
    api_json_bool(json, "connected", p->connected);
    api_json_bool(json, "up_to_date", p->acked_any && p->acked >= version);
    api_json_str(json, "fault", p->fault);
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
  api_json_str(json, "no_route", "");
}

/* ---- dependencies ---- */

static bool has_started(const struct api_cache *cache, const struct api_view *v) {
  for (size_t i = 0; i < v->instance_count; i++) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, API_MSG(&v->instances[i], Model__Instance));
    if (status && status->ended_ms && !API_MSG(&v->instances[i], Model__Instance)->job)
      return true;
  }
  return v->running || !v->service->replicas || (v->rollout && v->rollout->stable_revision);
}

static void why_job_is_awaited(const struct api_cache *cache, const Model__Job *job, bool by_start, bool is_own, char why[API_WHY_MAX]) {
  const Model__JobState *state = api_cache_job_state(cache, job->project, job->name);
  const Model__JobRun *run;
  enum job_outcome outcome = api_job_outcome(cache, job, &run);
  if (by_start ? state && state->created_ms == job->created_ms && state->has_started : outcome == JOB_OUTCOME_SUCCEEDED)
    return;
  if (outcome == JOB_OUTCOME_FAILED)
    text_format_elided(why, API_WHY_MAX, "the job failed%s%s", is_own ? ": " : "", is_own ? job_outcome_reason(job, run) : "");
  else
    snprintf(why, API_WHY_MAX, "the job %s", run && run->state == MODEL__RUN_STATE__RUN_RUNNING ? "is running" : "has not run yet");
}

/* why: "" if the dependency is satisfied. */
static void wait_json(const char *id, const char *until, const char *why, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "service", id);
  api_json_str(json, "until", until);
  api_json_bool(json, "satisfied", !*why);
  api_json_str(json, "reason", why);
  api_json_object_end(json);
}

/* n: as for spec_dependency(). was_complete: then only services of depends_on are waited for. */
static void dependency_json(const struct api_cache *cache, const struct api_stats *stats, const Model__ServiceSpec *spec, size_t n, bool was_complete,
                            struct api_json *json) {
  char in[64], id[INSTANCE_ID_MAX], why[API_WHY_MAX] = "";
  const char *project = PB_STR(spec->project), *depends = spec_dependency(spec, n), *slash = strchr(depends, '/'),
             *name = slash ? slash + 1 : depends;
  snprintf(in, sizeof in, "%.*s", slash ? (int)(slash - depends) : (int)strlen(project), slash ? depends : project);
  snprintf(id, sizeof id, "%s/%.64s", in, name);
  const Model__Service *other = api_cache_service(cache, in, name, NULL);
  const Model__Job *job = api_cache_job(cache, in, name, NULL);
  bool by_start = n >= spec->n_depends_on;
  struct api_view v = {0};
  if (other)
    api_view(cache, stats, other, &v);
  uint32_t wanted = v.replicas ? v.replicas : 1;
  if (was_complete && (by_start || job || !other))
    why[0] = 0;
  else if (job)
    why_job_is_awaited(cache, job, by_start, strcmp(in, project) == 0, why);
  else if (!other)
    snprintf(why, sizeof why, "service not found");
  else if (by_start && !has_started(cache, &v))
    snprintf(why, sizeof why, "%s: not started yet", v.status);
  else if (!by_start && v.ready + v.completed < wanted)
    snprintf(why, sizeof why, "%s: %u of %u ready", v.status, v.ready, wanted);

  const char *result = job ? "succeeded" : "ready";
  wait_json(id, by_start ? "started" : result, why, json);
}

/* Lists a job that `depends_on` does not name only while the revision waits for it. */
static void indirect_jobs_json(const struct api_cache *cache, const Model__ServiceSpec *spec, struct api_json *json) {
  const struct awaited_jobs jobs = api_awaited_jobs(cache, spec);

  for (size_t i = jobs.direct_count; i < jobs.count; i++) {
    char id[SERVICE_ID_MAX], why[API_WHY_MAX] = "";
    const Model__Job *job = api_cache_job(cache, jobs.list[i]->project, jobs.list[i]->name, NULL);
    if (job)
      why_job_is_awaited(cache, job, false, true, why);
    if (*why)
      wait_json(service_id(id, job->project, job->name), "succeeded", why, json);
  }
}

/* What decides about the number of instances. */
static void scaling_json(const Model__Service *service, struct api_json *json) {
  Model__ReplicasMode mode = service_replicas_mode(service);
  if (mode == MODEL__REPLICAS_MODE__REPLICAS_FIXED) {
    api_json_null(json, "scaling");
    return;
  }
  api_json_object(json, "scaling");
  api_json_str(json, "mode", mode == MODEL__REPLICAS_MODE__REPLICAS_AUTO ? "auto" : "per-node");
  if (service->scale) {
    api_json_u64(json, "min", PB_GET(service->scale, min, 1));
    api_json_u64(json, "max", PB_GET(service->scale, max, 1));
  }
  api_json_str(json, "reason", PB_STR(service->scaled_reason));
  api_json_time(json, "changed", PB_GET(service, scaled_ms, 0));
  api_json_object_end(json);
}

void api_explain_json(const struct api_cache *cache, const struct api_stats *stats, const struct route_table *table, const Model__Service *service,
                      struct api_json *json) {
  const char *project = PB_STR(service->project), *name = PB_STR(service->name);
  char id[INSTANCE_ID_MAX];
  struct api_view v;
  api_view(cache, stats, service, &v);
  snprintf(id, sizeof id, "%s/%s", project, name);
  api_json_str(json, "service", id);
  api_json_str(json, "status", v.status);
  api_json_u64(json, "replicas", v.replicas);
  api_json_u64(json, "ready_replicas", v.ready);
  api_json_str(json, "last_error", v.last_error);
  if (v.rollout) {
    api_json_object(json, "rollout");
    api_json_str(json, "state", api_rollout_state_text(v.rollout->state));
    api_json_u64(json, "revision", v.rollout->revision);
    api_json_u64(json, "stable_revision", v.rollout->stable_revision);
    api_json_str(json, "phase", PB_STR(v.rollout->phase));
    if (*PB_STR(v.rollout->member_wait))
      api_json_str(json, "member_wait", v.rollout->member_wait);
    api_json_str(json, "reason", PB_STR(v.rollout->reason));
    const ProtobufCBinaryData output = api_failed_output(cache, project, name);
    api_lines_json(json, "output", &output);
    api_json_object_end(json);
  } else {
    api_json_null(json, "rollout");
  }
  scaling_json(service, json);

  bool was_complete = v.rollout && v.rollout->stable_revision == v.revision;
  api_json_array(json, "depends_on");
  for (size_t i = 0; v.spec && spec_dependency(v.spec, i); i++)
    dependency_json(cache, stats, v.spec, i, was_complete, json);
  if (!was_complete)
    indirect_jobs_json(cache, v.spec, json);
  api_json_array_end(json);

  route_json(table, id, v.spec, json);
  struct api_records list = api_records_of(cache, API_INSTANCES, project, name);
  api_json_array(json, "instances");
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    char why[API_WHY_MAX];
    instance_id(id, project, name, instance->number);
    api_json_object(json, NULL);
    api_json_str(json, "id", id);
    api_json_str(json, "node", PB_STR(instance->node));
    bool wanted = instance->desired == MODEL__DESIRED__DESIRED_RUN, lost = api_instance_is_missed(cache, instance);
    api_json_str(json, "state", lost ? "lost" : api_phase_text(instance, status));
    api_json_bool(json, "ready", status && status->ready && wanted && !lost);
    api_json_str(json, "reason", *PB_STR(instance->reason) ? instance->reason : status ? PB_STR(status->reason) : "");
    bool receives = api_explain_receives(cache, table, instance, why);
    api_json_bool(json, "receives", receives);
    api_json_str(json, "receives_not", why);
    if (receives && node_is_silent(cache, instance))
      api_json_bool(json, "last_resort", true);
    role_view_json(cache, instance, status, json);
    api_explain_instance_fields(instance, status, json);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* ---- jobs ---- */

#define EXPLAINED_RUNS 3u

void api_explain_job_json(const struct api_cache *cache, const Model__Job *job, struct api_json *json) {
  api_json_object(json, "job");
  api_job_json(cache, job, EXPLAINED_RUNS, true, json);
  api_json_object_end(json);
  const Model__JobRun *last = api_last_run(cache, PB_STR(job->project), PB_STR(job->name), true);
  api_json_u64(json, "last_run", last ? last->number : 0);
  struct api_records list = api_records_of(cache, API_INSTANCES, PB_STR(job->project), PB_STR(job->name));
  api_json_array(json, "instances");
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    char id[INSTANCE_ID_MAX];
    instance_id(id, PB_STR(job->project), PB_STR(job->name), instance->number);
    api_json_object(json, NULL);
    api_json_str(json, "id", id);
    api_json_str(json, "node", PB_STR(instance->node));
    api_json_str(json, "state", api_phase_text(instance, status));
    api_json_str(json, "reason", *PB_STR(instance->reason) ? instance->reason : status ? PB_STR(status->reason) : "");
    api_explain_instance_fields(instance, status, json);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}
