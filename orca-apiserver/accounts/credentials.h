/* Rules for a user's password, TOTP codes, recovery codes and invitation. Functions that change a user need a copy that owns its fields.
 * Threads: pure functions, except for random numbers. */
#ifndef ORCA_APISERVER_CREDENTIALS_H
#define ORCA_APISERVER_CREDENTIALS_H

#include <jansson.h>

#include "common/err.h"
#include "orca-apiserver/accounts/totp.h"
#include "proto/model.pb-c.h"

#define PASSWORD_CHARACTERS_MIN 12
#define PASSWORD_BYTES_MAX 1024
#define RECOVERY_CODES 10
#define INVITATION_LEN 32

ProtobufCBinaryData credential_bytes(const void *data, size_t len); /* copies the data */
/* Whether a code or challenge from `issued_ms` is no newer than the last accepted one. */
bool credential_is_replayed(int64_t issued_ms, int64_t last_ms, int64_t now_ms);
/* Compares a typed code, ignoring case, spaces and hyphens. */
bool credential_code_matches(const char *typed, const char *code);

bool credentials_exist(const Model__User *user); /* a password or a passkey */
/* Checks that the user can still log in, with a second factor if one is required. */
int credentials_check_sufficient(const Model__User *user, struct err *err);

int password_check_new(const char *password, struct err *err);

enum password_step {
  PASSWORD_SUFFICES,
  PASSWORD_NEEDS_CODE,
  PASSWORD_NEEDS_TOTP_SETUP,
  PASSWORD_NEEDS_PASSKEY, /* the only second factor is a passkey, which a password alone must not replace */
};
enum password_step password_next_step(const Model__User *user);

/* The remaining delay after wrong TOTP codes. Only someone who knows the password can cause it. */
int64_t totp_wait_ms(const Model__User *user, int64_t now_ms);
/* Consumes a code, or counts the failure. Store the user in both cases. */
int totp_use(Model__User *user, const uint8_t key[TOTP_KEY_LEN], const char *code, int64_t now_ms, struct err *err);

/* Replaces all codes. Returns the new ones as a JSON array, or NULL. */
json_t *recovery_codes_renew(Model__User *user, struct err *err);
bool recovery_code_use(Model__User *user, const char *code);

int invitation_create(Model__User *user, int64_t expires_ms, char code[INVITATION_LEN + 1], struct err *err);
bool invitation_matches(const Model__User *user, const char *code, int64_t now_ms);
void invitation_clear(Model__User *user);

#endif
