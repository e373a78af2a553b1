/* Which voters of the store count as lost, and which masters the quorum depends on. */
#include "tests/unit/apiserver/quorum/voters.h"

#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/views/health_summary.h"

static int setup(void **state) {
  *state = world_new();
  put_voters(*state);
  return 0;
}

static bool is_lost(const struct world *w, const char *name) {
  return voter_is_lost(&w->api.cache.voters, name);
}

static const char *needed_without(const struct world *w, const char *node) {
  const struct store_voter *needed = voter_needed_without(&w->api.cache.voters, node);
  return needed ? needed->name : "";
}

static void a_voter_is_lost_after_the_grace_period(void **state) {
  struct world *w = *state;
  observe(w, "VVV", 0);
  observe(w, "VVv", 100000);
  observe(w, "VVv", 100000 + VOTER_GRACE_MS - 1);
  assert_false(is_lost(w, "w1"));

  observe(w, "VVv", 100000 + VOTER_GRACE_MS);
  assert_true(is_lost(w, "w1"));
  assert_false(is_lost(w, "m1"));

  observe(w, "VVV", 200000);
  assert_false(is_lost(w, "w1"));
  observe(w, "VVv", 300000);
  assert_false(is_lost(w, "w1"));
}

static void a_joining_member_is_not_lost(void **state) {
  struct world *w = *state;
  observe_past_grace(w, "VLl");
  assert_false(is_lost(w, "w1"));

  observe(w, "VVv", 100000);
  assert_false(is_lost(w, "w1"));
}

static void the_grace_period_of_a_rebooted_master_starts_when_it_is_ready(void **state) {
  struct world *w = *state;
  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_UNREACHABLE);
  observe_past_grace(w, "VvV");
  assert_false(is_lost(w, "m2"));

  put_master_state(w, "m2", MODEL__NODE_STATE__NODE_READY);
  observe(w, "VvV", VOTER_GRACE_MS + 2000);
  assert_false(is_lost(w, "m2"));
  observe(w, "VvV", VOTER_GRACE_MS + VOTER_GRACE_MS);
  assert_true(is_lost(w, "m2"));
}

static void quorum_depends_on_a_master_only_while_another_voter_is_disconnected(void **state) {
  static const struct {
    const char *states, *node, *needed;
  } cases[] = {
      {"", "m1", ""},      {"V", "m1", ""},       {"Vl", "m1", ""},      {"VV", "m1", ""},  {"VVV", "m1", ""},
      {"VVv", "m1", "w1"}, {"VVv", "worker", ""}, {"VvV", "m1", "m2"},   {"VvV", "m2", ""}, {"VVvL", "m3", ""},
      {"VVVl", "m1", ""},  {"VVvVV", "m1", ""},   {"VVvvV", "m1", "w1"},
  };
  struct world *w = *state;

  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    observe(w, cases[i].states, 0);
    assert_string_equal(needed_without(w, cases[i].node), cases[i].needed);
  }
}

static void a_stale_list_is_discarded(void **state) {
  struct world *w = *state;
  struct store_voters *voters = &w->api.cache.voters;
  observe_past_grace(w, "VVv");
  for (unsigned i = 1; i < VOTERS_FAILURES_MAX; i++)
    voters_poll_failed(voters);
  assert_string_equal(needed_without(w, "m1"), "w1");

  voters->awaited = true;
  voters_poll_failed(voters);
  assert_string_equal(needed_without(w, "m1"), "");
  assert_false(is_lost(w, "w1") || voters->awaited);
}

static void count_alerts(void *count, const struct alert_condition *condition) {
  *(size_t *)count += strcmp(condition->id, "store-disconnected.w1") == 0;
}

static void expect_reports(const struct world *w, size_t expected) {
  size_t alerts = 0, reasons = 0;
  alert_conditions(&w->api.cache, &w->api.stats, T0, count_alerts, &alerts);
  assert_int_equal(alerts, expected);

  struct health_summary h = {0};
  health_summary_cluster(&h, &w->api.cache, NULL);
  for (size_t i = 0; i < h.count; i++)
    reasons += h.reasons[i].weight >= HEALTH_WRONG && strstr(h.reasons[i].text, "the store on witness w1 is disconnected");
  assert_int_equal(reasons, expected);
}

static void a_lost_witness_is_reported_until_it_is_removed(void **state) {
  struct world *w = *state;
  observe(w, "VVv", 0);
  expect_reports(w, 0);

  observe(w, "VVv", VOTER_GRACE_MS);
  expect_reports(w, 1);

  api_cache_del(&w->api.cache, KEY_WITNESSES "w1");
  expect_reports(w, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_voter_is_lost_after_the_grace_period),
      TEST(a_joining_member_is_not_lost),
      TEST(the_grace_period_of_a_rebooted_master_starts_when_it_is_ready),
      TEST(quorum_depends_on_a_master_only_while_another_voter_is_disconnected),
      TEST(a_stale_list_is_discarded),
      TEST(a_lost_witness_is_reported_until_it_is_removed),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
