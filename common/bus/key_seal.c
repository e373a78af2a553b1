#include "common/bus/key_seal.h"

#include <sodium.h>
#include <string.h>
#include <zmq.h> /* for Z85: czmq's zarmour_decode does not report invalid text, and leaves copies of a secret on the heap */

#include "common/crypto/crypto.h"

static_assert(KEY_SEAL_OVERHEAD == crypto_box_SEALBYTES, "what libsodium adds");

int key_seal(const char *public_key, const void *data, size_t len, uint8_t *out, struct err *err) {
  uint8_t key[32];
  if (strlen(public_key) != BUS_KEY_LEN || !zmq_z85_decode(key, public_key))
    return err_set(err, ERR_INVALID, "invalid public key: expected %d Z85 characters", BUS_KEY_LEN);
  return crypto_box_seal(out, data, len, key) == 0 ? 0 : err_set(err, ERR_INVALID, "cannot encrypt to this public key");
}

int key_open(const struct bus_key_pair *keys, const uint8_t *sealed, size_t len, void *out, struct err *err) {
  uint8_t public_key[32], secret_key[32];
  if (len < KEY_SEAL_OVERHEAD)
    return err_set(err, ERR_CORRUPT, "encrypted data is too short");
  bool ok = zmq_z85_decode(public_key, keys->public_key) && zmq_z85_decode(secret_key, keys->secret_key) &&
            crypto_box_seal_open(out, sealed, len, public_key, secret_key) == 0;
  crypto_wipe(secret_key, sizeof secret_key);
  return ok ? 0 : err_set(err, ERR_CORRUPT, "decryption failed: wrong key or corrupt data");
}
