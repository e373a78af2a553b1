/* /session: the web page logs in with a token, and gets a cookie that stands for it. */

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
  api_audit_target(r, "", "session of the web page");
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
    api_audit_target(r, "", "session of the web page");
    api_write_start(r, build_end, answer_end, NULL, NULL);
  } else if (!r->api->synced) {
    api_fail_with(r, ERR_UNAVAILABLE, "not ready: %s", r->api->not_ready_reason);
  } else {
    api_audit_skip(r);
    reply_ended(r);
  }
}
