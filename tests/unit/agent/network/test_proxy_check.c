/* The check of a proxy, against a listener that responds, hangs or is gone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <arpa/inet.h>
#include <poll.h>
#include <unistd.h>

#include "orca-agent/network/proxy_check.h"

#define TIMEOUT_MS 10000

static int listen_on_loopback(uint16_t *ret_port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof address;
  int fd = socket(AF_INET, SOCK_STREAM, 0);

  assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
  assert_int_equal(listen(fd, 64), 0);
  assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
  *ret_port = ntohs(address.sin_port);
  return fd;
}

/* Starts a check, closes its connection as a proxy does, and returns the check's result. */
static bool respond_once(struct proxy_check *check, int listener, uint16_t port) {
  proxy_check_run(check, INADDR_LOOPBACK, port);
  int connection = accept(listener, NULL, NULL);
  assert_true(connection >= 0);
  if (!check->has_closed)
    proxy_check_run(check, INADDR_LOOPBACK, port);

  char byte;
  assert_int_equal(read(connection, &byte, 1), 0);
  close(connection);
  assert_int_equal(poll(&(struct pollfd){.fd = check->fd, .events = POLLIN}, 1, TIMEOUT_MS), 1);
  return proxy_check_run(check, INADDR_LOOPBACK, port);
}

static void a_proxy_that_hangs_fails_although_the_kernel_accepts(void **state) {
  struct proxy_check check = PROXY_CHECK_INIT;
  uint16_t port;
  int listener = listen_on_loopback(&port);
  (void)state;

  assert_true(respond_once(&check, listener, port));
  for (unsigned i = 1; i < 4 * PROXY_CHECK_DEAD; i++)
    assert_int_equal(proxy_check_run(&check, INADDR_LOOPBACK, port), i < PROXY_CHECK_DEAD);

  proxy_check_stop(&check);
  close(listener);
}

static void a_closed_listener_is_no_response(void **state) {
  struct proxy_check check = PROXY_CHECK_INIT;
  uint16_t port;
  int listener = listen_on_loopback(&port);
  (void)state;

  assert_false(proxy_check_run(&check, INADDR_LOOPBACK, port));
  close(listener);
  for (unsigned i = 0; i < PROXY_CHECK_DEAD; i++)
    assert_false(proxy_check_run(&check, INADDR_LOOPBACK, port));
  proxy_check_stop(&check);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_proxy_that_hangs_fails_although_the_kernel_accepts),
                                     cmocka_unit_test(a_closed_listener_is_no_response)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
