/* Personal tokens, which `orcactl login` obtains through the browser.
 *
 * The CLI generates the token and sends only its hash. It receives a ticket with the payload HASH_DEVICE_ADDRESS, and a code. A user who presents
 * both in a browser session stores the hash as a personal token. Nothing is stored before that, and the browser never sees the token. */
#include <sodium.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "orca-apiserver/accounts/credentials.h"
#include "orca-apiserver/accounts/login_ticket.h"
#include "orca-apiserver/handlers/access/token_revocation.h"
#include "orca-apiserver/handlers/accounts/user_request.h"
#include "orca-apiserver/rest/routes.h"

#define HASH_DIGITS 64
#define DEVICE_MAX 20

static int create_ticket(struct api_request *r, char text[LOGIN_TICKET_MAX], char code[10], struct err *err) {
  static const struct body_field fields[] = {{"hash", JSON_STRING, true}, {"device", JSON_STRING, true}, {0}};
  if (body_fields_check(r->json, fields, err) < 0)
    return -1;

  const char *hash = json_text(r->json, "hash"), *device = json_text(r->json, "device");
  if (strspn(hash, "0123456789abcdef") != HASH_DIGITS || hash[HASH_DIGITS])
    return err_set(err, ERR_INVALID, "hash: must be the SHA-256 hash of a random token, in lowercase hexadecimal");
  if (!spec_name_valid(device))
    return err_set(err, ERR_INVALID, "device: must be 1 to 63 lowercase letters, digits and hyphens");

  const struct keyring_key *key = user_request_key(r->api, err);
  if (!key)
    return -1;

  struct login_ticket ticket = {.issued_ms = api_now_ms(r->api)};
  int address_len = (int)strcspn(r->from.text, " ");
  snprintf(ticket.payload, sizeof ticket.payload, "%.64s_%.*s_%.*s", hash, DEVICE_MAX, device, MIN(address_len, 45), r->from.text);
  login_ticket_sign(key, LOGIN_TICKET_CLI, &ticket, text);
  login_ticket_code(key, text, code);
  return 0;
}

void api_post_cli_login(struct api_request *r) {
  char ticket[LOGIN_TICKET_MAX], code[10], url[PAGE_ORIGIN_MAX];
  struct err err;
  if (create_ticket(r, ticket, code, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  page_public_url(r->api, url);
  api_audit_skip(r);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "ticket", ticket);
  api_json_str(&json, "code", code);
  api_json_str(&json, "url", url);
  api_json_u64(&json, "expires_in", LOGIN_TICKET_MS / 1000);
  api_reply_end(r);
}

/* This route is not throttled, so it must not confirm tokens from cluster.toml, which may be guessable. */
void api_get_cli_login(struct api_request *r) {
  const Model__Token *token = api_auth_token(&r->api->cache, &r->who);
  struct api_json json = api_reply_json(r, 200);
  api_json_bool(&json, "approved", token && token->owner);
  api_reply_end(r);
}

/* ---- approval ---- */

static const Model__Token *find_approver(struct user_request *u, struct err *err) {
  const Model__Token *token = api_auth_token(u->cache, &u->request->who);
  if (!token || !(token->user || token->account))
    err_set(err, ERR_DENIED, "a token cannot approve a login: log in with your user account or single sign-on");
  else if (token->user && !user_login_is_recent(&u->request->who, u->now_ms)) /* the new token outlives the session */
    err_set(err, ERR_DENIED, "approving requires a recent login: log in to the web UI again");
  else
    return token;
  return NULL;
}

static int read_ticket(const struct user_request *u, struct login_ticket *ret, struct err *err) {
  const char *text = json_text(u->body, "ticket");
  const struct keyring_key *key = user_request_key(u->request->api, err);
  if (!key)
    return -1;
  if (!login_ticket_verify(key, LOGIN_TICKET_CLI, text, u->now_ms, ret))
    return err_set(err, ERR_DENIED, "this login link is invalid or has expired: run `orcactl login` again");

  char code[10];
  login_ticket_code(key, text, code);
  if (!credential_code_matches(json_text(u->body, "code"), code))
    return err_set(err, ERR_DENIED, "wrong code: enter the code that `orcactl login` printed in your terminal");
  return 0;
}

static int check_new_token(const struct user_request *u, const Model__Token *user, const Model__Token *token, struct err *err) {
  size_t owned = 0;
  struct api_records all = api_records(u->cache, API_TOKENS);
  for (const Model__Token *other; (other = api_next(&all));) {
    if (other->hash.len == token->hash.len && crypto_equal(other->hash.data, token->hash.data, token->hash.len))
      return err_set(err, ERR_CONFLICT, "this login was already approved");
    owned += api_token_is_owned_by(other, user) && !api_token_is_over(other, u->now_ms);
  }

  if (owned >= USER_TOKENS_MAX)
    return err_set(err, ERR_CONFLICT, "you already have %d personal tokens: revoke one on your account page", USER_TOKENS_MAX);
  return api_token_check_new(u->cache, user, token, u->now_ms, err);
}

static int approve(struct user_request *u, Model__Token *user, struct storec_txn *txn, struct err *err) {
  struct login_ticket ticket;
  if (read_ticket(u, &ticket, err) < 0)
    return -1;

  uint8_t hash[HASH_DIGITS / 2];
  if (sodium_hex2bin(hash, sizeof hash, ticket.payload, HASH_DIGITS, NULL, NULL, NULL) < 0)
    return err_set(err, ERR_INTERNAL, "the login ticket has no token hash");

  const char *device = ticket.payload + HASH_DIGITS + 1;
  AUTO_FREE char *name = xasprintf("%.*s-%.*s-%.6s", USER_NAME_MAX, user->name, (int)strcspn(device, "_"), device, ticket.payload);
  Model__Token token = MODEL__TOKEN__INIT;
  token.id = token.name = name;
  token.created_by = user->name;
  PB_SET(&token, hash, ((ProtobufCBinaryData){.len = sizeof hash, .data = hash}));
  PB_SET(&token, created_ms, u->now_ms);
  api_token_set_owner(&token, user);
  if (check_new_token(u, user, &token, err) < 0)
    return -1;

  api_tokens_drop_expired(u->cache, u->now_ms, txn);
  api_put(txn, API_TOKENS, name, 0, &token.base);
  api_audit_target(u->request, api_token_only_project(user), "token %s", name);
  api_service_event(u->request->api, txn, u->request, "token.created", api_token_only_project(user), "", "token %s: personal token of %s", name,
                    user->name);
  return USER_CHANGED;
}

void api_post_account_token(struct api_request *r) {
  static const struct body_field fields[] = {{"ticket", JSON_STRING, true}, {"code", JSON_STRING, true}, {0}};
  static const struct user_request_ops ops = {fields, NULL, find_approver, approve};
  user_request_start(r, &ops);
}

/* ---- revocation ---- */

static int build_revocation(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct api_request *r = w->request;
  uint64_t mod;
  const Model__Token *user = user_of(&w->api->cache, &r->who), *token = api_token_by_name(&w->api->cache, r->param, &mod);
  if (!user || !token || !api_token_is_owned_by(token, user))
    return err_set(err, ERR_NOT_FOUND, "personal token not found: %s", r->param);

  return token_revoke(r, token, txn, err);
}

void api_delete_account_token(struct api_request *r) {
  api_write_start(r, build_revocation, api_answer_removed, NULL, NULL);
}
