/* GET /export: the declared configuration of all services and jobs, with the origins of their fields. */
#include "common/cleanup.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/status_view.h"

static void write_origins(const Model__FieldOrigins *origins, struct api_json *json) {
  api_json_array(json, "origins");
  for (size_t i = 0; origins && i < origins->n_list; i++) {
    const Model__FieldOrigin *origin = origins->list[i];
    api_json_object(json, NULL);
    api_json_str(json, "field", PB_STR(origin->field));
    api_json_str(json, "value", PB_STR(origin->value));
    api_json_strings(json, "replaced", origin->replaced, origin->n_replaced);
    api_json_str(json, "by", PB_STR(origin->by));
    api_json_str(json, "source", PB_STR(origin->source));
    api_json_bool(json, "edit", origin->edit);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

static void write_service(struct api_request *request, const char *project, const char *name, struct api_json *json) {
  const struct api_cache *cache = &request->api->cache;
  struct declared found = declared_find(cache, project, name);
  if (!found.spec || !api_request_sees(request, project) || project_is_sandbox(project) || api_record(cache, API_PREVIEWS, project, NULL))
    return;

  const Model__Service *service = found.service;
  const Model__ServiceSpec spec = spec_with_declared_replicas(found.spec, service);
  bool is_fixed = service && service_replicas_mode(service) == MODEL__REPLICAS_MODE__REPLICAS_FIXED;

  api_json_object(json, NULL);
  api_json_id(json, "service", project, name);
  api_json_bool(json, "job", !service);
  api_json_bool(json, "rolled_back", found.fallback != NULL);
  api_json_bool(json, "stopped", service ? service->stopped : found.job->suspended);
  api_json_bool(json, "scaled", is_fixed && service->replicas != service->spec_replicas);
  api_json_bool(json, "from_repository", repository_owns(repository_link_get(cache, project, NULL), name));
  api_view_spec_json(&spec, json);
  write_origins(found.origins, json);
  api_json_object_end(json);
}

void api_get_export(struct api_request *request) {
  struct api_json json = api_reply_json(request, 200);
  api_json_array(&json, "services");

  struct api_records services = api_records(&request->api->cache, API_SERVICES);
  for (const Model__Service *service; (service = api_next(&services));)
    if (!service->leaving)
      write_service(request, service->project, service->name, &json);

  struct api_records jobs = api_records(&request->api->cache, API_JOBS);
  for (const Model__Job *job; (job = api_next(&jobs));)
    if (!job->task)
      write_service(request, job->project, job->name, &json);

  api_json_array_end(&json);
  api_reply_end(request);
}
