#include "common/spec/import/outline.h"

#include <string.h>

#include "common/alloc.h"
#include "common/compose/generated.h"
#include "common/json.h"
#include "common/spec/import/importer.h"

static const char *allow_missing(struct compose *c, const char *name, bool required, enum variable_state *state) {
  (void)c;
  (void)name;
  if (required)
    *state = VARIABLE_REQUIRED;
  return NULL;
}

static json_t *list_services(struct tree *tree, const struct tree_node *root, const struct import_project *project) {
  json_t *list = json_array();
  tree_each(e, tree_get(root, "services")) {
    const char *name = import_name(tree, e->key);
    json_each(spec, project->services) {
      if (tree_get(e->value, "off") || strcmp(json_text(spec, "name"), name) != 0)
        continue;
      const char *domain = json_text_or_null(spec, "domain");
      json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:I, s:s, s:b}", "key", e->key, "name", name, "image", json_text(spec, "image"), "port",
                                            json_int(spec, "port"), "domain",
                                            domain ? domain : json_as_text(json_array_get(json_object_get(spec, "domains"), 0)), "builds_folder",
                                            json_object_get(project->builds, name) != NULL));
    }
  }
  return list;
}

/* Coolify's variables get their values from the import. */
static json_t *list_unset(const struct compose *c) {
  json_t *list = json_array();
  struct coolify_address address;
  tree_each(e, c->unset) if (!coolify_generates(e->key) && !coolify_address_parse(e->key, &address)) {
    json_array_append_new(list, json_pack("{s:s, s:b, s:b}", "name", e->key, "required", *e->value->text != 0, "secret", secret_by_name(e->key)));
  }
  return list;
}

static json_t *list_secrets(const json_t *environment) {
  json_t *list = json_array(), *value;
  const char *name;
  json_object_foreach((json_t *)(uintptr_t)environment, name, value) {
    if (secret_by_value(name, json_as_text(value)))
      json_array_append_new(list, json_string(name));
  }
  return list;
}

json_t *import_outline(const struct compose_input *input, struct err *err) {
  struct compose_input lenient = *input;
  struct import_project project;
  lenient.lenient = true;
  if (import_compose(&lenient, &project, err) < 0)
    return NULL;
  struct tree tree = {0};
  struct compose c = {.tree = &tree, .input = &lenient, .notes = project.notes, .err = err, .missing = allow_missing};
  const struct tree_node *root = compose_load(&c);
  json_t *outline = root ? allocated(json_pack("{s:o, s:o, s:o}", "services", list_services(&tree, root, &project), "unset", list_unset(&c),
                                               "secrets", list_secrets(input->environment)))
                         : NULL;
  tree_free(&tree);
  import_project_free(&project);
  return outline;
}
