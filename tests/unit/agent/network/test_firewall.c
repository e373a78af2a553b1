/* The rules of the private network: what depends on the range and the configuration. tests/cluster/test_private_network.py has what they do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "orca-agent/network/firewall.h"

static void has(struct buf *rules, const char *text, bool wanted) {
  if (!strstr(buf_str(rules), text) == wanted)
    fail_msg("%s: %s\n%s", wanted ? "missing" : "unexpected", text, buf_str(rules));
}

static struct network_builders builders;

static struct buf rules_with(const char *subnet, bool api_is_open, bool v6) {
  static const struct node_config config = {.port_api = 6880, .port_gateway = 6881, .port_store = 6882, .port_raft = 6883, .port_gossip = 6884};
  struct network_plan plan = {.node = 2,
                              .members = {0xc0a80001, 0xc0a80002},
                              .member_count = 2,
                              .link = {.name = "orcavx-c0ffee00", .vni = 7},
                              .v6 = v6,
                              .builders = builders};
  struct buf rules = BUF_INIT(1 << 20);
  assert_int_equal(overlay_parse(subnet, &plan.subnet, NULL), 0);
  firewall_write(&plan, "c0ffee00-1", &config, api_is_open, &rules);
  assert_false(buf_failed(&rules));
  return rules;
}

static struct buf rules_of(const char *subnet, bool api_is_open) {
  return rules_with(subnet, api_is_open, false);
}

static void test_the_default_range(void **state) {
  (void)state;
  struct buf rules = rules_of(OVERLAY_SUBNET, false);
  has(&rules, "delete table ip orca-c0ffee00\n", true);
  has(&rules, "{ 192.168.0.1, 192.168.0.2 }", true);
  has(&rules, "ip saddr & 0.0.255.0 . ip daddr & 0.0.255.0 @same_network", true);
  has(&rules, "{ 0.0.1.0 . 0.0.1.0,", true); /* not the index 0 */
  has(&rules, " 0.0.255.0 . 0.0.255.0 }", true);
  has(&rules, "iifname \"orca-0a42*\"", true);
  has(&rules, "tcp dport { 6881, 6882, 6883, 6884, 6880 } drop", true);
  has(&rules, "ip daddr 10.66.0.1 udp dport 53 update @sources", true);
  has(&rules, "redirect", false); /* it is not behind NAT */
  buf_free(&rules);
}

static void test_steps_of_builds(void **state) {
  (void)state;
  builders = (struct network_builders){.bridge = "docker0", .v6 = true};
  struct buf rules = rules_of(OVERLAY_SUBNET, false);
  has(&rules, "iifname \"docker0\" jump from_container\n    ip saddr @earlier jump from_container\n    ip saddr != ", true); /* before others pass */
  has(&rules, "established,related accept\n    ip daddr 169.254.169.254 drop\n    ip daddr @members jump to_node\n", true);
  has(&rules, "iifname != \"docker0\" accept\n    ct state established,related accept\n    ip6 daddr fd00:ec2::254 drop\n", true);
  buf_free(&rules);
  builders.bridge[0] = 0;
  rules = rules_of(OVERLAY_SUBNET, false);
  builders.v6 = false;
  has(&rules, "docker0", false);
  has(&rules, "delete table ip6 orca-c0ffee00-build\n", true);
  buf_free(&rules);
}

static void test_ipv6(void **state) {
  (void)state;
  struct buf rules = rules_of(OVERLAY_SUBNET, false);
  has(&rules, "ip6", false);
  buf_free(&rules);
  rules = rules_with(OVERLAY_SUBNET, false, true);
  has(&rules, "delete table ip6 orca-c0ffee00\n", true);
  has(&rules, "ip6 saddr & ::0.0.255.0 . ip6 daddr & ::0.0.255.0 @same_network", true);
  has(&rules, " ::0.0.1.0 . ::0.0.1.0,", true);
  has(&rules, "::a42:0/112 ip6 daddr != fd", true);
  buf_free(&rules);
}

static void test_a_range_that_ends_within_a_byte(void **state) {
  (void)state;
  struct buf rules = rules_of("172.16.0.0/12", true);
  has(&rules, "ip saddr & 0.0.127.128 . ip daddr & 0.0.127.128 @same_network", true);
  has(&rules, " 0.0.0.128 . 0.0.0.128,", true);
  has(&rules, " 0.0.127.128 . 0.0.127.128 }", true);
  has(&rules, "iifname \"orca-ac11*\"", true);
  has(&rules, "tcp dport { 6881, 6882, 6883, 6884 } drop", true);
  buf_free(&rules);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_the_default_range),
      cmocka_unit_test(test_steps_of_builds),
      cmocka_unit_test(test_ipv6),
      cmocka_unit_test(test_a_range_that_ends_within_a_byte),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
