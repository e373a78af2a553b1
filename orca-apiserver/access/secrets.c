#include "orca-apiserver/access/secrets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/state/records.h"

#define SEAL_OVERHEAD 64

const char *secrets_current_key(const struct api_cache *cache, uint64_t *mod) {
  const Model__Secret *current = api_record_at(cache, API_SECRETS, KEY_SECRETS_CURRENT, mod);
  return current ? PB_STR(current->key_id) : "";
}

const Model__Secret *secrets_get(const struct api_cache *cache, const char *project, const char *name, uint64_t *mod) {
  char key[KEY_MAX];
  key_secret(key, project, name);
  return api_record_at(cache, API_SECRETS, key, mod);
}

const Model__Secret *secrets_find(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Secret *rehearsed = project_is_sandbox(project) ? secrets_get(cache, project, name, NULL) : NULL;
  if (rehearsed)
    return rehearsed;

  project = api_sandbox_origin(cache, project);
  const Model__Secret *own = *project ? secrets_get(cache, project, name, NULL) : NULL;
  const Model__Secret *global = own ? NULL : secrets_get(cache, "", name, NULL);
  return global && project_gets_global_secret(cache, project, name) ? global : own;
}

const Model__Secret *secrets_find_for_cluster(const struct api_cache *cache, const char *name) {
  const Model__Secret *own = secrets_get(cache, SECRETS_OF_CLUSTER, name, NULL);
  return own ? own : secrets_get(cache, "", name, NULL);
}

/* ---- sealing ---- */

/* Joins the parts, each with its NUL, which none contains. */
static size_t aad_of(const char *key_id, const Model__Secret *secret, char out[KEY_MAX]) {
  const char *parts[3] = {key_id, PB_STR(secret->project), PB_STR(secret->name)};
  size_t at = 0;
  for (size_t i = 0; i < 3; i++) {
    size_t len = strlen(parts[i]) + 1;
    if (len > KEY_MAX - at)
      return 0;
    memcpy(out + at, parts[i], len);
    at += len;
  }
  return at;
}

size_t secrets_cost(const char *project, const char *name, size_t value_len) {
  /* The keys of compare and put; both names, the key's id, actor and time, and encryption overhead in the value; protobuf overhead. */
  return value_len + 3 * (strlen(project) + strlen(name)) + 320;
}

size_t secrets_record_cost(const Model__Secret *secret) {
  size_t link = secret->link ? model__secret_link__get_packed_size(secret->link) : 0;
  return secrets_cost(PB_STR(secret->project), PB_STR(secret->name), secret->sealed.len) + link;
}

struct secrets_room secrets_room_used(const struct api_cache *cache) {
  struct secrets_room room = {0};
  struct api_records all = api_records(cache, API_SECRETS);
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    if (!*PB_STR(secret->name))
      continue;
    room.count++;
    room.bytes += secrets_record_cost(secret);
  }
  return room;
}

int secrets_room_check(const struct secrets_room *room, struct err *err) {
  if (room->count > SECRETS_COUNT_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u secrets has been reached", SECRETS_COUNT_MAX);
  if (room->bytes > SECRETS_BYTES_MAX)
    return err_set(err, ERR_TOO_LARGE, "the total size of all secrets exceeds the limit of %zu KiB", SECRETS_BYTES_MAX >> 10);
  return 0;
}

Model__Secret *secrets_new(const char *project, const char *name, const char *by) {
  Model__Secret *secret = pb_new(&model__secret__descriptor);
  secret->project = *project ? xstrdup(project) : NULL;
  secret->name = xstrdup(name);
  secret->updated_by = xstrdup(by);
  return secret;
}

int secrets_seal(const struct keyring_key *key, Model__Secret *secret, const void *value, size_t len, struct err *err) {
  char aad[KEY_MAX];
  size_t aad_len = aad_of(key->id, secret, aad);
  struct buf sealed = BUF_INIT(SECRETS_VALUE_MAX + SEAL_OVERHEAD);
  if (!aad_len)
    return err_set(err, ERR_MEMORY, "not enough memory for a secret");
  if (crypto_seal(key->key, aad, aad_len, value, len, &sealed, err) < 0) {
    buf_free(&sealed);
    return -1;
  }
  api_set_text(&secret->key_id, key->id);
  free(secret->sealed.data);
  secret->sealed.data = buf_take(&sealed, &secret->sealed.len);
  secret->has_sealed = 1;
  return 0;
}

int secrets_open(const struct keyring *ring, const Model__Secret *secret, struct buf *value, struct err *err) {
  char aad[KEY_MAX];
  const struct keyring_key *key = keyring_find(ring, PB_STR(secret->key_id));
  size_t aad_len = aad_of(PB_STR(secret->key_id), secret, aad);
  if (!key)
    return err_set(err, ERR_CORRUPT, "secret %s is encrypted with key %s, which is missing on this master", PB_STR(secret->name),
                   PB_STR(secret->key_id));
  if (!aad_len || crypto_open(key->key, aad, aad_len, secret->sealed.data, secret->sealed.len, value, err) < 0)
    return err_context(err, "secret %s", PB_STR(secret->name));
  return 0;
}

bool secrets_has_value(const struct keyring *ring, const Model__Secret *secret, const void *value, size_t len) {
  AUTO(buf_wipe) struct buf plain = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;
  return secrets_open(ring, secret, &plain, &err) == 0 && plain.len == len && crypto_equal(buf_str(&plain), value, len);
}

/* While master.key.next exists, a rotation that timed out may still be committed and would miss new values. Writing the record again makes that
 * rotation conflict. */
void secrets_require_current_key(struct storec_txn *txn, const struct keyring *ring, const struct keyring_key *key, uint64_t mod) {
  storec_if_mod_revision(txn, KEY_SECRETS_CURRENT, mod);
  if (mod && !ring->next.there)
    return;
  Model__Secret current = MODEL__SECRET__INIT;
  current.key_id = PB_BORROW(key->id);
  storec_put_message(txn, KEY_SECRETS_CURRENT, &current.base, 0);
}

void secrets_if_key_stays(const struct api_cache *cache, struct storec_txn *txn) {
  uint64_t mod;
  secrets_current_key(cache, &mod);
  storec_if_mod_revision(txn, KEY_SECRETS_CURRENT, mod);
}

/* ---- values of the apiserver itself ---- */

bool secrets_is_internal(const Model__Secret *secret) {
  return PB_STR(secret->project)[0] == '.';
}

void secrets_git_key_name(const char *project, char out[KEY_MAX]) {
  snprintf(out, KEY_MAX, "key%s%.63s", *project ? "." : "", project);
}

bool secrets_has_git_key(const struct api_cache *cache, const char *project) {
  char name[KEY_MAX];
  secrets_git_key_name(project, name);
  return secrets_get(cache, SECRETS_OF_GIT, name, NULL) != NULL;
}

/* Users decide how many of these exist, so they share the limits of other secrets. */
static int check_internal_room(const struct api_cache *cache, const char *scope, const char *name, size_t value_len, struct err *err) {
  if (strcmp(scope, SECRETS_OF_WEBHOOKS) != 0 && strcmp(scope, SECRETS_OF_REGISTRIES) != 0 && strcmp(scope, SECRETS_OF_USERS) != 0)
    return 0;

  struct secrets_room room = secrets_room_used(cache);
  room.count++;
  room.bytes += secrets_cost(scope, name, value_len);
  return secrets_room_check(&room, err);
}

int secrets_put_internal(const struct api_cache *cache, const struct keyring *ring, const char *scope, const char *name, const struct buf *value,
                         int64_t now_ms, struct storec_txn *txn, struct err *err) {
  uint64_t key_mod, mod;
  char at[KEY_MAX];
  const char *current = secrets_current_key(cache, &key_mod);
  const struct keyring_key *key = keyring_current(ring, current, err);
  if (!key)
    return -1;
  if (ring->rotating)
    return err_set(err, ERR_BUSY, "the key is being rotated: try again in a moment");
  const Model__Secret *old = secrets_get(cache, scope, name, &mod);
  if (!old && check_internal_room(cache, scope, name, value->len, err) < 0)
    return -1;

  Model__Secret *secret = secrets_new(scope, name, "apiserver");
  PB_SET(secret, version, old ? old->version + 1 : 1);
  PB_SET(secret, updated_ms, now_ms);
  int rc = secrets_seal(key, secret, value->data, value->len, err);
  if (rc == 0) {
    key_secret(at, scope, name);
    api_put_at(txn, at, mod, &secret->base);
    secrets_require_current_key(txn, ring, key, key_mod);
  }
  pb_free(secret);
  return rc;
}

void secrets_delete_internal(const char *scope, const char *name, struct storec_txn *txn) {
  char at[KEY_MAX];
  key_secret(at, scope, name);
  storec_delete(txn, at);
}

int secrets_open_internal(const struct api_cache *cache, const struct keyring *ring, const char *scope, const char *name, struct buf *value,
                          struct err *err) {
  const Model__Secret *secret = secrets_get(cache, scope, name, NULL);
  return secret ? secrets_open(ring, secret, value, err) : err_set(err, ERR_NOT_FOUND, "its secret is missing from the store");
}

/* ---- values of cluster.toml ---- */

struct resolving {
  const struct api_cache *cache;
  const struct keyring *ring;
  struct buf value;
  struct err *err;
};

static bool open_for_cluster(void *arg, const char *name, const uint8_t **value, size_t *len) {
  struct resolving *r = arg;
  const Model__Secret *secret = secrets_find_for_cluster(r->cache, name);
  if (!secret || secrets_open(r->ring, secret, &r->value, r->err) < 0)
    return false;
  *value = r->value.data;
  *len = r->value.len;
  return true;
}

int secrets_resolve(const struct api_cache *cache, const struct keyring *ring, const char *value, struct buf *to, struct err *err) {
  struct err secret = {0};
  struct resolving r = {.cache = cache, .ring = ring, .value = BUF_INIT(SECRETS_VALUE_MAX), .err = &secret};
  int rc = spec_resolve_secrets(value, open_for_cluster, &r, to, err);
  buf_wipe(&r.value);
  if (rc < 0 && secret.code != ERR_NONE)
    *err = secret;
  return rc;
}

char *secrets_fill_in(const struct api_cache *cache, const struct keyring *ring, const char *text, struct err *err) {
  struct buf out = BUF_INIT(SECRETS_VALUE_MAX);
  char *copy = secrets_resolve(cache, ring, text, &out, err) == 0 ? xstrdup(buf_str(&out)) : NULL;
  buf_wipe(&out);
  return copy;
}

void secrets_text_free(char *text) {
  if (!text)
    return;
  crypto_wipe(text, strlen(text));
  free(text);
}

/* ---- use by services ---- */

struct versions {
  const struct api_cache *cache;
  const char *project;
  Model__SecretVersion **list;
  size_t count, size;
};

static int add_version(void *arg, const char *name, bool file) {
  (void)file;
  struct versions *v = arg;
  for (size_t i = 0; i < v->count; i++)
    if (strcmp(v->list[i]->name, name) == 0)
      return 0;
  Model__SecretVersion *one = pb_new(&model__secret_version__descriptor);
  one->name = xstrdup(name);
  ARRAY_PUSH(v->list, v->count, v->size) = one;
  const Model__Secret *secret = secrets_find(v->cache, v->project, name);
  PB_SET(one, version, secret ? secret->version : 0);
  PB_SET(one, global, secret && !*PB_STR(secret->project));
  return 0;
}

void secrets_versions(const struct api_cache *cache, const Model__ServiceSpec *spec, Model__SecretVersion ***ret, size_t *ret_count) {
  struct versions v = {.cache = cache, .project = PB_STR(spec->project)};
  spec_secret_names(spec, add_version, &v);
  *ret = v.list;
  *ret_count = v.count;
}

void secrets_versions_free(Model__SecretVersion **list, size_t count) {
  for (size_t i = 0; i < count; i++)
    pb_free(list[i]);
  free(list);
}

static int require_secret(void *arg, const char *name, bool file) {
  (void)file;
  const struct versions *v = arg;
  return secrets_find(v->cache, v->project, name) ? 0 : -1;
}

bool secrets_any_missing(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  return spec && spec_secret_names(spec, require_secret, &(struct versions){.cache = cache, .project = PB_STR(spec->project)}) < 0;
}

bool secrets_are_newer(const struct api_cache *cache, const char *project, const Model__InstanceStatus *status) {
  for (size_t i = 0; i < status->n_secrets; i++) {
    const Model__SecretVersion *had = status->secrets[i];
    const Model__Secret *now = secrets_find(cache, project, PB_STR(had->name));
    bool is_global = now && !*PB_STR(now->project), was_global = PB_GET(had, global, 0);
    if (had->version && now && (now->version != had->version || is_global != was_global))
      return true;
  }
  return false;
}

bool secrets_is_waiting(const Model__InstanceStatus *status) {
  for (size_t i = 0; i < status->n_secrets; i++)
    if (!status->secrets[i]->version)
      return true;
  return false;
}

static int is_name(void *arg, const char *name, bool file) {
  (void)file;
  return strcmp(arg, name) == 0 ? -1 : 0;
}

bool secrets_uses(const Model__ServiceSpec *spec, const char *name) {
  return spec_secret_names(spec, is_name, (void *)(uintptr_t)name) < 0;
}

bool secrets_cluster_uses(const Model__ClusterSpec *cluster, const char *name) {
  return spec_cluster_secret_names(cluster, is_name, (void *)(uintptr_t)name) < 0;
}

uint64_t secrets_highest_seen(const struct api_cache *cache, const char *name) {
  uint64_t highest = 0;
  struct api_records all = api_records(cache, API_INSTANCE_STATUS);
  for (const Model__InstanceStatus *status; (status = api_next(&all));)
    for (size_t k = 0; k < status->n_secrets; k++)
      if (strcmp(PB_STR(status->secrets[k]->name), name) == 0 && status->secrets[k]->version > highest)
        highest = status->secrets[k]->version;
  return highest;
}
