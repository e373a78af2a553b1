#include "common/compose/generated.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/compose/values.h"
#include "common/crypto/crypto.h"

#define SMALL "abcdefghijklmnopqrstuvwxyz"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"
#define SYMBOLS "-_."
#define TOKEN_YEARS 100

static char one_of(const char *alphabet) {
  return alphabet[randombytes_uniform((uint32_t)strlen(alphabet))];
}

char *generated_value(enum generated_kind kind, size_t length) {
  static const char *const alphabets[] = {[GENERATED_LETTERS] = SMALL CAPITALS DIGITS,
                                          [GENERATED_SMALL_LETTERS] = SMALL DIGITS,
                                          [GENERATED_SYMBOLS] = SMALL CAPITALS DIGITS SYMBOLS,
                                          [GENERATED_HEX] = DIGITS "abcdef"};
  static const char *const kinds[] = {SMALL, CAPITALS, DIGITS, SYMBOLS};
  uint8_t bytes[GENERATED_MAX];
  length = length < GENERATED_MAX ? length : GENERATED_MAX;
  char *text = xcalloc(CRYPTO_BASE64_LEN(length) + 1, 1);
  if (kind == GENERATED_BASE64) {
    randombytes_buf(bytes, length);
    crypto_base64(bytes, length, text);
    return text;
  }
  /* Programs that have rules for passwords want one character of each kind. */
  size_t fixed = kind == GENERATED_SYMBOLS ? 4 : kind == GENERATED_LETTERS ? 3 : kind == GENERATED_SMALL_LETTERS;
  for (size_t i = 0; i < length; i++)
    text[i] = one_of(i < fixed ? kinds[i] : alphabets[kind]);
  return text;
}

static void add_base64url(struct buf *to, const void *data, size_t len) {
  size_t size = sodium_base64_ENCODED_LEN(len, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
  char *text = xmalloc(size);
  buf_add_str(to, sodium_bin2base64(text, size, data, len, sodium_base64_VARIANT_URLSAFE_NO_PADDING));
  free(text);
}

char *generated_token(const json_t *claims, const char *secret) {
  static const char header[] = "{\"alg\":\"HS256\",\"typ\":\"JWT\"}";
  struct buf token = BUF_INIT(SIZE_MAX / 2);
  char *payload = allocated(json_dumps(claims, JSON_COMPACT));
  uint8_t signature[32];
  add_base64url(&token, header, sizeof header - 1);
  buf_add_byte(&token, '.');
  add_base64url(&token, payload, strlen(payload));
  crypto_hmac_sha256(secret, strlen(secret), token.data, token.len, signature);
  buf_add_byte(&token, '.');
  add_base64url(&token, signature, sizeof signature);
  free(payload);
  return allocated(buf_take(&token, NULL));
}

/* ---- Coolify ---- */

static const struct rule {
  const char *word;
  enum generated_kind kind;
  size_t length;    /* unless the name has one */
  const char *role; /* of a token */
} rules[] = {
    {"PASSWORD_", GENERATED_LETTERS, 32, NULL},
    {"PASSWORDWITHSYMBOLS_", GENERATED_SYMBOLS, 32, NULL},
    {"BASE64_", GENERATED_LETTERS, 32, NULL},
    {"REALBASE64_", GENERATED_BASE64, 32, NULL},
    {"HEX_", GENERATED_HEX, 32, NULL},
    {"USER_", GENERATED_SMALL_LETTERS, 16, NULL},
    {"LOWERCASEUSER_", GENERATED_SMALL_LETTERS, 16, NULL},
    {"SUPABASEANON_", .role = "anon"},
    {"SUPABASESERVICE_", .role = "service_role"},
};

static const struct rule *rule_of(const char *name) {
  for (size_t i = 0; strncmp(name, "SERVICE_", 8) == 0 && i < sizeof rules / sizeof *rules; i++)
    if (strncmp(name + 8, rules[i].word, strlen(rules[i].word)) == 0)
      return &rules[i];
  return NULL;
}

bool coolify_generates(const char *name) {
  return rule_of(name);
}

bool coolify_signs(const char *name) {
  const struct rule *rule = rule_of(name);
  return rule && rule->role;
}

char *coolify_generate(const char *name, const char *token_secret) {
  const struct rule *rule = rule_of(name);
  if (rule->role) {
    json_int_t now = time(NULL);
    json_t *claims =
        json_pack("{s:s, s:s, s:I, s:I}", "role", rule->role, "iss", "supabase", "iat", now, "exp", now + (json_int_t)TOKEN_YEARS * 365 * 86400);
    char *token = generated_token(claims, token_secret);
    json_decref(claims);
    return token;
  }
  char *end;
  unsigned long length = strtoul(name + 8 + strlen(rule->word), &end, 10);
  return generated_value(rule->kind, *end == '_' && (length == 32 || length == 64 || length == 128) ? length : rule->length);
}

bool coolify_address_parse(const char *variable, struct coolify_address *ret) {
  *ret = (struct coolify_address){.is_url = strncmp(variable, "SERVICE_URL_", 12) == 0};
  const char *name = ret->is_url ? variable + 12 : strncmp(variable, "SERVICE_FQDN_", 13) == 0 ? variable + 13 : "", *last = strrchr(name, '_');
  size_t len = last && compose_integer(last + 1, 1, 65535, &ret->port) ? (size_t)(last - name) : strlen(name);
  if (!len || len >= sizeof ret->name)
    return false;
  memcpy(ret->name, name, len);
  return true;
}
