/* What `setup` makes of servers' addresses and routes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "orcactl/setup/network_choice.h"

#define DOCKER "3: docker0    inet 172.17.0.1/16 brd 172.17.255.255 scope global docker0\\       valid_lft forever\n"
#define ROUTES                                                                                                                                       \
  "Iface\tDestination\tGateway "                                                                                                                     \
  "\tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\neth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0\n"

static struct server_network one, two, three, *const all[] = {&one, &two, &three};

/* second: an address on eth1, or NULL. */
static void make(struct server_network *server, const char *reached, const char *local, const char *second) {
  char text[1000];
  memset(server, 0, sizeof *server);
  snprintf(server->reached, sizeof server->reached, "%s", reached);
  snprintf(server->local, sizeof server->local, "%s", local);
  snprintf(text, sizeof text, "hostname=a\n1: lo    inet 127.0.0.1/8 scope host lo\n2: eth0    inet %s/20 scope global eth0\n" DOCKER ROUTES, local);
  machine_network_parse(&server->machine, text);
  if (second)
    machine_network_add_address(&server->machine, "eth1", second, 32);
}

static void a_private_network_beside_the_public_one(void **state) {
  size_t next = 0;
  (void)state;
  make(&one, "203.0.113.1", "203.0.113.1", "10.0.0.2");
  make(&two, "198.51.100.2", "198.51.100.2", "10.0.1.3");
  assert_false(network_choose_obvious(all, 2));
  assert_true(network_choose_shared(all, 2, &next));
  assert_string_equal(one.address, "10.0.0.2");
  assert_string_equal(two.address, "10.0.1.3");
  assert_string_equal(network_public_address(&one), "203.0.113.1");
  assert_false(network_is_behind_nat(&one) || network_needs_encryption(all, 2));
  assert_false(network_choose_shared(all, 2, &next)); /* Docker's bridge is none */
  network_choose_public(all, 2);
  assert_string_equal(two.address, "198.51.100.2");
  assert_null(network_public_address(&two));
  assert_false(network_is_behind_nat(&two));
  assert_true(network_needs_encryption(all, 2));
}

static void networks_that_only_look_alike(void **state) {
  size_t next = 0;
  (void)state;
  make(&one, "203.0.113.1", "10.0.0.4", NULL);
  make(&two, "198.51.100.2", "10.0.0.4", NULL);
  assert_false(network_choose_shared(all, 2, &next));
  make(&two, "198.51.100.2", "10.0.0.5", NULL);
  make(&three, "198.51.100.3", "10.0.0.5", NULL);
  next = 0;
  assert_false(network_choose_shared(all, 3, &next));
  make(&two, "198.51.100.2", "192.168.0.5", NULL);
  next = 0;
  assert_false(network_choose_shared(all, 2, &next));
  network_choose_public(all, 2);
  assert_true(network_is_behind_nat(&one) && network_needs_encryption(all, 2));
}

static void cases_without_a_test(void **state) {
  (void)state;
  make(&one, "203.0.113.1", "172.31.1.5", NULL);
  assert_true(network_choose_obvious(all, 1));
  assert_string_equal(one.address, "172.31.1.5");
  assert_string_equal(network_public_address(&one), "203.0.113.1");
  make(&one, "192.168.1.2", "192.168.1.2", "10.0.0.2");
  make(&two, "192.168.1.3", "192.168.1.3", "10.0.0.3");
  assert_true(network_choose_obvious(all, 2));
  assert_string_equal(two.address, "192.168.1.3");
  make(&one, "2001:db8::1", "203.0.113.1", NULL);
  network_choose_public(all, 1);
  assert_string_equal(one.address, "203.0.113.1");
}

static void a_given_range(void **state) {
  struct cidr range;
  (void)state;
  make(&one, "203.0.113.1", "172.31.1.5", "10.0.0.2");
  assert_true(cidr_parse("10.0.0.0/24", &range) && network_choose_in(&one, &range));
  assert_string_equal(one.address, "10.0.0.2");
  assert_true(cidr_parse("203.0.113.0/24", &range) && network_choose_in(&one, &range) && network_is_behind_nat(&one));
  assert_true(cidr_parse("172.17.0.0/16", &range));
  assert_false(network_choose_in(&one, &range));
}

static void overlaps(void **state) {
  const struct machine_network *machine = &one.machine;
  struct overlay_range subnet = {0x0a400000, 11}, other;
  char text[64];
  (void)state;
  make(&one, "203.0.113.1", "203.0.113.1", "10.96.0.1");
  assert_null(machine_network_overlap(machine, subnet, NULL)); /* nor does the default route */
  machine_network_parse(&one.machine,
                        "tun0\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n9: tun0    inet 10.95.255.2 peer 10.95.255.1/32 scope global");
  const struct machine_entry *found = machine_network_overlap(machine, subnet, NULL);
  machine_entry_print(found, text);
  assert_string_equal(text, "the route 10.0.0.0/8 on tun0");
  machine_entry_print(found = machine_network_overlap(machine, subnet, found), text);
  assert_string_equal(text, "the address 10.95.255.2/32 on tun0");
  assert_null(machine_network_overlap(machine, subnet, found));
  assert_true(machine_networks_free_range(&machine, 1, 11, &other));
  assert_int_equal(other.address, 0x64600000);
}

static void guesses(struct network_hints hints, const char *local, const char *reached) {
  assert_true(network_guess_reached(&one, &hints));
  assert_string_equal(one.local, local);
  assert_string_equal(one.reached, reached);
}

static void a_server_guesses_where_the_user_reaches_it(void **state) {
  (void)state;
  make(&one, "", "10.0.0.2", "192.0.2.5");
  machine_network_add_address(&one.machine, "eth0", "2001:db8::5", 0);

  guesses((struct network_hints){0}, "10.0.0.2", "10.0.0.2");
  guesses((struct network_hints){.outward = "192.0.2.5"}, "192.0.2.5", "192.0.2.5");
  guesses((struct network_hints){.outward = "10.0.0.2", .ssh_server = "192.0.2.5", .cloud = "203.0.113.1"}, "192.0.2.5", "192.0.2.5");
  guesses((struct network_hints){.outward = "10.0.0.2", .ssh_server = "127.0.0.1"}, "10.0.0.2", "10.0.0.2");
  guesses((struct network_hints){.outward = "10.0.0.2", .ssh_server = "2001:db8::5"}, "10.0.0.2", "2001:db8::5");
  guesses((struct network_hints){.ssh_client = "198.51.100.7", .ssh_server = "10.0.0.2", .cloud = "203.0.113.1"}, "10.0.0.2", "203.0.113.1");
  guesses((struct network_hints){.ssh_client = "10.0.9.9", .ssh_server = "10.0.0.2", .cloud = "203.0.113.1"}, "10.0.0.2", "10.0.0.2");

  make(&one, "", "127.0.0.2", NULL);
  assert_false(network_guess_reached(&one, &(struct network_hints){.outward = "172.17.0.1"}));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_private_network_beside_the_public_one),
                                     cmocka_unit_test(networks_that_only_look_alike),
                                     cmocka_unit_test(cases_without_a_test),
                                     cmocka_unit_test(a_given_range),
                                     cmocka_unit_test(overlaps),
                                     cmocka_unit_test(a_server_guesses_where_the_user_reaches_it)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
