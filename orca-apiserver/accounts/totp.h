/* Time-based one-time passwords (RFC 6238) with the parameters that every authenticator app supports: HMAC-SHA-1, six digits and 30-second steps.
 * Threads: pure functions. */
#ifndef ORCA_APISERVER_TOTP_H
#define ORCA_APISERVER_TOTP_H

#include <stdbool.h>
#include <stdint.h>

#define TOTP_KEY_LEN 20
#define TOTP_STEP_MS 30000

/* Parses exactly 32 base32 characters (RFC 4648). */
bool totp_parse_key(const char *text, uint8_t out[TOTP_KEY_LEN]);
/* Returns the latest step, at most one away from now, that has this code; otherwise -1. Ignores spaces in the code. */
int64_t totp_match(const uint8_t key[TOTP_KEY_LEN], const char *code, int64_t now_ms);

#endif
