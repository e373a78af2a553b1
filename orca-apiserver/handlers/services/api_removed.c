/* GET /removed: deleted services that can be deployed again as they were. */

#include "common/bus/pb.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/status_view.h"

void api_get_removed(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  struct api_records all = api_records(cache, API_REMOVED);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "removed");
  for (const Model__Removed *removed; (removed = api_next(&all));) {
    const Model__Service *service = removed->service;
    if (!service || !removed->revision || !removed->revision->spec || removed->removed_ms + API_REMOVED_KEPT_MS < api_now_ms(r->api) ||
        !api_auth_sees(cache, &r->who, PB_STR(service->project)) || api_cache_service(cache, PB_STR(service->project), PB_STR(service->name), NULL))
      continue;
    Model__ServiceSpec as_it_was = spec_as_scaled(removed->revision->spec, service);
    PB_SET(&as_it_was, replicas, service->replicas);
    api_json_object(&json, NULL);
    api_json_str(&json, "project", PB_STR(service->project));
    api_json_str(&json, "name", PB_STR(service->name));
    api_json_time(&json, "removed", removed->removed_ms);
    api_view_spec_json(&as_it_was, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}
