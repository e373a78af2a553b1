/* GET /deploys: the records of deploys. */
#include <stdlib.h>

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/streams/deploy_progress.h"
#include "orca-apiserver/views/deploy_view.h"

#define DEFAULT_LIMIT 50

void api_get_deploys(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const char *text = api_request_query(r, "limit");
  uint64_t limit = DEFAULT_LIMIT;
  size_t count;
  if (text && (!api_parse_number(text, &limit) || !limit)) {
    api_fail_with(r, ERR_INVALID, "limit: expected a positive number");
    return;
  }
  const Model__Deploy **list = deploys_by_age(cache, &count);
  struct api_json json = api_reply_json(r, 200);
  api_json_array(&json, "deploys");
  for (size_t i = 0; i < count && limit; i++) {
    if (!deploy_is_visible(cache, &r->who, list[i], api_request_query(r, "project"), api_request_query(r, "service")))
      continue;
    api_json_object(&json, NULL);
    deploy_json(cache, &r->who, list[i], &json);
    api_json_object_end(&json);
    limit--;
  }
  api_json_array_end(&json);
  api_json_u64(&json, "kept_per_project", DEPLOYS_KEPT);
  api_json_u64(&json, "kept_days", DEPLOYS_KEPT_DAYS);
  api_reply_end(r);
  free(list);
}

void api_get_deploy(struct api_request *r) {
  const struct api_cache *cache = &r->api->cache;
  const Model__Deploy *deploy = api_record(cache, API_DEPLOYS, r->param, NULL);
  if (!deploy || !deploy_is_visible(cache, &r->who, deploy, NULL, NULL)) {
    api_fail_with(r, ERR_NOT_FOUND, "deploy not found: %.64s: `orcactl deploys` lists them", r->param);
  } else if (api_request_flag(r, "wait")) {
    deploy_progress_resume(r, deploy);
  } else {
    struct api_json json = api_reply_json(r, 200);
    deploy_json(cache, &r->who, deploy, &json);
    api_reply_end(r);
  }
}
