/* The OpenAPI document, and mistakes in schemas.yaml. */
#include "common/cleanup.h"
#include "common/yaml/yaml_read.h"
#include "orca-apiserver/rest/openapi.h"
#include "tests/unit/apiserver/world.h"

#define REFERENCE_PREFIX "#/components/schemas/"
#define KEYWORDS                                                                                                                                     \
  " $ref type enum format description contentEncoding properties required additionalProperties items anyOf oneOf minimum maximum minLength "         \
  "maxLength maxItems minProperties maxProperties "

struct check {
  const struct tree_node *schemas;
  struct buf faults;
};

static void fault(struct check *check, const struct tree_node *at, const char *problem, const char *word) {
  buf_printf(&check->faults, "%s:%u: %s: %s\n", at->file->name, at->line, problem, word ? word : "");
}

/* words: with a space before and after each. */
static bool is_one_of(const char *word, const char *words) {
  char spaced[80];
  snprintf(spaced, sizeof spaced, " %s ", word ? word : "");
  return strstr(words, spaced) != NULL;
}

static void check_keys(struct check *check, const struct tree_node *map, const char *keys) {
  if (map->type != TREE_MAP) {
    fault(check, map, "expected a map", tree_text(map));
    return;
  }

  tree_each(entry, map) {
    if (!is_one_of(entry->key, keys))
      fault(check, entry->value, "unknown key", entry->key);
  }
}

static bool has_schema(const struct check *check, const char *name) {
  return tree_get(check->schemas, name) || is_one_of(name, " ServiceSpec JobSpec ClusterSpec ");
}

static void check_reference(struct check *check, const struct tree_node *reference) {
  const char *text = tree_text(reference);
  size_t prefix = strlen(REFERENCE_PREFIX);
  if (!text || strncmp(text, REFERENCE_PREFIX, prefix) != 0 || !has_schema(check, text + prefix))
    fault(check, reference, "unknown schema", text);
}

static void check_type(struct check *check, const struct tree_node *schema, const struct tree_node *type) {
  if (!is_one_of(tree_text(type), " string integer number boolean array object null "))
    fault(check, type, "unknown type", type->type == TREE_NULL ? "null needs quotes" : tree_text(type));
  if (tree_is(type, "array") && !tree_get(schema, "items"))
    fault(check, type, "missing key", "items");
  if (tree_is(type, "object") && !tree_get(schema, "properties") && !tree_get(schema, "additionalProperties"))
    fault(check, type, "missing key", "properties");
}

static void check_schema(struct check *check, const struct tree_node *schema) {
  if (!schema || tree_is(schema, "true") || tree_is(schema, "false"))
    return;
  check_keys(check, schema, KEYWORDS);

  const struct tree_node *reference = tree_get(schema, "$ref");
  if (reference)
    check_reference(check, reference);

  const struct tree_node *type = tree_get(schema, "type");
  if (type && type->type != TREE_LIST)
    check_type(check, schema, type);
  tree_each(entry, type) check_type(check, schema, entry->value);

  const struct tree_node *properties = tree_get(schema, "properties");
  tree_each(entry, tree_get(schema, "required")) {
    const char *name = tree_text(entry->value);
    if (!name || !tree_get(properties, name))
      fault(check, entry->value, "required, but not a property", name);
  }

  tree_each(entry, properties) check_schema(check, entry->value);
  tree_each(entry, tree_get(schema, "anyOf")) check_schema(check, entry->value);
  tree_each(entry, tree_get(schema, "oneOf")) check_schema(check, entry->value);
  check_schema(check, tree_get(schema, "items"));
  check_schema(check, tree_get(schema, "additionalProperties"));
}

static void check_response(struct check *check, const struct tree_node *response) {
  check_keys(check, response, " description content ");

  tree_each(media, tree_get(response, "content")) {
    check_keys(check, media->value, " schema x-events ");
    check_schema(check, tree_get(media->value, "schema"));
    tree_each(event, tree_get(media->value, "x-events")) check_schema(check, event->value);
  }
}

static void assert_faults(const char *text, const char *expected) {
  static const struct tree_file file = {"schemas.yaml", "."};
  struct tree tree = {0};
  struct err err;
  const struct tree_node *documents = yaml_read_all(&tree, &file, text, strlen(text), &err);
  if (!documents) {
    fail_msg("%s", err.msg);
    return;
  }

  const struct tree_node *root = documents->entries[0].value;
  struct check check = {tree_get(root, "schemas"), BUF_INIT(1u << 20)};
  check_keys(&check, root, " shared schemas responses ");
  tree_each(entry, check.schemas) check_schema(&check, entry->value);

  tree_each(entry, tree_get(root, "responses")) {
    if (has_schema(&check, entry->key))
      fault(&check, entry->value, "also the name of a schema", entry->key);
    tree_each(status, entry->value) check_response(&check, status->value);
  }

  assert_string_equal(buf_str(&check.faults), expected);
  buf_free(&check.faults);
  tree_free(&tree);
}

static void the_schema_file_has_no_mistakes(void **state) {
  (void)state;
  assert_faults(api_schemas_text(), "");
}

static void mistakes_are_reported_with_their_line(void **state) {
  (void)state;
  assert_faults("schemas:\n"
                "  A: {tpye: string}\n"
                "  B: {type: [text, null]}\n"
                "  C: {type: array}\n"
                "  D: {required: [a], properties: {b: string}}\n"
                "responses:\n"
                "  A: {200: {content: {application/json: {schema: {$ref: E}}}}}\n",
                "schemas.yaml:2: unknown key: tpye\n"
                "schemas.yaml:3: unknown type: text\n"
                "schemas.yaml:3: unknown type: null needs quotes\n"
                "schemas.yaml:4: missing key: items\n"
                "schemas.yaml:5: required, but not a property: a\n"
                "schemas.yaml:5: expected a map: string\n"
                "schemas.yaml:7: also the name of a schema: A\n"
                "schemas.yaml:7: unknown schema: E\n");
}

static void the_document_has_every_route_and_its_schemas(void **state) {
  (void)state;
  AUTO_JSON json_t *document = api_openapi();
  assert_non_null(document);
  assert_string_equal(json_string_value(json_object_get(document, "openapi")), "3.1.0");
  const json_t *schemas = json_object_get(json_object_get(document, "components"), "schemas");

  for (size_t i = 0; i < api_route_count; i++) {
    const struct api_route *route = &api_routes[i];
    char method[8] = "";
    for (size_t n = 0; route->method[n]; n++)
      method[n] = (char)(route->method[n] | 0x20);

    const json_t *operation = json_object_get(json_object_get(json_object_get(document, "paths"), route->path), method);
    assert_non_null(operation);

    AUTO_FREE char *text = json_dumps(operation, JSON_COMPACT);
    for (const char *at = text; (at = strstr(at, REFERENCE_PREFIX)); at++) {
      char name[64];
      assert_int_equal(sscanf(at, REFERENCE_PREFIX "%63[^\"]", name), 1);
      if (!json_object_get(schemas, name))
        fail_msg("routes.c: %s %s refers to %s, which is not in schemas.yaml", route->method, route->path, name);
    }
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_schema_file_has_no_mistakes),
      cmocka_unit_test(mistakes_are_reported_with_their_line),
      cmocka_unit_test(the_document_has_every_route_and_its_schemas),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
