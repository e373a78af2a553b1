/* The probe of a role or a check. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/loop.h"
#include "orca-keeper/named_probe.h"

static const struct keeper_probe_rules rules = {
    .interval = 500 * NS_PER_MS, .timeout = 3 * NS_PER_SEC, .failure_threshold = 3, .success_threshold = 1};
static struct named_probe p;

/* Makes the next attempt, which takes a millisecond. Returns whether the opinion is reported. */
static bool attempt(enum keeper_outcome outcome) {
  int64_t now = p.next_at;
  assert_false(named_probe_time(&p, now - 1));
  assert_true(named_probe_time(&p, now));
  return named_probe_result(&p, outcome, outcome == KEEPER_PASSED ? "" : "no", now + NS_PER_MS);
}

static void test_a_refusal_takes_a_role_at_once(void **state) {
  (void)state;
  named_probe_begin(&p, &rules, true, 0, NS_PER_SEC);
  assert_true(attempt(KEEPER_PASSED));
  assert_int_equal(p.opinion, KEEPER_PASSES);
  assert_int_equal(p.next_at, 1500 * NS_PER_MS);
  assert_true(attempt(KEEPER_REFUSED));
  assert_int_equal(p.opinion, KEEPER_FAILS);
  assert_string_equal(p.reason, "no");
}

static void test_silence_takes_it_after_three_in_a_row(void **state) {
  (void)state;
  static const enum keeper_outcome outcomes[] = {KEEPER_PASSED, KEEPER_NO_ANSWER, KEEPER_NO_ANSWER,
                                                 KEEPER_PASSED, KEEPER_NO_ANSWER, KEEPER_NO_ANSWER};
  named_probe_begin(&p, &rules, true, 0, NS_PER_SEC);
  for (size_t n = 0; n < sizeof outcomes / sizeof *outcomes; n++) {
    attempt(outcomes[n]);
    assert_int_equal(p.opinion, KEEPER_PASSES);
  }
  assert_true(attempt(KEEPER_NO_ANSWER));
  assert_int_equal(p.opinion, KEEPER_FAILS);
}

static void test_nothing_is_reported_before_it_is_decided(void **state) {
  (void)state;
  named_probe_begin(&p, &rules, false, 0, 9 * NS_PER_SEC);
  assert_false(attempt(KEEPER_REFUSED));
  assert_false(attempt(KEEPER_REFUSED));
  assert_true(attempt(KEEPER_REFUSED));
}

static void test_only_attempts_that_were_made_repeat_a_verdict(void **state) {
  (void)state;
  unsigned reports = 0;
  named_probe_begin(&p, &rules, true, 0, NS_PER_SEC);
  for (int n = 0; n < 12; n++)
    reports += attempt(KEEPER_PASSED);
  assert_int_equal(reports, 3);
  for (int n = 0; n < 12; n++)
    assert_false(attempt(KEEPER_NOT_ASKED));
  assert_int_equal(p.opinion, KEEPER_PASSES);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_refusal_takes_a_role_at_once),
      cmocka_unit_test(test_silence_takes_it_after_three_in_a_row),
      cmocka_unit_test(test_nothing_is_reported_before_it_is_decided),
      cmocka_unit_test(test_only_attempts_that_were_made_repeat_a_verdict),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
