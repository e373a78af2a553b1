/* What [ai.auto_remediate] lets the assistant do: only what is allowed, for the alert's own service, within the budget. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/controllers/alerts/remediation.h"

#define HOUR INT64_C(3600000)

static struct api_cache cache;
static uint64_t revision;

static void put_record(const char *key, const ProtobufCMessage *msg) {
  struct err err;
  assert_int_equal(api_cache_put_message(&cache, key, msg, ++revision, &err), 0);
}

static void put_settings(bool restart, bool scale, bool rollback) {
  Model__AiRemediate remediate = MODEL__AI_REMEDIATE__INIT;
  Model__AiSettings ai = MODEL__AI_SETTINGS__INIT;
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  PB_SET(&remediate, restart_crashed, restart);
  PB_SET(&remediate, scale_on_pressure, scale);
  PB_SET(&remediate, rollback_on_failure, rollback);
  PB_SET(&remediate, max_actions, 2);
  PB_SET(&remediate, max_replicas, 4);
  ai.auto_remediate = &remediate;
  cluster.ai = &ai;
  put_record(KEY_CLUSTER, &cluster.base);
}

static void put_deployed(uint32_t replicas, int64_t deployed_ms) {
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Revision newest = MODEL__REVISION__INIT;
  char key[KEY_MAX];
  service.project = newest.project = (char[]){"shop"};
  service.name = newest.name = (char[]){"api"};
  PB_SET(&service, revision, 2);
  PB_SET(&service, replicas, replicas);
  PB_SET(&newest, number, 2);
  PB_SET(&newest, created_ms, deployed_ms);
  key_service(key, KEY_SERVICES, "shop", "api");
  put_record(key, &service.base);
  key_numbered(key, KEY_REVISIONS, "shop", "api", 2);
  put_record(key, &newest.base);
}

static void put_action(int64_t ms, const char *actor) {
  Model__Event event = MODEL__EVENT__INIT;
  char key[KEY_MAX];
  PB_SET(&event, ms, ms);
  event.actor = (char *)(uintptr_t)actor;
  key_event(key, KEY_HISTORY_APISERVER, ms, (uint32_t)revision);
  put_record(key, &event.base);
}

static bool allows(const char *id, const char *tool) {
  Model__Alert alert = MODEL__ALERT__INIT;
  alert.id = (char *)(uintptr_t)id;
  alert.project = (char[]){"shop"};
  return remediation_allows(&cache, &alert, tool, T0);
}

static void only_what_is_allowed(void **state) {
  (void)state;
  put_deployed(3, T0 - HOUR);
  assert_false(allows("service-down.shop.api", "restart")); /* no settings */
  put_settings(true, false, false);
  assert_true(allows("service-down.shop.api", "restart"));
  assert_false(allows("service-down.shop.api", "rollback"));
  assert_false(allows("service-down.shop.api", "deploy"));
  assert_false(allows("service-down.shop.other", "restart"));
  assert_false(allows("backup-failed.shop.api", "restart"));
  put_settings(false, true, true);
  assert_false(allows("service-down.shop.api", "restart"));
  assert_false(allows("service-down.shop.api", "scale"));
  assert_true(allows("service-down.shop.api", "rollback"));
  assert_true(allows("rule-slow.shop.api", "scale"));
  put_deployed(4, T0 - 25 * HOUR);
  assert_false(allows("rule-slow.shop.api", "scale"));       /* max_replicas */
  assert_false(allows("service-down.shop.api", "rollback")); /* it ran for a day */
}

static void the_budget_holds(void **state) {
  (void)state;
  put_settings(true, false, false);
  put_action(T0 - 2 * HOUR, REMEDIATION_ACTOR);
  put_action(T0 - HOUR / 2, REMEDIATION_ACTOR);
  put_action(T0 - HOUR / 2, "ops");
  assert_true(allows("service-down.shop.api", "restart"));
  put_action(T0 - 1, REMEDIATION_ACTOR);
  assert_false(allows("service-down.shop.api", "restart"));
}

static void arguments_are_those_of_the_alert(void **state) {
  (void)state;
  struct err err;
  Model__Alert alert = MODEL__ALERT__INIT;
  api_cache_fini(&cache);
  cache = (struct api_cache){0};
  put_settings(false, true, false);
  put_deployed(3, T0);
  alert.id = (char[]){"rule-slow.shop.api"};
  alert.project = (char[]){"shop"};
  alert.text = (char[]){"it is slow"};
  json_t *arguments = json_pack("{s:s, s:i}", "service", "crm/db", "replicas", 0),
         *expected = json_pack("{s:s, s:i, s:s}", "service", "shop/api", "replicas", 4, "reason", "it is slow");
  assert_int_equal(remediation_check(&cache, &alert, "scale", arguments, T0, &err), 0);
  assert_true(json_equal(arguments, expected));
  assert_int_equal(remediation_check(&cache, &alert, "restart", arguments, T0, &err), -1);
  json_decref(arguments);
  json_decref(expected);
  api_cache_fini(&cache);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(only_what_is_allowed), cmocka_unit_test(the_budget_holds),
                                     cmocka_unit_test(arguments_are_those_of_the_alert)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
