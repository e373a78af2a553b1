#include "orca-apiserver/deploy/checks/dropped_secrets.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/secret_hints.h"
#include "orca-apiserver/state/records.h"

struct uses {
  const struct spec_value *value;
  json_t *secrets;   /* {"PART KEY LABEL SECRET": {secret, variable, part}} */
  json_t *variables; /* the set of labels */
};

static void uses_free(struct uses *uses) {
  json_decref(uses->secrets);
  json_decref(uses->variables);
}

/* The PART of secret_hints.h. The caller frees it. */
static char *part_of(const struct spec_value *value) {
  const ProtobufCMessageDescriptor *table = value->table->descriptor;
  if (table != &model__service_spec__descriptor && table != &model__sidecar__descriptor)
    return xstrdup("other");
  if (strcmp(value->key, "env") == 0)
    return xasprintf("env.%s", value->label);
  return xstrdup(strcmp(value->key, "command") == 0 || strcmp(value->key, "entrypoint") == 0 ? "command" : "other");
}

static int add_secret(void *arg, const char *name, bool file) {
  struct uses *uses = arg;
  (void)file;

  AUTO_FREE char *part = part_of(uses->value);
  AUTO_FREE char *use = xasprintf("%s %s %s %s", part, uses->value->key, uses->value->label, name);
  json_object_set_new(uses->secrets, use, json_pack("{s:s, s:s, s:s}", "secret", name, "part", part, "variable", uses->value->label));
  return 0;
}

static void add_value(void *arg, const struct spec_value *value) {
  struct uses *uses = arg;
  uses->value = value;
  json_object_set_new(uses->variables, value->label, json_true());
  spec_value_secrets(value, add_secret, uses);
}

static struct uses uses_of(const Model__ServiceSpec *spec) {
  struct uses uses = {.secrets = json_object(), .variables = json_object()};
  spec_walk(spec, add_value, &uses);
  return uses;
}

static bool is_undefined(const json_t *undefined, const char *service, const json_t *use) {
  AUTO_FREE char *exact = xasprintf("%s %s %s", service, json_text(use, "part"), json_text(use, "secret"));
  AUTO_FREE char *anywhere = xasprintf("%s * %s", service, json_text(use, "secret"));
  return json_object_get(undefined, exact) || json_object_get(undefined, anywhere);
}

static int check_service(const Model__ServiceSpec *deployed, const Model__ServiceSpec *sent, const json_t *undefined, struct err *err) {
  AUTO(uses_free) struct uses before = uses_of(deployed);
  AUTO(uses_free) struct uses after = uses_of(sent);

  const char *key;
  json_t *use;
  json_object_foreach(before.secrets, key, use) {
    const char *secret = json_text(use, "secret");
    bool was_removed = !json_object_get(after.variables, json_text(use, "variable"));
    if (was_removed || json_object_get(after.secrets, key))
      continue;
    if (!is_undefined(undefined, sent->name, use) && !is_undefined(undefined, "*", use))
      continue;

    return err_set(err, ERR_UNPROCESSABLE,
                   "%s/%s would lose the secret %s, because that variable is not set here: add it to .env, with an empty value if this is intended",
                   sent->project, sent->name, secret);
  }
  return 0;
}

int dropped_secrets_check(const struct api_cache *cache, const struct api_principal *who, const struct spec_set *set, struct err *err) {
  const char *project;
  json_t *text;
  json_object_foreach(json_object_get(set->initial_secrets, SECRET_HINTS), project, text) {
    AUTO_JSON json_t *hints = json_loads(json_as_text(text), 0, NULL);
    const json_t *undefined = json_object_get(hints, "undefined");
    if (!undefined || !api_auth_sees(cache, who, project))
      continue;

    for (size_t i = 0; i < set->service_count; i++) {
      const Model__ServiceSpec *sent = set->services[i];
      const Model__ServiceSpec *deployed = strcmp(sent->project, project) == 0 ? api_deployed_spec(cache, project, sent->name) : NULL;
      if (deployed && check_service(deployed, sent, undefined, err) < 0)
        return -1;
    }
  }
  return 0;
}
