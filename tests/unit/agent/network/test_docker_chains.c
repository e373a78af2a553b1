/* When missing firewall chains of Docker are a fault. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/network/docker_chains.h"

static void missing_chains_are_a_fault_at_once(void **state) {
  (void)state;
  assert_false(docker_chains_are_lost(0, false));
  assert_true(docker_chains_are_lost(1, false));
}

static void docker_has_time_to_restore_them_after_a_firewalld_reload(void **state) {
  (void)state;
  assert_false(docker_chains_are_lost(1, true));
  assert_false(docker_chains_are_lost(9, true));
  assert_true(docker_chains_are_lost(10, true));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(missing_chains_are_a_fault_at_once),
      cmocka_unit_test(docker_has_time_to_restore_them_after_a_firewalld_reload),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
