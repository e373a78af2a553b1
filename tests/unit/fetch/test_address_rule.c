/* Where orca-fetch connects. No socket is opened. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <arpa/inet.h>

#include "orca-agent/helpers/fetch/address_rule.h"

static bool is_refused(const char *text, uint16_t port) {
  struct address_rule rule;
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
  struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
  assert_true(address_rule_parse("6880 6881 10.64.0.0/11 fd12:3456:789a::a40:0/107 ", &rule));
  if (inet_pton(AF_INET, text, &v4.sin_addr) == 1)
    return address_rule_refuses(&rule, (struct sockaddr *)&v4) != NULL;
  assert_int_equal(inet_pton(AF_INET6, text, &v6.sin6_addr), 1);
  return address_rule_refuses(&rule, (struct sockaddr *)&v6) != NULL;
}

static void test_addresses(void **state) {
  (void)state;
  const char *const closed[] = {"127.0.0.1",
                                "127.9.9.9",
                                "0.0.0.0",
                                "::",
                                "::1",
                                "::ffff:127.0.0.1",
                                "64:ff9b::7f00:1",
                                "169.254.169.254",
                                "::ffff:169.254.169.254",
                                "fe80::1",
                                "fd00:ec2::254",
                                "100.100.100.200",
                                "224.0.0.1",
                                "255.255.255.255",
                                "10.65.1.2",
                                "fd12:3456:789a::a41:102"};
  const char *const allowed[] = {"192.0.2.1", "10.0.0.7", "192.168.1.1", "2001:db8::1", "64:ff9b::c000:201", "::ffff:192.0.2.1"};
  for (size_t i = 0; i < sizeof closed / sizeof *closed; i++)
    if (!is_refused(closed[i], 443))
      fail_msg("%s is allowed", closed[i]);
  for (size_t i = 0; i < sizeof allowed / sizeof *allowed; i++)
    if (is_refused(allowed[i], 443) || !is_refused(allowed[i], 6881))
      fail_msg("%s", allowed[i]);
}

static void test_what_is_not_understood(void **state) {
  (void)state;
  struct address_rule rule;
  assert_false(address_rule_parse("6880 nonsense", &rule));
  assert_false(address_rule_parse("70000", &rule));
  assert_false(address_rule_parse("1 2 3 4 5 6 7 8 9", &rule));
  assert_true(address_rule_parse("1", &rule));
  assert_non_null(address_rule_refuses(&rule, &(struct sockaddr){.sa_family = AF_UNIX}));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_addresses), cmocka_unit_test(test_what_is_not_understood)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
