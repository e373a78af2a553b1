/* Clients of UDP ports, from one process to the next: the test is the client and the instance. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "orca-proxy/l4/udp_clients.h"
#include "orca-proxy/l4/udp_relay.h"

static int open_socket(uint16_t *ret_port) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof at;
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 5}, sizeof(struct timeval)), 0);
  assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
  assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &len), 0);
  *ret_port = ntohs(at.sin_port);
  return fd;
}

static struct udp_relay *start(uint16_t port, uint16_t target, const struct buf *clients) {
  struct err err;
  struct udp_routes routes = {.ports = calloc(1, sizeof *routes.ports), .endpoints = calloc(1, sizeof *routes.endpoints), 1, 1};
  routes.ports[0] = (struct udp_port){.port = port, .target = target, .count = 1};
  routes.endpoints[0] = (struct udp_endpoint){.instance = 7, .addr.in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
  struct udp_relay *r = udp_relay_new("127.0.0.1", clients, &err);
  assert_non_null(r);
  assert_int_equal(udp_relay_set(r, &routes, &err), 0);
  return r;
}

/* Returns the port from which the instance gets the client's datagram, and answers it. */
static uint16_t ask(int client, uint16_t port, int instance) {
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(port)}, from = {0};
  socklen_t len = sizeof from;
  char in[16];
  assert_int_equal(sendto(client, "question", 8, 0, (struct sockaddr *)&to, sizeof to), 8);
  assert_int_equal(recvfrom(instance, in, sizeof in, 0, (struct sockaddr *)&from, &len), 8);
  assert_int_equal(sendto(instance, "yes", 3, 0, (struct sockaddr *)&from, len), 3);
  uint16_t source = ntohs(from.sin_port);
  len = sizeof from;
  assert_int_equal(recvfrom(client, in, sizeof in, 0, (struct sockaddr *)&from, &len), 3);
  assert_int_equal(ntohs(from.sin_port), port);
  return source;
}

static void test_conversations_outlive_the_process(void **state) {
  (void)state;
  uint16_t port, target, own;
  int client = open_socket(&own), instance = open_socket(&target);
  close(open_socket(&port));
  struct buf clients = BUF_INIT(UDP_CLIENTS_MAX), none = BUF_INIT(1);
  struct udp_relay *r = start(port, target, &none);
  uint16_t source = ask(client, port, instance);
  udp_relay_free(r, &clients);
  r = start(port, target, &clients);
  assert_int_equal(ask(client, port, instance), source);
  udp_relay_free(r, NULL);
  buf_free(&clients);
  close(client);
  close(instance);
}

static void test_a_crowd_displaces_no_client_of_another_service(void **state) {
  (void)state;
  enum { CROWD = 300 }; /* more than the relay keeps with so few files */
  assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){256, 256}), 0);
  uint16_t ports[2], target, own;
  int client = open_socket(&own), instance = open_socket(&target), first = open_socket(&ports[0]);
  close(open_socket(&ports[1]));
  close(first);
  struct err err;
  struct buf none = BUF_INIT(1);
  struct udp_routes routes = {.ports = calloc(2, sizeof *routes.ports), .endpoints = calloc(1, sizeof *routes.endpoints), 2, 1};
  for (uint32_t i = 0; i < 2; i++)
    routes.ports[ports[i] > ports[!i]] = (struct udp_port){.port = ports[i], .target = target, .count = 1, .service = i};
  routes.endpoints[0] = (struct udp_endpoint){.instance = 7, .addr.in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}};
  struct udp_relay *r = udp_relay_new("127.0.0.1", &none, &err);
  assert_int_equal(udp_relay_set(r, &routes, &err), 0);
  ask(client, ports[0], instance);
  for (uint32_t i = 0; i < CROWD; i++) {
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1 + i)};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 5}, sizeof(struct timeval)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    ask(fd, ports[1], instance);
    close(fd);
  }
  ask(client, ports[0], instance);
  assert_int_equal(udp_relay_counters(r, 0).clients, 1);
  udp_relay_free(r, NULL);
  close(client);
  close(instance);
}

static void test_lines(void **state) {
  (void)state;
  struct udp_saved in,
      out = {.port = 27015, .source = 40000, .instance = 1, .from = {.sin6_family = AF_INET6, .sin6_port = htons(9), .sin6_scope_id = 3}};
  struct buf text = BUF_INIT(1000);
  inet_pton(AF_INET6, "fe80::1", &out.from.sin6_addr);
  inet_pton(AF_INET6, "::ffff:192.0.2.1", &out.to);
  udp_client_write(&text, &out);
  text.data[--text.len] = 0; /* the line's end */
  assert_true(udp_client_read(buf_str(&text), &in));
  assert_int_equal(in.port, out.port);
  assert_int_equal(in.source, out.source);
  assert_int_equal(in.instance, out.instance);
  assert_memory_equal(&in.from, &out.from, sizeof in.from);
  assert_memory_equal(&in.to, &out.to, sizeof in.to);
  buf_free(&text);
  static const char *const bad[] = {
      "", "1", "1 2 3 ::1 4 0", "1 0 3 ::1 4 0 ::1", "1 2 3 1.2.3.4 4 0 ::1", "1 2 3 ::1 4 0 ::1 more", "99999999 2 3 ::1 4 0 ::1"};
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
    assert_false(udp_client_read(bad[i], &in));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_conversations_outlive_the_process),
                                     cmocka_unit_test(test_a_crowd_displaces_no_client_of_another_service), cmocka_unit_test(test_lines)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
