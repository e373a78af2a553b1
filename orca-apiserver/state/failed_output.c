#include "orca-apiserver/state/failed_output.h"

#include <string.h>

#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/records.h"

static const Model__Rollout *failed_rollout(const struct api_cache *cache, const char *project, const char *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, project, service);
  bool failed = rollout && (rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK ||
                            rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK);
  return failed ? rollout : NULL;
}

bool api_revision_failed(const struct api_cache *cache, const char *project, const char *service, uint64_t revision) {
  const Model__Rollout *rollout = failed_rollout(cache, project, service);
  return rollout && rollout->revision == revision;
}

const Model__JobRun *api_failed_release(const struct api_cache *cache, const char *project, const char *service) {
  const Model__Rollout *rollout = failed_rollout(cache, project, service);
  const Model__Service *record = rollout ? api_cache_service(cache, project, service, NULL) : NULL;
  const Model__JobRun *run = record ? api_release_run(cache, record) : NULL;
  return run && run->revision == rollout->revision && run->state != MODEL__RUN_STATE__RUN_SUCCEEDED ? run : NULL;
}

static const Model__ServiceSpec *find_deployed(const void *cache, const char *project, const char *name) {
  return api_deployed_spec(cache, project, name);
}

struct awaited_jobs api_awaited_jobs(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  return awaited_jobs_of(spec, find_deployed, cache);
}

const Model__JobRun *api_failed_dependency(const struct api_cache *cache, const char *project, const char *service) {
  const Model__Rollout *rollout = failed_rollout(cache, project, service);
  const Model__ServiceSpec *spec =
      rollout && rollout->stable_revision != rollout->revision ? api_spec(cache, project, service, rollout->revision) : NULL;
  const struct awaited_jobs jobs = api_awaited_jobs(cache, spec);
  const Model__JobRun *not_started = NULL;

  for (size_t i = 0; i < jobs.count; i++) {
    const Model__Job *job = api_cache_job(cache, jobs.list[i]->project, jobs.list[i]->name, NULL);
    const Model__JobRun *run;
    if (!job || strcmp(job->project, project) != 0 || api_job_outcome(cache, job, &run) != JOB_OUTCOME_FAILED || !run)
      continue;

    if (run->has_exit_code)
      return run;
    if (!not_started) /* it may have failed only because a job before it did */
      not_started = run;
  }
  return not_started;
}

ProtobufCBinaryData api_failed_output(const struct api_cache *cache, const char *project, const char *service) {
  ProtobufCBinaryData output = {0};
  const Model__Rollout *rollout = failed_rollout(cache, project, service);
  if (!rollout)
    return output;
  const Model__JobRun *run = api_failed_dependency(cache, project, service);
  if (run || (run = api_failed_release(cache, project, service)))
    return run->has_last_lines ? run->last_lines : output;
  struct api_records list = api_records_of(cache, API_INSTANCES, project, service);
  for (const Model__Instance *instance; (instance = api_next(&list));) {
    const Model__InstanceStatus *status = instance->revision == rollout->revision ? api_cache_instance_status(cache, instance) : NULL;
    if (status && status->has_last_lines && status->last_lines.len)
      output = status->last_lines;
  }
  const Model__RevisionStatus *kept = api_cache_revision_status(cache, project, service, rollout->revision);
  if (!output.len && kept && kept->has_last_lines)
    output = kept->last_lines;
  return output;
}

bool api_failed_output_is_due(const struct api_cache *cache, const char *project, const char *service) {
  const Model__Rollout *rollout = failed_rollout(cache, project, service);
  if (!rollout || api_failed_output(cache, project, service).len)
    return false;

  const Model__JobRun *run = api_failed_dependency(cache, project, service);
  if (run && !api_run_is_final(cache, run))
    return true;

  struct api_records list = api_records_of(cache, API_INSTANCES, project, service);
  for (const Model__Instance *instance; (instance = api_next(&list));)
    if (instance->revision == rollout->revision && instance->desired != MODEL__DESIRED__DESIRED_RUN && api_cache_instance_status(cache, instance))
      return true;
  return false;
}
