/* When a node configures its WireGuard device. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/bus/pb.h"
#include "orca-agent/network/wireguard.h"

static Node__OverlayNode nodes[OVERLAY_NODES], *list[OVERLAY_NODES];

/* Returns an overlay of `count` nodes whose indexes are multiples of `step`, in descending order. */
static Node__Overlay overlay_of(uint32_t count, uint32_t step) {
  for (uint32_t i = 0; i < count; i++) {
    list[i] = &nodes[i];
    PB_SET(list[i], index, (count - i) * step);
  }
  return (Node__Overlay){.n_nodes = count, .nodes = list};
}

static void new_devices_take_turns(void **state) {
  (void)state;
  Node__Overlay overlay = overlay_of(2, 7);
  assert_int_equal(wireguard_config_delay(&overlay, 7, true, false), 0);
  assert_int_equal(wireguard_config_delay(&overlay, 14, true, false), NS_PER_SEC);

  overlay = overlay_of(OVERLAY_NODES - 1, 1);
  for (uint32_t node = 2; node < OVERLAY_NODES; node++) {
    int64_t previous = wireguard_config_delay(&overlay, node - 1, true, false);
    assert_in_range(wireguard_config_delay(&overlay, node, true, false), previous + 50 * NS_PER_MS, 2 * NS_PER_SEC);
  }
}

static void a_node_with_a_new_key_goes_after_its_peers(void **state) {
  (void)state;
  Node__Overlay overlay = overlay_of(3, 1);
  for (uint32_t node = 1; node <= 3; node++) {
    assert_int_equal(wireguard_config_delay(&overlay, node, false, true), NS_PER_SEC);
    assert_int_equal(wireguard_config_delay(&overlay, node, false, false), 0);
  }
}

static void a_single_node_does_not_wait(void **state) {
  (void)state;
  Node__Overlay overlay = overlay_of(1, 5);
  assert_int_equal(wireguard_config_delay(&overlay, 5, true, false), 0);
  assert_int_equal(wireguard_config_delay(&overlay, 5, false, true), 0);
}

static void wireguard_go_has_ten_seconds_to_start(void **state) {
  (void)state;
  assert_false(wireguard_fallback_is_starting(0, NS_PER_SEC));
  assert_true(wireguard_fallback_is_starting(NS_PER_SEC, NS_PER_SEC));
  assert_true(wireguard_fallback_is_starting(NS_PER_SEC, 10 * NS_PER_SEC));
  assert_false(wireguard_fallback_is_starting(NS_PER_SEC, 11 * NS_PER_SEC));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(new_devices_take_turns),
      cmocka_unit_test(a_node_with_a_new_key_goes_after_its_peers),
      cmocka_unit_test(a_single_node_does_not_wait),
      cmocka_unit_test(wireguard_go_has_ten_seconds_to_start),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
