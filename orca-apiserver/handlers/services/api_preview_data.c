/* /projects/NAME/preview-data: whether the project's previews may have its data, and whether they then require the team login. */
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/handlers/repositories/link_settings.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"

#define ACCESS(name) MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_##name

static const char *const names[] = {[ACCESS(OFF)] = "off", [ACCESS(TEAM)] = "team", [ACCESS(PUBLIC)] = "public"};

static void reply(struct api_request *r) {
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "access", names[project_preview_data(&r->api->cache, r->param)]);
  api_reply_end(r);
}

void api_get_preview_data(struct api_request *r) {
  if (link_settings_check_project(r))
    reply(r);
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const Model__PreviewDataAccess access = *(const Model__PreviewDataAccess *)w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const char *project = w->request->param;
  api_audit_target(w->request, project, "previews with data of %s: %s", project, names[access]);

  if (!project_get(cache, project, NULL) && !api_records_of_project(cache, API_SERVICES, project).count)
    return err_set(err, ERR_NOT_FOUND, "project not found: %s", project);
  if (access != ACCESS(OFF) && project_is_empty(cache, project))
    return err_set(err, ERR_CONFLICT, "project %s has no services or volumes: deploy it first", project);

  const Model__Project *record = project_get(cache, project, NULL);
  if (access == (record ? record->preview_data : ACCESS(OFF)))
    return 1;
  if (access != ACCESS(OFF) && !masters_have_feature_level(cache, FEATURE_LEVEL_CHECKPOINTS))
    return err_set(err, ERR_UNPROCESSABLE, "a master runs an earlier release, which has no previews with data: finish `orcactl update` first");

  struct project_edit edit = {.cache = cache, .by = w->request->who.name, .now_ms = api_now_ms(w->api)};
  project_edit_set_preview_data(&edit, project, access);
  project_edit_end(&edit, txn); /* one record always fits */
  return 0;
}

static void answer(struct api_write *w) {
  reply(w->request);
}

void api_put_preview_data(struct api_request *r) {
  if (!link_settings_check_project(r))
    return;

  for (Model__PreviewDataAccess access = ACCESS(OFF); access <= ACCESS(PUBLIC); access++) {
    if (json_object_size(r->json) == 1 && strcmp(json_text(r->json, "access"), names[access]) == 0) {
      api_write_start(r, build, answer, xmemdup(&access, sizeof access), free);
      return;
    }
  }
  api_fail_with(r, ERR_INVALID, "access: must be off, team or public, and the only key");
}
