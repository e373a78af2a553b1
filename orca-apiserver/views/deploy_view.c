#include "orca-apiserver/views/deploy_view.h"

#include <string.h>

#include "common/bus/pb.h"

bool deploy_is_visible(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy, const char *project,
                       const char *service) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if ((!project || strcmp(PB_STR(entry->project), project) == 0) && (!service || strcmp(PB_STR(entry->name), service) == 0) &&
        api_auth_sees(cache, who, PB_STR(entry->project)))
      return true;
  }
  return !project && !service && !api_auth_is_limited(cache, who);
}

Model__DeployResult deploy_result(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy) {
  Model__DeployResult worst = deploy->partial ? MODEL__DEPLOY_RESULT__DEPLOY_FAILED : MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED;
  for (size_t i = 0; i < deploy->n_services; i++)
    if (deploy->services[i]->result > worst && api_auth_sees(cache, who, PB_STR(deploy->services[i]->project)))
      worst = deploy->services[i]->result;
  /* What was blocked in an atomic deploy is not tried any more. */
  return deploy->returning && worst == MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED ? MODEL__DEPLOY_RESULT__DEPLOY_FAILED : worst;
}

const char *deploy_result_text(Model__DeployResult result) {
  static const char *const texts[] = {[MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED] = "succeeded",
                                      [MODEL__DEPLOY_RESULT__DEPLOY_RETURNED] = "returned",
                                      [MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED] = "superseded",
                                      [MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED] = "blocked"};
  return (size_t)result < sizeof texts / sizeof *texts ? texts[result] : "failed";
}

static void service_json(const Model__DeployedService *entry, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_id(json, "service", PB_STR(entry->project), PB_STR(entry->name));
  api_json_bool(json, "job", entry->job);
  api_json_str(json, "action", PB_STR(entry->action));
  api_json_u64(json, "revision", entry->revision);
  api_json_str(json, "changes", PB_STR(entry->changes));
  api_json_str(json, "result", entry->has_result ? deploy_result_text(entry->result) : NULL);
  api_json_str(json, "state", PB_STR(entry->status));
  api_json_str(json, "reason", PB_STR(entry->reason));
  api_json_bool(json, "returned", entry->returned);
  if (entry->checkpoint)
    api_json_str(json, "checkpoint", entry->checkpoint);
  api_json_strings(json, "notes", entry->notes, entry->n_notes);
  api_json_u64(json, "requests", entry->requests);
  api_json_u64(json, "failed_requests", entry->failed_requests);
  api_json_object_end(json);
}

void deploy_json(const struct api_cache *cache, const struct api_principal *who, const Model__Deploy *deploy, struct api_json *json) {
  bool sees_all = !api_auth_is_limited(cache, who), open = deploy_is_open(deploy);
  uint64_t requests = 0, failed = 0;
  api_json_str(json, "id", PB_STR(deploy->id));
  api_json_str(json, "kind", PB_STR(deploy->kind));
  api_json_str(json, "by", PB_STR(deploy->by));
  api_json_str(json, "commit", PB_STR(deploy->commit));
  api_json_str(json, "subject", sees_all ? PB_STR(deploy->subject) : ""); /* it may be about any project */
  api_json_bool(json, "atomic", deploy->atomic);
  api_json_bool(json, "cluster_changed", sees_all && deploy->cluster_changed);
  api_json_str(json, "state", !open ? "ended" : deploy->returning ? "returning" : "running");
  api_json_str(json, "result", open ? NULL : deploy_result_text(deploy_result(cache, who, deploy)));
  api_json_str(json, "reason", !open && deploy->partial ? "the deploy was only partially stored: deploy again" : "");
  api_json_time(json, "started", deploy->started_ms);
  api_json_time(json, "ended", deploy->ended_ms);
  api_json_array(json, "services");
  for (size_t i = 0; i < deploy->n_services; i++) {
    if (!api_auth_sees(cache, who, PB_STR(deploy->services[i]->project)))
      continue;
    service_json(deploy->services[i], json);
    requests += deploy->services[i]->requests;
    failed += deploy->services[i]->failed_requests;
  }
  api_json_array_end(json);
  api_json_u64(json, "requests", requests);
  api_json_u64(json, "failed_requests", failed);
}
