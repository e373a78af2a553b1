#include "orca-apiserver/deploy/checks/missing_secrets.h"

#include <string.h>

#include "common/json.h"
#include "orca-apiserver/access/secrets.h"

struct search {
  const struct api_cache *cache;
  const struct spec_set *set;
  const char *project;
  json_t *names;
};

static int add_if_missing(void *arg, const char *name, bool file) {
  const struct search *s = arg;
  (void)file;
  if (json_object_get(json_object_get(s->set->secrets, s->project), name) ||
      json_object_get(json_object_get(s->set->initial_secrets, s->project), name) || secrets_find(s->cache, s->project, name))
    return 0;

  json_each(known, s->names) {
    if (strcmp(json_as_text(known), name) == 0)
      return 0;
  }
  return json_array_append_new(s->names, json_string(name));
}

static void visit(void *arg, const struct spec_value *value) {
  if (value->table->descriptor != &model__preview_rules__descriptor) /* only previews use those */
    spec_value_secrets(value, add_if_missing, arg);
}

void missing_secrets_add(const struct api_cache *cache, const struct spec_set *set, const Model__ServiceSpec *spec, json_t *names) {
  spec_walk(spec, visit, &(struct search){cache, set, spec->project, names});
}
