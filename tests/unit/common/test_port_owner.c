/* The owner of a port is named, with real sockets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <errno.h>
#include <netinet/in.h>
#include <pwd.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/doctor/port_owner.h"

static void expect_owner(int type, uint8_t protocol) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof at;
  struct err err;
  int fd = socket(AF_INET, type, 0);
  assert_return_code(bind(fd, (struct sockaddr *)&at, len), errno);
  assert_return_code(getsockname(fd, (struct sockaddr *)&at, &len), errno);
  assert_true(type != SOCK_STREAM || listen(fd, 1) == 0);

  err_errno(&err, EACCES, "listen");
  assert_int_equal(port_owner_explain(&err, protocol, ntohs(at.sin_port)), -1);
  assert_string_equal(err.msg, "listen: Permission denied");

  err_errno(&err, EADDRINUSE, "listen");
  port_owner_explain(&err, protocol, ntohs(at.sin_port));
  assert_non_null(strstr(err.msg, "listen: Address already in use by "));
  assert_string_equal(strrchr(err.msg, ' ') + 1, getpwuid(geteuid())->pw_name);
  assert_int_equal(err.sys_errno, EADDRINUSE);
  close(fd);
}

static void tcp(void **state) {
  (void)state;
  expect_owner(SOCK_STREAM, IPPROTO_TCP);
}

static void udp(void **state) {
  (void)state;
  expect_owner(SOCK_DGRAM, IPPROTO_UDP);
}

static void nobody(void **state) {
  (void)state;
  struct err err;
  err_errno(&err, EADDRINUSE, "listen");
  port_owner_explain(&err, IPPROTO_TCP, 0);
  assert_string_equal(err.msg, "listen: Address already in use");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(tcp), cmocka_unit_test(udp), cmocka_unit_test(nobody)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
