/* What a registry's 401 asks for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/registry_client.h"

static void a_challenge_has_parameters(void **state) {
  (void)state;
  static const char header[] = "Bearer realm=\"https://auth.docker.io/token\",service=\"registry.docker.io\",scope=\"repository:library/redis:pull\"";
  char value[64], small[8];
  assert_true(registry_challenge(header, "realm", value, sizeof value));
  assert_string_equal(value, "https://auth.docker.io/token");
  assert_true(registry_challenge(header, "scope", value, sizeof value));
  assert_string_equal(value, "repository:library/redis:pull");
  assert_false(registry_challenge(header, "error", value, sizeof value));
  assert_false(registry_challenge(header, "realm", small, sizeof small));
  assert_false(registry_challenge("Bearer realm=\"open", "realm", value, sizeof value));
}

static void only_loopback_is_asked_without_tls(void **state) {
  (void)state;
  static const char *const hosts[][2] = {
      {"localhost:5000", "http://"}, {"127.0.0.2", "http://"}, {"localhost.example.com", "https:/"}, {"127.example.com:5000", "https:/"}};
  for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
    struct registry registry;
    registry_init(&registry, hosts[i][0], "", "");
    assert_memory_equal(registry.url, hosts[i][1], 7);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_challenge_has_parameters), cmocka_unit_test(only_loopback_is_asked_without_tls)};
  return cmocka_run_group_tests_name("registry", tests, NULL, NULL);
}
