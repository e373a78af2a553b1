/* Reads through io_uring have the same results as the recv() calls that replace them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "orca-proxy/read_ring.h"

#define SIZE 16

enum peer { SILENT, SHORT, LONG, CLOSED, RESET, PEERS };

static void act(enum peer peer, int pair[2], unsigned number) {
  uint8_t text[2 * SIZE];
  memset(text, (int)number, sizeof text);

  if (peer == SHORT || peer == LONG)
    assert_true(write(pair[1], text, peer == SHORT ? 3 : sizeof text) > 0);
  if (peer == RESET) /* it closes without reading this */
    assert_int_equal(write(pair[0], text, 1), 1);
  if (peer == CLOSED || peer == RESET) {
    close(pair[1]);
    pair[1] = -1;
  }
}

static void check_round(struct read_ring *ring, unsigned count) {
  static const ssize_t lengths[PEERS] = {-1, 3, SIZE, 0, -1};
  static const int errors[PEERS] = {EAGAIN, 0, 0, 0, ECONNRESET};
  struct ring_read reads[READ_RING_ENTRIES];
  uint8_t data[READ_RING_ENTRIES][SIZE];
  int pairs[READ_RING_ENTRIES][2];

  for (unsigned i = 0; i < count; i++) {
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pairs[i]), 0);
    act((i + count) % PEERS, pairs[i], i);
    reads[i] = (struct ring_read){.fd = pairs[i][0], .data = data[i]};
  }
  read_ring_read(ring, reads, count, SIZE);

  for (unsigned i = 0; i < count; i++) {
    assert_int_equal(reads[i].len, lengths[(i + count) % PEERS]);
    assert_int_equal(reads[i].sys_errno, errors[(i + count) % PEERS]);
    for (ssize_t k = 0; k < reads[i].len; k++)
      assert_int_equal(data[i][k], i);

    close(pairs[i][0]);
    if (pairs[i][1] >= 0)
      close(pairs[i][1]);
  }
}

static void test_batches_of_every_size(void **state) {
  (void)state;
  struct read_ring ring = {0}, closed = {0};
  read_ring_open(&ring);
  bool is_supported = ring.is_open;

  for (unsigned count = 0; count <= READ_RING_ENTRIES; count++) {
    check_round(&ring, count);
    check_round(&closed, count);
  }
  assert_int_equal(ring.is_open, is_supported);
  read_ring_close(&ring);
}

static void test_a_ring_that_fails_is_replaced_by_recv(void **state) {
  (void)state;
  struct read_ring ring = {0};
  read_ring_open(&ring);
  if (ring.is_open) {
    int other = open("/dev/null", O_RDONLY | O_CLOEXEC);
    assert_int_equal(dup2(other, ring.fd), ring.fd);
    close(other);
  }

  check_round(&ring, 10);
  assert_false(ring.is_open);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_batches_of_every_size),
      cmocka_unit_test(test_a_ring_that_fails_is_replaced_by_recv),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
