/* Reads services: status, details, history, explanation. */
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/listeners.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/preconditions.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/views/addresses.h"
#include "orca-apiserver/views/backup_health.h"
#include "orca-apiserver/views/backup_view.h"
#include "orca-apiserver/views/build_health.h"
#include "orca-apiserver/views/explain_view.h"
#include "orca-apiserver/views/expiry.h"
#include "orca-apiserver/views/health_summary.h"
#include "orca-apiserver/views/image_health.h"
#include "orca-apiserver/views/image_volume_view.h"
#include "orca-apiserver/views/job_view.h"
#include "orca-apiserver/views/member_view.h"
#include "orca-apiserver/views/operation_view.h"
#include "orca-apiserver/views/recovery_health.h"
#include "orca-apiserver/views/repository_view.h"
#include "orca-apiserver/views/status_view.h"
#include "orca-apiserver/views/volume_view.h"

#define DIFF_MAX ((size_t)1 << 20)
#define NOT_DEPLOYED 45 /* only a note in the health summary: running services are unaffected */

static void summary_json(const struct api *api, struct health_summary *h, struct api_json *json) {
  char text[3 * HEALTH_TEXT_MAX];
  if (!api->store_connected)
    health_summary_add(h, 100, "the store is not reachable; this is the last known state: %s", api->not_ready_reason);
  else if (api->store && storec_has_no_leader(api->store))
    health_summary_add(h, 99, "the masters have lost quorum: changes are rejected until a majority is reachable");
  else if (api->disk_full)
    health_summary_add(h, 98, "the store's disk is full: changes are refused");

  const struct route_table *table = api->gateway ? gateway_routes(api->gateway) : NULL;
  health_summary_cluster(h, &api->cache, table);
  if (table)
    health_summary_missing_daemons(h, &api->cache, table, api->config->name, api->started_ms, api_now_ms(api));

  health_summary_text(h, text, sizeof text);
  api_json_bool(json, "well", !h->wrong);
  api_json_str(json, "summary", text);
  api_json_array(json, "reasons");
  for (size_t i = 0; i < h->count; i++)
    api_json_str(json, NULL, h->reasons[i].text);
  api_json_array_end(json);
}

static const Model__Instance *without_node(const struct api_cache *cache, const Model__Job *job) {
  struct api_records list = api_records_of(cache, API_INSTANCES, PB_STR(job->project), PB_STR(job->name));
  for (const Model__Instance *one; (one = api_next(&list));)
    if (!*PB_STR(one->node) && one->desired == MODEL__DESIRED__DESIRED_RUN && *PB_STR(one->reason))
      return one;
  return NULL;
}

static void jobs_json(struct api_request *r, const char *project, struct health_summary *h, struct api_json *json) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_JOBS);
  api_json_array(json, "jobs");
  for (const Model__Job *job; (job = api_next(&all));) {
    if (job->task || (project && strcmp(project, PB_STR(job->project)) != 0) || !api_auth_sees(cache, &r->who, PB_STR(job->project)))
      continue;
    api_json_object(json, NULL);
    api_job_json(cache, job, 1, false, json);
    api_json_object_end(json);
    headline_job(h, job, api_cache_job_state(cache, job->project, job->name), api_last_run(cache, job->project, job->name, true),
                 without_node(cache, job));
  }
  api_json_array_end(json);
}

static void service_json(const struct api *api, const struct api_view *v, struct api_json *json) {
  api_json_object(json, NULL);
  api_view_status_json(v, json);
  api_urls_json(&api->cache, v->spec, api->config, json);
  api_json_array(json, "depends_on");
  for (size_t i = 0; v->spec && i < v->spec->n_depends_on; i++)
    api_json_str(json, NULL, v->spec->depends_on[i]);
  api_json_array_end(json);
  api_json_object_end(json);
}

static void infra_health(struct health_summary *summary, const struct api_cache *cache) {
  const Model__GitState *state = git_repo(cache) ? git_state(cache, NULL) : NULL;
  const char *result = state ? PB_STR(state->result) : "";
  if (strcmp(result, "failed") == 0 || strcmp(result, "held") == 0)
    health_summary_add(summary, NOT_DEPLOYED, "commit %.10s of the infra repository was not fully deployed: see `orcactl git status`",
                       PB_STR(state->commit));
}

void api_get_status(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *project = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_SERVICES);
  bool limited = api_auth_is_limited(cache, &r->who);
  struct health_summary h = {.project = project};
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "services");
  for (const Model__Service *s; (s = api_next(&all));) {
    if ((!project || strcmp(project, PB_STR(s->project)) == 0) && (!limited || api_auth_sees(cache, &r->who, PB_STR(s->project)))) {
      struct api_view v;
      api_view(cache, &r->api->stats, s, &v);
      service_json(r->api, &v, &json);
      health_summary_service(&h, &v);
      health_summary_roles(&h, cache, v.service, api_now_ms(r->api));
      health_summary_certificates(&h, cache, v.spec, api_now_ms(r->api));
    }
  }
  api_json_array_end(&json);
  jobs_json(r, project, &h, &json);
  api_json_array(&json, "problems");
  health_summary_remedies(cache, &json);
  build_health_summary(&h, cache, &r->who, &json);
  if (r->api->listeners)
    api_listeners_problems(r->api->listeners, &json);
  if (r->api->gateway)
    gateway_problems(r->api->gateway, &json);
  all = project ? api_records_of_project(cache, API_SERVICES, project) : api_records(cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));)
    if (!limited || api_auth_sees(cache, &r->who, PB_STR(s->project)))
      member_health(cache, s, &h, &json);
  struct api_records volumes = project ? volumes_of_project(cache, project) : api_records(cache, API_VOLUMES);
  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));)
    if (!limited || api_auth_sees(cache, &r->who, volume->project))
      volume_health(cache, volume, api_now_ms(r->api), &h, &json);
  if (!limited)
    health_summary_lost_nodes(cache, &json);
  image_health_summary(&h, cache, limited ? api_request_sees : NULL, r, &json);
  struct err unreadable; /* `doctor` reports it */
  expiry_health(cache, cluster_ca_expires_ms(r->api, &unreadable), api_now_ms(r->api), &r->who, &h, &json);
  image_volumes_health(cache, api_request_sees, r, &h, &json);
  api_json_array_end(&json);
  if (!limited) /* of the cluster's state and keys */
    backup_summary_json(cache, BACKUP_CLUSTER_PROJECT, BACKUP_CLUSTER_NAME, &json);
  if (!limited)
    recovery_health_summary(&h, cache);
  if (!limited && !project)
    infra_health(&h, cache);
  repositories_health(&h, cache, &r->who);
  operations_health_summary(&h, cache, &r->who, api_now_ms(r->api));
  backup_health_summary(&h, cache, api_now_ms(r->api), limited ? api_request_sees : NULL, r);
  summary_json(r->api, &h, &json);
  api_reply_end(r);
}

void api_get_service(struct api_request *r) {
  const Model__Service *s = api_find_service(r);
  if (!s)
    return;
  struct api_json json = api_reply_json(r, 200);
  preconditions_add_etag(r, s->project, s->name, &json);
  api_view_detail_json(&r->api->cache, &r->api->stats, s, &json);
  struct api_view v;
  api_view(&r->api->cache, &r->api->stats, s, &v);
  api_addresses_json(&r->api->cache, v.spec, r->api->config, &json);
  api_reply_end(r);
}

/* Returns the newest older revision that is kept, or NULL. */
static const Model__Revision *revision_before(const struct api_cache *cache, const Model__Revision *revision) {
  struct api_records all = api_records_of(cache, API_REVISIONS, revision->project, revision->name);
  const Model__Revision *before = NULL;
  for (const Model__Revision *one; (one = api_next(&all)) && one->number < revision->number;)
    before = one;
  return before;
}

/* A revision's changes from `before`, which may be NULL, and its last output if its rollout has failed. */
static void revision_json(const struct api_cache *cache, const Model__Revision *revision, const Model__Revision *before, struct api_json *json) {
  const Model__RevisionStatus *status = api_cache_revision_status(cache, revision->project, revision->name, revision->number);
  const ProtobufCBinaryData none = {0};
  struct buf diff = BUF_INIT(DIFF_MAX);
  bool compared = before && before->spec && revision->spec && spec_diff(before->spec, revision->spec, &diff) == 0;
  api_json_object(json, "revision");
  api_json_u64(json, "compared_with", compared ? before->number : 0);
  api_json_str(json, "diff", compared && diff.len ? buf_str(&diff) : "");
  api_lines_json(json, "output", status && status->has_last_lines ? &status->last_lines : &none);
  api_view_spec_json(revision->spec, json);
  api_json_object_end(json);
  buf_free(&diff);
}

/* *ret is NULL without that query parameter. Returns false after it has sent an error response. */
static bool find_revision(struct api_request *r, const Model__Service *service, const char *parameter, const Model__Revision **ret) {
  const char *asked = api_request_query(r, parameter);
  uint64_t number = 0;
  *ret = asked && api_parse_number(asked, &number) ? api_cache_revision(&r->api->cache, service->project, service->name, number) : NULL;
  if (!asked || *ret)
    return true;

  api_fail_with(r, ERR_NOT_FOUND, "%s/%s has no revision %.20s", service->project, service->name, asked);
  return false;
}

void api_get_history(struct api_request *r) {
  struct api_subject of;
  struct err err;
  if (api_find_subject(r, &of, &err) == 0 && of.job)
    err_set(&err, ERR_NOT_FOUND, "%s/%s is a job: `orcactl job history %s/%s` shows its runs", of.project, of.name, of.project, of.name);
  const Model__Service *s = of.service;
  if (!s) {
    api_fail(r, &err);
    return;
  }

  const Model__Revision *revision, *compared;
  if (!find_revision(r, s, "revision", &revision) || !find_revision(r, s, "compare", &compared))
    return;

  struct api_json json = api_reply_json(r, 200);
  api_view_revisions_json(&r->api->cache, s, true, &json);
  if (revision)
    revision_json(&r->api->cache, revision, compared ? compared : revision_before(&r->api->cache, revision), &json);
  api_reply_end(r);
}

void api_get_explain(struct api_request *r) {
  const Model__Service *s = api_find_service(r);
  if (!s)
    return;
  struct api_json json = api_reply_json(r, 200);
  api_explain_json(&r->api->cache, &r->api->stats, r->api->gateway ? gateway_routes(r->api->gateway) : NULL, s, &json);
  api_reply_end(r);
}
