/* /session: the web page logs in with a token, and gets a cookie that stands for it. A link does so once in the token's place. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/crypto/crypto.h"
#include "orca-apiserver/access/session.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/page_session.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/records.h"

void api_get_session(struct api_request *r) {
  const Model__Token *token = api_auth_token(&r->api->cache, &r->who);
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "name", r->who.name);
  api_json_str(&json, "role", api_role_text(r->who.role));
  api_json_array(&json, "projects");
  for (size_t i = 0; token && i < token->n_projects; i++)
    api_json_str(&json, NULL, token->projects[i]);
  api_json_array_end(&json);
  if (token && token->user)
    api_json_bool(&json, "user", true);
  if (token && token->owner)
    api_json_str(&json, "personal_token", token->name);
  api_reply_end(r);
}

void api_post_session(struct api_request *r) {
  char text[SESSION_TEXT_MAX];
  struct err err;
  /* A cookie only gets itself again: it must not outlive its login, or its Log out. */
  int64_t now = api_now_ms(r->api), expires_ms = r->who.session ? r->who.session : now + SESSION_MS;
  if (session_make(&r->api->cache, &r->api->keyring, &r->who, expires_ms, text, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  page_session_set_cookie(r, text, (expires_ms - now) / 1000);
  api_audit_target(r, "", "web UI session");
  api_audit_record(r, 200, "ok");
  api_get_session(r);
}

static int build_end(struct api_write *w, struct storec_txn *txn, struct err *err) {
  (void)err;
  const struct api_principal *who = &w->request->who;
  int64_t ended[SESSIONS_ENDED_MAX];
  uint64_t mod;
  const Model__Token *old = api_record(&w->api->cache, API_TOKENS, who->token_id, &mod);
  if (!old || session_has_ended(old, who->session))
    return 1;
  Model__Token token = *old;
  token.n_ended_sessions = session_end(old, who->session, ended);
  token.ended_sessions = ended;
  api_put(txn, API_TOKENS, who->token_id, mod, &token.base);
  return 0;
}

static void reply_ended(struct api_request *r) {
  page_session_set_cookie(r, "", 0);
  struct api_json json = api_reply_json(r, 200);
  api_json_bool(&json, "ended", true);
  api_reply_end(r);
}

static void answer_end(struct api_write *w) {
  reply_ended(w->request);
}

/* After a failure the browser keeps the cookie, with which it can try again. */
void api_delete_session(struct api_request *r) {
  if (r->who.session) {
    api_audit_target(r, "", "web UI session");
    api_write_start(r, build_end, answer_end, NULL, NULL);
  } else if (!r->api->synced) {
    api_fail_with(r, ERR_UNAVAILABLE, "not ready: %s", r->api->not_ready_reason);
  } else {
    api_audit_skip(r);
    reply_ended(r);
  }
}

/* ---- links ---- */

void api_post_session_link(struct api_request *r) {
  char code[SESSION_TEXT_MAX], url[PAGE_ORIGIN_MAX];
  struct err err;
  const Model__Token *token = api_auth_token(&r->api->cache, &r->who);
  int64_t now = api_now_ms(r->api), expires_ms = now + SESSION_LINK_MS;
  api_audit_target(r, "", "web UI login link");
  if (r->who.session) { /* the new login would outlive this one, and its Log out */
    api_fail_with(r, ERR_DENIED, "creating a login link requires an API token: run `orcactl web`");
    return;
  }
  if (session_link_make(&r->api->cache, &r->api->keyring, &r->who, now, code, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  page_public_url(r->api, url);
  api_audit_record(r, 200, "ok");
  struct api_json json = api_reply_json(r, 200);
  api_json_str(&json, "code", code);
  api_json_str(&json, "url", url);
  api_json_time(&json, "expires", token->expires_ms && token->expires_ms < expires_ms ? token->expires_ms : expires_ms);
  api_reply_end(r);
}

/* Of two masters that get the same code, the second one's transaction conflicts, and its next try finds the code used. */
static int build_use(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct api_principal who = {0};
  w->request->who = who;
  if (!session_link_check(&w->api->cache, &w->api->keyring, w->ctx, api_now_ms(w->api), &who))
    return err_set(err, ERR_UNAUTHENTICATED, "this link has expired or was already used: run `orcactl web` to get a new one");
  w->request->who = who;
  return build_end(w, txn, err);
}

static void answer_use(struct api_write *w) {
  struct api_request *r = w->request;
  char text[SESSION_TEXT_MAX];
  struct err err;
  r->who.session = 0;
  if (session_make(&w->api->cache, &w->api->keyring, &r->who, api_now_ms(w->api) + SESSION_MS, text, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  page_session_set_cookie(r, text, SESSION_MS / 1000);
  api_get_session(r);
}

static void free_code(void *code) {
  crypto_wipe(code, strlen(code));
  free(code);
}

/* The code is in a header, which pages of other hosts can't send and no log has. */
void api_post_session_by_link(struct api_request *r) {
  const char *code = api_request_header(r, "Orca-Link");
  api_audit_target(r, "", "web UI session");
  if (!code || strlen(code) >= SESSION_TEXT_MAX)
    api_fail_with(r, ERR_INVALID, "the Orca-Link header must contain a login link code");
  else if (!r->api->synced)
    api_fail_with(r, ERR_UNAVAILABLE, "not ready: %s", r->api->not_ready_reason);
  else
    api_write_start(r, build_use, answer_use, xstrdup(code), free_code);
}
