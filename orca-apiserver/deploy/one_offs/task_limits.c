#include "orca-apiserver/deploy/one_offs/task_limits.h"

#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/state/job_runs.h"

#define TASKS_KEPT 100u /* finished tasks that are kept */
#define TASKS_TRIM 10u  /* finished tasks deleted at once */
#define TASKS_RUNNING 1000u

int tasks_make_room(const struct api_cache *cache, struct storec_txn *txn, struct err *err) {
  size_t count, ended = 0, tasks = 0, trimmed = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_JOBS, &count);
  for (size_t i = 0; i < count; i++) {
    tasks += API_MSG(&all[i], Model__Job)->task;
    ended += API_MSG(&all[i], Model__Job)->task && api_task_has_ended(cache, API_MSG(&all[i], Model__Job));
  }
  if (tasks - ended >= TASKS_RUNNING)
    return err_set(err, ERR_BUSY, "%u tasks are still active", TASKS_RUNNING);
  for (int64_t after = INT64_MIN; ended >= TASKS_KEPT && trimmed < TASKS_TRIM; trimmed++, ended--) {
    size_t oldest = SIZE_MAX;
    for (size_t i = 0; i < count; i++) {
      const Model__Job *job = API_MSG(&all[i], Model__Job);
      if (job->task && job->created_ms > after && api_task_has_ended(cache, job) &&
          (oldest == SIZE_MAX || job->created_ms < API_MSG(&all[oldest], Model__Job)->created_ms))
        oldest = i;
    }
    if (oldest == SIZE_MAX)
      break;
    const Model__Job *job = API_MSG(&all[oldest], Model__Job);
    after = job->created_ms;
    api_job_purge(cache, job->project, job->name, ((const struct api_object *)all[oldest].value)->mod, txn);
  }
  return 0;
}

int64_t one_off_expires_ms(const struct api_cache *cache, const Model__Job *job) {
  const Model__OneOff *one_off = api_job_one_off(cache, job);
  if (!one_off)
    return INT64_MAX;

  const Model__JobRun *run = api_run_of_request(cache, job->project, job->name, job->requested);
  if (run && api_run_is_over(run))
    return run->ended_ms + (one_off->attached ? ONE_OFF_ATTACHED_KEPT_MS : ONE_OFF_DETACHED_KEPT_MS);

  bool is_running = run && run->state == MODEL__RUN_STATE__RUN_RUNNING;
  return one_off->attached && !is_running ? job->created_ms + ONE_OFF_START_MS : INT64_MAX;
}
