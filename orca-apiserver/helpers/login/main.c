/* Speaks with a provider of OpenID Connect.
 *
 *   stdin    {"issuer"}, or {"issuer", "client_id", "client_secret", "redirect_uri", "code", "verifier", "claim"}
 *   stdout   {"authorization_endpoint", "scopes_supported"}, or {"claims"}; or {"error"}
 *
 * The ID token comes from the provider itself, over TLS: that stands for its signature (OpenID Connect Core 1.0, section 3.1.3.7, 6).
 * If it lacks the claim with the groups, the claims of the UserInfo endpoint are added. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/curl_setup.h"
#include "common/json.h"
#include "common/packages/version.h"

#define ANSWER_MAX ((size_t)1 << 20)
#define SECONDS_MAX 15L

static json_t *fail(const char *what, const char *why) {
  return json_pack("{s:o}", "error", json_sprintf("%s: %s", what, why));
}

static size_t on_data(char *data, size_t size, size_t count, void *arg) {
  return buf_add(arg, data, size * count) == 0 ? size * count : 0;
}

static bool is_local(const char *url) {
  if (strncmp(url, "http://127.0.0.1:", 17) != 0 && strncmp(url, "http://localhost:", 17) != 0)
    return false;
  const char *end = url + 17 + strspn(url + 17, "0123456789"); /* else it may be a user's name and password, before another host */
  return !*end || *end == '/';
}

/* Plain HTTP is for a provider on this machine. form: of a POST; NULL: a GET. A password without a user is a bearer token. */
static json_t *request(const char *url, const char *form, const char *user, const char *password) {
  struct buf body = BUF_INIT(ANSWER_MAX);
  char why[CURL_ERROR_SIZE];
  CURL *curl = allocated(curl_easy_init());
  json_t *answer = NULL;
  long status = 0;
  curl_setup(curl, url, is_local(url) ? "http" : "https", why);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, SECONDS_MAX);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body);
  if (form) {
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, form);
    curl_easy_setopt(curl, CURLOPT_USERNAME, user);
    curl_easy_setopt(curl, CURLOPT_PASSWORD, password);
  } else if (password) {
    curl_easy_setopt(curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    curl_easy_setopt(curl, CURLOPT_XOAUTH2_BEARER, password);
  }
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_cleanup(curl);
  json_t *json = rc == CURLE_OK ? json_loadb((const char *)buf_str(&body), body.len, 0, NULL) : NULL;
  if (rc != CURLE_OK)
    answer = fail(url, *why ? why : curl_easy_strerror(rc));
  else if (status != 200)
    answer = json_pack("{s:o}", "error",
                       json_sprintf("%s: status %ld, %s", url, status, *json_text(json, "error") ? json_text(json, "error") : "no reason"));
  else if (!json)
    answer = fail(url, "the response is not JSON");
  if (answer)
    json_decref(json);
  buf_free(&body);
  return answer ? answer : json;
}

static void add_field(CURL *curl, struct buf *form, const char *name, const char *value) {
  char *escaped = curl_easy_escape(curl, value, 0);
  buf_printf(form, "%s%s=%s", form->len ? "&" : "", name, escaped ? escaped : "");
  curl_free(escaped);
}

/* The second part of HEADER.CLAIMS.SIGNATURE, in base64url. */
static json_t *claims_of(const char *token) {
  const char *from = strchr(token, '.'), *end = from ? strchr(from + 1, '.') : NULL;
  struct buf text = BUF_INIT(ANSWER_MAX);
  size_t len;
  if (!end)
    return NULL;
  for (from++; from < end; from++)
    buf_add_byte(&text, *from == '-' ? '+' : *from == '_' ? '/' : (uint8_t)*from);
  while (text.len % 4)
    buf_add_byte(&text, '=');
  uint8_t *data = xmalloc(text.len + 1);
  json_t *claims = !buf_failed(&text) && crypto_from_base64(buf_str(&text), text.len, data, text.len, &len) == 0
                       ? json_loadb((const char *)data, len, 0, NULL)
                       : NULL;
  free(data);
  buf_free(&text);
  return claims;
}

/* Providers should decode name and password like a form (RFC 6749, section 2.3.1), and some don't: only what decoding would change is encoded. */
static char *credential(const char *text, const char *special) {
  char *out = xcalloc(strlen(text) + 1, 3), *at = out;
  for (; *text; text++)
    at += snprintf(at, 4, strchr(special, *text) ? "%%%02X" : "%c", *text);
  return out;
}

/* Returns the program's answer. Only claims about the person are taken: what makes the ID token valid must be its own. */
static json_t *with_user_info(json_t *claims, const char *groups, const char *endpoint, const char *token) {
  const char *const names[] = {groups, "preferred_username", "email"};
  json_t *info = request(endpoint, NULL, NULL, token);
  if (json_object_get(info, "error"))
    return info;
  bool same = strcmp(json_text(info, "sub"), json_text(claims, "sub")) == 0;
  for (size_t i = 0; same && i < sizeof names / sizeof *names; i++)
    if (!json_object_get(claims, names[i]) && json_object_get(info, names[i]))
      json_object_set(claims, names[i], json_object_get(info, names[i]));
  json_decref(info);
  return same ? json_pack("{s:O}", "claims", claims) : fail(endpoint, "the response is for a different user");
}

static json_t *ask_who(const json_t *input, const json_t *provider) {
  const char *endpoint = json_text(provider, "token_endpoint"), *user_info = json_text(provider, "userinfo_endpoint");
  struct buf form = BUF_INIT(ANSWER_MAX);
  CURL *curl = allocated(curl_easy_init());
  add_field(curl, &form, "grant_type", "authorization_code");
  add_field(curl, &form, "code", json_text(input, "code"));
  add_field(curl, &form, "redirect_uri", json_text(input, "redirect_uri"));
  add_field(curl, &form, "code_verifier", json_text(input, "verifier"));
  curl_easy_cleanup(curl);
  char *user = credential(json_text(input, "client_id"), "%+:"), *password = credential(json_text(input, "client_secret"), "%+");
  json_t *answer = request(endpoint, buf_str(&form), user, password), *claims = claims_of(json_text(answer, "id_token")), *result = NULL;
  const char *groups = json_text(input, "claim"), *token = json_text(answer, "access_token");
  if (json_object_get(answer, "error"))
    result = json_incref(answer);
  else if (!claims)
    result = fail(endpoint, "the response has no ID token");
  else if (!json_object_get(claims, groups) && *user_info && *token && !strpbrk(token, "\r\n"))
    result = with_user_info(claims, groups, user_info, token);
  else
    result = json_pack("{s:O}", "claims", claims);
  free(user);
  free(password);
  buf_free(&form);
  json_decref(claims);
  json_decref(answer);
  return result;
}

static json_t *answer(const json_t *input) {
  const char *issuer = json_text(input, "issuer");
  size_t len = strlen(issuer);
  char *url = xasprintf("%s%s.well-known/openid-configuration", issuer, len && issuer[len - 1] == '/' ? "" : "/");
  json_t *about = request(url, NULL, NULL, NULL), *result = NULL;
  if (json_object_get(about, "error"))
    result = json_incref(about);
  else if (strcmp(json_text(about, "issuer"), issuer) != 0)
    result = fail(url, "issuer mismatch: set `issuer` to the exact value that the provider reports");
  else if (*json_text(input, "code"))
    result = ask_who(input, about);
  else
    result = json_pack("{s:s, s:O*}", "authorization_endpoint", json_text(about, "authorization_endpoint"), "scopes_supported",
                       json_object_get(about, "scopes_supported"));
  json_decref(about);
  free(url);
  return result;
}

int main(int argc, char **argv) {
  if (version_print_if_requested("orca-login", argc, argv))
    return 0;

  json_t *input = json_loadf(stdin, 0, NULL), *result = NULL;
  if (json_is_object(input) && curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK)
    result = answer(input);
  json_decref(input);
  if (!result || json_dumpf(result, stdout, JSON_COMPACT) < 0 || fflush(stdout) != 0)
    return 1;
  json_decref(result);
  return 0;
}
