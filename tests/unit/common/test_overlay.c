/* Addresses of the private network. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/overlay/overlay.h"

static void refused(const char *subnet, const char *why) {
  struct overlay_range range;
  struct err err;
  assert_int_equal(overlay_parse(subnet, &range, &err), -1);
  if (!strstr(err.msg, why))
    fail_msg("%s: %s", subnet, err.msg);
}

static void test_subnets_that_are_refused(void **state) {
  (void)state;
  refused("10.64.0.0", "not an IPv4 range");
  refused("10.64.0.0/", "not an IPv4 range");
  refused("10.64.0.0/11x", "not an IPv4 range");
  refused("10.64.0.0/-1", "not an IPv4 range");
  refused("10.64.0/11", "not an IPv4 range");
  refused("fd00::/8", "not an IPv4 range");
  refused("10.64.0.0/16", "/8 to /14");
  refused("10.0.0.0/99999999999999999999", "/8 to /14");
  refused("10.65.0.0/11", "use 10.64.0.0/11");
  refused("11.0.0.0/8", "not a private range");
  refused("172.0.0.0/8", "not a private range");
}

static void gives(struct overlay_range range, const char *text) {
  char printed[20];
  overlay_print(range, printed);
  assert_string_equal(printed, text);
}

static void test_each_node_and_network_has_its_own(void **state) {
  (void)state;
  struct overlay_range subnet;
  assert_int_equal(overlay_parse(NULL, &subnet, NULL), 0);
  gives(subnet, OVERLAY_SUBNET);
  gives(overlay_node_slice(subnet, 1), "10.65.0.0/16");
  gives(overlay_node_slice(subnet, OVERLAY_NODES - 1), "10.95.0.0/16");
  gives(overlay_network(subnet, 1, 7), "10.65.7.0/24");
  assert_int_equal(overlay_parse("172.16.0.0/12", &subnet, NULL), 0);
  gives(overlay_node_slice(subnet, 2), "172.17.0.0/17");
  gives(overlay_network(subnet, 2, 255), "172.17.127.128/25");
}

static void test_an_address_says_whose_it_is(void **state) {
  (void)state;
  static const char *const subnets[] = {"10.64.0.0/11", "10.0.0.0/8", "172.16.0.0/12", "100.64.0.0/14"};
  for (size_t i = 0; i < sizeof subnets / sizeof *subnets; i++) {
    struct overlay_range subnet;
    assert_int_equal(overlay_parse(subnets[i], &subnet, NULL), 0);
    for (uint32_t node = 0; node < OVERLAY_NODES; node++)
      for (uint32_t network = 0; network < OVERLAY_NETWORKS; network++) {
        struct overlay_range range = overlay_network(subnet, node, network);
        uint32_t last = range.address + (UINT32_MAX >> range.prefix), found_node, found_network;
        assert_true(overlay_find(subnet, last, &found_node, &found_network));
        assert_int_equal(found_node, node);
        assert_int_equal(found_network, network);
      }
    uint32_t ignored;
    assert_false(overlay_find(subnet, subnet.address - 1, &ignored, &ignored));
    assert_false(overlay_find(subnet, 0x08080808, &ignored, &ignored));
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_subnets_that_are_refused),
      cmocka_unit_test(test_each_node_and_network_has_its_own),
      cmocka_unit_test(test_an_address_says_whose_it_is),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
