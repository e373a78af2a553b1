/* Sessions of the web page. */
#include "orca-apiserver/access/session.h"
#include "tests/unit/apiserver/world.h"

#define HOUR (INT64_C(3600) * 1000)

struct browser {
  const char *cookie, *proto, *site, *page, *link;
};
static struct browser browser; /* what the request's headers contain */

static const char *header(struct api_request *r, const char *name) {
  (void)r;
  return strcmp(name, "Cookie") == 0              ? browser.cookie
         : strcmp(name, "X-Forwarded-Proto") == 0 ? browser.proto
         : strcmp(name, "Sec-Fetch-Site") == 0    ? browser.site
         : strcmp(name, "Orca-Link") == 0         ? browser.link
         : strcmp(name, "Orca-Page") == 0         ? browser.page
                                                  : NULL;
}

static int status_of(struct world *w, const char *method, const char *path, struct browser with) {
  struct api_request *r = api_request_new(&w->api, method, path);
  r->header = header;
  browser = with;
  if (api_admit(&w->api, r, NULL))
    api_dispatch(&w->api, r);
  int status = r->status;
  api_request_unref(r);
  return status;
}

static int setup(void **state) {
  struct world *w = world_new();
  w->api.keyring.master = (struct keyring_key){.there = true, .id = "first", .key = {1}};
  put_token(w, "first", "secret-admin", "admin", NULL, 0);
  put_token(w, "anna", "secret-viewer", "viewer", NULL, 0);
  *state = w;
  return 0;
}

/* The cookie that a browser sends after a login. */
static void log_in(struct world *w, const char *token, const char *proto, char out[256]) {
  char authorization[64];
  struct api_request *r = api_request_new(&w->api, "POST", "/api/v1/session");
  r->header = header;
  browser = (struct browser){.proto = proto};
  snprintf(authorization, sizeof authorization, "Bearer %s", token);
  assert_true(api_admit(&w->api, r, authorization));
  api_dispatch(&w->api, r);
  assert_int_equal(r->status, 200);
  assert_non_null(strstr(r->set_cookie, "; HttpOnly; SameSite=Strict"));
  assert_int_equal(strstr(r->set_cookie, "; Secure") != NULL, proto != NULL);
  assert_null(strstr(r->set_cookie, token));
  snprintf(out, 256, "other=1; %.*s", (int)strcspn(r->set_cookie, ";"), r->set_cookie);
  api_request_unref(r);
}

static void a_session_has_the_rights_of_its_token(void **state) {
  struct world *w = *state;
  char cookie[256];
  log_in(w, "secret-viewer", NULL, cookie);
  struct browser page = {.cookie = cookie, .site = "same-origin", .page = "1"};
  assert_int_equal(status_of(w, "GET", "/api/v1/status", page), 200);
  assert_int_equal(status_of(w, "GET", "/api/v1/tokens", page), 403);
  assert_int_equal(status_of(w, "POST", "/api/v1/stop", page), 403);
  put_token(w, "anna", "secret-viewer", "admin", NULL, 0);
  assert_int_equal(status_of(w, "GET", "/api/v1/tokens", page), 200);
  api_cache_del(&w->api.cache, KEY_TOKENS "anna");
  assert_int_equal(status_of(w, "GET", "/api/v1/status", page), 401);
}

static void forged_requests_are_refused(void **state) {
  struct world *w = *state;
  char cookie[256];
  log_in(w, "secret-admin", NULL, cookie);
  assert_int_equal(status_of(w, "POST", "/api/v1/stop", (struct browser){.cookie = cookie}), 401);
  assert_int_equal(status_of(w, "POST", "/api/v1/stop", (struct browser){.cookie = cookie, .site = "same-site", .page = "1"}), 401);
  assert_int_equal(status_of(w, "GET", "/api/v1/status", (struct browser){.cookie = cookie, .site = "cross-site"}), 401);
  /* Another host of the domain could have set a cookie without the prefix. */
  assert_int_equal(status_of(w, "GET", "/api/v1/status", (struct browser){.cookie = cookie, .proto = "https"}), 401);
  log_in(w, "secret-admin", "https", cookie);
  assert_non_null(strstr(cookie, "__Host-orca="));
  assert_int_equal(status_of(w, "GET", "/api/v1/status", (struct browser){.cookie = cookie, .proto = "https"}), 200);
}

static void altered_and_expired_sessions_are_refused(void **state) {
  struct world *w = *state;
  struct api_principal who = {0};
  struct err err;
  char text[SESSION_TEXT_MAX];
  assert_true(api_auth_check(&w->api.cache, "Bearer secret-admin", T0, &who));
  assert_int_equal(session_make(&w->api.cache, &w->api.keyring, &who, T0 + HOUR, text, &err), 0);
  size_t len = strlen(text);
  assert_true(session_check(&w->api.cache, &w->api.keyring, text, len, T0, &who));
  assert_false(session_check(&w->api.cache, &w->api.keyring, text, len, T0 + HOUR, &who));
  assert_false(session_check(&w->api.cache, &w->api.keyring, text, len - 1, T0, &who));
  for (size_t i = 0; i < len; i++) {
    char altered[SESSION_TEXT_MAX];
    memcpy(altered, text, len + 1);
    altered[i] = altered[i] == '9' ? '8' : '9';
    assert_false(session_check(&w->api.cache, &w->api.keyring, altered, len, T0, &who));
  }
  w->api.keyring.master.key[0] = 2;
  assert_false(session_check(&w->api.cache, &w->api.keyring, text, len, T0, &who));
  w->api.keyring.master.there = false;
  assert_int_equal(session_make(&w->api.cache, &w->api.keyring, &who, T0 + HOUR, text, &err), -1);
}

static void a_link_is_no_session_and_expires(void **state) {
  struct world *w = *state;
  struct api_principal who = {0}, of_link = {0};
  struct err err;
  char code[SESSION_TEXT_MAX], session[SESSION_TEXT_MAX];
  assert_true(api_auth_check(&w->api.cache, "Bearer secret-viewer", T0, &who));
  assert_int_equal(session_link_make(&w->api.cache, &w->api.keyring, &who, T0, code, &err), 0);
  assert_int_equal(session_make(&w->api.cache, &w->api.keyring, &who, T0 + SESSION_MS, session, &err), 0);
  assert_false(session_check(&w->api.cache, &w->api.keyring, code, strlen(code), T0, &of_link));
  assert_false(session_link_check(&w->api.cache, &w->api.keyring, session, T0, &of_link));
  assert_true(session_link_check(&w->api.cache, &w->api.keyring, code, T0 + SESSION_LINK_MS - 1, &of_link));
  assert_int_equal(of_link.role, API_ROLE_VIEWER);
  assert_false(session_link_check(&w->api.cache, &w->api.keyring, code, T0 + SESSION_LINK_MS, &of_link));
  put_token(w, "anna", "secret-viewer", "viewer", NULL, T0 + 1000);
  assert_false(session_link_check(&w->api.cache, &w->api.keyring, code, T0 + 1000, &of_link));
  api_cache_del(&w->api.cache, KEY_TOKENS "anna");
  assert_false(session_link_check(&w->api.cache, &w->api.keyring, code, T0, &of_link));
}

static void a_login_makes_no_link(void **state) {
  struct world *w = *state;
  char cookie[256];
  log_in(w, "secret-admin", NULL, cookie);
  assert_int_equal(status_of(w, "POST", "/api/v1/session/link", (struct browser){.cookie = cookie, .page = "1"}), 403);
  assert_int_equal(status_of(w, "POST", "/api/v1/session/by-link", (struct browser){.cookie = cookie, .page = "1"}), 400);
  assert_int_equal(status_of(w, "POST", "/api/v1/session/by-link", (struct browser){.link = strstr(cookie, "orca=") + 5}), 401);
}

static void a_token_remembers_a_limited_number_of_ended_sessions(void **state) {
  (void)state;
  int64_t lists[2][SESSIONS_ENDED_MAX];
  Model__Token token = MODEL__TOKEN__INIT;
  for (int64_t n = 0; n < 2 * SESSIONS_ENDED_MAX; n++) {
    int64_t session = 100 + 2 * (n ^ 1); /* not in order */
    assert_false(session_has_ended(&token, session));
    assert_int_equal(session_has_ended(&token, 1), n >= SESSIONS_ENDED_MAX);
    token.n_ended_sessions = session_end(&token, session, lists[n % 2]);
    token.ended_sessions = lists[n % 2];
    for (int64_t before = 0; before <= n; before++)
      assert_true(session_has_ended(&token, 100 + 2 * (before ^ 1)));
    assert_false(session_has_ended(&token, session + 1));
    assert_false(session_has_ended(&token, 0));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_session_has_the_rights_of_its_token, setup, world_teardown),
      cmocka_unit_test_setup_teardown(forged_requests_are_refused, setup, world_teardown),
      cmocka_unit_test_setup_teardown(altered_and_expired_sessions_are_refused, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_link_is_no_session_and_expires, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_login_makes_no_link, setup, world_teardown),
      cmocka_unit_test(a_token_remembers_a_limited_number_of_ended_sessions),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
