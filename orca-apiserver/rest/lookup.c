#include "orca-apiserver/rest/lookup.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"

/* kind: API_SERVICES or API_JOBS. */
static const void *find(struct api_request *r, enum api_kind kind, uint64_t *mod, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  const bool job = kind == API_JOBS;
  const char *project = api_request_query(r, "project"), *word = job ? "job" : "service";
  struct api_records all = project ? (struct api_records){0} : api_records(cache, kind);
  size_t found = 0;
  char projects[256] = "", key[KEY_MAX];
  for (const void *one; (one = api_next(&all));) {
    const char *its = job ? ((const Model__Job *)one)->project : ((const Model__Service *)one)->project;
    if (strcmp(strrchr(all.key, '/') + 1, r->param) != 0 || !api_request_sees(r, PB_STR(its)))
      continue;
    size_t used = strlen(projects);
    snprintf(projects + used, sizeof projects - used, "%s%s/%s", found++ ? " or " : "", its, r->param);
    project = its;
  }
  if (found > 1) {
    err_set(err, ERR_CONFLICT, "several projects have a %s named %s: use %s", word, r->param, projects);
    return NULL;
  }
  if (!project) {
    err_set(err, ERR_NOT_FOUND, "%s not found: %s", word, r->param);
    return NULL;
  }
  key_service(key, api_kind_prefix(kind), project, r->param);
  const void *record = api_request_sees(r, project) ? api_record_at(cache, kind, key, mod) : NULL;
  api_audit_target(r, project, "%s%.64s/%s", job ? "job " : "", project, r->param);
  if (!record)
    err_set(err, ERR_NOT_FOUND, "%s not found: %.64s/%s", word, project, r->param);
  return record;
}

const Model__Service *api_find_service_err(struct api_request *r, uint64_t *mod, struct err *err) {
  return find(r, API_SERVICES, mod, err);
}

const Model__Service *api_find_service(struct api_request *r) {
  struct err err;
  const Model__Service *service = api_find_service_err(r, NULL, &err);
  if (!service)
    api_fail(r, &err);
  return service;
}

const Model__Job *api_find_job_err(struct api_request *r, uint64_t *mod, struct err *err) {
  return find(r, API_JOBS, mod, err);
}

const Model__Job *api_find_job(struct api_request *r) {
  struct err err;
  const Model__Job *job = api_find_job_err(r, NULL, &err);
  if (!job)
    api_fail(r, &err);
  return job;
}

int api_find_subject(struct api_request *r, struct api_subject *ret, struct err *err) {
  struct err not_job;
  const char *project = api_request_query(r, "project");
  *ret = (struct api_subject){.service = api_find_service_err(r, NULL, err)};
  if (!ret->service && err->code == ERR_NOT_FOUND && !(ret->job = api_find_job_err(r, NULL, &not_job)))
    return not_job.code == ERR_NOT_FOUND
               ? err_set(err, ERR_NOT_FOUND, "service or job not found: %.64s%s%s", project ? project : "", project ? "/" : "", r->param)
               : err_set(err, not_job.code, "%s", not_job.msg);
  if (!ret->service && !ret->job)
    return -1;
  ret->project = ret->service ? ret->service->project : ret->job->project;
  ret->name = ret->service ? ret->service->name : ret->job->name;
  return 0;
}

bool api_find_scope(struct api_request *r, char project[64]) {
  const char *asked = api_request_query(r, "project");
  project[0] = 0;
  if (!asked || !*asked) {
    if (!api_auth_is_limited(&r->api->cache, &r->who))
      return true;
    api_fail_with(r, ERR_NOT_FOUND, "this %s is limited to some projects: specify one with -p PROJECT (API: ?project=)", api_principal_noun(&r->who));
    return false;
  }
  if (!spec_name_valid(asked))
    api_fail_with(r, ERR_INVALID, "project: invalid project name");
  else if (!api_auth_sees(&r->api->cache, &r->who, asked))
    api_fail_with(r, ERR_NOT_FOUND, "project not found: %.64s", asked);
  else
    return snprintf(project, 64, "%s", asked) < 64;
  return false;
}
