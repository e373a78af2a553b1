/* Where the addresses of services lead, and the commands for it. tests/cluster/test_service_networks.py has what the kernel does with them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/balancer/balancer_rules.h"
#include "orca-agent/balancer/tickle.h"
#include "orca-agent/containers/stop_delay.h"
#include "orca-agent/network/table_summary.h"

#define TEXT(s) ((char *)(uintptr_t)(const void *)(s))

static const struct balancer_table table = {.name = "t", .bridges = "orca-0a41*"};
static Node__ServiceTargets *targets;
static struct balanced applied;
static const char *dead_node;

static bool is_down(void *arg, const Model__Endpoint *endpoint) {
  (void)arg;
  return dead_node && strcmp(endpoint->node, dead_node) == 0;
}

static const struct balanced_view view = {.subnet = {0x0a400000, 11}, .is_down = is_down, .is_gone = is_down};

/* Asserts the commands that follow from the present targets. Returns whether an endpoint has left. */
static bool follows(const char *commands) {
  struct buf written = BUF_INIT(8192);
  struct balanced wanted;
  balanced_make(targets, &view, &wanted);
  balancer_write_changes(&table, &applied, &wanted, &written);
  assert_string_equal(buf_str(&written), commands);
  bool lost = balanced_has_lost(&applied, &wanted);
  balanced_fini(&applied);
  applied = wanted;
  buf_free(&written);
  return lost;
}

/* The endpoints are on n1 and n2; NULL: none. Returns whether it was a change. */
static bool apply_target(const char *address, const char *first, const char *second, bool replacing) {
  Model__Endpoint endpoints[2] = {MODEL__ENDPOINT__INIT, MODEL__ENDPOINT__INIT}, *list[] = {&endpoints[0], &endpoints[1]};
  Node__ServiceTarget target = NODE__SERVICE_TARGET__INIT, *services = &target;
  Node__ServiceTargets message = NODE__SERVICE_TARGETS__INIT;
  endpoints[0].node = TEXT("n1");
  endpoints[0].address = TEXT(first);
  endpoints[1].node = TEXT("n2");
  endpoints[1].address = TEXT(second);
  target.service = TEXT("shop/web");
  target.address = TEXT(address);
  target.endpoints = list;
  target.n_endpoints = (size_t)(first != NULL) + (second != NULL);
  PB_SET(&target, replacing, replacing);
  message.range = TEXT("10.64.128.0/17");
  message.services = &services;
  message.removed = &target.service;
  *(address ? &message.n_services : &message.n_removed) = 1;
  return targets_apply(&targets, &message);
}

static int end(void **state) {
  (void)state;
  pb_free(targets);
  targets = NULL;
  dead_node = NULL;
  balanced_fini(&applied);
  return 0;
}

#define FLUSH "flush chain ip t to-10.64.128.1\n"
#define RULE "add rule ip t to-10.64.128.1 "
#define NEW(rules) "add chain ip t to-10.64.128.1\n" rules "add element ip t services { 10.64.128.1 : jump to-10.64.128.1 }\n"
#define BOTH RULE "numgen inc mod 2 0 dnat to 10.65.1.254\n" RULE "dnat to 10.66.1.254\n"

static void test_only_what_has_changed_is_written(void **state) {
  (void)state;
  assert_true(apply_target("10.64.128.1", "10.65.1.254", NULL, false));
  assert_false(follows(NEW(RULE "dnat to 10.65.1.254\n")));
  assert_false(apply_target("10.64.128.1", "10.65.1.254", NULL, false));
  assert_false(follows(""));
  apply_target("10.64.128.1", "10.66.1.254", "10.65.1.254", false);
  assert_false(follows(FLUSH BOTH));
  apply_target("10.64.128.1", NULL, NULL, true);
  assert_true(follows(FLUSH RULE "drop\n"));
  apply_target("10.64.128.1", NULL, NULL, false);
  assert_false(follows(FLUSH));
  assert_true(apply_target(NULL, NULL, NULL, false));
  follows("delete element ip t services { 10.64.128.1 }\n" FLUSH "delete chain ip t to-10.64.128.1\n");
}

static struct table_summary summarize(const struct balancer_table *of) {
  struct buf written = BUF_INIT(8192);
  balancer_write_all(of, &applied, &written);

  struct table_summary summary = table_summary_of(buf_str(&written));
  buf_free(&written);
  return summary;
}

static void test_external_changes_are_detected(void **state) {
  (void)state;
  apply_target("10.64.128.1", "10.65.1.254", "10.66.1.254", false);
  follows(NEW(BOTH));

  struct table_summary expected = summarize(&table);
  const struct table_summary intact = {.rules = 9, .elements = 1, .checksum = 7};
  assert_true(table_summary_matches(&expected, &intact));
  assert_false(table_summary_matches(&expected, &(struct table_summary){.rules = 8, .elements = 1}));  /* deleted rule */
  assert_false(table_summary_matches(&expected, &(struct table_summary){.rules = 10, .elements = 1})); /* inserted rule */
  assert_false(table_summary_matches(&expected, &(struct table_summary){.elements = 1}));              /* flushed table */
  assert_false(table_summary_matches(&expected, &(struct table_summary){.rules = 9}));                 /* flushed map */
  assert_false(table_summary_matches(&expected, &(struct table_summary){0}));                          /* deleted table */

  assert_true(table_summary_matches(&intact, &intact));
  assert_false(table_summary_matches(&intact, &(struct table_summary){.rules = 9, .elements = 1, .checksum = 8})); /* replaced rule */

  struct balancer_table local = table;
  local.masquerades = true;
  assert_int_equal(summarize(&local).rules, 12);
}

static void test_addresses_outside_of_their_ranges_are_left_out(void **state) {
  (void)state;
  apply_target("192.0.2.1", "10.65.1.254", NULL, false);
  follows("");
  apply_target("10.64.128.1", "172.18.0.2", "; flush ruleset", false);
  follows(NEW(""));
}

static void test_endpoints_that_are_down_are_left_out_unless_all_are(void **state) {
  (void)state;
  apply_target("10.64.128.1", "10.65.1.254", "10.66.1.254", false);
  follows(NEW(BOTH));
  dead_node = "n1";
  assert_true(follows(FLUSH RULE "dnat to 10.66.1.254\n"));
  apply_target("10.64.128.1", "10.65.1.254", NULL, false);
  follows(FLUSH RULE "dnat to 10.65.1.254\n");
}

static void test_only_connections_by_a_role_are_ended(void **state) {
  (void)state;
  enum { ROLE = 1, PLAIN, OLD = 10, NEXT };
  const uint32_t old = OLD, next = NEXT;
  struct balanced_service first[] = {{ROLE, false, &old, 1, true}, {PLAIN, false, &old, 1, false}};
  struct balanced_service second[] = {{ROLE, false, &next, 1, true}, {PLAIN, false, &next, 1, false}};
  const struct balanced before = {.list = first, .count = 2}, now = {.list = second, .count = 2}, none = {0};
  assert_false(balanced_roles_moved(&now, &now));
  assert_true(balanced_roles_moved(&before, &now));
  assert_true(balanced_roles_moved(&none, &now)); /* while the agent was away */
  assert_true(balanced_ends(&none, &now, ROLE, OLD));
  assert_true(balanced_ends(&before, &none, ROLE, OLD));
  assert_false(balanced_ends(&before, &now, ROLE, NEXT));
  assert_false(balanced_ends(&before, &now, PLAIN, OLD));
  assert_false(balanced_ends(&before, &now, OLD, OLD));
}

static void test_connections_to_a_lost_instance_end_once_it_has_a_successor(void **state) {
  (void)state;
  enum { SERVICE = 1, LOST = 10, DRAINING, NEXT };
  uint32_t lost = LOST;
  const uint32_t next = NEXT;
  struct balanced_service without = {.address = SERVICE}, with = {.address = SERVICE, .endpoints = &next, .count = 1};
  const struct balanced waiting = {.list = &without, .count = 1, .replaced = &lost, .replaced_count = 1};
  const struct balanced replaced = {.list = &with, .count = 1, .replaced = &lost, .replaced_count = 1}, suspected = {.list = &with, .count = 1};

  assert_false(balanced_ends(&waiting, &waiting, SERVICE, LOST));
  assert_false(balanced_ends(&waiting, &suspected, SERVICE, LOST));
  assert_true(balanced_ends(&waiting, &replaced, SERVICE, LOST));
  assert_false(balanced_ends(&waiting, &replaced, SERVICE, DRAINING));

  assert_true(balanced_replaces(&waiting, &replaced));
  assert_true(balanced_replaces(&suspected, &replaced));
  assert_false(balanced_replaces(&replaced, &replaced));
}

static void test_connections_to_a_removed_node_end(void **state) {
  (void)state;
  enum { SERVICE = 1, ON_N1 = 0x0a4101fe, DRAINING_ON_N1 = 0x0a4101fd, ON_N2 = 0x0a4201fe, N1 = 1 << 1, N2 = 1 << 2 };
  const uint32_t endpoints[] = {ON_N1, ON_N2};
  struct balanced_service other = {.address = SERVICE, .endpoints = endpoints, .count = 1};
  struct balanced_service both = {.address = SERVICE, .endpoints = endpoints, .count = 2};
  const struct balanced lost = {.subnet = view.subnet, .nodes = N1 | N2, .list = &other, .count = 1};
  const struct balanced removed = {.subnet = view.subnet, .nodes = N1, .list = &other, .count = 1};
  const struct balanced still_listed = {.subnet = view.subnet, .nodes = N1, .list = &both, .count = 1};

  assert_false(balanced_ends(&lost, &lost, SERVICE, ON_N2));
  assert_true(balanced_ends(&lost, &removed, SERVICE, ON_N2));
  assert_false(balanced_ends(&lost, &removed, SERVICE, DRAINING_ON_N1));

  assert_true(balanced_replaces(&lost, &removed));
  assert_true(balanced_replaces(&still_listed, &removed));
  assert_false(balanced_replaces(&removed, &removed));
  assert_false(balanced_replaces(&removed, &lost)); /* a node has joined */

  struct balanced_service empty = {.address = SERVICE, .waits = true};
  const struct balanced waiting = {.subnet = view.subnet, .nodes = N1, .list = &empty, .count = 1};
  assert_false(balanced_ends(&lost, &waiting, SERVICE, ON_N2));
  assert_true(balanced_replaces(&waiting, &removed));
}

/* Returns whether the endpoint on n1 is back with the present targets. */
static bool first_is_back(void) {
  struct balanced before = applied;
  balanced_make(targets, &view, &applied);
  bool is_back = balanced_is_back(&before, &applied, 0x0a4101fe);
  balanced_fini(&before);
  return is_back;
}

static void test_an_endpoint_is_back_after_any_absence(void **state) {
  (void)state;
  apply_target("10.64.128.1", "10.65.1.254", NULL, false);
  assert_true(first_is_back()); /* while the agent was away */
  apply_target("10.64.128.1", "10.65.1.254", "10.66.1.254", false);
  assert_false(first_is_back());

  apply_target("10.64.128.1", NULL, NULL, false);
  assert_false(first_is_back());
  apply_target("10.64.128.1", "10.65.1.254", NULL, false);
  assert_true(first_is_back());

  /* The only endpoint stays in the rules during both of these absences. */
  targets->services[0]->endpoints[0]->unreachable = true;
  assert_false(first_is_back());
  targets->services[0]->endpoints[0]->unreachable = false;
  assert_true(first_is_back());

  dead_node = "n1";
  assert_false(first_is_back());
  dead_node = NULL;
  assert_true(first_is_back());
}

static void test_a_tickle(void **state) {
  (void)state;
  static const uint8_t tcp[] = {0x15, 0x38, 0x9c, 0x40, 0x80, 0, 0, 0, 0, 0, 0, 0, 0x50, 0x10, 0, 0, 0xe7, 0xdb, 0, 0};
  struct tickle t = tickle_make((struct flow_end){0x0a408001, 5432}, (struct flow_end){0x0a4101fe, 40000}, TH_ACK, UINT32_C(1) << 31);
  assert_int_equal(sizeof t, 40);
  assert_memory_equal(&t.tcp, tcp, sizeof tcp);
}

#define HEAD "  sl  local_address rem_address   st tx_queue rx_queue\n   0: 00000000:1F90 00000000:0000 0A 00000000:00000000\n"

static void test_only_clients_delay_a_stop(void **state) {
  (void)state;
  assert_false(sockets_have_clients(""));
  assert_false(sockets_have_clients(HEAD));
  assert_true(sockets_have_clients(HEAD "   1: FE01410A:1F90 FD01420A:9C40 01 00000000:00000000"));
  assert_false(sockets_have_clients(HEAD "   1: FE01410A:1F90 FD01420A:9C40 06 00000000:00000000\n")); /* closed */
  assert_false(sockets_have_clients(HEAD "   1: FE01410A:9C40 FD01420A:1538 01 00000000:00000000\n")); /* to its database */
  assert_false(sockets_have_clients(HEAD "   1: 0100007F:1F90 0100007F:9C40 01 00000000:00000000\n")); /* of its sidecar */
  assert_true(sockets_have_clients(HEAD "   1: 0000000000000000FFFF0000FE01410A:1F90 0000000000000000FFFF0000FD01420A:9C40 01 00000000:00000000\n"));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_teardown(test_only_what_has_changed_is_written, end),
      cmocka_unit_test_teardown(test_external_changes_are_detected, end),
      cmocka_unit_test_teardown(test_addresses_outside_of_their_ranges_are_left_out, end),
      cmocka_unit_test_teardown(test_endpoints_that_are_down_are_left_out_unless_all_are, end),
      cmocka_unit_test(test_only_connections_by_a_role_are_ended),
      cmocka_unit_test(test_connections_to_a_lost_instance_end_once_it_has_a_successor),
      cmocka_unit_test(test_connections_to_a_removed_node_end),
      cmocka_unit_test_teardown(test_an_endpoint_is_back_after_any_absence, end),
      cmocka_unit_test(test_a_tickle),
      cmocka_unit_test(test_only_clients_delay_a_stop),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
