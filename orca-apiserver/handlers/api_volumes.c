/* GET /volumes, and their moves to other nodes. */
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/volumes/volume_move.h"

static void services_json(const struct api_cache *cache, const char *project, const char *volume, struct api_json *json) {
  struct api_records all = api_records(cache, API_SERVICES);
  api_json_array(json, "services");
  for (const Model__Service *s; (s = api_next(&all));)
    if (strcmp(PB_STR(s->project), project) == 0 && api_spec_volume(api_service_spec(cache, s), volume))
      api_json_str(json, NULL, PB_STR(s->name));
  api_json_array_end(json);
}

void api_get_volumes(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *only = api_request_query(r, "project");
  struct api_records all = api_records(cache, API_NODE_STATUS);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "volumes");
  for (const Model__NodeStatus *status; (status = api_next(&all));) {
    const Model__Node *node = api_cache_node(cache, PB_STR(status->name), NULL);
    for (size_t k = 0; k < status->n_volumes; k++) {
      char project[64];
      const char *slash = strchr(status->volumes[k], '/');
      if (!slash || (size_t)(slash - status->volumes[k]) >= sizeof project)
        continue;
      snprintf(project, sizeof project, "%.*s", (int)(slash - status->volumes[k]), status->volumes[k]);
      if ((only && *only && strcmp(only, project) != 0) || !api_auth_sees(cache, &r->who, project))
        continue;
      api_json_object(&json, NULL);
      api_json_str(&json, "project", project);
      api_json_str(&json, "name", slash + 1);
      api_json_str(&json, "node", PB_STR(status->name));
      api_json_bool(&json, "in_use", !volume_is_old(node, status->volumes[k]));
      services_json(cache, project, slash + 1, &json);
      api_json_object_end(&json);
    }
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_post_volume_move(struct api_request *r) {
  const char *project = api_request_query(r, "project"), *node = json_string_value(json_object_get(r->json, "node"));
  if (!api_requires_all_projects(r))
    return;
  if (!project || !spec_name_valid(project))
    api_fail_with(r, ERR_INVALID, "project: the project of the volume");
  else if (!node || !spec_name_valid(node))
    api_fail_with(r, ERR_INVALID, "want {\"node\": \"n2\"}: where the volume is to be");
  else
    volume_move_start(r, project, r->param, node);
}
