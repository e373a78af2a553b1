#include "orca-apiserver/handlers/images/image_request.h"

#include <string.h>
#include <strings.h>

#include "common/image_ref.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/wanted_replicas.h"

bool image_request_project(struct api_request *r, char project[64]) {
  if (!api_find_scope(r, project))
    return false;
  if (!*project)
    api_fail_with(r, ERR_INVALID, "images belong to a project: specify one with -p PROJECT (API: ?project=)");
  return *project;
}

static int check_name(const struct api_cache *cache, const char *project, const char *name, struct err *err) {
  char key[KEY_MAX];
  size_t kept = 0;
  struct api_records all = api_records_of_project(cache, API_IMAGES, project);
  if (!pushed_image_key(project, name, key) || !name[strspn(name, "0123456789abcdef")] ||
      strncasecmp(name, IMAGE_REF_BUILT, strlen(IMAGE_REF_BUILT)) == 0)
    return err_set(err, ERR_INVALID, "name: must be NAME or NAME:TAG, not an ID or digest: tag the image with `docker tag`");
  for (const Model__PushedImage *image; (image = api_next(&all));)
    kept += !pushed_image_is_displaced(cache, image, name);
  if (kept >= PUSHED_IMAGES_MAX)
    return err_set(err, ERR_TOO_LARGE, "a project can have at most %u pushed images: remove some with `orcactl image rm`", PUSHED_IMAGES_MAX);
  return 0;
}

bool image_request_body(struct api_request *r, const char *project, struct image_config *ret) {
  const json_t *config = json_object_get(r->json, "config");
  struct err err;
  if (!json_is_string(config) || json_object_size(r->json) != 2)
    err_set(&err, ERR_INVALID, "body: expected only the strings `name` and `config`");
  else if (check_name(&r->api->cache, project, json_text(r->json, "name"), &err) == 0 &&
           image_config_parse(json_string_value(config), json_string_length(config), ret, &err) == 0)
    return true;
  api_fail(r, &err);
  return false;
}

struct bus_conn *image_request_agent(struct api_request *r, const char *project) {
  const char *name = api_request_query(r, "node");
  const Model__Node *node = name && spec_name_valid(name) ? api_cache_node(&r->api->cache, name, NULL) : NULL;
  if (!node || !node_takes_project(node, project)) {
    api_fail_with(r, ERR_INVALID, "node: must be the node returned by POST /api/v1/images/check");
    return NULL;
  }
  struct bus_conn *agent = r->api->gateway ? gateway_agent(r->api->gateway, name) : NULL;
  if (!agent)
    api_fail_with(r, ERR_UNAVAILABLE, "the agent on node %s is not connected: push the image again", name);
  return agent;
}

void image_request_fail(struct api_request *r, const char *node, const struct err *why) {
  api_fail_with(r, why->code, "node %s: %s", node, why->msg);
}
