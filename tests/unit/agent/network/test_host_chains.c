/* Which rules the chains of Docker and of the machine's firewall lack. tests/cluster/test_real_networks.py has what they do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orca-agent/network/host_chains.h"

#define CHAIN(table, name, rules) "table " table " {\n\tchain " name " {\n" rules "\t}\n}\n"

static struct network_plan plan = {.subnet = {0x0a400000, 11}, .node = 2, .link = {.name = "orcavx-1"}, .tunnel = {.name = "orcawg-1"}};

static void lacks(const char *listed, const char *commands) {
  struct buf missing = BUF_INIT(8192);
  struct host_chains chains = host_chains_of(&plan);
  host_chains_write_missing(&chains, listed, &missing);
  assert_string_equal(buf_str(&missing), commands);
  buf_free(&missing);
}

static void test_only_known_chains_that_exist_are_listed(void **state) {
  (void)state;
  struct buf lists = BUF_INIT(8192);
  struct host_chains chains = host_chains_of(&plan);
  host_chains_note_existing(&chains, CHAIN("ip filter", "INPUT", "") CHAIN("ip filter", "INPUT_direct", "") CHAIN("ip filter2", "OUTPUT", "")
                                         CHAIN("ip nat", "PREROUTING", "") CHAIN("ip6 filter", "DOCKER-USER", "") CHAIN("ip raw", "PREROUTING", ""));
  host_chains_write_lists(&chains, &lists);
  assert_string_equal(buf_str(&lists), "list chains\nlist chain ip raw PREROUTING\nlist chain ip filter INPUT\n");
  buf_free(&lists);
}

static void test_missing_rules_are_inserted(void **state) {
  (void)state;
  lacks("", "");
  lacks(CHAIN("ip filter", "INPUT", "\t\tiifname \"orcavx-1\" counter drop\n"),
        "insert rule ip filter INPUT iifname \"orcavx-1\" counter accept\n"
        "insert rule ip filter INPUT iifname \"orca-0a42*\" ip daddr 10.66.0.1 counter accept\n"
        "insert rule ip filter INPUT iifname \"orca-0a42*\" meta mark 0x10000bca counter accept\n");
  /* Docker's rule for one container is not the rule for all, nor is one of another chain. */
  lacks(CHAIN("ip raw", "PREROUTING", "\t\tip daddr 10.66.1.2 iifname \"orcavx-1\" counter accept\n")
            CHAIN("ip raw", "OUTPUT", "\t\tiifname \"orcavx-1\" counter accept\n"),
        "insert rule ip raw PREROUTING iifname \"orcavx-1\" counter accept\n");
}

static void test_ipv6_is_forwarded_after_all_other_rules(void **state) {
  (void)state;
  lacks(CHAIN("ip6 filter", "FORWARD", ""), "");
  plan.v6 = true;
  lacks(CHAIN("ip6 filter", "FORWARD", "\t\tiifname \"orcavx-1\" counter accept\n\t\toifname \"orcavx-1\" counter accept\n"),
        "add rule ip6 filter FORWARD iifname \"orca-0a42*\" counter accept\n");
  plan.v6 = false;
}

static void test_rules_are_recognised_after_iptables_has_restored_them(void **state) {
  (void)state;
  static const char listed[] =
      CHAIN("ip filter", "INPUT", "") CHAIN("ip filter", "INPUT",
                                            "\t\tip daddr 10.66.0.1 iifname \"orca-0a42*\" counter accept\n"
                                            "\t\tiifname \"orca-0a42*\" meta mark 0x10000bca counter packets 0 bytes 0 accept\n"
                                            "\t\tiifname \"orcavx-1\" counter packets 0 bytes 0 accept\n");
  lacks(listed, "");
  plan.encrypted = true;
  lacks(listed, "insert rule ip filter INPUT iifname \"orcawg-1\" counter accept\n");
  plan.encrypted = false;
}

static void test_bridges_reach_each_other_only_where_there_are_sets_of_networks(void **state) {
  (void)state;
  static const char listed[] = CHAIN("ip filter", "DOCKER-USER",
                                     "\t\tiifname \"orca-0a42*\" meta mark 0x10000bca counter accept\n"
                                     "\t\tiifname \"orcavx-1\" counter accept\n\t\toifname \"orcavx-1\" counter accept\n")
      CHAIN("ip raw", "PREROUTING", "\t\tiifname \"orcavx-1\" counter accept\n");
  lacks(listed, "");
  plan.has_sets = true;
  lacks(listed, "insert rule ip filter DOCKER-USER iifname \"orca-0a42*\" oifname \"orca-0a42*\" counter accept\n"
                "insert rule ip raw PREROUTING iifname \"orca-0a42*\" ip daddr 10.66.0.0/16 counter accept\n");
  plan.has_sets = false;
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_only_known_chains_that_exist_are_listed),
      cmocka_unit_test(test_missing_rules_are_inserted),
      cmocka_unit_test(test_ipv6_is_forwarded_after_all_other_rules),
      cmocka_unit_test(test_rules_are_recognised_after_iptables_has_restored_them),
      cmocka_unit_test(test_bridges_reach_each_other_only_where_there_are_sets_of_networks),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
