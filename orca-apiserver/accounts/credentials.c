#include "orca-apiserver/accounts/credentials.h"

#include <ctype.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"

#define HASH_LEN 32
#define DISTINCT_BYTES_MIN 5
#define CLOCK_ERROR_MS (INT64_C(30) * 60 * 1000)
#define FREE_CODE_FAILURES 5u
#define CODE_DOUBLINGS_MAX 7u /* 64 minutes */

ProtobufCBinaryData credential_bytes(const void *data, size_t len) {
  return (ProtobufCBinaryData){.len = len, .data = xmemdup(data, len)};
}

/* A last use far in the future came from a wrong clock, and must not lock the user out until then. */
bool credential_is_replayed(int64_t issued_ms, int64_t last_ms, int64_t now_ms) {
  return issued_ms <= last_ms && last_ms < now_ms + CLOCK_ERROR_MS;
}

static void hash_code(const char *code, uint8_t out[HASH_LEN]) {
  struct crypto_sha256 hash;
  crypto_sha256_start(&hash);
  for (; *code; code++) {
    uint8_t letter = (uint8_t)tolower((unsigned char)*code);
    if (letter != '-' && !isspace(letter))
      crypto_sha256_add(&hash, &letter, 1);
  }
  crypto_sha256_end(&hash, out);
}

static ProtobufCBinaryData stored_code(const char *code) {
  uint8_t hash[HASH_LEN];
  hash_code(code, hash);
  return credential_bytes(hash, sizeof hash);
}

static bool matches_stored(const char *code, ProtobufCBinaryData stored) {
  uint8_t hash[HASH_LEN];
  hash_code(code, hash);
  return stored.len == sizeof hash && crypto_equal(stored.data, hash, sizeof hash);
}

bool credential_code_matches(const char *typed, const char *code) {
  uint8_t hash[HASH_LEN];
  hash_code(code, hash);
  return matches_stored(typed, (ProtobufCBinaryData){.len = sizeof hash, .data = hash});
}

bool credentials_exist(const Model__User *user) {
  return user->password_hash || user->n_passkeys;
}

int credentials_check_sufficient(const Model__User *user, struct err *err) {
  if (!credentials_exist(user))
    return err_set(err, ERR_CONFLICT, "this is your only way to log in: add a passkey or password first");
  if (password_next_step(user) == PASSWORD_NEEDS_TOTP_SETUP)
    return err_set(err, ERR_CONFLICT, "your account requires a second factor: set up a passkey or an authenticator app");
  return 0;
}

/* ---- passwords ---- */

int password_check_new(const char *password, struct err *err) {
  if (strlen(password) > PASSWORD_BYTES_MAX)
    return err_set(err, ERR_INVALID, "the password must be at most %d bytes", PASSWORD_BYTES_MAX);

  size_t characters = 0, distinct = 0;
  for (const char *at = password; *at; at++) {
    characters += (*at & 0xc0) != 0x80;
    distinct += strchr(password, *at) == at;
  }

  if (characters < PASSWORD_CHARACTERS_MIN)
    return err_set(err, ERR_INVALID, "the password must have at least %d characters", PASSWORD_CHARACTERS_MIN);
  if (distinct < DISTINCT_BYTES_MIN)
    return err_set(err, ERR_INVALID, "the password is too repetitive: use a generated password or several random words");
  return 0;
}

enum password_step password_next_step(const Model__User *user) {
  if (user->totp)
    return PASSWORD_NEEDS_CODE;
  if (!user->require_second_factor)
    return PASSWORD_SUFFICES;
  return user->n_passkeys ? PASSWORD_NEEDS_PASSKEY : PASSWORD_NEEDS_TOTP_SETUP;
}

/* ---- TOTP ---- */

int64_t totp_wait_ms(const Model__User *user, int64_t now_ms) {
  if (user->code_failures < FREE_CODE_FAILURES || user->code_failed_ms > now_ms + CLOCK_ERROR_MS)
    return 0;

  int64_t delay_ms = (int64_t)TOTP_STEP_MS << MIN(user->code_failures - FREE_CODE_FAILURES, CODE_DOUBLINGS_MAX);
  return MAX(user->code_failed_ms + delay_ms - now_ms, 0);
}

int totp_use(Model__User *user, const uint8_t key[TOTP_KEY_LEN], const char *code, int64_t now_ms, struct err *err) {
  int64_t step = totp_match(key, code, now_ms);
  if (step < 0) {
    PB_SET(user, code_failures, user->code_failures + 1);
    PB_SET(user, code_failed_ms, now_ms);
    return err_set(err, ERR_DENIED, "wrong authentication code: enter the current one, and check the clocks of your device and the server");
  }
  if (credential_is_replayed(step * TOTP_STEP_MS, user->totp_step * TOTP_STEP_MS, now_ms))
    return err_set(err, ERR_DENIED, "this authentication code was already used: wait for the next one");

  PB_SET(user, totp_step, step);
  PB_SET(user, code_failures, 0);
  return 0;
}

/* ---- recovery codes ---- */

json_t *recovery_codes_renew(Model__User *user, struct err *err) {
  while (user->n_recovery_codes)
    free(user->recovery_codes[--user->n_recovery_codes].data);
  free(user->recovery_codes);
  user->recovery_codes = xcalloc(RECOVERY_CODES, sizeof *user->recovery_codes);

  AUTO_JSON json_t *codes = allocated(json_array());
  while (user->n_recovery_codes < RECOVERY_CODES) {
    char code[21]; /* 100 bits need neither a slow hash nor a rate limit */
    if (crypto_random_id(code, sizeof code - 1, err) < 0)
      return NULL;

    user->recovery_codes[user->n_recovery_codes++] = stored_code(code);
    json_array_append_new(codes, json_sprintf("%.5s-%.5s-%.5s-%.5s", code, code + 5, code + 10, code + 15));
  }
  return TAKE(codes);
}

bool recovery_code_use(Model__User *user, const char *code) {
  for (size_t i = 0; i < user->n_recovery_codes; i++) {
    if (!matches_stored(code, user->recovery_codes[i]))
      continue;

    free(user->recovery_codes[i].data);
    user->recovery_codes[i] = user->recovery_codes[--user->n_recovery_codes];
    return true;
  }
  return false;
}

/* ---- invitations ---- */

int invitation_create(Model__User *user, int64_t expires_ms, char code[INVITATION_LEN + 1], struct err *err) {
  if (crypto_random_id(code, INVITATION_LEN, err) < 0)
    return -1;

  invitation_clear(user);
  PB_SET(user, invitation_hash, stored_code(code));
  PB_SET(user, invitation_expires_ms, expires_ms);
  return 0;
}

bool invitation_matches(const Model__User *user, const char *code, int64_t now_ms) {
  return now_ms < user->invitation_expires_ms && matches_stored(code, user->invitation_hash);
}

void invitation_clear(Model__User *user) {
  free(user->invitation_hash.data);
  user->invitation_hash = (ProtobufCBinaryData){0};
  user->has_invitation_hash = false;
  PB_SET(user, invitation_expires_ms, 0);
}
