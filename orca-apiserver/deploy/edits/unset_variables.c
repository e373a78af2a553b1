#include "orca-apiserver/deploy/edits/unset_variables.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/edits/spec_fields.h"
#include "common/spec/import/secret_hints.h"
#include "common/string_match.h"

#define ENV "env."
#define SHOWN_VALUE_MAX 200u

/* Returns the field's PART in secret_hints.h. */
static const char *part_of(const char *field) {
  static const char *const parts[][2] = {{"command", "command"}, {"entrypoint", "command"}, {"image", "image"},     {"port", "ports"},
                                         {"node_port", "ports"}, {"extra_ports", "ports"},  {"volumes", "volumes"}, {"mounts", "other"},
                                         {"health", "other"},    {"readiness", "other"},    {"liveness", "other"}};
  if (starts_with(field, ENV))
    return field;

  for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
    if (starts_with(field, parts[i][0]))
      return parts[i][1];
  return "*";
}

static bool part_affects(const char *part, const char *field) {
  if (starts_with(field, "containers[")) /* a sidecar is a single field */
    return true;
  if (starts_with(field, "mounts[") && strcmp(part, "volumes") == 0)
    return true;
  return strcmp(part, part_of(field)) == 0;
}

/* Returns the set of unset variables that can affect the field. */
static json_t *variables_of(const json_t *hints, const char *service, const char *field) {
  json_t *variables = allocated(json_object());
  const char *key;
  json_t *unused;
  json_object_foreach(json_object_get(hints, "undefined"), key, unused) {
    AUTO_FREE char *words = xstrdup(key);
    char *variable = words;
    const char *user = strsep(&variable, " ");
    const char *part = strsep(&variable, " ");

    if (variable && (strcmp(user, service) == 0 || strcmp(user, "*") == 0) && part_affects(part, field))
      json_object_set_new(variables, variable, json_true());
  }
  if (json_object_size(variables) || !starts_with(field, ENV))
    return variables;

  /* Only these hints cover `environment: [NAME]` and env_file. */
  const json_t *entries = json_object_get(json_object_get(hints, "unset"), service);
  json_each(gap, json_object_get(json_object_get(entries, field + strlen(ENV)), "gaps")) {
    json_object_set_new(variables, json_text(gap, "secret"), json_true());
  }
  return variables;
}

static json_t *message_of(const char *field, const json_t *value, json_t *variables) {
  AUTO_FREE char *names = xstrdup("");
  const char *name;
  json_t *unused;
  json_object_foreach(variables, name, unused) {
    AUTO_FREE char *earlier = names;
    names = xasprintf("%s%s%s", earlier, *earlier ? ", " : "", name);
  }

  AUTO_FREE char *cause = xasprintf("with %s not set: check .env if this is not intended", names);
  if (!value)
    return json_sprintf("removes %s, %s", field, cause);
  if (json_is_string(value) && json_string_length(value) <= SHOWN_VALUE_MAX)
    return json_sprintf("changes %s to \"%s\", %s", field, json_string_value(value), cause);
  return json_sprintf("changes %s, %s", field, cause);
}

void unset_variables_report(const struct spec_set *set, const Model__ServiceSpec *spec, const struct field_change *change, json_t *messages) {
  AUTO_JSON json_t *hints = json_loads(json_text(json_object_get(set->initial_secrets, SECRET_HINTS), spec->project), 0, NULL);
  if (!hints)
    return;

  AUTO_JSON json_t *changed = spec_fields_changed(change->before, change->after);
  json_each(name, changed) {
    const char *field = json_as_text(name);
    if (!json_object_get(change->before, field) || strcmp(field, SPEC_FIELD_BUILT_IMAGE) == 0)
      continue;

    AUTO_JSON json_t *variables = variables_of(hints, spec->name, field);
    if (json_object_size(variables))
      json_array_append_new(messages, message_of(field, json_object_get(change->after, field), variables));
  }
}
