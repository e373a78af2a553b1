#include "orca-apiserver/access/secret_history.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/repositories/repository_link.h"

#define STAGED_MS (INT64_C(3600) * 1000) /* builds and uploads may run between the secrets and their deploy */

/* ---- reading ---- */

static const Model__SecretUser *find_user(const Model__Secret *secret, const char *name, int64_t created_ms) {
  for (size_t i = 0; secret->link && i < secret->link->n_users; i++) {
    const Model__SecretUser *user = secret->link->users[i];
    if (user->created_ms == created_ms && strcmp(PB_STR(user->service), name) == 0)
      return user;
  }
  return NULL;
}

const Model__SecretUser *secret_history_user(const Model__Secret *secret, const Model__Service *service) {
  return find_user(secret, service->name, service->created_ms);
}

uint64_t secret_history_next_version(const Model__Secret *secret) {
  return (secret->highest_version > secret->version ? secret->highest_version : secret->version) + 1;
}

static const Model__Secret *previous_value(const struct api_cache *cache, const Model__Secret *secret, const Model__Secret *value) {
  if (!value->link->former)
    return project_gets_global_secret(cache, secret->project, secret->name) ? secrets_get(cache, "", secret->name, NULL) : NULL;

  const Model__Secret *former = former_secret_get(cache, secret, value->link->former);

  /* Links point to earlier store revisions. Anything else could form a cycle. */
  return former && former->link && former->link->former >= value->link->former ? NULL : former;
}

const Model__Secret *secret_history_at_stable(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                              uint64_t revision, uint64_t generation) {
  for (const Model__Secret *value = secret; value; value = previous_value(cache, secret, value)) {
    const Model__SecretUser *user = secret_history_user(value, service);
    if (!user || !user->has_stable_generation || user->stable_revision != revision || user->stable_generation != generation)
      return value;
  }
  return NULL;
}

const Model__Secret *secret_history_at_revision(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                                uint64_t revision) {
  for (const Model__Secret *value = secret; value; value = previous_value(cache, secret, value)) {
    const Model__SecretUser *user = secret_history_user(value, service);
    if (!user || user->revision == revision || revision > user->last_revision)
      return value;
    if (user->stable_revision == revision)
      return previous_value(cache, secret, value);
  }
  return NULL;
}

const Model__Secret *secret_history_before_job(const struct api_cache *cache, const Model__Secret *secret, const Model__Job *job) {
  const Model__SecretUser *user = find_user(secret, job->name, job->created_ms);
  return user && user->revision == job->revision ? previous_value(cache, secret, secret) : secret;
}

static bool has_reached_a_service(const struct api_cache *cache, const Model__Secret *secret) {
  struct api_records all = api_records_of_project(cache, API_INSTANCES, secret->project);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = instance->job ? NULL : api_cache_instance_status(cache, instance);
    for (size_t i = 0; status && i < status->n_secrets; i++) {
      const Model__SecretVersion *had = status->secrets[i];
      if (!had->global && had->version == secret->version && strcmp(PB_STR(had->name), secret->name) == 0)
        return true;
    }
  }
  return false;
}

bool secret_history_awaits_deploy(const Model__Secret *secret, int64_t now_ms) {
  return secret->link && secret->link->staged && now_ms - secret->updated_ms < STAGED_MS;
}

bool secret_history_is_staged(const struct api_cache *cache, const Model__Secret *secret, int64_t now_ms) {
  return secret_history_awaits_deploy(secret, now_ms) && !has_reached_a_service(cache, secret);
}

const Model__Secret *secret_history_for_instance(const struct api_cache *cache, const Model__Secret *secret, const Model__Instance *instance) {
  const Model__Service *service = api_cache_service(cache, PB_STR(instance->project), PB_STR(instance->service), NULL);
  if (!service || instance->job)
    return secret;

  const Model__Secret *value = secret_history_at_stable(cache, secret, service, instance->revision, instance->generation);
  return value ? value : secret;
}

bool secret_history_was_withdrawn(const struct api_cache *cache, const char *project, const char *name) {
  struct api_records all = api_records_of_project(cache, API_SECRETS, SECRETS_FORMER);
  for (const Model__Secret *former; (former = api_next(&all));) {
    struct former_owner owner;
    bool hid_global = former->link && !former->link->former && former_secret_owner(former, &owner);
    if (hid_global && strcmp(owner.project, project) == 0 && strcmp(owner.name, name) == 0)
      return true;
  }
  return false;
}

/* ---- writing ---- */

Model__SecretLink *secret_history_stage(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms) {
  if (!secrets_find(cache, project, name) || !masters_have_feature_level(cache, FEATURE_LEVEL_SAFE_DEPLOYS))
    return NULL;

  uint64_t former = 0;
  const Model__Secret *old = secrets_get(cache, project, name, &former);
  if (old && secret_history_awaits_deploy(old, now_ms) && !former_secret_is_in_use(cache, project, name, old->version))
    former = old->link->former;

  Model__SecretLink *link = pb_new(&model__secret_link__descriptor);
  PB_SET(link, former, former);
  PB_SET(link, staged, true);
  return link;
}

static Model__SecretUser *append_user(Model__SecretLink *link, const char *name, int64_t created_ms, uint64_t revision) {
  Model__SecretUser *user = pb_new(&model__secret_user__descriptor);
  user->service = xstrdup(name);
  PB_SET(user, created_ms, created_ms);
  PB_SET(user, revision, revision);

  link->users = xreallocarray(link->users, link->n_users + 1, sizeof(Model__SecretUser *));
  link->users[link->n_users++] = user;
  return user;
}

void secret_history_add_job(Model__SecretLink *link, const Model__Job *job) {
  append_user(link, job->name, job->created_ms, job->revision);
}

void secret_history_add_user(Model__SecretLink *link, const struct api_cache *cache, const Model__Service *service) {
  static const Model__Rollout none = MODEL__ROLLOUT__INIT;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout || !api_cache_service(cache, service->project, service->name, NULL))
    rollout = &none;

  Model__SecretUser *user = append_user(link, service->name, service->created_ms, service->revision);
  PB_SET(user, last_revision, service->last_revision);
  PB_SET(user, stable_revision, rollout->stable_revision);

  bool rolls = service->revision != rollout->stable_revision || service->generation != rollout->stable_generation;
  if (rolls && !service->stopped)
    PB_SET(user, stable_generation, rollout->stable_generation);
}

static uint64_t mod_of(const struct api_cache *cache, const Model__Secret *secret) {
  uint64_t mod;
  secrets_get(cache, secret->project, secret->name, &mod);
  return mod;
}

static void put_record(const struct api_cache *cache, const Model__Secret *secret, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_secret(key, secret->project, secret->name);
  api_put_at(txn, key, mod_of(cache, secret), &secret->base);
}

static Model__Secret *new_successor(const struct secret_edit *edit, const Model__Secret *secret, const Model__SecretLink *link) {
  Model__Secret *successor = secrets_new(secret->project, secret->name, edit->actor);
  PB_SET(successor, updated_ms, writer_now_ms(edit->writer));

  if (link) {
    successor->link = api_copy_or_new(link, &model__secret_link__descriptor);
    PB_SET(successor->link, former, mod_of(edit->writer->cache, secret));
  }
  return successor;
}

static const struct keyring_key *sealing_key(const struct secret_edit *edit, uint64_t *mod, struct err *err) {
  if (edit->ring->rotating) {
    err_set(err, ERR_BUSY, "the key is being rotated: try again in a moment");
    return NULL;
  }
  return keyring_current(edit->ring, secrets_current_key(edit->writer->cache, mod), err);
}

static int check_size(const char *name, const json_t *value, struct err *err) {
  if (json_string_length(value) > SECRETS_VALUE_MAX)
    return err_set(err, ERR_UNPROCESSABLE, "secret %s: the value exceeds %zu KiB", name, SECRETS_VALUE_MAX >> 10);
  return 0;
}

int secret_history_begin(const struct secret_edit *edit, struct err *err) {
  uint64_t mod;
  const struct keyring_key *key = sealing_key(edit, &mod, err);
  if (!key)
    return -1;

  secrets_require_current_key(edit->txn, edit->ring, key, mod);
  return 0;
}

int secret_history_create(const struct secret_edit *edit, const char *project, const char *name, const json_t *value, const Model__SecretLink *link,
                          struct err *err) {
  if (check_size(name, value, err) < 0)
    return -1;

  const struct keyring_key *key = sealing_key(edit, NULL, err);
  if (!key)
    return -1;

  AUTO_PB Model__Secret *secret = secrets_new(project, name, edit->actor);
  PB_SET(secret, version, secrets_highest_seen(edit->writer->cache, name) + 1);
  PB_SET(secret, rotated, false);
  PB_SET(secret, updated_ms, writer_now_ms(edit->writer));
  if (link)
    secret->link = api_copy_or_new(link, &model__secret_link__descriptor);
  if (secrets_seal(key, secret, (const void *)json_string_value(value), json_string_length(value), err) < 0)
    return -1;

  put_record(edit->writer->cache, secret, edit->txn);
  writer_service_event(edit->writer, edit->txn, edit->actor, "secret.set", project, "", "secret %s is at version %" PRIu64, name, secret->version);
  return 0;
}

int secret_history_remove(const struct secret_edit *edit, const Model__Secret *secret, struct err *err) {
  const struct api_cache *cache = edit->writer->cache;
  const struct keyring_key *key = sealing_key(edit, NULL, err);
  if (!key)
    return -1;
  if (former_secret_keep(cache, edit->ring, key, secret, mod_of(cache, secret), writer_now_ms(edit->writer), edit->txn, err) < 0)
    return -1;

  char at[KEY_MAX];
  key_secret(at, secret->project, secret->name);
  secrets_if_key_stays(cache, edit->txn);
  api_put_at(edit->txn, at, mod_of(cache, secret), NULL);
  writer_service_event(edit->writer, edit->txn, edit->actor, "secret.removed", secret->project, "", "secret %s was deleted", secret->name);
  return 0;
}

static int put_successor(const struct secret_edit *edit, const Model__Secret *secret, Model__Secret *successor, const void *value, size_t len,
                         struct err *err) {
  const struct api_cache *cache = edit->writer->cache;
  const struct keyring_key *key = sealing_key(edit, NULL, err);
  if (!key)
    return -1;
  if (secrets_seal(key, successor, value, len, err) < 0)
    return -1;
  if (former_secret_keep(cache, edit->ring, key, secret, mod_of(cache, secret), successor->updated_ms, edit->txn, err) < 0)
    return -1;

  secrets_if_key_stays(cache, edit->txn);
  put_record(cache, successor, edit->txn);
  writer_service_event(edit->writer, edit->txn, edit->actor, "secret.set", secret->project, "", "secret %s is %s version %" PRIu64, secret->name,
                       successor->has_highest_version ? "restored to" : "at", successor->version);
  return 0;
}

int secret_history_replace(const struct secret_edit *edit, const Model__Secret *secret, const json_t *value, bool rotated,
                           const Model__SecretLink *link, struct err *err) {
  if (check_size(secret->name, value, err) < 0)
    return -1;

  AUTO_PB Model__Secret *successor = new_successor(edit, secret, link);
  PB_SET(successor, version, secret_history_next_version(secret));
  PB_SET(successor, rotated, rotated);
  return put_successor(edit, secret, successor, json_string_value(value), json_string_length(value), err);
}

int secret_history_restore(const struct secret_edit *edit, const Model__Secret *secret, const Model__Secret *former, const Model__SecretLink *link,
                           struct err *err) {
  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  if (secrets_open(edit->ring, former, &value, err) < 0)
    return -1;

  /* With its former version, the instances that still run with this value are up to date. */
  AUTO_PB Model__Secret *successor = new_successor(edit, secret, link);
  PB_SET(successor, version, former->version);
  PB_SET(successor, rotated, former->rotated);
  PB_SET(successor, deployed, former->deployed);
  if (strcmp(PB_STR(former->updated_by), REPOSITORY_ACTOR) == 0) /* a push changes only the repository's own values */
    api_set_text(&successor->updated_by, REPOSITORY_ACTOR);
  PB_SET(successor, highest_version, secret_history_next_version(secret) - 1);

  if (link) {
    struct secrets_room room = secrets_room_used(edit->writer->cache);
    room.count++;
    room.bytes += former_secret_cost(former);
    if (secrets_room_check(&room, err) < 0)
      return -1;
  } else if (former->link && !former->link->staged) {
    successor->link = api_copy_or_new(former->link, &model__secret_link__descriptor);
  }
  if (put_successor(edit, secret, successor, buf_str(&value), value.len, err) < 0)
    return -1;

  if (!link) { /* the two values swap places, so this needs no room */
    char key[KEY_MAX];
    key_secret(key, SECRETS_FORMER, former->name);
    storec_delete(edit->txn, key);
  }
  return 0;
}

void secret_history_relink(const struct api_cache *cache, const Model__Secret *secret, Model__SecretLink *link, struct storec_txn *txn) {
  Model__Secret changed = *secret; /* shares its parts */
  changed.link = link;
  put_record(cache, &changed, txn);
}

void secret_history_confirm(const struct api_cache *cache, const Model__Secret *secret, struct storec_txn *txn) {
  Model__Secret changed = *secret; /* shares its parts */
  PB_SET(&changed, rotated, true);
  PB_SET(&changed, deployed, true);
  secret_history_relink(cache, &changed, NULL, txn);
}

bool secret_history_mark_deployed(const struct api_cache *cache, const struct keyring *ring, const Model__Secret *secret, const void *value,
                                  size_t len, struct storec_txn *txn) {
  if (!secret || !secret->rotated || ring->rotating)
    return false;

  const Model__Secret *record = secrets_has_value(ring, secret, value, len) ? secret : former_secret_retired(cache, ring, secret, value, len);
  if (!record || !record->rotated || record->deployed)
    return false;

  Model__Secret changed = *record; /* shares its parts */
  PB_SET(&changed, deployed, true);
  put_record(cache, &changed, txn);
  return true;
}
