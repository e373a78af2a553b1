#include "orca-apiserver/gateway/master_keys.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/key_seal.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/ids.h"
#include "common/tls/cert.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/gateway/certificate.h"
#include "orca-apiserver/rest/api.h"

static int seal(const char *public_key, const void *data, size_t len, ProtobufCBinaryData *ret, struct err *err) {
  uint8_t *sealed = xmalloc(len + KEY_SEAL_OVERHEAD);
  if (key_seal(public_key, data, len, sealed, err) < 0) {
    free(sealed);
    return -1;
  }
  free(ret->data);
  *ret = (ProtobufCBinaryData){len + KEY_SEAL_OVERHEAD, sealed};
  return 0;
}

static int seal_master_key(const struct keyring_key *key, Model__Master *to, struct err *err) {
  if (seal(PB_STR(to->gateway_key), key->key, sizeof key->key, &to->sealed_master_key, err) < 0)
    return -1;
  to->has_sealed_master_key = 1;
  api_set_text(&to->master_key_id, key->id);
  return 0;
}

int master_keys_seal(const struct api *api, Model__Master *to, struct err *err) {
  const struct keyring_key *key = keyring_current(&api->keyring, secrets_current_key(&api->cache, NULL), err);
  struct buf ca = BUF_INIT(TLS_PEM_MAX);
  int rc = key && api_read_key_file(api, "apiserver/ca.key", true, &ca, err) == 0 && seal_master_key(key, to, err) == 0 &&
                   seal(to->gateway_key, ca.data, ca.len, &to->sealed_ca_key, err) == 0
               ? 0
               : -1;
  to->has_sealed_ca_key = rc == 0;
  if (ca.data)
    crypto_wipe(ca.data, ca.len);
  buf_free(&ca);
  return rc;
}

int master_keys_rotate(const struct api *api, const struct keyring_key *key, struct storec_txn *txn, struct err *err) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&api->cache, API_MASTERS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Master *master = API_MSG(&all[i], Model__Master);
    if (strcmp(PB_STR(master->name), api->config->name) == 0 && !master->has_sealed_master_key)
      continue; /* so the state of a single master never contains the key */
    Model__Master *copy = (Model__Master *)(void *)pb_clone(&master->base);
    int rc = seal_master_key(key, copy, err);
    if (rc == 0) {
      storec_if_mod_revision(txn, all[i].key, ((const struct api_object *)all[i].value)->mod);
      storec_put_message(txn, all[i].key, &copy->base, 0);
    }
    pb_free(copy);
    if (rc < 0)
      return -1;
  }
  return 0;
}

int master_keys_renew(const struct api_cache *cache, const struct keyring *ring, Model__Master *master, struct err *err) {
  const struct keyring_key *key = keyring_find(ring, secrets_current_key(cache, NULL));
  return key && master->has_sealed_master_key && strcmp(PB_STR(master->master_key_id), key->id) != 0 ? seal_master_key(key, master, err) : 0;
}

void master_keys_set_gateway_key(const struct api *api, Model__Master *master, const char *key) {
  struct err err;
  if (strcmp(PB_STR(master->gateway_key), key) == 0)
    return;
  api_set_text(&master->gateway_key, key);
  if (master->has_sealed_master_key && master_keys_seal(api, master, &err) < 0) {
    log_warn("failed to encrypt the cluster keys for a master's new key", "master", PB_STR(master->name), "error", err.msg);
    api_set_text(&master->master_key_id, NULL);
  }
}

/* The caller wipes ret. */
static int open_master_key(const struct bus_key_pair *pair, const ProtobufCBinaryData *sealed, struct keyring_key *ret, struct err *err) {
  if (sealed->len != sizeof ret->key + KEY_SEAL_OVERHEAD)
    return err_set(err, ERR_CORRUPT, "the master key in this master's record has an invalid length");
  if (key_open(pair, sealed->data, sealed->len, ret->key, err) < 0)
    return -1;
  keyring_name_key(ret);
  return 0;
}

static int take_master_key(struct api *api, const struct bus_key_pair *pair, const ProtobufCBinaryData *sealed, struct err *err) {
  struct keyring_key key = {0};
  int rc = open_master_key(pair, sealed, &key, err);
  if (rc == 0)
    rc = keyring_take(&api->keyring, &key, secrets_current_key(&api->cache, NULL), err);
  crypto_wipe(&key, sizeof key);
  return rc;
}

static int take_ca_key(struct api *api, const struct bus_key_pair *pair, const ProtobufCBinaryData *sealed, struct err *err) {
  struct buf there = BUF_INIT(TLS_PEM_MAX);
  int rc = api_read_key_file(api, "apiserver/ca.key", true, &there, err);
  bool missing = rc < 0 && err->code == ERR_NOT_FOUND;
  if (there.data)
    crypto_wipe(there.data, there.len);
  buf_free(&there);
  if (!missing)
    return rc;
  size_t len = sealed->len - KEY_SEAL_OVERHEAD;
  uint8_t *pem = sealed->len > KEY_SEAL_OVERHEAD ? xmalloc(len) : NULL;
  if (!pem)
    return err_set(err, ERR_CORRUPT, "the CA's key in this master's record is empty");
  rc = key_open(pair, sealed->data, sealed->len, pem, err);
  if (rc == 0)
    rc = keyring_put_file(&api->keyring, "ca.key", pem, len, err);
  crypto_wipe(pem, len);
  free(pem);
  return rc;
}

int master_keys_take(struct api *api, struct err *err) {
  const Model__Master *own = api_record(&api->cache, API_MASTERS, api->config->name, NULL);
  struct bus_key_pair pair;
  if (!own || (!own->has_sealed_master_key && !own->has_sealed_ca_key))
    return 0;
  if (bus_key_load(api->config->key_dir, "apiserver", &pair, err) < 0)
    return -1;
  bool ours = strcmp(PB_STR(own->gateway_key), pair.public_key) == 0; /* not between the switch to a new key and the change of the record */
  int rc = ours && own->has_sealed_master_key ? take_master_key(api, &pair, &own->sealed_master_key, err) : 0;
  if (rc == 0 && ours && own->has_sealed_ca_key)
    rc = take_ca_key(api, &pair, &own->sealed_ca_key, err);
  crypto_wipe(&pair, sizeof pair);
  return rc;
}

int master_keys_drop_retired(struct api *api, struct err *err) {
  const Model__Master *own = api_record(&api->cache, API_MASTERS, api->config->name, NULL);
  const struct keyring_key *next = &api->keyring.next;
  struct keyring_key sealed = {0};
  struct bus_key_pair pair;
  if (!own || !own->has_sealed_master_key || !next->there || strcmp(next->id, secrets_current_key(&api->cache, NULL)) == 0)
    return 0;
  if (bus_key_load(api->config->key_dir, "apiserver", &pair, err) < 0)
    return -1;
  int rc = open_master_key(&pair, &own->sealed_master_key, &sealed, err);
  if (rc == 0 && strcmp(sealed.id, next->id) == 0)
    rc = keyring_drop_next(&api->keyring, err);
  crypto_wipe(&sealed, sizeof sealed);
  crypto_wipe(&pair, sizeof pair);
  return rc;
}
