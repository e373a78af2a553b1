#include "orca-apiserver/access/secret_history.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/former_secrets.h"

/* ---- reading ---- */

const Model__SecretUser *secret_history_user(const Model__Secret *secret, const Model__Service *service) {
  for (size_t i = 0; secret->link && i < secret->link->n_users; i++) {
    const Model__SecretUser *user = secret->link->users[i];
    if (user->created_ms == service->created_ms && strcmp(PB_STR(user->service), service->name) == 0)
      return user;
  }
  return NULL;
}

uint64_t secret_history_next_version(const Model__Secret *secret) {
  return (secret->highest_version > secret->version ? secret->highest_version : secret->version) + 1;
}

static const Model__Secret *previous_value(const struct api_cache *cache, const Model__Secret *secret, const Model__Secret *value) {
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

const Model__Secret *secret_history_for_instance(const struct api_cache *cache, const Model__Secret *secret, const Model__Instance *instance) {
  const Model__Service *service = api_cache_service(cache, PB_STR(instance->project), PB_STR(instance->service), NULL);
  if (!service || instance->job)
    return secret;

  const Model__Secret *value = secret_history_at_stable(cache, secret, service, instance->revision, instance->generation);
  return value ? value : secret;
}

/* ---- writing ---- */

void secret_history_add_user(Model__SecretLink *link, const struct api_cache *cache, const Model__Service *service) {
  static const Model__Rollout none = MODEL__ROLLOUT__INIT;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  if (!rollout || !api_cache_service(cache, service->project, service->name, NULL))
    rollout = &none;

  Model__SecretUser *user = pb_new(&model__secret_user__descriptor);
  user->service = xstrdup(service->name);
  PB_SET(user, created_ms, service->created_ms);
  PB_SET(user, revision, service->revision);
  PB_SET(user, last_revision, service->last_revision);
  PB_SET(user, stable_revision, rollout->stable_revision);

  bool rolls = service->revision != rollout->stable_revision || service->generation != rollout->stable_generation;
  if (rolls && !service->stopped)
    PB_SET(user, stable_generation, rollout->stable_generation);

  link->users = xreallocarray(link->users, link->n_users + 1, sizeof(Model__SecretUser *));
  link->users[link->n_users++] = user;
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
    return err_set(err, ERR_UNPROCESSABLE, "secret %s: a value has at most %zu KiB", name, SECRETS_VALUE_MAX >> 10);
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

int secret_history_create(const struct secret_edit *edit, const char *project, const char *name, const json_t *value, struct err *err) {
  if (check_size(name, value, err) < 0)
    return -1;

  const struct keyring_key *key = sealing_key(edit, NULL, err);
  if (!key)
    return -1;

  AUTO_PB Model__Secret *secret = secrets_new(project, name, edit->actor);
  PB_SET(secret, version, secrets_highest_seen(edit->writer->cache, name) + 1);
  PB_SET(secret, updated_ms, writer_now_ms(edit->writer));
  if (secrets_seal(key, secret, (const void *)json_string_value(value), json_string_length(value), err) < 0)
    return -1;

  put_record(edit->writer->cache, secret, edit->txn);
  writer_service_event(edit->writer, edit->txn, edit->actor, "secret.set", project, "", "secret %s is at version %" PRIu64, name, secret->version);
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
  if (former_secret_keep(edit->ring, key, secret, mod_of(cache, secret), successor->updated_ms, edit->txn, err) < 0)
    return -1;

  secrets_if_key_stays(cache, edit->txn);
  put_record(cache, successor, edit->txn);
  writer_service_event(edit->writer, edit->txn, edit->actor, "secret.set", secret->project, "", "secret %s is %s version %" PRIu64, secret->name,
                       successor->has_highest_version ? "restored to" : "at", successor->version);
  return 0;
}

int secret_history_replace(const struct secret_edit *edit, const Model__Secret *secret, const json_t *value, const Model__SecretLink *link,
                           struct err *err) {
  if (check_size(secret->name, value, err) < 0)
    return -1;

  AUTO_PB Model__Secret *successor = new_successor(edit, secret, link);
  PB_SET(successor, version, secret_history_next_version(secret));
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
  PB_SET(successor, highest_version, secret_history_next_version(secret) - 1);

  if (link) {
    struct secrets_room room = secrets_room_used(edit->writer->cache);
    room.count++;
    room.bytes += former_secret_cost(former);
    if (secrets_room_check(&room, err) < 0)
      return -1;
  } else if (former->link) {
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
