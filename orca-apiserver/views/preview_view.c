#include "orca-apiserver/views/preview_view.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/operations/masking_phases.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/operations/preview_remains.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/views/addresses.h"
#include "orca-apiserver/views/repository_view.h"
#include "orca-apiserver/views/status_view.h"

#define TEXT_MAX ((size_t)1 << 20)

static void set_url(const struct api_cache *cache, const struct node_config *config, const Model__ServiceSpec *spec, struct preview_state *ret) {
  struct buf text = BUF_INIT(TEXT_MAX);
  struct api_json json = {.out = &text};
  if (ret->url[0] || !spec || !spec->n_domains)
    return;
  api_json_object(&json, NULL);
  api_addresses_json(cache, spec, config, &json);
  api_json_object_end(&json);
  json_t *tree = json_loadb(buf_str(&text), text.len, 0, NULL);
  const char *first = json_string_value(json_array_get(json_object_get(tree, "addresses"), 0));
  snprintf(ret->url, sizeof ret->url, "%.390s", first ? first : "");
  json_decref(tree);
  buf_free(&text);
}

static void fail(struct preview_state *ret, const Model__Service *s, const char *why) {
  ret->word = "failure";
  text_format_elided(ret->text, sizeof ret->text, "%.63s: %s", s->name, why);
}

static void fail_rollout(const struct api_view *view, struct preview_state *ret) {
  const Model__Service *service = view->service;
  const Model__JobRun *job = api_failed_dependency(view->cache, service->project, service->name);
  bool in_release = !job && api_failed_release(view->cache, service->project, service->name);

  ret->word = "failure";
  text_format_elided(ret->text, sizeof ret->text, "%s: %s (see `orcactl logs %s/%s%s`)", service->name, view->last_error, service->project,
                     job ? job->name : service->name, in_release ? " --release" : "");
}

/* Its services may still run an earlier commit, so the state of its branch comes first. */
static void follow_branch(const Model__RepositoryLink *link, struct preview_state *ret) {
  const char *state = repository_state_text(link);
  if (strcmp(state, "deployed") == 0 || strcmp(state, "superseded") == 0)
    return;

  bool is_busy = repository_is_busy(link);
  ret->word = is_busy ? "pending" : "failure";
  text_format_elided(ret->text, sizeof ret->text, "%s", is_busy ? "deploying the branch" : repository_problem(link));
}

static const char *masking_progress(const struct api_cache *cache, const Model__PreviewData *data) {
  const Model__Operation *operation = api_record(cache, API_OPERATIONS, PB_STR(data->operation), NULL);
  if (!operation || operation->failing || operation->cancel_requested || operation->ended_ms)
    return "deleting the copy of the data";

  if (strcmp(PB_STR(operation->phase), MASKING_STOP) == 0 || strcmp(PB_STR(operation->phase), MASKING_MASK) == 0)
    return "masking the data";
  if (strcmp(PB_STR(operation->phase), MASKING_RESTORE) != 0)
    return "erasing the original values from logs and free space";

  const Model__OperationStep *step = operation_find_step(operation, MASKING_RESTORE, operation_project(operation));
  return step && *PB_STR(step->detail) ? step->detail : "creating the preview";
}

static const char *why_not_deployed(const struct api_cache *cache, const Model__Preview *preview) {
  if (preview->state == MODEL__PREVIEW_STATE__PREVIEW_REMOVING)
    return "removing the preview";
  if (*PB_STR(preview->error))
    return preview->error;
  return preview->data && !preview->data->ready ? masking_progress(cache, preview->data) : "creating the preview";
}

static void describe_undeployed(const struct api_cache *cache, const Model__Preview *preview, struct preview_state *ret) {
  const Model__Operation *masking = preview->data ? api_record(cache, API_OPERATIONS, PB_STR(preview->data->operation), NULL) : NULL;
  const char *unmasked = preview_remains_of_masking(cache, masking).unreachable_node, *why = why_not_deployed(cache, preview);
  ret->unreachable_node = unmasked;
  if (!unmasked && preview->state == MODEL__PREVIEW_STATE__PREVIEW_REMOVING)
    ret->unreachable_node = preview_remains_of_project(cache, preview->name).unreachable_node;

  if (ret->unreachable_node)
    text_format_elided(ret->text, sizeof ret->text, "%s; node %s is unreachable, and keeps %s until it returns", why, ret->unreachable_node,
                       unmasked ? "the unmasked copy of the data" : "the preview's containers and volumes");
  else
    text_format_elided(ret->text, sizeof ret->text, "%s", why);
}

void preview_state(const struct api_cache *cache, const struct api_stats *stats, const struct node_config *config, const Model__Preview *preview,
                   struct preview_state *ret) {
  struct api_records all = api_records(cache, API_SERVICES);
  *ret = (struct preview_state){.word = "success", .text = "the preview is running"};
  if (*PB_STR(preview->error) || preview->state != MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED) {
    ret->word = preview->state == MODEL__PREVIEW_STATE__PREVIEW_FAILED ? "failure" : "pending";
    describe_undeployed(cache, preview, ret);
    return;
  }

  const Model__RepositoryLink *link = repository_link_get(cache, preview->name, NULL);
  if (link)
    follow_branch(link, ret);

  for (const Model__Service *s; (s = api_next(&all));) {
    struct api_view v;
    bool ok;
    if (strcmp(s->project, preview->name) != 0)
      continue;
    api_view(cache, stats, s, &v);
    const Model__Build *build = v.spec && v.spec->build && (!link || v.spec->build->repo) ? api_build_get(cache, s->project, s->name, 0, NULL) : NULL;
    bool settled = api_view_settled(&v, &ok);
    set_url(cache, config, v.spec, ret);
    if (strcmp(ret->word, "failure") == 0 || (link && repository_is_busy(link)))
      continue;
    if (build && build->state == MODEL__BUILD_STATE__BUILD_FAILED)
      fail(ret, s, PB_STR(build->error));
    else if (settled && !ok)
      fail_rollout(&v, ret);
    else if (!settled || (build && !api_build_is_over(build))) {
      ret->word = "pending";
      snprintf(ret->text, sizeof ret->text, "%.63s is %s", s->name, build && !api_build_is_over(build) ? "being built" : v.status);
    }
  }
}

static void data_json(const Model__PreviewData *data, struct api_json *json) {
  api_json_object(json, "data");
  api_json_str(json, "operation", PB_STR(data->operation));
  api_json_bool(json, "ready", data->ready);
  api_json_time(json, "time", data->data_ms);
  api_json_strings(json, "volumes", data->volumes, data->n_volumes);

  api_json_array(json, "empty_volumes");
  for (size_t i = 0; i < data->n_empty_volumes; i++) {
    api_json_object(json, NULL);
    api_json_str(json, "name", PB_STR(data->empty_volumes[i]->key));
    api_json_str(json, "reason", PB_STR(data->empty_volumes[i]->value));
    api_json_object_end(json);
  }
  api_json_array_end(json);
  api_json_object_end(json);
}

void preview_json(const struct api_cache *cache, const struct api_stats *stats, const struct node_config *config, const Model__Preview *preview,
                  struct api_json *json) {
  struct preview_state state;
  preview_state(cache, stats, config, preview, &state);
  api_json_str(json, "name", preview->name);
  api_json_str(json, "from", PB_STR(preview->from));
  api_json_str(json, "state", strcmp(state.word, "success") == 0 ? "running" : strcmp(state.word, "failure") == 0 ? "failed" : state.word);
  api_json_str(json, "message", state.text);
  api_json_str(json, "address", state.url);
  api_json_str(json, "branch", PB_STR(preview->branch));
  api_json_str(json, "commit", PB_STR(preview->commit));
  api_json_u64(json, "pull_request", PB_GET(preview, number, 0));
  api_json_bool(json, "fork", preview->fork);
  api_json_str(json, "created_by", PB_STR(preview->by));
  api_json_time(json, "created", preview->created_ms);
  api_json_time(json, "expires", PB_GET(preview, expires_ms, 0));
  if (state.unreachable_node)
    api_json_str(json, "unreachable_node", state.unreachable_node);
  if (preview->data)
    data_json(preview->data, json);
}
