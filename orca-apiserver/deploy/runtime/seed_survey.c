#include "orca-apiserver/deploy/runtime/seed_survey.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/seed/seed_document.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define AGENT_TIMEOUT (20 * NS_PER_SEC)

struct survey {
  struct api *api;
  bool is_rollback;
  int64_t revision_ms;
  json_t *asked; /* set of volume IDs */
  struct seed_findings findings;
  size_t waiting;
  seed_survey_fn *done;
  void *arg;
};

struct question {
  struct survey *survey;
  char volume[VOLUME_ID_MAX];
};

static struct survey *survey_new(struct api *api, seed_survey_fn *done, void *arg) {
  struct survey *survey = xmalloc(sizeof *survey);
  *survey = (struct survey){.api = api, .revision_ms = api_now_ms(api), .asked = allocated(json_object()), .waiting = 1, .done = done, .arg = arg};
  return survey;
}

static void release(struct survey *survey) {
  if (--survey->waiting)
    return;

  survey->done(survey->arg, &survey->findings);
  json_decref(survey->asked);
  free(survey);
}

static void on_reply(void *arg, const uint8_t *body, size_t len) {
  AUTO_FREE struct question *question = arg;
  struct seed_findings *findings = &question->survey->findings;
  AUTO_PB Node__Reply *reply = (void *)pb_unpack(&node__reply__descriptor, body, len, NULL);
  AUTO_JSON json_t *report = NULL;
  if (reply && reply->body_case == NODE__REPLY__BODY_SEED_REPORT)
    report = json_loads(PB_STR(reply->seed_report->json), 0, NULL);

  if (*json_text(report, "conflict")) {
    AUTO_FREE char *text = xasprintf("volume %s: %s", question->volume, json_text(report, "conflict"));
    api_message_copy(findings->conflict, sizeof findings->conflict, text);
  }
  if (json_flag(report, "skipped"))
    api_text_copy(findings->skipped, sizeof findings->skipped, question->volume);
  release(question->survey);
}

static void on_failed(void *arg, const struct err *why) {
  AUTO_FREE struct question *question = arg;
  log_warn("failed to check a synced directory", "volume", question->volume, "error", why->msg);

  struct seed_findings *findings = &question->survey->findings;
  api_text_copy(findings->unchecked, sizeof findings->unchecked, question->volume);
  release(question->survey);
}

/* The hash of a file in several parts is unknown here. The node skips it, unless a deploy brings a new part, whose hash then marks it as changed. */
static void list_files(const struct survey *survey, const Model__Volume *volume, const Model__ServiceSpec *deployed, struct seed_manifest *files) {
  const struct spec_file_list list = {volume->seed_files, volume->n_seed_files, false};
  struct seed_entry *last = NULL;

  for (size_t i = 0; i < list.count; i++) {
    const struct seed_entry entry = seed_entry_from_proto(list.files[i]);
    if (!last || !list.files[i]->has_part)
      last = seed_manifest_add(files, &entry);
    if (!spec_file_is_part(&list, i))
      continue;

    if (!survey->is_rollback && deployed && !spec_mounts_file(deployed, entry.content))
      *last = entry;
    else if (!list.files[i]->has_part)
      last->type = SEED_UNREADABLE;
  }
  seed_manifest_sort(files);
}

static int send_request(struct question *question, const Model__VolumeRecord *record, const struct seed_document *request, struct err *err) {
  static const struct bus_call_ops ops = {.done = on_reply, .failed = on_failed};
  struct api *api = question->survey->api;
  struct bus_conn *agent = api->gateway ? gateway_agent(api->gateway, volume_home(record)) : NULL;
  if (!agent || !node_has_feature_level(&api->cache, volume_home(record), FEATURE_LEVEL_SAFE_DEPLOYS))
    return err_set(err, ERR_UNAVAILABLE, "its node is not connected, or runs an earlier release");

  AUTO_BUF struct buf encoded = BUF_INIT(BUS_MAX_MESSAGE / 2);
  if (seed_document_encode(request, &encoded, err) < 0)
    return -1;
  uint64_t upload;
  if (crypto_random(&upload, sizeof upload, err) < 0)
    return -1;

  const ProtobufCBinaryData data = {encoded.len, encoded.data};
  Node__SyncSeed piece = NODE__SYNC_SEED__INIT;
  piece.copy = volume_current(record)->name;
  PB_SET(&piece, upload, upload);
  PB_SET(&piece, data, data);
  PB_SET(&piece, last, true);
  bus_call(agent, NODE_CALL(SYNC_SEED, sync_seed, &piece), AGENT_TIMEOUT, &ops, question);
  return 0;
}

static void ask_node(struct survey *survey, const Model__VolumeRecord *record, const struct seed_document *request) {
  struct question asked = {.survey = survey};
  volume_record_id(asked.volume, record);
  if (record->state != MODEL__VOLUME_STATE__VOLUME_READY || !volume_current(record) || json_object_get(survey->asked, asked.volume))
    return;

  json_object_set_new(survey->asked, asked.volume, json_true());
  survey->waiting++;

  struct err err;
  struct question *question = xmemdup(&asked, sizeof asked);
  if (send_request(question, record, request, &err) < 0)
    on_failed(question, &err);
}

static void check_volume(struct survey *survey, const Model__ServiceSpec *spec, const Model__Volume *volume, const Model__ServiceSpec *deployed) {
  const Model__Volume *previous = api_spec_volume(deployed, volume->source);
  AUTO_FREE char *version = spec_seed_version(volume);
  if (!volume->seed || (previous && seed_has_version(previous, version)))
    return;

  AUTO(seed_document_free) struct seed_document request = {.header = pb_new(&model__seed_state__descriptor)};
  Model__SeedOrder *order = request.header->check = pb_new(&model__seed_order__descriptor);
  PB_SET(order, folder_absent, spec_seed_is_absent(volume));
  PB_SET(order, streamed, spec_seed_is_streamed(volume));
  order->user = pb_new(&model__seed_user__descriptor);
  order->user->name = xstrdup(spec->name);
  order->user->digest = TAKE(version);
  PB_SET(order->user, revision_ms, survey->revision_ms);
  list_files(survey, volume, deployed, &request.files);

  struct api_records records = volumes_of_project(&survey->api->cache, spec->project);
  for (const Model__VolumeRecord *record; (record = api_next(&records));)
    if (strcmp(record->name, volume->source) == 0)
      ask_node(survey, record, &request);
}

static bool has_no_rollout(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  return spec->job || !PB_GET(spec, replicas, 1) || (service && (!service->replicas || service->paused));
}

void seed_survey_deploy(struct api *api, const struct spec_set *set, seed_survey_fn *done, void *arg) {
  struct survey *survey = survey_new(api, done, arg);

  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    for (size_t n = 0; n < spec->n_volumes; n++)
      if (spec->volumes[n]->n_seed_files > 1 && has_no_rollout(&api->cache, spec))
        check_volume(survey, spec, spec->volumes[n], api_deployed_spec(&api->cache, spec->project, spec->name));
  }
  release(survey);
}

void seed_survey_rollback(struct api *api, const Model__Revision *target, seed_survey_fn *done, void *arg) {
  struct survey *survey = survey_new(api, done, arg);
  const Model__Rollout *rollout = target && target->spec ? api_cache_rollout(&api->cache, target->project, target->name) : NULL;

  if (rollout) {
    const Model__ServiceSpec *running = api_spec(&api->cache, target->project, target->name, rollout->stable_revision);
    survey->is_rollback = true;
    survey->revision_ms = target->created_ms;
    for (size_t n = 0; n < target->spec->n_volumes; n++)
      check_volume(survey, target->spec, target->spec->volumes[n], running);
  }
  release(survey);
}
