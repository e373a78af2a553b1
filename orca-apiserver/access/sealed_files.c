#include "orca-apiserver/access/sealed_files.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/formats/seed_privacy.h"
#include "common/spec/rules/spec_files.h"
#include "orca-apiserver/state/feature_levels.h"

#define SEALED_MAX ((size_t)SPEC_FILE_MAX + 64)

bool sealed_files_are_supported(const struct api_cache *cache) {
  struct api_records masters = api_records(cache, API_MASTERS);

  /* A master that is down counts too. One without a version has never connected. */
  for (const Model__Master *master; (master = api_next(&masters));) {
    const Model__NodeStatus *status = api_cache_node_status(cache, master->name);
    if (status && status->version && status->feature_level < FEATURE_LEVEL_SAFE_DEPLOYS)
      return false;
  }
  return true;
}

static void add_sensitive_names(const Model__ServiceSpec *spec, json_t *hashes) {
  struct spec_file_list list;
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t i = 0; i < list.count; i++)
      if (spec_file_is_sensitive(PB_STR(list.files[i]->path)))
        json_object_set_new(hashes, PB_STR(list.files[i]->sha256), json_true());

  const Model__Mount *mount;
  for (size_t n = 0; (mount = spec_mount(spec, n)); n++) {
    if (!spec_file_is_sensitive(PB_STR(mount->source)) && !spec_file_is_sensitive(PB_STR(mount->target)))
      continue;
    for (size_t i = 0; i < mount->n_files; i++)
      json_object_set_new(hashes, PB_STR(mount->files[i]->sha256), json_true());
  }
}

json_t *sealed_files_select(const struct api_cache *cache, const struct spec_set *set) {
  json_t *selected = allocated(json_object());
  if (!set->file_count || !sealed_files_are_supported(cache))
    return selected;

  AUTO_JSON json_t *named = allocated(json_object());
  for (size_t i = 0; i < set->service_count; i++)
    add_sensitive_names(set->services[i], named);

  for (size_t i = 0; i < set->file_count; i++) {
    const struct spec_file *file = &set->files[i];
    if (file->len &&
        (json_object_get(named, file->sha256) || memmem(file->content, file->len, PEM_PRIVATE_KEY_MARKER, strlen(PEM_PRIVATE_KEY_MARKER))))
      json_object_set_new(selected, file->sha256, json_true());
  }
  return selected;
}

int sealed_files_prepare(const struct api_cache *cache, const struct keyring *ring, int64_t now_ms, struct storec_txn *txn, struct err *err) {
  const struct keyring_key *master = keyring_current(ring, secrets_current_key(cache, NULL), err);
  if (!master)
    return err_context(err, "encrypting mounted files");
  if (secrets_get(cache, SEALED_FILES_SCOPE, master->id, NULL))
    return 0;

  uint8_t bytes[CRYPTO_KEY_LEN];
  if (crypto_random(bytes, sizeof bytes, err) < 0)
    return -1;
  AUTO(buf_wipe) struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  buf_add(&key, bytes, sizeof bytes);
  crypto_wipe(bytes, sizeof bytes);

  return secrets_put_internal(cache, ring, SEALED_FILES_SCOPE, master->id, &key, now_ms, txn, err) < 0 ? -1 : 1;
}

static int open_key(const struct api_cache *cache, const struct keyring *ring, const char *name, struct buf *key, struct err *err) {
  if (secrets_open_internal(cache, ring, SEALED_FILES_SCOPE, name, key, err) < 0)
    return err_context(err, "the key for mounted files");
  return key->len == CRYPTO_KEY_LEN ? 0 : err_set(err, ERR_CORRUPT, "the key for mounted files is corrupt");
}

static Model__File plain_record(const struct spec_file *file) {
  Model__File record = MODEL__FILE__INIT;
  record.has_content = true;
  record.content = (ProtobufCBinaryData){.len = file->len, .data = file->content};
  return record;
}

bool sealed_files_has(const struct api_cache *cache, const struct spec_file *file, bool sealed) {
  char at[KEY_MAX];
  key_named(at, KEY_FILES, file->sha256);
  const struct api_object *stored = api_cache_object(cache, API_FILES, at);

  /* The cache has only the record's size, which encryption increases. */
  const Model__File plain = plain_record(file);
  return stored && (!sealed || stored->size > model__file__get_packed_size(&plain));
}

static int put_sealed(const struct api_cache *cache, const struct keyring *ring, const struct spec_file *file, const char *at, struct storec_txn *txn,
                      struct err *err) {
  Model__File record = MODEL__FILE__INIT;
  record.key_name = PB_BORROW(secrets_current_key(cache, NULL));
  AUTO(buf_wipe) struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  if (open_key(cache, ring, record.key_name, &key, err) < 0)
    return -1;

  AUTO_BUF struct buf sealed = BUF_INIT(SEALED_MAX);
  if (crypto_seal(key.data, file->sha256, strlen(file->sha256), file->content, file->len, &sealed, err) < 0)
    return -1;

  record.has_sealed = true;
  record.sealed = (ProtobufCBinaryData){.len = sealed.len, .data = sealed.data};
  storec_put_message(txn, at, &record.base, 0);
  return 0;
}

int sealed_files_put(const struct api_cache *cache, const struct keyring *ring, const struct spec_file *file, struct storec_txn *txn,
                     struct err *err) {
  char at[KEY_MAX];
  key_named(at, KEY_FILES, file->sha256);
  const struct api_object *stored = api_cache_object(cache, API_FILES, at);
  storec_if_mod_revision(txn, at, stored ? stored->mod : 0);

  if (sealed_files_has(cache, file, ring != NULL))
    return 0;
  if (ring)
    return put_sealed(cache, ring, file, at, txn, err);

  const Model__File record = plain_record(file);
  storec_put_message(txn, at, &record.base, 0);
  return 0;
}

int sealed_files_open(const struct api_cache *cache, const struct keyring *ring, const char *sha256, Model__File *record, struct err *err) {
  if (!record->has_sealed)
    return 0;

  AUTO(buf_wipe) struct buf key = BUF_INIT(SECRETS_VALUE_MAX);
  if (open_key(cache, ring, PB_STR(record->key_name), &key, err) < 0)
    return -1;
  AUTO(buf_wipe) struct buf plain = BUF_INIT(SEALED_MAX);
  if (crypto_open(key.data, sha256, strlen(sha256), record->sealed.data, record->sealed.len, &plain, err) < 0)
    return -1;

  free(record->content.data);
  record->content.data = buf_take(&plain, &record->content.len);
  record->has_content = true;
  record->has_sealed = false;
  free(TAKE(record->key_name));
  return 0;
}
