#include "orca-apiserver/streams/deploy_progress.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/views/addresses.h"
#include "orca-apiserver/views/explain_view.h"
#include "orca-apiserver/views/status_view.h"

#define DEFAULT_TIMEOUT_MS 300000u
#define GRACE_MS 60000
#define ROUTED (2 * NS_PER_SEC)
#define OUTPUT_WAIT (12 * NS_PER_SEC) /* more than the usual stop_grace */

struct followed {
  char project[64], name[64];
  const char *status; /* last reported status: static text */
  char phase[128], error[160];
  uint32_t ready, replicas, old_ready;
  uint64_t release; /* run of its release command; 0: none */
  bool held;        /* it waits for a missing secret or a lost volume, has failed, or depends on a service that is held */
};
struct follow {
  struct api *api;
  struct buf plan;
  bool plan_sent;
  struct followed *list;
  size_t count;
  int64_t until;     /* of the loop's clock, as the next */
  int64_t routed_by; /* deadline for the proxies; 0: not set */
  int64_t output_by; /* deadline for the last output of failed instances */
};

static void follow_free(void *arg) {
  struct follow *f = arg;
  buf_free(&f->plan);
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
  api_text_copy(short_phase, sizeof short_phase, phase);
  api_text_copy(error, sizeof error, v->last_error);
  uint32_t old_ready = v->ready - v->target_ready;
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

static bool service_settled(struct follow *f, struct followed *one, struct api_view *v, bool *ok) {
  const Model__Service *s = api_cache_service(&f->api->cache, one->project, one->name, NULL);
  if (!s) { /* removed during the deploy */
    *ok = false;
    return true;
  }
  api_view(&f->api->cache, &f->api->stats, s, v);
  return api_view_settled(v, ok);
}

static bool depends_on_held(const struct follow *f, const struct followed *one, const Model__ServiceSpec *spec) {
  for (size_t k = 0; spec && k < spec->n_depends_on; k++)
    for (size_t i = 0; i < f->count; i++) {
      char id[130];
      snprintf(id, sizeof id, "%s/%s", f->list[i].project, f->list[i].name);
      const char *on = spec->depends_on[k];
      if (f->list[i].held &&
          (strchr(on, '/') ? strcmp(on, id) == 0 : strcmp(f->list[i].project, one->project) == 0 && strcmp(on, f->list[i].name) == 0))
        return true;
    }
  return false;
}

static bool has_lost_volume(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec && spec_next_volume(spec, &at, &use);) {
    const Model__VolumeRecord *record = volume_get(cache, spec->project, use.name, "", NULL);
    if (record && record->state == MODEL__VOLUME_STATE__VOLUME_LOST)
      return true;
  }
  return false;
}

/* Whether all unfinished services wait for what does not come by itself: a missing secret, a lost volume, or a service that has failed. */
static bool all_waiting(struct follow *f) {
  size_t left = 0;
  for (size_t i = 0; i < f->count; i++)
    f->list[i].held = false;
  for (bool more = true; more;) {
    more = false;
    left = 0;
    for (size_t i = 0; i < f->count; i++) {
      struct followed *one = &f->list[i];
      struct api_view v = {0};
      bool ok, settled = service_settled(f, one, &v, &ok);
      if (one->held)
        continue;
      if (settled) {
        one->held = !ok && !v.ready;
        more |= one->held;
        continue;
      }
      one->held = v.waits_for_secret || v.build_failed ||
                  (strcmp(v.status, "pending") == 0 && (depends_on_held(f, one, v.spec) || has_lost_volume(&f->api->cache, v.spec)));
      more |= one->held;
      left += !one->held;
    }
  }
  return !left;
}

static void write_done(struct follow *f, bool timed_out, struct buf *out) {
  bool all = true;
  for (size_t i = 0; i < f->count; i++) {
    struct api_view v;
    bool ok;
    all = service_settled(f, &f->list[i], &v, &ok) && ok && all;
  }
  struct api_json json = api_event_begin(out, "done");
  api_json_bool(&json, "ok", all);
  api_json_array(&json, "services");
  for (size_t i = 0; i < f->count; i++) {
    struct api_view v = {.status = "removed", .last_error = "it was removed during the deploy"};
    bool ok, settled = service_settled(f, &f->list[i], &v, &ok);
    api_json_object(&json, NULL);
    api_json_id(&json, "service", f->list[i].project, f->list[i].name);
    api_json_str(&json, "state", settled || !timed_out ? v.status : "timeout");
    api_json_str(&json, "reason", v.last_error);
    api_addresses_json(&f->api->cache, settled && ok && v.ready ? v.spec : NULL, f->api->config, &json);
    api_json_bool(&json, "release_failed", api_failed_release(&f->api->cache, f->list[i].project, f->list[i].name) != NULL);
    const ProtobufCBinaryData output = api_failed_output(&f->api->cache, f->list[i].project, f->list[i].name);
    api_lines_json(&json, "output", &output);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_event_end(&json);
}

/* Waits until the proxies serve the new routes, so that requests after a deploy reach it. A proxy that doesn't respond is ignored after a while. */
static bool is_routed(struct follow *f) {
  struct api *api = f->api;
  bool routed = true;
  for (size_t i = 0; api->gateway && i < f->count && routed; i++)
    routed = gateway_is_routed(api->gateway, f->list[i].project, f->list[i].name);
  if (!routed && !f->routed_by) {
    f->routed_by = loop_now(api->loop) + ROUTED;
    api_wait_for_revision(api, UINT64_MAX, ROUTED, api_wake_streams, api);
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

static enum api_piece fill(void *arg, struct buf *out) {
  struct follow *f = arg;
  if (!f->plan_sent) {
    f->plan_sent = true;
    struct api_json json = api_event_begin(out, "plan");
    buf_add(out, f->plan.data, f->plan.len);
    api_event_end(&json);
    buf_free(&f->plan);
  }
  bool settled = true;
  for (size_t i = 0; i < f->count; i++) {
    struct api_view v = {0};
    bool ok;
    if (!api_cache_service(&f->api->cache, f->list[i].project, f->list[i].name, NULL))
      continue;
    settled = service_settled(f, &f->list[i], &v, &ok) && settled;
    write_progress(&f->list[i], &v, out);
  }
  bool timed_out = !settled && loop_now(f->api->loop) > f->until;
  if (!settled && !timed_out && !all_waiting(f))
    return out->len ? API_PIECE_SOME : API_PIECE_NONE;
  if (settled && (!is_routed(f) || !has_output(f)))
    return out->len ? API_PIECE_SOME : API_PIECE_NONE;
  write_done(f, timed_out, out);
  return API_PIECE_LAST;
}

static const struct api_stream_ops follow_ops = {.fill = fill, .free = follow_free};

void deploy_progress_reply(struct api_request *r, const struct spec_set *set, struct buf plan) {
  struct follow *f = xcalloc(1, sizeof *f);
  struct followed *list = xcalloc(set->service_count + 1, sizeof *list);
  *f = (struct follow){.api = r->api, .plan = plan, .list = list};
  uint64_t longest = DEFAULT_TIMEOUT_MS;
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    if (spec->job) /* jobs may run for days; `job run` waits for one */
      continue;
    struct followed *one = &f->list[f->count++];
    snprintf(one->project, sizeof one->project, "%s", spec->project);
    snprintf(one->name, sizeof one->name, "%s", spec->name);
    if (spec->deploy && PB_GET(spec->deploy, timeout_ms, 0) > longest)
      longest = spec->deploy->timeout_ms;
  }
  /* A limit for the case that no scheduler ends the rollout: twice the timeout, for deploy and rollback. */
  f->until = loop_now(r->api->loop) + ((int64_t)(longest * 2) + GRACE_MS) * NS_PER_MS;
  api_reply_stream(r, &follow_ops, f);
}
