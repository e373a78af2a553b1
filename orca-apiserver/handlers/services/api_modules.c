/* GET /modules: a WebAssembly module from a registry, by the cluster's login, which orcactl then deploys like a file. */

#include "common/image_ref.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"

static void on_fetched(void *arg, json_t *answer, const struct err *err) {
  struct api_request *r = arg;
  const char *error = json_string_value(json_object_get(answer, "error")), *module = json_string_value(json_object_get(answer, "module"));
  if (err) {
    api_fail(r, err);
  } else if (module) {
    api_reply_one(r, "module", module);
  } else {
    api_fail_with(r, ERR_UNPROCESSABLE, "%s", error ? error : "orca-git has sent no module");
  }
  api_request_unref(r);
}

void api_get_module(struct api_request *r) {
  const char *image = api_request_query(r, "image");
  char project[64];
  struct image_ref ref;
  struct err err;
  if (!api_find_scope(r, project))
    return;
  if (!image || image_ref_parse(image, &ref) < 0) {
    api_fail_with(r, ERR_INVALID, "image: must be REGISTRY/NAME:TAG");
    return;
  }
  json_t *task = registry_login_for(&r->api->cache, &r->api->keyring, project, ref.registry, &err);
  if (task) {
    json_object_set_new(task, "image", json_string(image));
    task = json_pack("{s:o}", "module", task);
    err_set(&err, ERR_MEMORY, "no memory for a module");
  }
  if (task && git_task_start(r->api->loop, task, on_fetched, r, &err))
    api_request_ref(r);
  else
    api_fail(r, &err);
}
