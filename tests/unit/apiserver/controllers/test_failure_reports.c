/* Failed builds in the status, crashes, and the alert of a service that is being built. */
#include "tests/unit/apiserver/world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/controllers/alerts/alert_conditions.h"

#define BUILD(state) MODEL__BUILD_STATE__BUILD_##state

/* image NULL: it awaits its first build. */
static void put_built_service(struct world *w, const char *image) {
  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  build.repo = TEXT("https://git.example.com/acme/shop.git");
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  spec.image = TEXT(image);
  spec.build = &build;

  put_token(w, "viewer", "viewer", "viewer", NULL, 0);
  put_service(w, "shop", "web", 1, 1);
  put_spec(w, 1, &spec);
}

static void put_build(struct world *w, uint64_t number, Model__BuildState state, const char *error) {
  Model__Build build = MODEL__BUILD__INIT;
  build.project = TEXT("shop");
  build.service = TEXT("web");
  build.commit = TEXT("0123456789abcdef");
  build.error = TEXT(error);
  PB_SET(&build, number, number);
  PB_SET(&build, state, state);

  char key[KEY_MAX];
  key_numbered(key, KEY_BUILDS, "shop", "web", number);
  put(w, key, &build.base);
}

/* Returns 0 if the status reports none. */
static json_int_t failed_build(struct world *w) {
  AUTO_JSON json_t *status = answer_to(w, "GET", "/api/v1/status", "viewer", NULL, NULL, NULL, 200);
  json_int_t number = json_int(json_object_get(json_array_get(json_object_get(status, "services"), 0), "failed_build"), "number");

  AUTO_FREE char *problems = json_dumps(json_object_get(status, "problems"), 0);
  assert_int_equal(strstr(problems, "the newest commit failed to build") != NULL, number != 0);
  return number;
}

static void a_failed_build_is_reported_until_one_succeeds(void **state) {
  struct world *w = *state;
  put_built_service(w, "orca.internal/shop/web:1");
  put_build(w, 1, BUILD(SUCCEEDED), NULL);
  put_build(w, 2, BUILD(FAILED), "cancelled by ada");
  assert_int_equal(failed_build(w), 0);

  put_build(w, 3, BUILD(FAILED), "exit code 1");
  put_build(w, 4, BUILD(RUNNING), NULL);
  assert_int_equal(failed_build(w), 3);

  put_build(w, 4, BUILD(SUCCEEDED), NULL);
  assert_int_equal(failed_build(w), 0);
}

static void count_down(void *count, const struct alert_condition *condition) {
  *(unsigned *)count += strcmp(condition->id, "service-down.shop.web") == 0;
}

static bool is_down(struct world *w) {
  unsigned count = 0;
  alert_conditions(&w->api.cache, &w->api.stats, T0, count_down, &count);
  return count > 0;
}

static void a_service_is_not_down_during_its_first_build(void **state) {
  struct world *w = *state;
  put_built_service(w, NULL);
  assert_false(is_down(w));
  put_build(w, 1, BUILD(RUNNING), NULL);
  assert_false(is_down(w));

  put_build(w, 1, BUILD(FAILED), "exit code 1");
  assert_true(is_down(w));

  put_built_service(w, "orca.internal/shop/web:1");
  put_build(w, 2, BUILD(RUNNING), NULL);
  assert_true(is_down(w));
}

static void put_exit(struct world *w, int64_t age_ms, const char *severity, const char *message) {
  Model__Event event = MODEL__EVENT__INIT;
  event.kind = TEXT("instance.exited");
  event.project = TEXT("shop");
  event.service = TEXT("web");
  event.severity = TEXT(severity);
  event.message = TEXT(message);
  PB_SET(&event, instance, 1);
  PB_SET(&event, ms, api_now_ms(&w->api) - age_ms);

  char key[KEY_MAX];
  key_event(key, KEY_HISTORY_APISERVER, event.ms, 0);
  put(w, key, &event.base);
}

static void recent_crashes_are_listed_newest_first(void **state) {
  struct world *w = *state;
  put_built_service(w, "orca.internal/shop/web:1");
  put_token(w, "blog", "blog", "viewer", "blog", 0);
  put_exit(w, INT64_C(25) * 3600000, "warn", "exit code 2");
  put_exit(w, 30000, "warn", "exit code 1");
  put_exit(w, 20000, "info", "exit code 143");
  put_exit(w, 10000, "warn", "container cache: exit code 137, out of memory");

  AUTO_JSON json_t *newest = answer_to(w, "GET", "/api/v1/crashes?limit=1", "viewer", NULL, NULL, NULL, 200);
  assert_int_equal(json_int(newest, "total"), 2);
  assert_int_equal(json_array_size(json_object_get(newest, "crashes")), 1);
  assert_int_equal(json_int(json_array_get(json_object_get(newest, "crashes"), 0), "exit_code"), 137);

  AUTO_JSON json_t *of_other = answer_to(w, "GET", "/api/v1/crashes", "blog", NULL, NULL, NULL, 200);
  assert_int_equal(json_int(of_other, "total"), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_failed_build_is_reported_until_one_succeeds, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_service_is_not_down_during_its_first_build, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(recent_crashes_are_listed_newest_first, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
