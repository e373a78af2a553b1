#include "orca-apiserver/access/oidc.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/http/http.h"
#include "common/json.h"

void oidc_part(const char *login, enum oidc_part part, char out[OIDC_TEXT]) {
  uint8_t code[32], which = (uint8_t)part;
  crypto_hmac_sha256(login, strlen(login), &which, 1, code);
  crypto_hex(code, sizeof code, out);
}

static void add_parameter(struct buf *to, const char *name, const char *value) {
  char escaped[3072];
  buf_printf(to, "&%s=%s", name, http_escape(value, escaped, sizeof escaped) == 0 ? escaped : "");
}

/* A claim is a text or a list of texts. */
static bool has(const json_t *claim, const char *text) {
  size_t i;
  json_t *one;
  if (json_is_string(claim))
    return strcmp(json_string_value(claim), text) == 0;
  json_array_foreach(claim, i, one) if (json_is_string(one) && strcmp(json_string_value(one), text) == 0) return true;
  return false;
}

/* `groups` is no standard scope, and providers refuse a scope that they don't know. */
static void add_scopes(const Model__OidcSettings *settings, const json_t *provider, struct buf *to) {
  char escaped[3072];
  buf_add_str(to, "&scope=openid");
  if (!settings->n_scopes)
    buf_printf(to, "%%20profile%%20email%s", has(json_object_get(provider, "scopes_supported"), "groups") ? "%20groups" : "");
  for (size_t i = 0; i < settings->n_scopes; i++)
    if (strcmp(settings->scopes[i], "openid") != 0 && http_escape(settings->scopes[i], escaped, sizeof escaped) == 0)
      buf_printf(to, "%%20%s", escaped);
}

void oidc_login_url(const Model__OidcSettings *settings, const json_t *provider, const char *redirect_uri, const char *login, struct buf *to) {
  const char *endpoint = json_text(provider, "authorization_endpoint");
  char text[OIDC_TEXT], challenge[CRYPTO_BASE64_LEN(32) + 1];
  uint8_t hash[32];
  oidc_part(login, OIDC_VERIFIER, text);
  crypto_sha256(text, strlen(text), hash);
  crypto_base64(hash, sizeof hash, challenge);
  for (char *c = challenge; *c; c++)
    *c = *c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? 0 : *c; /* base64url, without padding */
  buf_printf(to, "%s%sresponse_type=code", endpoint, strchr(endpoint, '?') ? "&" : "?");
  add_scopes(settings, provider, to);
  add_parameter(to, "client_id", PB_STR(settings->client_id));
  add_parameter(to, "redirect_uri", redirect_uri);
  add_parameter(to, "code_challenge_method", "S256");
  add_parameter(to, "code_challenge", challenge);
  oidc_part(login, OIDC_STATE, text);
  add_parameter(to, "state", text);
  oidc_part(login, OIDC_NONCE, text);
  add_parameter(to, "nonce", text);
}

/* ---- claims ---- */

const char *oidc_groups_claim(const Model__OidcSettings *settings) {
  return *PB_STR(settings->claim) ? settings->claim : "groups";
}

static enum api_role role_of(const Model__OidcSettings *settings, const json_t *claims) {
  const json_t *groups = json_object_get(claims, oidc_groups_claim(settings));
  enum api_role best = API_ROLE_NONE;
  for (size_t i = 0; i < settings->n_groups; i++) {
    const char *group = PB_STR(settings->groups[i]->key);
    enum api_role role = api_role_from_text(PB_STR(settings->groups[i]->value));
    if (role > best && (strcmp(group, "*") == 0 || has(groups, group)))
      best = role;
  }
  return best;
}

static void make_account(const json_t *claims, char out[OIDC_TEXT]) {
  uint8_t hash[32];
  struct crypto_sha256 sha;
  crypto_sha256_start(&sha);
  crypto_sha256_add(&sha, json_text(claims, "iss"), strlen(json_text(claims, "iss")) + 1);
  crypto_sha256_add(&sha, json_text(claims, "sub"), strlen(json_text(claims, "sub")));
  crypto_sha256_end(&sha, hash);
  crypto_hex(hash, sizeof hash, out);
}

static void make_names(const json_t *claims, struct oidc_user *user) {
  char *out = user->name;
  const char *from = *json_text(claims, "preferred_username") ? json_text(claims, "preferred_username") : json_text(claims, "email");
  char hex[65];
  uint8_t hash[32];
  size_t len = 0;
  for (; *from && *from != '@' && len < 40; from++) {
    char c = *from >= 'A' && *from <= 'Z' ? (char)(*from | 32) : *from;
    bool plain = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
    if (plain || (len && out[len - 1] != '-'))
      out[len++] = plain ? c : '-';
  }
  if (len && out[len - 1] == '-')
    len--;
  crypto_sha256(json_text(claims, "sub"), strlen(json_text(claims, "sub")), hash);
  crypto_hex(hash, sizeof hash, hex);
  snprintf(user->long_name, sizeof user->long_name, "%.*s-%.20s", len ? (int)len : 3, len ? out : "sso", user->account);
  snprintf(out + len, sizeof user->name - len, "%s%.6s", len ? "-" : "sso-", hex);
}

int oidc_check(const Model__OidcSettings *settings, const json_t *claims, const char *login, int64_t now_ms, struct oidc_user *ret, struct err *err) {
  char nonce[OIDC_TEXT];
  oidc_part(login, OIDC_NONCE, nonce);
  json_int_t expires = json_integer_value(json_object_get(claims, "exp"));
  if (strcmp(json_text(claims, "iss"), PB_STR(settings->issuer)) != 0 || !has(json_object_get(claims, "aud"), PB_STR(settings->client_id)) ||
      !*json_text(claims, "sub"))
    return err_set(err, ERR_UNAUTHENTICATED, "the identity provider's response was not issued for this cluster");
  if (expires <= now_ms / 1000 ||
      !crypto_equal(nonce, *json_text(claims, "nonce") && strlen(json_text(claims, "nonce")) == strlen(nonce) ? json_text(claims, "nonce") : login,
                    strlen(nonce)))
    return err_set(err, ERR_UNAUTHENTICATED, "the identity provider's response does not match this login: log in again");
  ret->role = role_of(settings, claims);
  make_account(claims, ret->account);
  make_names(claims, ret);
  if (ret->role == API_ROLE_NONE)
    return err_set(err, ERR_DENIED, "%s is not a member of any group listed under [oidc] in cluster.toml", ret->name);
  return 0;
}
