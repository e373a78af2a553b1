#include "orca-apiserver/controllers/repositories/preview_plan.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/import/secret_hints.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/previews/preview_body.h"
#include "orca-apiserver/state/repositories/repository_link.h"

struct sources {
  Model__ServiceSpec **list; /* ends with NULL */
  size_t count, size;
};

static void sources_fini(struct sources *sources) {
  for (size_t i = 0; i < sources->count; i++)
    pb_free(sources->list[i]);
  free(sources->list);
}

static void add_source(struct sources *sources, const Model__ServiceSpec *spec, bool from_repository) {
  Model__ServiceSpec *copy = api_copy_or_new(spec, &model__service_spec__descriptor);
  if (from_repository && copy->build && !copy->build->repo) /* it is built from the preview's commit */
    api_set_text(&copy->image, NULL);
  ARRAY_PUSH(sources->list, sources->count, sources->size) = copy;
}

static void add_production(const struct api_cache *cache, const Model__Preview *preview, json_t *own, struct sources *sources) {
  const Model__RepositoryLink *origin = repository_link_get(cache, preview->from, NULL);
  AUTO_FREE const Model__ServiceSpec **specs = preview_active_specs(cache, preview->from);

  for (size_t i = 0; specs[i]; i++) {
    const char *name = specs[i]->name;
    bool from_repository = repository_owns(origin, name);
    if (from_repository && preview->fork) {
      json_object_set_new(own, name, json_true());
      add_source(sources, specs[i], true);
    } else if (!from_repository && !json_object_get(own, name) && !api_deployed_spec(cache, preview->name, name)) {
      add_source(sources, specs[i], false);
    }
  }
}

/* A password in a Compose file becomes the secret SERVICE.NAME, for which NAME.preview also counts. */
static bool has_preview_value(const struct api_cache *cache, const char *project, const char *name) {
  const char *dot = strchr(name, '.');
  AUTO_FREE char *full = xasprintf("%s.preview", name);
  AUTO_FREE char *without_service = xasprintf("%s.preview", dot ? dot + 1 : name);
  return secrets_find(cache, project, full) || secrets_find(cache, project, without_service);
}

/* Returns {PREVIEW: VALUE} for {PROJECT: VALUE}. */
static json_t *for_preview(const json_t *by_project, const Model__Preview *preview) {
  return allocated(json_pack("{s:o*}", preview->name, json_deep_copy(json_object_get(by_project, preview->from))));
}

static void add_compose_parts(const struct api_cache *cache, const Model__Preview *preview, const struct spec_set *files, json_t *body) {
  if (!files->inactive)
    return;

  json_t *secrets = for_preview(files->secrets, preview), *initial = for_preview(files->initial_secrets, preview), *value;
  const char *name;
  json_object_foreach(json_object_get(files->secrets, preview->from), name, value) {
    if (has_preview_value(cache, preview->from, name))
      json_object_del(json_object_get(secrets, preview->name), name);
  }

  const json_t *hints = json_object_get(files->initial_secrets, SECRET_HINTS);
  if (hints)
    json_object_set_new(initial, SECRET_HINTS, for_preview(hints, preview));

  json_object_set_new(body, "secrets", secrets);
  json_object_set_new(body, "initial_secrets", initial);
  json_object_set_new(body, "inactive", for_preview(files->inactive, preview));
}

int preview_plan_make(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview, const struct spec_set *files,
                      Model__ServiceSpec *const *specs, json_t *own, struct spec_set *ret, struct err *err) {
  AUTO(sources_fini) struct sources sources = {0};
  for (size_t i = 0; i < files->service_count; i++)
    add_source(&sources, specs[i], true);
  add_production(cache, preview, own, &sources);
  ARRAY_PUSH(sources.list, sources.count, sources.size) = NULL;

  AUTO_JSON json_t *body = preview_body(cache, keyring, preview, (const Model__ServiceSpec *const *)sources.list, err);
  if (!body)
    return -1;

  AUTO_JSON json_t *contents = allocated(spec_set_to_json(&(struct spec_set){.files = files->files, .file_count = files->file_count}));
  json_object_set(body, "files", json_object_get(contents, "files"));
  add_compose_parts(cache, preview, files, body);

  AUTO(spec_faults_free) struct spec_faults faults = {0};
  if (spec_set_from_json(body, ret, &faults) < 0)
    return spec_faults_err(&faults, err);
  return 0;
}
