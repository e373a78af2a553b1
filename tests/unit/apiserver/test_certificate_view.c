/* What `cert explain` shows of a name's certificate. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/views/certificate_view.h"

static void put_error(struct world *w, const char *error) {
  Model__Certificate cert = MODEL__CERTIFICATE__INIT;
  cert.last_error = TEXT(error);
  PB_SET(&cert, next_try_ms, T0 + 60000);
  PB_SET(&cert, failures, 2);
  put(w, "/certs/a.test", &cert.base);
}

static void an_error_has_advice(void **state) {
  static const char *const errors[][2] = {
      {"a.test was not validated: Timeout during connect (urn:ietf:params:acme:error:connection)", "Open port 80"},
      {"order: the ACME server says: too many certificates (urn:ietf:params:acme:error:rateLimited)", "Wait for the next attempt"},
      {"something new", "retried automatically"}};
  struct world *w = *state;
  put_token(w, "viewer", "secret", "viewer", NULL, 0);
  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "x:1", "a.test");
  for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
    put_error(w, errors[i][0]);
    json_t *json = answer_to(w, "GET", "/api/v1/certificates/A.test", "secret", NULL, NULL, NULL, 200);
    assert_string_equal(json_string_value(json_object_get(json, "state")), "failed");
    assert_string_equal(json_string_value(json_array_get(json_object_get(json, "services"), 0)), "shop/web");
    assert_string_equal(json_string_value(json_object_get(json, "error")), errors[i][0]);
    assert_non_null(strstr(json_string_value(json_object_get(json, "advice")), errors[i][1]));
    assert_int_equal(json_integer_value(json_object_get(json, "failures")), 2);
    json_decref(json);
  }
  json_decref(answer_to(w, "GET", "/api/v1/certificates/b.test", "secret", NULL, NULL, NULL, 404));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(an_error_has_advice, world_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
