/* What the machine needs for the private network, and the steps to it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/network/network_plan.h"

#define CLUSTER "c0ffee00-1"
#define ADDRESS(a, b, c, d) ((uint32_t)(a) << 24 | (uint32_t)(b) << 16 | (uint32_t)(c) << 8 | (uint32_t)(d))

static Node__OverlayNode nodes[3], *node_list[] = {&nodes[0], &nodes[1], &nodes[2]};

static Node__Overlay three_nodes(void) {
  static char *const names[] = {"n1", "n2", "n3"}, *const addresses[] = {"192.168.0.1", "192.168.0.2", "192.168.0.3"};
  Node__Overlay overlay = NODE__OVERLAY__INIT;
  for (uint32_t n = 0; n < 3; n++) {
    node__overlay_node__init(&nodes[n]);
    nodes[n].name = names[n];
    nodes[n].address = addresses[n];
    PB_SET(&nodes[n], index, n + 1);
  }
  overlay.nodes = node_list;
  overlay.n_nodes = 3;
  return overlay;
}

static struct kernel_link links[4];
static struct kernel_entry entries[100];

/* eth0 with 192.168.0.1/24 and the default route, and tun0. */
static struct kernel_state machine(void) {
  memset(links, 0, sizeof links);
  memset(entries, 0, sizeof entries);
  links[0] = (struct kernel_link){.index = 2, .name = "eth0", .mtu = 9000, .up = true};
  links[1] = (struct kernel_link){.index = 3, .name = "tun0", .mtu = 1400, .up = true};
  entries[0] = (struct kernel_entry){.kind = KERNEL_ADDRESS, .link = 2, .range = {ADDRESS(192, 168, 0, 1), 24}};
  entries[1] = (struct kernel_entry){.kind = KERNEL_ROUTE, .link = 2, .via = ADDRESS(192, 168, 0, 254)};
  return (struct kernel_state){.links = links, .link_count = 2, .entries = entries, .entry_count = 2};
}

static void carry_out(struct kernel_state *has, const struct network_plan *plan, const struct network_steps *steps) {
  if (steps->link == NETWORK_LINK_CREATE) {
    links[2] = plan->link;
    links[2].index = 4;
    has->link_count = 3;
  }
  for (size_t n = 0; n < steps->add_count; n++) {
    entries[has->entry_count] = steps->add[n];
    entries[has->entry_count++].link = 4;
  }
}

static void test_from_nothing_to_everything_and_no_further(void **state) {
  (void)state;
  Node__Overlay overlay = three_nodes();
  struct kernel_state has = machine();
  struct network_plan plan;
  struct network_steps steps;
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.member_count, 3);
  assert_int_equal(plan.link.mtu, 8950);
  assert_int_equal(plan.link.local, ADDRESS(192, 168, 0, 1));
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.link, NETWORK_LINK_CREATE);
  assert_int_equal(steps.remove_count, 0);
  assert_int_equal(steps.add_count, 2 + 2 * 3);
  carry_out(&has, &plan, &steps);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.link, NETWORK_LINK_KEEP);
  assert_int_equal(steps.add_count + steps.remove_count, 0);

  /* A node leaves, another has a new address: only theirs changes. */
  overlay.n_nodes = 2;
  nodes[1].address = (char[]){"192.168.0.9"};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.remove_count, 3 + 1);
  assert_int_equal(steps.add_count, 1);
  assert_int_equal(steps.add[0].kind, KERNEL_FORWARD);
  assert_int_equal(steps.add[0].via, ADDRESS(192, 168, 0, 9));

  /* Smaller packets outside. */
  links[0].mtu = 1500;
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.link, NETWORK_LINK_CHANGE);
  assert_int_equal(plan.link.mtu, 1450);
  /* A device of this name that learns where to send is no device of ours. */
  links[2].learning = true;
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.link, NETWORK_LINK_REPLACE);
  assert_int_equal(steps.add_count, plan.entry_count);
}

static void test_ipv6_follows_ipv4(void **state) {
  (void)state;
  Node__Overlay overlay = three_nodes();
  struct kernel_state has = machine();
  struct network_plan plan;
  struct network_steps steps;
  PB_SET(&overlay, ipv6, true);
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.add_count, 4 + 2 * 5);
  carry_out(&has, &plan, &steps);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.add_count + steps.remove_count, 0);
  /* Without it, only its entries go. */
  PB_SET(&overlay, ipv6, false);
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  network_plan_compare(&plan, &has, &steps);
  assert_int_equal(steps.add_count, 0);
  assert_int_equal(steps.remove_count, 2 + 2 * 2);
  char text[NETWORK_V6_TEXT_SIZE];
  network_v6_print("c0ffee00-1", (struct overlay_range){ADDRESS(10, 65, 0, 0), 16}, text);
  assert_string_equal(text + strlen(text) - strlen("::a41:0/112"), "::a41:0/112");
  assert_memory_equal(text, "fd", 2);
}

static void test_an_overlap_is_refused_with_a_proposal(void **state) {
  (void)state;
  static const struct {
    struct kernel_entry taken;
    const char *said, *proposed;
  } cases[] = {
      {{KERNEL_ROUTE, 3, {ADDRESS(10, 0, 0, 0), 8}, 0, {0}}, "the route 10.0.0.0/8 on tun0", "\"100.64.0.0/11\""},
      {{KERNEL_ROUTE, 3, {ADDRESS(10, 70, 1, 0), 24}, 0, {0}}, "the route 10.70.1.0/24 on tun0", "\"10.0.0.0/11\""},
      {{KERNEL_ADDRESS, 2, {ADDRESS(10, 95, 255, 255), 32}, 0, {0}}, "the address 10.95.255.255/32 on eth0", "\"10.0.0.0/11\""},
  };
  Node__Overlay overlay = three_nodes();
  for (size_t n = 0; n < sizeof cases / sizeof *cases; n++) {
    struct kernel_state has = machine();
    struct network_plan plan;
    struct err err = {0};
    entries[has.entry_count++] = cases[n].taken;
    assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, &err), -1);
    assert_int_equal(err.code, ERR_CONFLICT);
    if (!strstr(err.msg, cases[n].said) || !strstr(err.msg, cases[n].proposed))
      fail_msg("%s", err.msg);
  }
}

static void test_our_own_routes_are_no_overlap(void **state) {
  (void)state;
  Node__Overlay overlay = three_nodes();
  struct kernel_state has = machine();
  struct network_plan plan;
  links[2] = (struct kernel_link){.index = 7, .name = "orca-0a410700", .up = true};
  has.link_count = 3;
  entries[has.entry_count++] = (struct kernel_entry){.kind = KERNEL_ROUTE, .link = 7, .range = {ADDRESS(10, 65, 7, 0), 24}};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  strcpy(links[2].name, "br-0a410700");
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), -1);
  /* A route that comes while the private network is in use does not end it. */
  has = machine();
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  struct network_steps steps;
  network_plan_compare(&plan, &has, &steps);
  carry_out(&has, &plan, &steps);
  entries[has.entry_count++] = (struct kernel_entry){.kind = KERNEL_ROUTE, .link = 3, .range = {ADDRESS(10, 0, 0, 0), 8}};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.overlap.code, ERR_CONFLICT);
  assert_non_null(strstr(plan.overlap.msg, "the route 10.0.0.0/8 on tun0"));
  has.entry_count--;
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.overlap.code, ERR_NONE);
}

static void test_networks_from_before_a_change_of_the_range(void **state) {
  (void)state;
  Node__Overlay overlay = three_nodes();
  struct kernel_state has = machine();
  struct network_plan plan;
  overlay.subnet = (char[]){"10.96.0.0/11"};
  links[2] = (struct kernel_link){.index = 7, .name = "orca-0a410700", .up = true};
  has.link_count = 3;
  entries[has.entry_count++] = (struct kernel_entry){.kind = KERNEL_ROUTE, .link = 7, .range = {ADDRESS(10, 65, 7, 0), 24}};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.earlier_count, 1);
  assert_int_equal(plan.earlier[0].address, ADDRESS(10, 65, 7, 0));
  /* It may be another cluster's on this machine. */
  links[3] = (struct kernel_link){.index = 8, .name = "orcavx-decaf000", .is_vxlan = true};
  has.link_count = 4;
  entries[has.entry_count++] = (struct kernel_entry){.kind = KERNEL_ROUTE, .link = 8, .range = {ADDRESS(10, 64, 0, 0), 11}};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.earlier_count, 0);
}

static void test_messages_that_are_not_usable(void **state) {
  (void)state;
  Node__Overlay overlay = three_nodes();
  struct kernel_state has = machine();
  struct network_plan plan;
  struct err err;
  assert_int_equal(network_plan_make(&overlay, "n9", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.member_count, 0); /* a node without a place */
  /* One node's fault is not the others'. */
  nodes[1].address = (char[]){"fd00::2"};
  PB_SET(&nodes[2], index, 99);
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, NULL), 0);
  assert_int_equal(plan.member_count, 1);
  assert_int_equal(network_plan_make(&overlay, "n2", CLUSTER, &has, &plan, &err), -1);
  assert_non_null(strstr(err.msg, "fd00::2"));
  assert_int_equal(network_plan_make(&overlay, "n3", CLUSTER, &has, &plan, &err), -1);
  overlay = three_nodes();
  PB_SET(&nodes[2], index, 1);
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, &err), -1);
  assert_non_null(strstr(err.msg, "n3"));
  overlay = three_nodes();
  overlay.subnet = (char[]){"10.0.0.0/24"};
  assert_int_equal(network_plan_make(&overlay, "n1", CLUSTER, &has, &plan, &err), -1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_from_nothing_to_everything_and_no_further),  cmocka_unit_test(test_ipv6_follows_ipv4),
      cmocka_unit_test(test_an_overlap_is_refused_with_a_proposal),      cmocka_unit_test(test_our_own_routes_are_no_overlap),
      cmocka_unit_test(test_networks_from_before_a_change_of_the_range), cmocka_unit_test(test_messages_that_are_not_usable),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
