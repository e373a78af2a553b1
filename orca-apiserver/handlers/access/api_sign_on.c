/* /session/login and /session/callback: single sign-on for the web page. The program orca-login speaks with the provider. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "orca-apiserver/access/oidc.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/page_session.h"
#include "orca-apiserver/rest/program.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/records.h"

#define COOKIE "orca-login"
#define CREATOR "single sign-on"
#define AT_ONCE 8u /* anybody may ask */

struct sign_on {
  struct api_request *request;
  struct child child;
  bool returns;          /* the person comes back from the provider */
  char login[OIDC_TEXT]; /* the random number of this login */
  char redirect_uri[400];
  struct oidc_user user;
  uint8_t hash[32]; /* of the user's token */
};

static const Model__OidcSettings *settings_of(const struct api *api) {
  return api_settings(&api->cache)->oidc;
}

static void sign_on_free(void *arg) {
  struct sign_on *s = arg;
  api_request_unref(s->request);
  crypto_wipe(s, sizeof *s);
  free(s);
}

static void redirect(struct api_request *r, const char *to) {
  r->location = xstrdup(to);
  buf_add_str(&r->out, "See Location.\n");
  api_reply_text(r, 302, "text/plain; charset=utf-8");
}

/* ---- the person's token ---- */

static const Model__Token *token_of(const struct api_cache *cache, const char *account, uint64_t *mod) {
  struct api_records all = api_records(cache, API_TOKENS);
  const Model__Token *token;
  while ((token = api_next(&all)) && strcmp(PB_STR(token->account), account) != 0)
    ;
  *mod = token ? all.mod : 0;
  return token;
}

/* For a person without a token. One of single sign-on that names no account is replaced, and its sessions end: it may be another person's. */
static char *choose_name(const struct api_cache *cache, struct oidc_user *user, uint64_t *mod) {
  const Model__Token *other = api_token_by_name(cache, user->name, mod);
  if (!other || (!*PB_STR(other->account) && strcmp(PB_STR(other->created_by), CREATOR) == 0))
    return user->name;
  return api_token_by_name(cache, user->long_name, mod) ? NULL : user->long_name;
}

static int build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct sign_on *s = w->ctx;
  uint64_t mod;
  char role[16], by[] = CREATOR;
  const Model__Token *old = token_of(&w->api->cache, s->user.account, &mod);
  char *name = old ? old->name : choose_name(&w->api->cache, &s->user, &mod);
  int64_t now = api_now_ms(w->api);
  Model__Token token = MODEL__TOKEN__INIT;
  if (!name)
    return err_set(err, ERR_CONFLICT, "a token named %s already exists", s->user.long_name);
  api_audit_target(w->request, "", "session of %s", name);
  snprintf(role, sizeof role, "%s", api_role_text(s->user.role));
  if (old && old->hash.len == sizeof s->hash) /* sessions on other devices go on */
    memcpy(s->hash, old->hash.data, sizeof s->hash);
  else if (crypto_random(s->hash, sizeof s->hash, err) < 0)
    return -1;
  token.id = token.name = name;
  token.account = s->user.account;
  token.ended_sessions = old ? old->ended_sessions : NULL;
  token.n_ended_sessions = old ? old->n_ended_sessions : 0;
  token.role = role;
  token.created_by = by;
  token.has_hash = 1;
  token.hash = (ProtobufCBinaryData){.len = sizeof s->hash, .data = s->hash};
  PB_SET(&token, created_ms, old ? old->created_ms : now);
  PB_SET(&token, expires_ms, now + OIDC_TOKEN_MS);
  api_put(txn, API_TOKENS, name, mod, &token.base);
  if (!old)
    api_service_event(w->api, txn, w->request, "token.created", "", "", "token %s: %s for all projects, via single sign-on", name, role);
  return 0;
}

static void answer(struct api_write *w) {
  const struct sign_on *s = w->ctx;
  struct api_request *r = w->request;
  uint64_t mod;
  char text[SESSION_TEXT_MAX];
  struct err err;
  const Model__Token *token = token_of(&r->api->cache, s->user.account, &mod);
  r->who.session = 0; /* the request may have had the cookie of an earlier login */
  if (!token || !api_auth_principal(token, api_now_ms(r->api), &r->who) ||
      session_make(&r->api->cache, &r->api->keyring, &r->who, api_now_ms(r->api) + OIDC_TOKEN_MS, text, &err) < 0) {
    api_fail_with(r, ERR_UNAVAILABLE, "failed to create the session: log in again");
    return;
  }
  page_session_set_cookie(r, text, OIDC_TOKEN_MS / 1000);
  api_audit_record(r, 200, "ok");
  redirect(r, "/#signed-on"); /* the page can't see the cookie */
}

/* ---- the provider ---- */

static void come_back(struct sign_on *s, const json_t *claims) {
  struct api_request *r = s->request;
  struct err err;
  if (oidc_check(settings_of(r->api), claims, s->login, api_now_ms(r->api), &s->user, &err) < 0) {
    api_audit_target(r, "", "session of %s", s->user.name);
    api_fail(r, &err);
    sign_on_free(s);
    return;
  }
  api_audit_target(r, "", "session of %s", s->user.name);
  api_write_start(r, build, answer, s, sign_on_free);
}

static void go_there(struct sign_on *s, const json_t *provider) {
  struct api_request *r = s->request;
  struct buf url = BUF_INIT((size_t)16 << 10);
  oidc_login_url(settings_of(r->api), provider, s->redirect_uri, s->login, &url);
  page_cookie_set(r, COOKIE, s->login, OIDC_LOGIN_S, "Lax"); /* the provider's redirect must bring it back */
  redirect(r, buf_str(&url));
  buf_free(&url);
  sign_on_free(s);
}

static void on_ended(void *arg, const struct child_result *result) {
  struct sign_on *s = arg;
  struct api_request *r = s->request;
  r->api->sign_ons--;
  json_t *said = json_loadb(result->output, result->len, 0, NULL);
  const char *endpoint = json_string_value(json_object_get(said, "authorization_endpoint")), *why = json_string_value(json_object_get(said, "error"));
  if (settings_of(r->api) && s->returns && json_object_get(said, "claims")) {
    come_back(s, json_object_get(said, "claims"));
  } else if (settings_of(r->api) && !s->returns && endpoint) {
    go_there(s, said);
  } else {
    api_fail_with(r, ERR_UNAVAILABLE, "single sign-on failed: %.300s", why ? why : "the identity provider timed out");
    sign_on_free(s);
  }
  json_decref(said);
}

static int ask(struct sign_on *s, const char *code, struct err *err) {
  static const struct program program = {.name = "orca-login", .output_max = (size_t)1 << 20, .limit = 20 * NS_PER_SEC, .done = on_ended};
  struct api *api = s->request->api;
  const Model__OidcSettings *settings = settings_of(api);
  char verifier[OIDC_TEXT];
  char *secret = secrets_fill_in(&api->cache, &api->keyring, PB_STR(settings->client_secret), err);
  if (!secret)
    return -1;
  oidc_part(s->login, OIDC_VERIFIER, verifier);
  json_t *all = code ? json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "issuer", settings->issuer, "claim", oidc_groups_claim(settings), "client_id",
                                 settings->client_id, "client_secret", secret, "redirect_uri", s->redirect_uri, "code", code, "verifier", verifier)
                     : json_pack("{s:s}", "issuer", settings->issuer);
  secrets_text_free(secret);
  return program_start(&program, &s->child, api->loop, all, s, err);
}

/* The page's own address, as the browser has it. */
static int find_address(struct api_request *r, char out[400], struct err *err) {
  char origin[PAGE_ORIGIN_MAX];
  if (page_origin(r, origin, err) < 0)
    return -1;

  snprintf(out, 400, "%s/api/v1/session/callback", origin);
  return 0;
}

/* login: of a person who comes back; NULL: a new one. */
static void start(struct api_request *r, const char *login, const char *code) {
  struct sign_on *s = r->api->sign_ons < AT_ONCE ? xcalloc(1, sizeof *s) : NULL;
  struct err err;
  uint8_t number[32];
  if (!s) {
    api_fail_with(r, ERR_BUSY, "too many logins are in progress: try again in a moment");
    return;
  }
  s->request = api_request_ref(r);
  s->returns = login != NULL;
  int rc = crypto_random(number, sizeof number, &err);
  crypto_hex(number, sizeof number, s->login);
  if (login)
    memcpy(s->login, login, sizeof s->login);
  if (rc < 0 || find_address(r, s->redirect_uri, &err) < 0 || ask(s, code, &err) < 0) {
    api_fail(r, &err);
    sign_on_free(s);
    return;
  }
  r->api->sign_ons++;
}

static bool is_on(struct api_request *r) {
  if (!settings_of(r->api))
    api_fail_with(r, ERR_NOT_FOUND, "single sign-on is not configured: add [oidc] to cluster.toml");
  return settings_of(r->api);
}

void api_get_login(struct api_request *r) {
  if (is_on(r))
    start(r, NULL, NULL);
}

void api_get_callback(struct api_request *r) {
  size_t len = 0;
  const char *cookie = page_cookie(r, COOKIE, &len);
  const char *state = api_request_query(r, "state"), *code = api_request_query(r, "code"), *error = api_request_query(r, "error");
  char login[OIDC_TEXT] = "", expected[OIDC_TEXT];
  if (cookie && len == OIDC_TEXT - 1)
    memcpy(login, cookie, len);
  oidc_part(login, OIDC_STATE, expected);
  if (!is_on(r))
    return;
  if (error)
    api_fail_with(r, ERR_DENIED, "identity provider error: %.200s", error);
  else if (!*login || !state || !code || strlen(state) != strlen(expected) || !crypto_equal(state, expected, strlen(expected)))
    api_fail_with(r, ERR_UNAUTHENTICATED, "this login has expired or was started in another browser: log in again");
  else
    start(r, login, code);
}
