/* Runs of jobs in the cache.
 * Threads: pure functions of the cache. Results are borrowed from it. */
#ifndef ORCA_APISERVER_JOB_RUNS_H
#define ORCA_APISERVER_JOB_RUNS_H

#include "common/spec/job_outcome.h"
#include "orca-apiserver/state/cache.h"

const char *api_run_state_text(Model__RunState state); /* "succeeded" */
bool api_run_is_over(const Model__JobRun *run);
/* Whether the run's record is final. The last lines follow shortly after the end; it is final when they are stored or unavailable. */
bool api_run_is_final(const struct api_cache *cache, const Model__JobRun *run);
/* The run that answers the job's request of this number. NULL: the scheduler hasn't created it yet, or its record has been removed. */
const Model__JobRun *api_run_of_request(const struct api_cache *cache, const char *project, const char *name, uint64_t request);
const Model__JobRun *api_run_by_number(const struct api_cache *cache, const char *project, const char *name, uint64_t number);
/* The newest run that wasn't skipped; with `over`, the newest of those that have ended. NULL: none. */
const Model__JobRun *api_last_run(const struct api_cache *cache, const char *project, const char *name, bool over);

size_t api_live_runs(const struct api_cache *cache, const Model__Job *job); /* that are pending or running */
bool api_task_has_ended(const struct api_cache *cache, const Model__Job *job);
/* Returns NULL unless the job is a one-off container of a service or job. */
const Model__OneOff *api_job_one_off(const struct api_cache *cache, const Model__Job *job);

/* The newest run of the release command of the revision that the service wants, started for its present generation. NULL: none. */
const Model__JobRun *api_release_run(const struct api_cache *cache, const Model__Service *service);

/* ret_newest (may be NULL): its newest run; NULL: none. */
enum job_outcome api_job_outcome(const struct api_cache *cache, const Model__Job *job, const Model__JobRun **ret_newest);
/* The job that a spec of `project` names as NAME or PROJECT/NAME. NULL: that is no job. */
const Model__Job *api_job_referenced(const struct api_cache *cache, const char *project, const char *reference);

#endif
