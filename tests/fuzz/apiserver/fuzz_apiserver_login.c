/* Anything as a login ticket, WebAuthn client data, TOTP key, code or password. Without the key, no ticket or challenge is valid. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/login_ticket.h"
#include "orca-apiserver/accounts/passkeys.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS INT64_C(1700000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  AUTO_FREE char *text = allocated(strndup((const char *)data, size));
  AUTO_FREE char *encoded = xmalloc(CRYPTO_BASE64_LEN(size) + 1);
  crypto_base64(data, size, encoded);

  const struct keyring_key key = {.key = {1}};
  const struct passkey_ceremony expected = {"webauthn.get", "https://orca.test", &key, NOW_MS};
  struct login_ticket ticket;
  struct err err;
  if (login_ticket_verify(&key, LOGIN_TICKET_CLI, text, NOW_MS, &ticket) ||
      passkey_check_client_data(&expected, encoded, &ticket.issued_ms, &err) == 0)
    abort();

  uint8_t totp_key[TOTP_KEY_LEN] = {0};
  if (totp_parse_key(text, totp_key) && strlen(text) != 32)
    abort();
  if (totp_match(totp_key, text, NOW_MS) >= 0 && text[strspn(text, "0123456789 ")])
    abort();
  if (password_check_new(text, &err) == 0 && strlen(text) < PASSWORD_CHARACTERS_MIN)
    abort();
  if (!credential_code_matches(text, text))
    abort();
  return 0;
}
