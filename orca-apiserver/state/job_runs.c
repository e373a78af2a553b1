#include "orca-apiserver/state/job_runs.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/records.h"

const Model__JobRun *api_last_run(const struct api_cache *cache, const char *project, const char *name, bool over) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_JOB_RUNS, project, name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__JobRun *run = API_MSG(&list[i], Model__JobRun);
    if (run->state != MODEL__RUN_STATE__RUN_SKIPPED && (!over || api_run_is_over(run)))
      return run;
  }
  return NULL;
}

const Model__JobRun *api_release_run(const struct api_cache *cache, const Model__Service *service) {
  const Model__JobRun *run = api_last_run(cache, PB_STR(service->project), PB_STR(service->name), false);
  return run && run->generation && run->generation == service->generation && run->revision == service->revision ? run : NULL;
}

const Model__JobRun *api_run_by_number(const struct api_cache *cache, const char *project, const char *name, uint64_t number) {
  char key[KEY_MAX];
  key_numbered(key, KEY_JOB_RUNS, project, name, number);
  return api_record_at(cache, API_JOB_RUNS, key, NULL);
}

const Model__JobRun *api_run_of_request(const struct api_cache *cache, const char *project, const char *name, uint64_t request) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_JOB_RUNS, project, name, &count);
  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  const Model__JobState *state = api_cache_job_state(cache, project, name);
  /* Runs of a deleted job with the same name have the same request numbers. */
  if (job && (!state || state->created_ms != job->created_ms))
    return NULL;
  for (size_t i = count; i-- > 0;) {
    const Model__JobRun *run = API_MSG(&list[i], Model__JobRun);
    if (run->request == request && (!state || run->number >= state->first_number))
      return run;
  }
  return NULL;
}

bool api_run_is_over(const Model__JobRun *run) {
  return run->state != MODEL__RUN_STATE__RUN_PENDING && run->state != MODEL__RUN_STATE__RUN_RUNNING;
}

size_t api_live_runs(const struct api_cache *cache, const Model__Job *job) {
  size_t live = 0;
  struct api_records list = api_records_of(cache, API_JOB_RUNS, job->project, job->name);
  for (const Model__JobRun *run; (run = api_next(&list));)
    live += !api_run_is_over(run);
  return live;
}

bool api_task_has_ended(const struct api_cache *cache, const Model__Job *job) {
  return api_records_of(cache, API_JOB_RUNS, job->project, job->name).count && !api_live_runs(cache, job);
}

const Model__OneOff *api_job_one_off(const struct api_cache *cache, const Model__Job *job) {
  const Model__Revision *revision = job->task ? api_cache_revision(cache, job->project, job->name, job->revision) : NULL;
  return revision ? revision->one_off : NULL;
}

const char *api_run_state_text(Model__RunState state) {
  switch (state) {
  case MODEL__RUN_STATE__RUN_PENDING:
    return "pending";
  case MODEL__RUN_STATE__RUN_RUNNING:
    return "running";
  case MODEL__RUN_STATE__RUN_SUCCEEDED:
    return "succeeded";
  case MODEL__RUN_STATE__RUN_FAILED:
    return "failed";
  case MODEL__RUN_STATE__RUN_TIMED_OUT:
    return "timed_out";
  case MODEL__RUN_STATE__RUN_SKIPPED:
    return "skipped";
  case MODEL__RUN_STATE__RUN_STOPPED:
    return "stopped";
  case _MODEL__RUN_STATE_IS_INT_SIZE:
    break;
  }
  return "unknown";
}

bool api_run_is_final(const struct api_cache *cache, const Model__JobRun *run) {
  if (!api_run_is_over(run))
    return false;
  if (!run->instance || (run->has_last_lines && run->last_lines.len))
    return true;

  const Model__Instance *instance = api_cache_instance(cache, PB_STR(run->project), PB_STR(run->name), run->instance);
  if (!instance || instance->desired == MODEL__DESIRED__DESIRED_STOP)
    return true;

  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance); /* the instance may be kept for a late reader */
  return status && status->phase == MODEL__PHASE__PHASE_EXITED && status->has_ended_ms && !status->last_lines.len;
}

enum job_outcome api_job_outcome(const struct api_cache *cache, const Model__Job *job, const Model__JobRun **ret_newest) {
  const Model__Revision *revision = api_cache_revision(cache, job->project, job->name, job->revision);
  const Model__JobRun *newest = api_last_run(cache, job->project, job->name, false);
  if (ret_newest)
    *ret_newest = newest;
  return job_outcome(job, revision ? revision->spec : NULL, api_cache_job_state(cache, job->project, job->name), newest);
}

const Model__Job *api_job_referenced(const struct api_cache *cache, const char *project, const char *reference) {
  char other[64];
  const char *slash = strchr(reference, '/');
  snprintf(other, sizeof other, "%.*s", slash ? (int)(slash - reference) : 63, slash ? reference : project);
  return api_cache_job(cache, other, slash ? slash + 1 : reference, NULL);
}
