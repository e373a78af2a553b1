#include "orca-apiserver/accounts/login_limit.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/crypto/crypto.h"

/* The kind separates these keys from each other, and from those of API tokens in the same table. */
static void derive_key(const char *kind, const void *data, size_t len, uint8_t out[32]) {
  crypto_hmac_sha256(kind, strlen(kind), data, len, out);
}

static void charge(struct api_throttle *throttle, const uint8_t key[16], int64_t now_ms, struct login_attempt *attempt) {
  assert(attempt->count < 2);
  memcpy(attempt->charged[attempt->count++], key, 16);
  api_throttle_failed(throttle, key, now_ms);
}

int64_t login_limit_admit(struct api_throttle *throttle, const char *name, const uint8_t address[16], bool known_device, int64_t now_ms,
                          struct login_attempt *ret) {
  uint8_t device[32], client[32], user[32];
  derive_key("device", name, strlen(name), device);
  derive_key("address", address, 16, client);
  derive_key("user", name, strlen(name), user);

  *ret = (struct login_attempt){0};
  if (known_device && !api_throttle_wait(throttle, device, now_ms)) {
    charge(throttle, device, now_ms, ret);
    return 0;
  }

  int64_t until_forgiven = (int64_t)api_throttle_failures(throttle, client, now_ms) * API_THROTTLE_FORGIVE_MS;
  int64_t client_wait = api_throttle_wait(throttle, client, now_ms), user_wait = api_throttle_wait(throttle, user, now_ms);
  user_wait = MIN(user_wait, until_forgiven);
  if (client_wait || user_wait)
    return MAX(client_wait, user_wait);

  charge(throttle, client, now_ms, ret);
  charge(throttle, user, now_ms, ret);
  return 0;
}

void login_limit_refund(struct api_throttle *throttle, struct login_attempt *attempt) {
  while (attempt->count)
    api_throttle_refund(throttle, attempt->charged[--attempt->count]);
}
