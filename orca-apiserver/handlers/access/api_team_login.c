/* POST /services/{name}/team-login: the web UI gets the URL that logs its browser in to a service with auth = "team". */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/rest/lookup.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/access/login_urls.h"
#include "orca-apiserver/team/team_policy.h"
#include "orca-apiserver/team/visitor_ticket.h"

static int check_request(struct api_request *r, const char *challenge, struct return_url *ret, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  uint64_t mod;
  const Model__Service *service = api_find_service_err(r, &mod, err);
  if (!service)
    return -1;

  api_audit_target(r, service->project, "%s/%s", service->project, service->name);
  if (strlen(challenge) != TEAM_CHALLENGE_LEN || strspn(challenge, "0123456789abcdef") != TEAM_CHALLENGE_LEN)
    return err_set(err, ERR_INVALID, "challenge: expected %d hex digits: open the service's URL again", TEAM_CHALLENGE_LEN);
  if (!return_url_parse(json_text(r->json, "url"), ret) || !return_url_is_of_service(cache, r->api->config, ret, service))
    return err_set(err, ERR_INVALID, "url: must have a domain of %s/%s and the proxy's port", service->project, service->name);
  if (!team_protects(cache, routed_spec(cache, service)))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s does not use the team login: open its URL directly", service->project, service->name);
  if (!r->who.session)
    return err_set(err, ERR_UNPROCESSABLE, "the team login requires a web UI session: open the service's URL in a browser");
  return 0;
}

void api_post_team_login(struct api_request *r) {
  const char *challenge = json_text(r->json, "challenge");
  struct return_url url = {0};
  struct err err;
  if (check_request(r, challenge, &url, &err) < 0) {
    api_fail(r, &err);
    return;
  }

  const struct ticket_issuer issuer = {&r->api->cache, &r->api->keyring, api_now_ms(r->api)};
  AUTO_FREE char *code = visitor_code_new(&issuer, &r->who, url.origin, url.path, challenge, &err);
  if (!code) {
    api_fail(r, &err);
    return;
  }

  AUTO_FREE char *callback = xasprintf("%s" TEAM_CALLBACK_PATH "?code=%.*s%s", url.origin, TEAM_SLOT_LEN, challenge, code);
  api_audit_record(r, 200, "ok");
  api_reply_one(r, "url", callback);
}
