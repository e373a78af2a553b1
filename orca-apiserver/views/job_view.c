#include "orca-apiserver/views/job_view.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/revision_commit.h"
#include "orca-apiserver/views/build_health.h"

static const char *overlap_text(Model__Overlap overlap) {
  return overlap == MODEL__OVERLAP__OVERLAP_ALLOW ? "allow" : overlap == MODEL__OVERLAP__OVERLAP_REPLACE ? "replace" : "forbid";
}

/* The container's last output, if it is valid text. */
static void log_json(const Model__JobRun *run, struct api_json *json) {
  char text[4096 + 1];
  size_t len = run->has_last_lines ? run->last_lines.len : 0;
  if (len > sizeof text - 1 || (len && (memchr(run->last_lines.data, 0, len) || !pb_utf8_valid((const char *)run->last_lines.data, len))))
    len = 0;
  if (len)
    memcpy(text, run->last_lines.data, len);
  text[len] = 0;
  api_json_str(json, "log", text);
}

void api_run_json(const Model__JobRun *run, bool detail, struct api_json *json) {
  char id[INSTANCE_ID_MAX] = "";
  if (run->instance)
    instance_id(id, PB_STR(run->project), PB_STR(run->name), run->instance);
  api_json_u64(json, "run", run->number);
  api_json_str(json, "state", api_run_state_text(run->state));
  api_json_u64(json, "revision", run->revision);
  api_json_str(json, "by", run->request ? "request" : "schedule");
  api_json_time(json, "scheduled", run->scheduled_ms);
  api_json_time(json, "started", run->started_ms);
  api_json_time(json, "ended", run->ended_ms);
  api_json_time(json, "next_try", run->next_try_ms);
  api_json_u64(json, "attempts", run->attempts);
  if (run->has_exit_code)
    api_json_i64(json, "exit_code", run->exit_code);
  else
    api_json_null(json, "exit_code");
  api_json_str(json, "reason", PB_STR(run->reason));
  api_json_str(json, "node", PB_STR(run->node));
  api_json_str(json, "instance", id);
  if (detail)
    log_json(run, json);
}

/* Returns why a scheduled job still runs an earlier revision, or NULL. The caller frees it. */
static char *describe_kept_revision(const Model__Job *job, const Model__JobState *state) {
  const char *error = checkpoint_job_error(job);
  if (!error || !state || !state->next_tick_ms || state->revision == job->revision)
    return NULL;
  return xasprintf("revision %" PRIu64 " still runs on its schedule: %s", state->revision, error);
}

void api_job_json(const struct api_cache *cache, const Model__Job *job, size_t runs, bool detail, struct api_json *json) {
  const Model__JobState *state = api_cache_job_state(cache, job->project, job->name);
  const Model__Revision *revision = api_cache_revision(cache, job->project, job->name, job->revision);
  const Model__JobRules none = MODEL__JOB_RULES__INIT, *rules = revision && revision->spec && revision->spec->job ? revision->spec->job : &none;
  size_t count, live = 0, pending = 0;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_JOB_RUNS, job->project, job->name, &count);
  for (size_t i = 0; i < count; i++) {
    live += !api_run_is_over(API_MSG(&list[i], Model__JobRun));
    pending += API_MSG(&list[i], Model__JobRun)->state == MODEL__RUN_STATE__RUN_PENDING;
  }
  const char *last = count ? api_run_state_text(API_MSG(&list[count - 1], Model__JobRun)->state) : "";
  api_json_str(json, "project", job->project);
  api_json_str(json, "name", job->name);
  const char *now = live > pending ? "running" : live ? "pending" : "";
  api_json_str(json, "status", *now ? now : job->suspended ? "stopped" : *last ? last : *PB_STR(rules->schedule) ? "waiting" : "pending");
  api_json_str(json, "image", revision && revision->spec ? PB_STR(revision->spec->image) : "");
  commit_json(revision_commit(cache, revision), json);
  if (revision && spec_inherits(revision->spec))
    api_json_str(json, "inherit", revision->spec->inherit);
  api_json_u64(json, "revision", job->revision);
  api_json_bool(json, "task", job->task);
  api_json_bool(json, "stopped", job->suspended);
  api_json_str(json, "schedule", PB_STR(rules->schedule));
  api_json_str(json, "tz", *PB_STR(rules->schedule) ? (*PB_STR(rules->tz) ? rules->tz : "UTC") : "");
  api_json_str(json, "overlap", overlap_text(rules->overlap));

  AUTO_FREE char *kept = describe_kept_revision(job, state);
  const char *error = state ? PB_STR(state->error) : "";
  api_json_time(json, "next", state && !job->suspended && (kept || state->revision == job->revision) ? state->next_tick_ms : 0);
  api_json_time(json, "last_success", state ? state->last_success_ms : 0);
  api_json_str(json, "error", kept ? kept : error);
  api_json_u64(json, "running", live);
  build_health_json(cache, job->project, job->name, json);
  api_json_array(json, "runs");
  for (size_t i = count; i-- > 0 && count - i <= runs;) {
    api_json_object(json, NULL);
    api_run_json(API_MSG(&list[i], Model__JobRun), detail, json);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}
