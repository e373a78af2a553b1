#include "orca-apiserver/deploy/deploy_secrets.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/compose/generated.h"
#include "common/json.h"
#include "common/spec/engines/connection.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/import/secret_hints.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/secret_history.h"

#define MARKED_MAX 16u /* values of up to SECRETS_VALUE_MAX in one transaction */

struct search {
  const struct api_cache *cache;
  const struct keyring *ring;
  const struct spec_set *set;
  const char *project;
  json_t *changes;
};

bool deploy_secrets_has_value(const struct keyring *ring, const Model__Secret *secret, const json_t *value) {
  return secrets_has_value(ring, secret, json_string_value(value), json_string_length(value));
}

static int add_change(void *arg, const char *name, bool file) {
  struct search *s = arg;
  const Model__Secret *old = secrets_get(s->cache, s->project, name, NULL);
  json_t *value = json_object_get(json_object_get(s->set->secrets, s->project), name);
  (void)file;
  if (!value && !old)
    value = json_object_get(json_object_get(s->set->initial_secrets, s->project), name);
  if (!value || (old && deploy_secrets_has_value(s->ring, old, value)))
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

/* ---- notes ---- */

static void add_note_once(struct spec_set *set, const char *project, const char *key, const char *meaning, const char *advice) {
  json_each(note, set->notes) {
    if (strcmp(json_text(note, "key"), key) == 0)
      return;
  }

  if (!set->notes)
    set->notes = allocated(json_array());
  json_array_append_new(set->notes, json_pack("{s:s, s:s, s:s, s:s}", "project", project, "key", key, "meaning", meaning, "advice", advice));
}

static void add_note(struct spec_set *set, const char *project, const char *name, const char *meaning, const char *advice) {
  AUTO_FREE char *key = xasprintf("secret %s/%s", project, name);
  add_note_once(set, project, key, meaning, advice);
}

void deploy_secrets_note_databases(const struct api_cache *cache, struct spec_set *set, const char *project, const char *name) {
  struct api_records all = api_records_of_project(cache, API_SERVICES, project);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (!spec || !spec_uses_as_password(spec, name) || spec_uses_as_archive_passphrase(spec, name) ||
        !connection_password_is_stored(connection_engine(spec)))
      continue;

    AUTO_FREE char *key = xasprintf("database %s/%s, secret %s", project, service->name, name);
    AUTO_FREE char *advice = xasprintf("also change it in `orcactl db shell %s/%s`, or clients will fail to connect", project, service->name);
    add_note_once(set, project, key, "a deploy does not change the password stored in the database", advice);
  }
}

static void note_changed(struct spec_set *set, const char *project, const char *name) {
  add_note(set, project, name, "will be updated", "services in this deploy that use it will restart");
}

void deploy_secrets_note_renamed(struct spec_set *set, const char *project, const char *name, const char *deployed_name) {
  AUTO_FREE char *meaning = xasprintf("will be updated, replacing the secret %s", deployed_name);
  add_note(set, project, name, meaning, "use the new name with `orcactl secrets set`");
}

void deploy_secrets_note_kept(struct spec_set *set, const char *project, const char *name) {
  add_note(set, project, name, "the cluster's value is kept as a whole, including any URL around the password, because a variable is not set",
           "to change it, set the variable or run `orcactl secrets set`");
}

void deploy_secrets_keep_rotated(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set, json_t *kept) {
  AUTO_JSON json_t *changes = deploy_secrets_changes(cache, ring, set);
  const char *project, *name;
  json_t *values, *value;
  json_object_foreach(changes, project, values) {
    json_object_foreach(values, name, value) {
      if (!former_secret_retired(cache, ring, secrets_get(cache, project, name, NULL), json_string_value(value), json_string_length(value)))
        continue;

      json_object_del(json_object_get(set->secrets, project), name);
      json_array_append_new(kept, json_pack("{s:s, s:s, s:O}", "project", project, "name", name, "value", value));
      add_note(set, project, name, "ignoring the outdated value in your Compose, .env or secrets file, because the secret has been rotated",
               "update the file, or revert with `orcactl secrets set`");
    }
  }
}

void deploy_secrets_keep_foreign(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set, const char *actor) {
  AUTO_JSON json_t *changes = deploy_secrets_changes(cache, ring, set);
  const char *project, *name;
  json_t *values, *value;
  json_object_foreach(changes, project, values) {
    json_object_foreach(values, name, value) {
      const Model__Secret *secret = secrets_find(cache, project, name);
      bool is_global = secret && !*PB_STR(secret->project);
      if (!secret || (!is_global && !secret->rotated && strcmp(PB_STR(secret->updated_by), actor) == 0))
        continue;

      json_object_del(json_object_get(set->secrets, project), name);
      if (is_global) {
        json_object_del(json_object_get(set->initial_secrets, project), name);
        add_note(set, project, name, "ignoring the repository's value, because it would override a global secret for the whole project",
                 "to override it, run `orcactl secrets set` with -p");
        continue;
      }

      add_note(set, project, name, "ignoring the repository's value, because the secret was set outside the repository",
               "to change it, run `orcactl secrets set`");
    }
  }
}

static bool has_project(const struct spec_set *set, const char *project) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->project, project) == 0)
      return true;
  return false;
}

bool deploy_secrets_mark_deployed(const struct api_cache *cache, const struct keyring *ring, const struct spec_set *set, const json_t *kept,
                                  struct storec_txn *txn) {
  AUTO_JSON json_t *sent = allocated(json_deep_copy(kept));
  const char *project, *name;
  json_t *values, *value;
  json_object_foreach(set->secrets, project, values) {
    if (!has_project(set, project)) /* the caller may have no access to it */
      continue;

    json_object_foreach(values, name, value) {
      json_array_append_new(sent, json_pack("{s:s, s:s, s:O}", "project", project, "name", name, "value", value));
    }
  }

  size_t count = 0;
  json_each(one, sent) {
    const Model__Secret *secret = secrets_get(cache, json_text(one, "project"), json_text(one, "name"), NULL);
    value = json_object_get(one, "value");
    count += secret_history_mark_deployed(cache, ring, secret, json_as_text(value), json_string_length(value), txn);
    if (count == MARKED_MAX)
      break;
  }
  return count > 0;
}

struct review {
  const struct api_cache *cache;
  const struct keyring *ring;
  struct spec_set *set;
  const char *project;
};

static int review_secret(void *arg, const char *name, bool file) {
  struct review *r = arg;
  (void)file;
  const Model__Secret *stored = secrets_get(r->cache, r->project, name, NULL);
  if (!stored)
    return 0;

  const json_t *value = json_object_get(json_object_get(r->set->secrets, r->project), name);
  if (value) {
    if (deploy_secrets_has_value(r->ring, stored, value))
      return 0;

    note_changed(r->set, r->project, name);
    deploy_secrets_note_databases(r->cache, r->set, r->project, name);
    return 0;
  }

  const json_t *initial = json_object_get(json_object_get(r->set->initial_secrets, r->project), name);
  bool from_compose = json_object_get(json_object_get(r->set->initial_secrets, SECRET_HINTS), r->project) != NULL;
  if (from_compose && json_string_length(initial) && !coolify_generates(name) && !deploy_secrets_has_value(r->ring, stored, initial))
    deploy_secrets_note_kept(r->set, r->project, name);
  return 0;
}

static void review_value(void *arg, const struct spec_value *value) {
  spec_value_secrets(value, review_secret, arg);
}

void deploy_secrets_add_notes(const struct api_cache *cache, const struct keyring *ring, struct spec_set *set) {
  for (size_t i = 0; (set->secrets || set->initial_secrets) && i < set->service_count; i++)
    spec_walk(set->services[i], review_value, &(struct review){cache, ring, set, set->services[i]->project});
}
