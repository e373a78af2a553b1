/* Which credentials are reported as expiring, when, and to whom. */
#include "tests/unit/apiserver/world.h"

#include "common/cleanup.h"
#include "orca-apiserver/access/registries.h"
#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/views/expiry.h"

#define HOUR (INT64_C(3600) * 1000)
#define DAY (24 * HOUR)

static void collect(void *arg, const struct alert_condition *condition) {
  buf_printf(arg, "%s ", condition->id);
}

static void expect_alerts(const struct world *w, int64_t ca_expires_ms, int64_t now_ms, const char *expected) {
  AUTO_BUF struct buf ids = BUF_INIT(4096);
  alert_expiries(&w->api.cache, ca_expires_ms, now_ms, collect, &ids);
  assert_string_equal(buf_str(&ids), expected);
}

static void put_used_token(struct world *w, const char *role, int64_t expires_ms, int64_t last_used_ms) {
  Model__Token token = MODEL__TOKEN__INIT;
  token.id = token.name = TEXT("ci");
  token.role = TEXT(role);
  PB_SET(&token, created_ms, T0);
  PB_SET(&token, expires_ms, expires_ms);
  PB_SET(&token, last_used_ms, last_used_ms);
  put(w, KEY_TOKENS "ci", &token.base);
}

static void put_registry(struct world *w, int64_t updated_ms, int64_t expires_ms) {
  Model__Registry registry = MODEL__REGISTRY__INIT;
  registry.host = TEXT("ghcr.io");
  registry.project = TEXT("shop");
  PB_SET(&registry, updated_ms, updated_ms);
  PB_SET(&registry, expires_ms, expires_ms);
  put(w, KEY_REGISTRIES "shop/ghcr.io", &registry.base);
}

static void the_ca_is_reported_half_a_year_ahead(void **state) {
  expect_alerts(*state, 0, T0, "");
  expect_alerts(*state, T0 + 181 * DAY, T0, "");
  expect_alerts(*state, T0 + 179 * DAY, T0, "ca-expires.cluster ");
  expect_alerts(*state, T0 + 13 * DAY, T0, "ca-expires.cluster ca-expires-soon.cluster ");
  expect_alerts(*state, T0 - DAY, T0, "ca-expires.cluster ca-expires-soon.cluster ");
}

static void only_tokens_in_use_are_reported(void **state) {
  struct world *w = *state;
  put_used_token(w, "deployer", T0 + 90 * DAY, T0 + 70 * DAY);
  expect_alerts(w, 0, T0 + 75 * DAY, "");
  expect_alerts(w, 0, T0 + 77 * DAY, "token-expires.ci ");
  expect_alerts(w, 0, T0 + 96 * DAY, "token-expires.ci ");
  expect_alerts(w, 0, T0 + 98 * DAY, "");

  put_used_token(w, "deployer", T0 + 90 * DAY, T0 + DAY);
  expect_alerts(w, 0, T0 + 89 * DAY, "");
  put_used_token(w, "node", T0 + 90 * DAY, T0 + 88 * DAY);
  expect_alerts(w, 0, T0 + 89 * DAY, "");
  put_used_token(w, "deployer", T0 + 8 * HOUR, T0 + HOUR);
  expect_alerts(w, 0, T0 + 7 * HOUR, "");
}

static void registry_credentials_are_reported_until_they_are_renewed(void **state) {
  struct world *w = *state;
  assert_int_equal(registry_lifetime_ms("123456789012.dkr.ecr.eu-west-1.amazonaws.com", "AWS"), 12 * HOUR);
  assert_int_equal(registry_lifetime_ms("europe-docker.pkg.dev", "_json_key"), 0);

  put_registry(w, T0, T0 + 12 * HOUR);
  expect_alerts(w, 0, T0 + 8 * HOUR, "");
  expect_alerts(w, 0, T0 + 10 * HOUR, "registry-credentials.shop.ghcr.io ");
  expect_alerts(w, 0, T0 + 100 * DAY, "registry-credentials.shop.ghcr.io ");

  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__RejectedLogin rejected = MODEL__REJECTED_LOGIN__INIT;
  rejected.host = TEXT("ghcr.io");
  PB_SET(&rejected, updated_ms, T0);
  status.rejected_logins = (Model__RejectedLogin *[]){&rejected};
  status.n_rejected_logins = 1;
  put(w, KEY_NODE_STATUS "n1", &status.base);

  put_registry(w, T0, 0);
  expect_alerts(w, 0, T0, "registry-credentials.shop.ghcr.io ");
  put_registry(w, T0 + 1, 0);
  expect_alerts(w, 0, T0, "");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(the_ca_is_reported_half_a_year_ahead, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(only_tokens_in_use_are_reported, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(registry_credentials_are_reported_until_they_are_renewed, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
