#include "orca-apiserver/accounts/totp.h"

#include <endian.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <string.h>

#include "common/alloc.h"

#define DIGITS 6
#define MODULUS 1000000

bool totp_parse_key(const char *text, uint8_t out[TOTP_KEY_LEN]) {
  static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  size_t len = strspn(text, alphabet);
  if (len != TOTP_KEY_LEN * 8 / 5 || text[len])
    return false;

  uint32_t pending = 0, bits = 0;
  for (; *text; text++) {
    pending = (pending & 0xff) << 5 | (uint32_t)(strchr(alphabet, *text) - alphabet);
    bits += 5;
    if (bits >= 8) {
      bits -= 8;
      *out++ = (uint8_t)(pending >> bits);
    }
  }
  return true;
}

static bool parse_code(const char *text, uint32_t *ret) {
  uint32_t value = 0, digits = 0;
  for (; *text; text++) {
    if (*text == ' ')
      continue;
    if (*text < '0' || *text > '9' || ++digits > DIGITS)
      return false;
    value = value * 10 + (uint32_t)(*text - '0');
  }

  *ret = value;
  return digits == DIGITS;
}

/* RFC 4226, section 5.3. */
static uint32_t code_at(const uint8_t key[TOTP_KEY_LEN], int64_t step) {
  uint64_t counter = htobe64((uint64_t)step);
  uint8_t digest[SHA_DIGEST_LENGTH];
  const uint8_t *mac = allocated(HMAC(EVP_sha1(), key, TOTP_KEY_LEN, (const uint8_t *)&counter, sizeof counter, digest, NULL));

  uint32_t word;
  memcpy(&word, mac + (mac[sizeof digest - 1] & 0xf), sizeof word);
  return (be32toh(word) & 0x7fffffff) % MODULUS;
}

int64_t totp_match(const uint8_t key[TOTP_KEY_LEN], const char *code, int64_t now_ms) {
  uint32_t given;
  if (!parse_code(code, &given))
    return -1;

  int64_t now = now_ms / TOTP_STEP_MS, found = -1;
  for (int64_t step = now - 1; step <= now + 1; step++)
    if (code_at(key, step) == given)
      found = step;
  return found;
}
