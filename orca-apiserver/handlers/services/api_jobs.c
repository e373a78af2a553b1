/* GET /jobs, /jobs/{name}, /jobs/{name}/explain and /tasks. */
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/rest/audit.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/streams/run_relay.h"
#include "orca-apiserver/views/explain_view.h"
#include "orca-apiserver/views/job_view.h"
#include "orca-apiserver/views/status_view.h"

#define LISTED_RUNS 3u

static void list_jobs(struct api_request *r, const char *key, bool tasks_only) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_JOBS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, key);
  for (const Model__Job *job; (job = api_next(&all));) {
    if ((tasks_only && !job->task) || (project && strcmp(project, PB_STR(job->project)) != 0) || !api_auth_sees(cache, &r->who, PB_STR(job->project)))
      continue;
    api_json_object(&json, NULL);
    api_job_json(cache, job, LISTED_RUNS, false, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_get_jobs(struct api_request *r) {
  list_jobs(r, "jobs", false);
}

void api_get_tasks(struct api_request *r) {
  list_jobs(r, "tasks", true);
}

void api_get_job(struct api_request *r) {
  const Model__Job *job = api_find_job(r);
  const char *number = api_request_query(r, "run");
  if (!job)
    return;
  if (number) {
    uint64_t wanted;
    if (!api_parse_number(number, &wanted) || !wanted)
      api_fail_with(r, ERR_INVALID, "run: expected a run number");
    else if (!api_run_by_number(&r->api->cache, job->project, job->name, wanted))
      api_fail_with(r, ERR_NOT_FOUND, "%s/%s has no run %.20s; old runs are deleted", job->project, job->name, number);
    else
      api_answer_run(r, job->project, job->name, 0, wanted);
    return;
  }
  struct api_json json = api_reply_json(r, 200);
  preconditions_add_etag(r, job->project, job->name, &json);
  api_json_object(&json, "job");
  api_job_json(&r->api->cache, job, SIZE_MAX, true, &json);
  api_json_object_end(&json);
  api_view_spec_json(api_spec(&r->api->cache, job->project, job->name, job->revision), &json);
  api_view_instances_json(&r->api->cache, &r->api->stats, job->project, job->name, &json);
  api_reply_end(r);
}

void api_get_job_explain(struct api_request *r) {
  const Model__Job *job = api_find_job(r);
  if (!job)
    return;
  struct api_json json = api_reply_json(r, 200);
  api_explain_job_json(&r->api->cache, job, &json);
  api_reply_end(r);
}
