/* JSON Schema (2020-12), generated from the table of keys. Objects allow unknown keys, because responses contain specs and later versions
 * add keys. */
#include "common/spec/spec.h"

#include <stdio.h>
#include <string.h>

#include "common/spec/formats/spec_spelling.h"
#include "common/spec/spec_table.h"

static json_t *table_schema(const struct spec_table *table);

static json_t *of_type(const char *type) {
  return json_pack("{s:s}", "type", type);
}

static json_t *array_of(json_t *items) {
  return json_pack("{s:s, s:o}", "type", "array", "items", items);
}

static json_t *type_schema(const struct spec_key *key) {
  switch (key->kind) {
  case SPEC_STRING:
    return of_type("string");
  case SPEC_INTEGER:
    return key->choices ? json_pack("{s:[s,s]}", "type", "integer", "string") : of_type("integer");
  case SPEC_CPU:
    return of_type("number");
  case SPEC_BOOL:
    return of_type("boolean");
  case SPEC_DURATION:
    return json_pack("{s:s, s:s}", "type", "string", "pattern", "^([0-9]+(ms|s|m|h|d))+$");
  case SPEC_SIZE:
    return json_pack("{s:[s,s]}", "type", "string", "integer");
  case SPEC_CHOICE: {
    json_t *list = json_array();
    for (const struct spec_choice *c = key->choices; c->text; c++)
      if (!c->later)
        json_array_append_new(list, json_string(c->text));
    return json_pack("{s:o}", "enum", list);
  }
  case SPEC_STRINGS:
    return array_of(key->max ? json_pack("{s:s,s:I,s:I}", "type", "integer", "minimum", (json_int_t)key->min, "maximum", (json_int_t)key->max)
                             : of_type("string"));
  case SPEC_MAP:
    return json_pack("{s:s, s:o}", "type", "object", "additionalProperties",
                     key->max ? json_pack("{s:[s,s], s:{s:o, s:o}}", "type", "integer", "object", "properties", "soft", of_type("integer"), "hard",
                                          of_type("integer"))
                              : of_type("string"));
  case SPEC_TABLES: /* `read` takes each also as a string */
    return array_of(key->read ? json_pack("{s:[o,o]}", "anyOf", of_type("string"), table_schema(key->table)) : table_schema(key->table));
  case SPEC_TABLE:
    break;
  }
  return table_schema(key->table);
}

static json_t *key_schema(const struct spec_key *key) {
  json_t *s = type_schema(key);
  if (key->max && (key->kind == SPEC_INTEGER || key->kind == SPEC_CPU)) {
    double unit = key->kind == SPEC_CPU ? 1000 : 1;
    json_object_set_new(s, "minimum", key->kind == SPEC_CPU ? json_real((double)key->min / unit) : json_integer(key->min));
    json_object_set_new(s, "maximum", key->kind == SPEC_CPU ? json_real((double)key->max / unit) : json_integer(key->max));
  }
  if (key->otherwise && *key->otherwise != '(') {
    json_t *v = json_loads(key->otherwise, JSON_DECODE_ANY, NULL);
    if (v)
      json_object_set_new(s, "default", v);
  }
  if (key->unit_ms && key->preferred)
    json_object_set_new(s, "description", json_sprintf("%s In %s.", key->help, spec_unit_name(key)));
  else if (key->help)
    json_object_set_new(s, "description", json_string(key->help));
  return s;
}

static json_t *table_schema(const struct spec_table *table) {
  json_t *s = json_object(), *properties = json_object(), *required = json_array();
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    if (key->flags & spec_without(table))
      continue;
    json_object_set_new(properties, key->name, key_schema(key));
    if (key->preferred) {
      const struct spec_key preferred = spec_preferred_key(key, NULL); /* a client that fills in defaults must not set both */
      json_object_set_new(properties, preferred.name, key_schema(&preferred));
    }
    if (key->flags & SPEC_REQUIRED)
      json_array_append_new(required, json_string(key->name));
  }
  json_object_set_new(s, "type", json_string("object"));
  json_object_set_new(s, "description", json_string(table->help));
  json_object_set_new(s, "properties", properties);
  if (json_array_size(required))
    json_object_set(s, "required", required);
  json_decref(required);
  return s;
}

json_t *spec_json_schema_service(void) {
  return table_schema(&spec_service_table);
}

json_t *spec_json_schema_job(void) {
  return table_schema(&spec_job_table);
}

json_t *spec_json_schema_cluster(void) {
  return table_schema(&spec_cluster_file);
}
