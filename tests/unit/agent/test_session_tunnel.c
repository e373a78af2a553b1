/* Unwrapping of gRPC messages: any split gives the same bytes, and damaged input never gives more than was sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/cleanup.h"
#include "orca-agent/builds/session_tunnel.h"

#define LIMIT ((size_t)1 << 20)

static void add_message(struct buf *wire, struct buf *expected, unsigned *random) {
  size_t size = 1 + (size_t)rand_r(random) % 400, len = size + 2 + (size > 127);
  buf_add(wire, (const uint8_t[]){0, 0, 0, (uint8_t)(len >> 8), (uint8_t)len, 10}, 6);
  buf_add(wire, (const uint8_t[]){(uint8_t)(size > 127 ? size | 128 : size), (uint8_t)(size >> 7)}, 1 + (size > 127));

  for (size_t i = 0; i < size; i++) {
    uint8_t byte = (uint8_t)rand_r(random);
    buf_add(wire, &byte, 1);
    buf_add(expected, &byte, 1);
  }
}

static int feed(const struct buf *wire, unsigned *random, struct buf *plain) {
  AUTO_BUF struct buf framed = BUF_INIT(LIMIT);
  for (size_t at = 0, len; at < wire->len; at += len) {
    len = 1 + (size_t)rand_r(random) % (wire->len - at);
    buf_add(&framed, wire->data + at, len);
    if (session_tunnel_unwrap(&framed, plain) < 0)
      return -1;
  }
  return 0;
}

static void random_streams(void **state) {
  (void)state;
  unsigned refused = 0;
  for (unsigned seed = 1; seed <= 2000; seed++) {
    unsigned random = seed;
    AUTO_BUF struct buf wire = BUF_INIT(LIMIT);
    AUTO_BUF struct buf expected = BUF_INIT(LIMIT);
    AUTO_BUF struct buf plain = BUF_INIT(LIMIT);
    for (int i = 0; i < 5; i++)
      add_message(&wire, &expected, &random);

    assert_int_equal(feed(&wire, &random, &plain), 0);
    assert_int_equal(plain.len, expected.len);
    assert_memory_equal(plain.data, expected.data, expected.len);

    buf_reset(&plain);
    wire.data[rand_r(&random) % 8] ^= (uint8_t)(1 << rand_r(&random) % 8);
    refused += feed(&wire, &random, &plain) < 0;
    assert_true(plain.len <= expected.len);
  }
  assert_true(refused > 1000);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(random_streams)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
