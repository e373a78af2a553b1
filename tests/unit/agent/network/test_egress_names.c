/* Retries, address rotation and quotas of hostnames in egress rules. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-agent/network/egress_names.h"

static void empty_results_are_retried_before_they_count(void **state) {
  struct egress_name name = {0};
  (void)state;

  for (int i = 0; i < 3; i++) {
    egress_name_resolved(&name, "", name.due);
    assert_false(name.answered);
  }
  assert_true(name.due < 2 * NS_PER_SEC);

  egress_name_resolved(&name, "", name.due);
  assert_true(name.answered);
  assert_true(name.due < 4 * NS_PER_SEC);

  for (int i = 0; i < 100; i++)
    egress_name_resolved(&name, "", 0);
  assert_int_equal(name.due, EGRESS_LOOKUP_EVERY);
}

static void a_dns_failure_is_not_a_nonexistent_hostname(void **state) {
  struct egress_name name = {.text = "db.test"};
  (void)state;

  for (int i = 0; i < 100; i++) {
    egress_name_resolved(&name, NULL, 0);
    assert_true(!name.answered || egress_name_is_unknown(&name, 0));
  }

  egress_name_resolved(&name, "", 0);
  assert_false(egress_name_is_unknown(&name, 0));

  egress_name_resolved(&name, "192.0.2.7\n", 0);
  egress_name_resolved(&name, NULL, 1);
  assert_false(egress_name_is_unknown(&name, 1));
  assert_true(egress_name_is_unknown(&name, EGRESS_ADDRESS_VALID));
}

static void a_rotating_hostname_keeps_its_newest_addresses(void **state) {
  struct egress_name name = {0};
  (void)state;

  for (int i = 0; i < 200; i++) {
    AUTO_FREE char *output = xasprintf("192.0.2.%d\n192.0.2.%d\n", i, i);
    egress_name_resolved(&name, output, name.due);
    assert_true(name.answered);
  }

  assert_int_equal(name.count, EGRESS_ADDRESSES_MAX);
  for (size_t i = 0; i < name.count; i++)
    assert_true((name.list[i].address & 255) >= 200 - EGRESS_ADDRESSES_MAX);
}

static void allow_and_deny_have_separate_quotas(void **state) {
  AUTO_FREE struct egress_names *names = xcalloc(1, sizeof *names);
  (void)state;

  for (int denied = 1; denied >= 0; denied--) {
    for (size_t i = 0; i < EGRESS_NAMES_MAX; i++) {
      AUTO_FREE char *text = xasprintf("db%zu.test", i);
      assert_non_null(egress_names_use(names, text, denied, 0));
    }
    assert_null(egress_names_use(names, "extra.test", denied, 0));
    assert_non_null(egress_names_use(names, "db0.test", denied, 0));
  }
  assert_non_null(egress_names_use(names, "extra.test", true, EGRESS_ADDRESS_VALID + 1));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(empty_results_are_retried_before_they_count), cmocka_unit_test(a_dns_failure_is_not_a_nonexistent_hostname),
      cmocka_unit_test(a_rotating_hostname_keeps_its_newest_addresses), cmocka_unit_test(allow_and_deny_have_separate_quotas)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
