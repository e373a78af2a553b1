/* When the checks of the network find a fault, and when they must not. n1 checks; the test plays its proxy, the network and n2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/network/check_core.h"

#define NAMES MODEL__NODE_FAULT_KIND__FAULT_NAMES
#define PATH MODEL__NODE_FAULT_KIND__FAULT_PATH
#define OVERLAY MODEL__NODE_FAULT_KIND__FAULT_OVERLAY
#define ADDRESS MODEL__NODE_FAULT_KIND__FAULT_ADDRESS
#define N2_KERNEL 0x0a420001u
#define WITHIN 14 /* rounds from the start of a fault to its report */

static struct world {
  struct check_core core;
  struct check_facts facts;
  Node__Overlay overlay;
  Node__OverlayNode nodes[2], *node_list[2];
  size_t passing; /* the largest packet that reaches n2 */
  bool kernel_answers, agent_answers;
  uint8_t dns_code; /* 0: no answer */
  uint8_t answers[8][CHECK_PACKET_MAX];
  size_t lengths[8], answer_count, sent, largest;
  char faults[ADDRESS + 1][700];
  unsigned changes;
} w;

static void on_send(void *arg, const uint8_t *packet, size_t len) {
  (void)arg;
  uint8_t *answer = memcpy(w.answers[w.answer_count], packet, len);
  uint32_t from = 0;
  w.sent++;
  w.largest = len > w.largest ? len : w.largest;
  if (check_packet_read(packet, len, &from) == CHECK_PACKET_REQUEST) {
    check_packet_reply(answer, len);
    check_packet_read(answer, len, &from);
    if (len > w.passing || !(from == N2_KERNEL ? w.kernel_answers : w.agent_answers))
      return;
  } else {
    if (!w.dns_code)
      return;
    memcpy(answer + 12, packet + 16, 4); /* the source address, and port */
    memcpy(answer + 20, packet + 22, 2);
    answer[30] = 0x80;
    answer[31] = w.dns_code;
  }
  w.lengths[w.answer_count++] = len;
}

static void on_report(void *arg, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy) {
  (void)arg;
  char now[sizeof w.faults[0]] = "";
  assert_string_equal(peer, kind == PATH ? "n2" : "");
  if (text)
    snprintf(now, sizeof now, "%.300s | %.300s", text, remedy);
  w.changes += strcmp(now, w.faults[kind]) != 0;
  memcpy(w.faults[kind], now, sizeof now);
}

static const struct check_actions actions = {on_send, on_report, NULL};

static void rounds(int count) {
  while (count--) {
    check_round(&w.core, &w.facts, &actions);
    for (size_t n = 0; n < w.answer_count; n++)
      check_receive(&w.core, &w.facts, w.answers[n], w.lengths[n], &actions);
    w.answer_count = 0;
  }
}

static int begin(void **state) {
  (void)state;
  static char *const names[] = {"n1", "n2"}, *const addresses[] = {"192.0.2.1", "192.0.2.2"};
  memset(&w, 0, sizeof w);
  for (uint32_t n = 0; n < 2; n++) {
    node__overlay_node__init(w.node_list[n] = &w.nodes[n]);
    w.nodes[n].name = names[n];
    w.nodes[n].address = addresses[n];
    PB_SET(&w.nodes[n], index, n + 1);
    PB_SET(&w.nodes[n], mtu, 1450);
  }
  w.overlay.nodes = w.node_list;
  w.overlay.n_nodes = 2;
  w.facts = (struct check_facts){.overlay = &w.overlay, .subnet = {0x0a400000, 11}, .node = 1, .mtu = 1450, .can_send = true, .docker_runs = true};
  w.passing = 1450;
  w.kernel_answers = w.agent_answers = true;
  w.dns_code = 5;
  rounds(6);
  return 0;
}

static void says(Model__NodeFaultKind kind, const char *text) {
  if (!strstr(w.faults[kind], text))
    fail_msg("\"%s\" lacks \"%s\"", w.faults[kind], text);
}

/* It was the only fault, and its text has not changed. */
static void clears(Model__NodeFaultKind kind) {
  rounds(4);
  assert_string_equal(w.faults[kind], "");
  assert_int_equal(w.changes, 2);
}

static void test_a_healthy_node_sends_little(void **state) {
  (void)state;
  w.sent = 0;
  rounds(30);
  assert_int_equal(w.sent, 2 * 30 / CHECK_EVERY);
  assert_int_equal(w.changes, 0);
}

static void test_short_cuts_are_no_fault(void **state) {
  (void)state;
  for (int n = 0; n < 12; n++) {
    w.passing = w.dns_code = 0;
    w.facts.missing_address = 0xc0000201;
    err_set(&w.facts.error, ERR_TIMEOUT, "nft has not ended");
    rounds(8);
    w.passing = 1450;
    w.dns_code = 5;
    w.facts.missing_address = 0;
    w.facts.error.code = ERR_NONE;
    rounds(1 + n);
  }
  assert_int_equal(w.changes, 0);
}

static void test_a_closed_port(void **state) {
  (void)state;
  w.passing = 0;
  rounds(WITHIN);
  says(PATH, "containers have no connectivity to node n2 | open UDP port 6885 between 192.0.2.1 and 192.0.2.2");
  w.passing = 1450;
  clears(PATH);
  w.passing = 0;
  w.facts.encrypted = true;
  rounds(WITHIN + CHECK_GRACE);
  says(PATH, "UDP port 6886");
  w.facts.forwarding_is_off = true;
  rounds(1);
  says(PATH, "net.ipv4.ip_forward=1");
}

static void test_only_small_packets_pass(void **state) {
  (void)state;
  w.passing = 1449;
  rounds(WITHIN);
  says(PATH, "dropped (tested with 1450 bytes) | lower the MTU");
  w.passing = 1450;
  clears(PATH);
}

static void test_the_smaller_mtu_counts(void **state) {
  (void)state;
  w.facts.mtu = 8950;
  rounds(30);
  assert_int_equal(w.changes, 0);
  w.facts.mtu = w.nodes[1].mtu = 65486;
  rounds(CHECK_EVERY);
  assert_int_equal(w.largest, CHECK_PACKET_MAX);
}

static void test_the_kernel_or_the_agent_is_enough(void **state) {
  (void)state;
  w.agent_answers = false;
  rounds(30);
  w.agent_answers = true;
  w.kernel_answers = false;
  rounds(30);
  assert_int_equal(w.changes, 0);
}

static void test_new_keys_and_nodes_get_time(void **state) {
  (void)state;
  w.facts.encrypted = true;
  w.nodes[1].has_mtu = false; /* it has just joined, or is of an earlier release */
  w.passing = 0;
  rounds(60);
  w.nodes[1].has_mtu = true;
  rounds(WITHIN);
  w.nodes[1].wireguard_key = (char[]){"another"};
  rounds(WITHIN);
  assert_int_equal(w.changes, 0);
  rounds(CHECK_GRACE);
  says(PATH, "no connectivity");
  w.overlay.n_nodes = 1;
  clears(PATH);
}

static void test_names(void **state) {
  (void)state;
  w.dns_code = 3; /* of another DNS server, which knows no services */
  rounds(WITHIN);
  says(NAMES, "at 10.65.0.1");
  says(NAMES, "from 10.65.0.0/16");
  w.dns_code = 5;
  clears(NAMES);
}

static void test_a_lost_address_explains_the_paths(void **state) {
  (void)state;
  w.facts.missing_address = 0xc0000201;
  rounds(30);
  assert_int_equal(w.changes, 0); /* packets to it arrive */
  w.passing = 0;
  rounds(WITHIN);
  says(ADDRESS, "no longer has the node's address 192.0.2.1");
  rounds(30);
  w.facts.missing_address = 0;
  w.passing = 1450;
  clears(ADDRESS);
}

static void test_overlaps(void **state) {
  (void)state;
  err_set(&w.facts.error, ERR_CONFLICT, "it overlaps a route: take another range");
  rounds(CHECK_MISSES - 1);
  assert_int_equal(w.changes, 0);
  rounds(1);
  says(OVERLAY, "after a reboot: it overlaps a route | take another range");
  w.facts.error.code = ERR_NONE;
  clears(OVERLAY);
  w.facts.error.code = ERR_CONFLICT;
  w.facts.subnet.prefix = 0;
  rounds(1);
  says(OVERLAY, "not connected to the private network: it overlaps a route | take another range");
}

static void test_only_nodes_get_a_reply(void **state) {
  (void)state;
  uint8_t packet[CHECK_PACKET_MAX];
  w.sent = w.dns_code = 0;
  check_receive(&w.core, &w.facts, packet, check_packet_echo(0x0a420102, 0x0a410002, 1, 101, packet), &actions);
  size_t whole = check_packet_echo(0x0a420002, 0x0a410002, 1, 101, packet);
  for (size_t len = 0; len < whole; len++)
    check_receive(&w.core, &w.facts, packet, len, &actions);
  assert_int_equal(w.sent, 0);
  check_receive(&w.core, &w.facts, packet, whole, &actions);
  assert_int_equal(w.sent, 1);
}

static void on_passed(void *kinds, Model__NodeFaultKind kind, const char *peer) {
  assert_string_equal(peer, kind == PATH ? "n2" : "");
  *(unsigned *)kinds |= 1u << kind;
}

static unsigned passed_kinds(void) {
  unsigned kinds = 0;
  check_each_passed(&w.core, on_passed, &kinds);
  return kinds;
}

static void test_a_new_check_without_a_fault_has_not_passed(void **state) {
  (void)state;
  w.core = (struct check_core){0};
  assert_int_equal(passed_kinds(), 0);

  w.passing = w.dns_code = 0;
  rounds(5);
  assert_int_equal(w.changes, 0);
  assert_int_equal(passed_kinds(), 1u << OVERLAY | 1u << ADDRESS);

  w.passing = 1450;
  w.dns_code = 5;
  rounds(3);
  assert_int_equal(passed_kinds(), 1u << OVERLAY | 1u << ADDRESS | 1u << NAMES | 1u << PATH);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup(test_a_healthy_node_sends_little, begin),
      cmocka_unit_test_setup(test_short_cuts_are_no_fault, begin),
      cmocka_unit_test_setup(test_a_closed_port, begin),
      cmocka_unit_test_setup(test_only_small_packets_pass, begin),
      cmocka_unit_test_setup(test_the_smaller_mtu_counts, begin),
      cmocka_unit_test_setup(test_the_kernel_or_the_agent_is_enough, begin),
      cmocka_unit_test_setup(test_new_keys_and_nodes_get_time, begin),
      cmocka_unit_test_setup(test_names, begin),
      cmocka_unit_test_setup(test_a_lost_address_explains_the_paths, begin),
      cmocka_unit_test_setup(test_overlaps, begin),
      cmocka_unit_test_setup(test_only_nodes_get_a_reply, begin),
      cmocka_unit_test_setup(test_a_new_check_without_a_fault_has_not_passed, begin),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
