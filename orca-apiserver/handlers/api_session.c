/* /session: the web page logs in with a token, and gets a cookie that stands for it. */

#include "orca-apiserver/access/session.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/page_session.h"
#include "orca-apiserver/rest/routes.h"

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
  if (session_make(&r->api->cache, &r->api->keyring, &r->who, api_now_ms(r->api) + SESSION_MS, text, &err) < 0) {
    api_fail(r, &err);
    return;
  }
  page_session_set_cookie(r, text, SESSION_MS / 1000);
  api_audit_target(r, "", "session of the web page");
  api_audit_record(r, 200, "ok");
  api_get_session(r);
}

void api_delete_session(struct api_request *r) {
  page_session_set_cookie(r, "", 0);
  api_audit_skip(r);
  struct api_json json = api_reply_json(r, 200);
  api_json_bool(&json, "ended", true);
  api_reply_end(r);
}
