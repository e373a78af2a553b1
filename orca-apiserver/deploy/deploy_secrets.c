#include "orca-apiserver/deploy/deploy_secrets.h"

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/secrets.h"

struct search {
  const struct api_cache *cache;
  const struct keyring *ring;
  const struct spec_set *set;
  const char *project;
  json_t *changes;
};

static bool has_value(const struct keyring *ring, const Model__Secret *secret, const json_t *value) {
  struct buf old = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;
  bool same = secrets_open(ring, secret, &old, &err) == 0 && old.len == json_string_length(value) &&
              crypto_equal(buf_str(&old), json_string_value(value), old.len);
  buf_wipe(&old);
  return same;
}

static int add_change(void *arg, const char *name, bool file) {
  struct search *s = arg;
  const Model__Secret *old = secrets_get(s->cache, s->project, name, NULL);
  json_t *value = json_object_get(json_object_get(s->set->secrets, s->project), name);
  (void)file;
  if (!value && !old)
    value = json_object_get(json_object_get(s->set->initial_secrets, s->project), name);
  if (!value || (old && has_value(s->ring, old, value)))
    return 0;
  if (!json_object_get(s->changes, s->project))
    json_object_set_new(s->changes, s->project, json_object());
  return json_object_set(json_object_get(s->changes, s->project), name, value);
}

static void visit(void *arg, const struct spec_value *value) {
  spec_value_secrets(value, add_change, arg);
}

json_t *deploy_secrets_changes(const struct api_cache *cache, const struct keyring *ring, const struct spec_set *set) {
  struct search s = {.cache = cache, .ring = ring, .set = set, .changes = allocated(json_object())};
  for (size_t i = 0; (set->secrets || set->initial_secrets) && i < set->service_count; i++) {
    s.project = set->services[i]->project;
    spec_walk(set->services[i], visit, &s);
  }
  return s.changes;
}

static int stop_at_one(void *names, const char *name, bool file) {
  (void)file;
  return json_object_get(names, name) ? -1 : 0;
}

bool deploy_secrets_concern(const json_t *secrets, const Model__ServiceSpec *spec) {
  json_t *names = json_object_get(secrets, spec->project);
  return names && spec_secret_names(spec, stop_at_one, names) < 0;
}
