/* JSON Schema (2020-12) and the reference of docs/, both read off the table. */
#include "common/spec/spec.h"

#include <stdio.h>
#include <string.h>

#include "common/spec/spec_table.h"

/* ---- JSON Schema ---- */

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
  if (key->help)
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
    if (key->flags & SPEC_REQUIRED)
      json_array_append_new(required, json_string(key->name));
  }
  json_object_set_new(s, "type", json_string("object"));
  json_object_set_new(s, "description", json_string(table->help));
  json_object_set_new(s, "properties", properties);
  if (json_array_size(required))
    json_object_set(s, "required", required);
  json_decref(required);
  json_object_set_new(s, "additionalProperties", json_false());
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

/* ---- the reference ---- */

static const char *type_text(const struct spec_key *key) {
  switch (key->kind) {
  case SPEC_STRING:
    return "string";
  case SPEC_INTEGER:
    return key->choices ? "integer or word" : "integer";
  case SPEC_CPU:
    return "number";
  case SPEC_BOOL:
    return "true or false";
  case SPEC_DURATION:
    return "duration";
  case SPEC_SIZE:
    return "size";
  case SPEC_CHOICE:
    return "one of";
  case SPEC_STRINGS:
    return key->max ? "integers" : "strings";
  case SPEC_MAP:
    return key->max ? "table of limits" : "table of strings";
  case SPEC_TABLE:
    return "table";
  case SPEC_TABLES:
    return "tables";
  }
  return "";
}

static void print_range(const struct spec_key *key, struct buf *to) {
  char low[32], high[32];
  if (key->kind == SPEC_CHOICE) {
    for (const struct spec_choice *c = key->choices; c->text; c++)
      if (!c->alias)
        buf_printf(to, "%s `\"%s\"`%s", c == key->choices ? "" : ",", c->text, c->later ? " (not yet)" : "");
    return;
  }
  if (!key->max || key->kind == SPEC_MAP)
    return;
  spec_print_bound(key, key->min, low);
  spec_print_bound(key, key->max, high);
  buf_printf(to, ", %s to %s", low, high);
}

/* A bar would end the cell. */
static void print_cell(const char *text, struct buf *to) {
  for (; *text; text++)
    buf_printf(to, *text == '|' ? "\\%c" : "%c", *text);
}

/* Tables that several others have stand at the first. */
static bool is_printed(const struct spec_table *table, struct buf *to) {
  char heading[128];
  snprintf(heading, sizeof heading, "\n### `%s`\n", table->heading);
  return strstr(buf_str(to), heading);
}

/* A job's tables are those of a service, and stand there. */
static void print_keys(const struct spec_table *table, struct buf *to) {
  bool is_job = table == &spec_job_table;
  buf_printf(to, "\n### `%s`\n\n%s\n\n| key | type | default | |\n|---|---|---|---|\n", table->heading, table->help);
  for (size_t i = 0; i < table->count; i++) {
    const struct spec_key *key = &table->keys[i];
    if (key->flags & spec_without(table))
      continue;
    buf_printf(to, "| `%s` | %s", key->name, type_text(key));
    print_range(key, to);
    const char *d = key->otherwise;
    if (key->flags & SPEC_REQUIRED)
      buf_add_str(to, " | **required** | ");
    else if (!d)
      buf_add_str(to, " | | ");
    else if (*d == '(')
      buf_printf(to, " | %.*s | ", (int)strlen(d) - 2, d + 1);
    else
      buf_printf(to, " | `%s` | ", d);
    print_cell(key->help ? key->help : "", to);
    if (spec_reach_text(key->reaches))
      buf_printf(to, " *Reaches %s.*", spec_reach_text(key->reaches));
    buf_add_str(to, " |\n");
  }
  for (size_t i = 0; i < table->count && !is_job; i++)
    if (table->keys[i].table && !(table->keys[i].flags & (SPEC_SHORT | spec_without(table))) && !is_printed(table->keys[i].table, to))
      print_keys(table->keys[i].table, to);
}

static void print_file(const struct spec_table *file, struct buf *to) {
  buf_printf(to, "\n## %s\n\n%s\n", file->heading, file->help);
  for (size_t i = 0; i < file->count; i++)
    print_keys(file->keys[i].table, to);
}

int spec_reference_markdown(struct buf *to) {
  buf_add_str(
      to,
      "# Reference: service.toml, cluster.toml, node.toml\n\n"
      "Made by `make docs` from the table that the programs read by: change it there, not here. [examples/every-key](../../examples/every-key) "
      "has each supported key once, in files that the tests read.\n\n"
      "TOML 1.0, UTF-8. Every fault of a file is reported with its line and column; unknown keys are faults. "
      "Keys of Docker Compose that mean the same (`environment`, `restart = \"unless-stopped\"`) are read too; for the others the fault says what to "
      "write. "
      "Durations are written `\"500ms\"`, `\"30s\"`, `\"5m\"`, `\"1h30m\"`; sizes `\"512Mi\"`, `\"1.5Gi\"`, `\"512M\"` or as bytes. "
      "Keys marked *reaches* go beyond their project: [security.md](../cluster/security.md#what-a-spec-reaches) says who may use them.\n");
  print_file(&spec_service_file, to);
  print_file(&spec_cluster_file, to);
  print_file(&spec_node_file, to);
  return buf_failed(to) ? -1 : 0;
}
