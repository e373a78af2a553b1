#include "orca-apiserver/deploy/edits/kept_edits.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/origins/declared_spec.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/deploy/edits/reverted_edits.h"

const char *kept_edits_remedy(bool from_repository) {
  if (from_repository)
    return "change the file, or discard the edits with `orcactl repo sync --overwrite`";
  return "review them with `orcactl drift`, and change the file or discard them with `orcactl deploy --overwrite`";
}

static void find_kept(const Model__FieldOrigins *origins, const json_t *file, const json_t *cluster, json_t *kept) {
  AUTO_JSON json_t *file_fields = spec_fields(file);
  AUTO_JSON json_t *cluster_fields = spec_fields(cluster);
  AUTO_JSON json_t *changed = spec_fields_changed(cluster_fields, file_fields);

  json_each(name, changed) {
    const Model__FieldOrigin *origin = field_origin(origins, cluster_fields, json_as_text(name));
    if (origin && origin->edit && field_origin_replaced(origin, file_fields))
      json_object_set_new(kept, json_as_text(name), json_true());
  }
}

int kept_edits_apply(const struct api_cache *cache, const Model__ServiceSpec *spec, bool from_repository, json_t *kept, Model__ServiceSpec **ret,
                     struct err *err) {
  struct declared current = declared_of_same_kind(cache, spec);
  *ret = NULL;
  if (!current.spec || !field_origins_have_edits(current.origins))
    return 0;

  /* Keeping an edit that was rolled back would make every later deploy fail. */
  AUTO_JSON json_t *running = declared_json(current.fallback ? current.fallback : current.spec, current.service);
  AUTO_JSON json_t *cluster = reverted_edits_restore(cache, &current, running);
  AUTO_JSON json_t *file = allocated(spec_service_to_json(spec));
  find_kept(current.origins, file, cluster, kept);

  /* With a repository of its own, the service would be built and rolled out apart from the commit's other services. */
  if (from_repository) {
    json_object_del(kept, "build.repo");
    json_object_del(kept, "build.branch");
  }
  if (!json_object_size(kept))
    return 0;

  AUTO_JSON json_t *body = allocated(json_pack("{s:[o]}", spec->job ? "jobs" : "services", spec_fields_merge(file, cluster, kept)));
  AUTO(spec_set_free) struct spec_set merged = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_set_from_json(body, &merged, &faults) < 0) {
    const char *key = strchr(faults.list[0].path, '.');
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s: the file conflicts with edits in the web UI (%s: %s): %s", spec->project, spec->name,
                   key ? key + 1 : spec->name, faults.list[0].message, kept_edits_remedy(from_repository));
  }

  *ret = TAKE(merged.services[0]);
  return 0;
}
