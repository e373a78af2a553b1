/* Sealed gossip packets: only the addressed agent opens them, and only as they were sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "orca-agent/gossip/packet.h"

static struct bus_key_pair a, b, c;

static struct packet_keys keys(const struct bus_key_pair *own, const struct bus_key_pair *peer) {
  struct packet_keys k;
  assert_true(packet_keys_derive(own, peer->public_key, &k));
  return k;
}

static size_t largest_from_a_to_b(uint8_t packet[PACKET_MAX]) {
  struct packet_keys k = keys(&a, &b);
  struct swim_message m = {.kind = GOSSIP__KIND__NACK, .incarnation = UINT32_MAX, .seq = 7, .target = UINT64_MAX, .update_count = SWIM_UPDATES};
  for (size_t i = 0; i < SWIM_UPDATES; i++)
    m.updates[i] = (struct swim_update){i + 1, i + 100, UINT32_MAX};
  return packet_seal(&k, packet_id(a.public_key), &m, packet);
}

static void the_receiver_reads_what_was_sent(void **state) {
  uint8_t packet[PACKET_MAX];
  struct swim_message m;
  struct packet_keys k = keys(&b, &a);
  size_t len = largest_from_a_to_b(packet);
  (void)state;
  assert_in_range(len, 1, 300);
  assert_int_equal(packet_sender(packet, len), packet_id(a.public_key));
  assert_true(packet_open(&k, packet, len, &m));
  assert_true(m.kind == GOSSIP__KIND__NACK && m.incarnation == UINT32_MAX && m.seq == 7 && m.target == UINT64_MAX && m.update_count == SWIM_UPDATES);
  assert_true(m.updates[2].member == 3 && m.updates[2].suspected_by == 102 && m.updates[2].incarnation == UINT32_MAX);
}

static void changed_and_cut_packets_are_refused(void **state) {
  uint8_t packet[PACKET_MAX];
  struct swim_message m;
  struct packet_keys k = keys(&b, &a);
  size_t len = largest_from_a_to_b(packet);
  (void)state;
  for (size_t i = 0; i < len; i++) {
    assert_false(packet_open(&k, packet, i, &m));
    packet[i] ^= 1;
    assert_false(packet_open(&k, packet, len, &m));
    packet[i] ^= 1;
  }
}

static void a_packet_holds_for_one_direction_of_one_pair(void **state) {
  uint8_t packet[PACKET_MAX];
  struct swim_message m;
  struct packet_keys others[] = {keys(&a, &b), keys(&c, &a), keys(&b, &c)};
  size_t len = largest_from_a_to_b(packet);
  (void)state;
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    assert_false(packet_open(&others[i], packet, len, &m));
  assert_false(packet_keys_derive(&a, "short", others));
  assert_false(packet_keys_derive(&a, "0000000000000000000000000000000000000000", others)); /* everybody would know the shared key */
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_receiver_reads_what_was_sent),
      cmocka_unit_test(changed_and_cut_packets_are_refused),
      cmocka_unit_test(a_packet_holds_for_one_direction_of_one_pair),
  };
  if (bus_key_new(&a, NULL) < 0 || bus_key_new(&b, NULL) < 0 || bus_key_new(&c, NULL) < 0)
    return 1;
  return cmocka_run_group_tests(tests, NULL, NULL);
}
