/* From text to the address of a socket. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/socket_address.h"

static void takes_addresses_and_ports_only(void **state) {
  (void)state;
  union socket_address a;
  assert_true(socket_address_set(&a, "127.0.0.1", 65535));
  assert_int_equal(ntohl(a.in.sin_addr.s_addr), INADDR_LOOPBACK);
  assert_int_equal(socket_address_len(&a), sizeof a.in);
  assert_true(socket_address_set(&a, "::1", 80));
  assert_int_equal(ntohs(a.in6.sin6_port), 80);
  assert_int_equal(socket_address_len(&a), sizeof a.in6);
  assert_false(socket_address_set(&a, "127.0.0.1", 0));
  assert_false(socket_address_set(&a, "127.0.0.1", 65536));
  assert_false(socket_address_set(&a, "localhost", 80));
  assert_false(socket_address_set(&a, "[::1]", 80));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(takes_addresses_and_ports_only)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
