/* The codes, cookies and return URLs of the team login, and how deploys store it. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/login_urls.h"
#include "orca-apiserver/team/visitor_ticket.h"
#include "tests/unit/apiserver/world.h"

#define ORIGIN "https://wiki.test"
#define SESSION_END (T0 + 3600000)

static int setup(void **state) {
  struct world *w = world_new();
  w->api.keyring.master = (struct keyring_key){.there = true, .id = "first", .key = {1}};
  put_token(w, "ann", "secret", "deployer", "shop", 0);
  *state = w;
  return 0;
}

static char *new_code(struct world *w, const char *path) {
  struct api_principal who = {.session = SESSION_END};
  assert_true(api_auth_check(&w->api.cache, "Bearer secret", T0, &who));

  uint8_t hash[32];
  char challenge[TEAM_CHALLENGE_LEN + 1];
  struct err err;
  crypto_sha256("verifier", 8, hash);
  crypto_hex(hash, sizeof hash, challenge);
  char *code = visitor_code_new(&(struct ticket_issuer){&w->api.cache, &w->api.keyring, T0}, &who, ORIGIN, path, challenge, &err);
  assert_non_null(code);
  return code;
}

static Node__Visitor *check(struct world *w, Node__CheckVisitor question, int64_t now_ms) {
  struct err err;
  Node__Visitor *visitor = visitor_check(&(struct ticket_issuer){&w->api.cache, &w->api.keyring, now_ms}, &question, &err);
  assert_non_null(visitor);
  return visitor;
}

static char *redeem(struct world *w, char *code, const char *origin, const char *verifier, int64_t now_ms) {
  AUTO_PB Node__Visitor *visitor = check(w, (Node__CheckVisitor){.origin = TEXT(origin), .code = code, .verifier = TEXT(verifier)}, now_ms);
  return TAKE(visitor->cookie);
}

static bool admits(struct world *w, char *cookie, const char *origin, const char *project, int64_t now_ms) {
  AUTO_PB Node__Visitor *visitor = check(w, (Node__CheckVisitor){.origin = TEXT(origin), .cookie = cookie, .project = TEXT(project)}, now_ms);
  return visitor->access == NODE__VISITOR_ACCESS__VISITOR_ALLOWED;
}

static void a_code_is_bound_to_its_browser_origin_and_minute(void **state) {
  char longest[TEAM_PATH_MAX] = "";
  memset(longest, '/', sizeof longest - 1);
  AUTO_FREE char *code = new_code(*state, longest);

  assert_null(redeem(*state, code, ORIGIN, "other", T0));
  assert_null(redeem(*state, code, ORIGIN, NULL, T0));
  assert_null(redeem(*state, code, "http://wiki.test", "verifier", T0));
  assert_null(redeem(*state, code, ORIGIN, "verifier", T0 + VISITOR_CODE_MS));
  assert_false(admits(*state, code, ORIGIN, "shop", T0));

  AUTO_FREE char *cookie = redeem(*state, code, ORIGIN, "verifier", T0 + VISITOR_CODE_MS - 1);
  assert_non_null(cookie);
  assert_null(redeem(*state, cookie, ORIGIN, "", T0));
}

static void a_cookie_is_bound_to_its_origin_session_and_token(void **state) {
  struct world *w = *state;
  AUTO_FREE char *code = new_code(w, "/");
  AUTO_FREE char *cookie = redeem(w, code, ORIGIN, "verifier", T0);

  assert_false(admits(w, cookie, ORIGIN, "shop", SESSION_END));
  assert_false(admits(w, cookie, ORIGIN ":8443", "shop", T0));
  assert_false(admits(w, cookie, ORIGIN, "bank", T0));
  for (char *digit = cookie; *digit; digit++) {
    *digit ^= 1;
    assert_false(admits(w, cookie, ORIGIN, "shop", T0));
    *digit ^= 1;
  }
  assert_true(admits(w, cookie, ORIGIN, "shop", SESSION_END - 1));

  put_token(w, "ann", "secret", "viewer", "shop", 0);
  assert_false(admits(w, cookie, ORIGIN, "shop", T0));
  put_token(w, "ann", "another", "deployer", "shop", 0);
  assert_false(admits(w, cookie, ORIGIN, "shop", T0));
  put_token(w, "ann", "secret", "deployer", "shop", T0);
  assert_false(admits(w, cookie, ORIGIN, "shop", T0));
}

static void an_accepted_url_has_the_origin_of_the_service(void **state) {
  static const char *const parts[] = {"wiki.test", "wiki.test", "/", "/", "other.test", "@", "\\", ":",
                                      "443",       "8443",      "0", ".", "#",          "?", "\t", "%2f"};
  struct world *w = *state;
  unsigned seed = 1, accepted = 0;
  w->config.port_https = 8443;
  put_service(w, "shop", "wiki", 1, 1);
  put_revision(w, "shop", "wiki", 1, "wiki", "wiki.test");

  for (unsigned round = 0; round < 200000; round++) {
    char text[128], *end = stpcpy(text, "https://");
    for (unsigned i = 0; i <= round % 6; i++)
      end = stpcpy(end, parts[rand_r(&seed) % 16]);

    struct return_url url;
    bool expected = (starts_with(text, ORIGIN "/") || starts_with(text, ORIGIN ":8443/")) && !strchr(text, '\t');
    bool is_own = return_url_parse(text, &url) &&
                  return_url_is_of_service(&w->api.cache, &w->config, &url, api_cache_service(&w->api.cache, "shop", "wiki", NULL));
    if (is_own != expected)
      fail_msg("%s", text);
    accepted += is_own;
  }
  assert_true(accepted > 1000);
}

static void deploy(struct world *w, const char *keys, const char *expected) {
  AUTO_FREE char *body = xasprintf("{\"services\":[{\"project\":\"shop\",\"name\":\"wiki\",\"image\":\"wiki:1\",\"port\":80,%s}]}", keys);
  struct api_request *r = ask(w, "POST", "/api/v1/deploy", "secret", body, NULL, NULL);
  if (!strstr(buf_str(&r->out), expected))
    fail_msg("%s: %s", keys, buf_str(&r->out));
  api_request_unref(r);
}

#define TEAM "\"proxy\":{\"auth\":\"team\"}"

static void a_deploy_leaves_no_silent_way_around_the_login(void **state) {
  struct world *w = *state;
  deploy(w, TEAM ",\"node_port\":30080", "cannot protect port 80");
  deploy(w, TEAM ",\"node_ports\":[\"30079-30081:79-81\"]", "cannot protect port 80");
  deploy(w, "\"proxy\":{\"auth\":\"team\",\"forward_auth\":\"http://admin.bank/\"}", "must refer to a service in this project");
  deploy(w, "\"proxy\":{\"forward_auth\":\"" TEAM_AUTH_MARKER "\"}", "reserved URL");

  deploy(w, "\"node_port\":30080", "\"create\"");
  deploy(w, TEAM ",\"node_ports\":[\"30022:22\"]", "published ports require no login");
  assert_string_equal(api_spec(&w->api.cache, "shop", "wiki", 1)->proxy->forward_auth, TEAM_AUTH_MARKER);
  json_decref(answer_to(w, "POST", "/api/v1/services/wiki/rollback?to=1", "secret", NULL, NULL, NULL, 422));
  deploy(w, "\"proxy\":{\"auth\":\"none\"}", "removes the team login");

  Model__NodeStatus older = MODEL__NODE_STATUS__INIT;
  older.name = TEXT("n2");
  older.version = TEXT("0.1.0");
  PB_SET(&older, feature_level, 4);
  put(w, KEY_NODE_STATUS "n2", &older.base);
  deploy(w, TEAM, "does not support `proxy.auth`");
  deploy(w, "\"preview\":{\"auth\":\"team\"}", "does not support `preview.auth`");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_code_is_bound_to_its_browser_origin_and_minute, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_cookie_is_bound_to_its_origin_session_and_token, setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_accepted_url_has_the_origin_of_the_service, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_deploy_leaves_no_silent_way_around_the_login, setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
