/* The DNS server on loopback addresses, between a client and resolvers that this test plays. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-proxy/dns/dns_message.h"
#include "orca-proxy/dns/dns_server.h"

#define TEXT(s) ((char *)(uintptr_t)(const void *)(s))
#define SERVER 0x7f080001u /* 127.8.0.1: node 1 of 127.0.0.0/8 */
#define CLIENT 0x7f080802u /* 127.8.8.2: in its network 1 */
#define RESOLVER 0x7f000035u
#define OTHER_RESOLVER 0x7f000036u
#define ROUNDS 2000

static struct loop *loop;
static struct dns_server *server;
static struct dns_view view = {.subnet = {0x7f000000, 8}, .node = 1};
static char resolv_conf[] = "/tmp/orca-test-dns-XXXXXX";
static uint16_t port;

static const struct dns_view *get_view(void *arg) {
  (void)arg;
  return &view;
}

static int open_at(uint32_t address, uint16_t at_port, int type) {
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(address), .sin_port = htons(at_port)};
  int fd = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1;
  assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
  assert_int_equal(bind(fd, (const struct sockaddr *)&in, sizeof in), 0);
  return fd;
}

static int client(int type) {
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(SERVER), .sin_port = htons(port)};
  int fd = open_at(CLIENT, 0, type);
  assert_true(connect(fd, (const struct sockaddr *)&in, sizeof in) == 0 || errno == EINPROGRESS);
  return fd;
}

static void resolvers(const char *text) {
  FILE *f = fopen(resolv_conf, "w");
  assert_non_null(f);
  fputs(text, f);
  fclose(f);
}

static int begin(void **state) {
  static Model__Endpoint endpoint, *endpoints[] = {&endpoint};
  static Node__Route route;
  static const Node__Route *routes[] = {&route};
  struct err err;
  (void)state;
  model__endpoint__init(&endpoint);
  endpoint.address = TEXT("127.16.8.2");
  node__route__init(&route);
  route.project = TEXT("shop");
  route.service = TEXT("db");
  PB_SET(&route, network, 1);
  route.endpoints = endpoints;
  route.n_endpoints = 1;
  view.names = dns_names_new(routes, 1, NULL);
  loop = loop_new(NULL, &err);
  int fd = mkstemp(resolv_conf);
  assert_true(fd >= 0 && loop && view.names);
  close(fd);
  struct sockaddr_in in = {0};
  socklen_t len = sizeof in;
  fd = open_at(SERVER, 0, SOCK_DGRAM);
  assert_int_equal(getsockname(fd, (struct sockaddr *)&in, &len), 0);
  close(fd);
  port = ntohs(in.sin_port);
  server = dns_server_open(loop, &(struct dns_server_options){SERVER, port, -1, resolv_conf, get_view, NULL}, &err);
  return server ? dns_server_listen(server, &err) : -1;
}

static int end(void **state) {
  (void)state;
  dns_server_close(server);
  loop_free(loop);
  dns_names_free((struct dns_names *)(uintptr_t)view.names);
  unlink(resolv_conf);
  return 0;
}

/* Runs the server until the socket has something. Returns its length, 0 at the end of a connection. */
static size_t receive(int fd, uint8_t *out, size_t size, struct sockaddr_in *from) {
  struct err err;
  for (int i = 0; i < ROUNDS; i++) {
    socklen_t len = sizeof *from;
    ssize_t n = recvfrom(fd, out, size, 0, (struct sockaddr *)from, from ? &len : NULL);
    if (n >= 0)
      return (size_t)n;
    assert_int_equal(loop_once(loop, 5 * NS_PER_MS, &err), 0);
  }
  fail_msg("nothing came");
  return 0;
}

static const uint8_t db[] = {1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 2, 'd', 'b', 0, 0, 1, 0, 1};
static const uint8_t outside[] = {3, 4, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 3, 'c', 'o', 'm', 0, 0, 1, 0, 1};

static void answer(int fd, const uint8_t *query, size_t len, enum dns_code code, const struct sockaddr_in *to) {
  uint8_t out[DNS_UDP_MIN];
  struct dns_query q;
  assert_int_equal(dns_parse_query(query, len, &q), DNS_PARSED);
  assert_int_equal(sendto(fd, out, dns_write_code(query, &q, code, out), 0, (const struct sockaddr *)to, sizeof *to), len);
}

static void expect(int fd, const uint8_t *query, size_t query_len, enum dns_code code) {
  uint8_t in[DNS_UDP_MIN];
  size_t len = receive(fd, in, sizeof in, NULL);
  assert_true(dns_answers(in, len, query, query_len));
  assert_int_equal(dns_code_of(in), code);
}

static void test_udp(void **state) {
  (void)state;
  uint8_t query[DNS_UDP_MIN];
  struct sockaddr_in from;
  int c = client(SOCK_DGRAM), resolver = open_at(RESOLVER, port, SOCK_DGRAM);
  assert_int_equal(send(c, db, sizeof db, 0), sizeof db);
  expect(c, db, sizeof db, DNS_OK);
  /* Another name goes to the node's resolver, and an answer with another id does not come back. */
  resolvers("nameserver 127.0.0.53\n");
  assert_int_equal(send(c, outside, sizeof outside, 0), sizeof outside);
  assert_int_equal(receive(resolver, query, sizeof query, &from), sizeof outside);
  assert_memory_equal(query + 2, outside + 2, sizeof outside - 2);
  query[0] ^= 1;
  answer(resolver, query, sizeof outside, DNS_REFUSED, &from);
  query[0] ^= 1;
  answer(resolver, query, sizeof outside, DNS_OK, &from);
  expect(c, outside, sizeof outside, DNS_OK);
  /* The file has changed: the first does not run, the second fails, the third answers. */
  int other = open_at(OTHER_RESOLVER, port, SOCK_DGRAM);
  resolvers("nameserver 127.0.0.55\nnameserver 127.0.0.54\nnameserver 127.0.0.53\n");
  assert_int_equal(send(c, outside, sizeof outside, 0), sizeof outside);
  receive(other, query, sizeof query, &from);
  answer(other, query, sizeof outside, DNS_SERVER_FAILURE, &from);
  receive(resolver, query, sizeof query, &from);
  answer(resolver, query, sizeof outside, DNS_OK, &from);
  expect(c, outside, sizeof outside, DNS_OK);
  resolvers("nameserver 127.0.0.55\n");
  assert_int_equal(send(c, outside, sizeof outside, 0), sizeof outside);
  expect(c, outside, sizeof outside, DNS_SERVER_FAILURE);
  close(other);
  close(resolver);
  close(c);
}

static void test_tcp(void **state) {
  (void)state;
  uint8_t both[4 + sizeof db + sizeof outside] = {0, sizeof db}, in[DNS_UDP_MIN], *second = both + 2 + sizeof db;
  int c = client(SOCK_STREAM), resolver = open_at(RESOLVER, port, SOCK_STREAM), taken;
  struct err err;
  assert_int_equal(listen(resolver, 1), 0);
  resolvers("nameserver 127.0.0.53\n");
  memcpy(both + 2, db, sizeof db);
  second[1] = sizeof outside;
  memcpy(second + 2, outside, sizeof outside);
  assert_int_equal(send(c, both, sizeof both, 0), sizeof both);
  size_t len = receive(c, in, sizeof in, NULL);
  assert_int_equal(len, 2 + sizeof db + 16);
  assert_true(dns_answers(in + 2, len - 2, db, sizeof db));
  while ((taken = accept4(resolver, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) < 0)
    assert_int_equal(loop_once(loop, 5 * NS_PER_MS, &err), 0);
  assert_int_equal(receive(taken, in, sizeof in, NULL), 2 + sizeof outside);
  in[4] |= 0x80; /* an answer */
  assert_int_equal(send(taken, in, 5, 0), 5);
  assert_int_equal(loop_once(loop, 5 * NS_PER_MS, &err), 0);
  assert_int_equal(send(taken, in + 5, sizeof outside - 3, 0), sizeof outside - 3);
  len = receive(c, in, sizeof in, NULL);
  assert_true(dns_answers(in + 2, len - 2, outside, sizeof outside));
  /* A message that is too long ends the connection. */
  assert_int_equal(send(c, "\xff\xff", 2, 0), 2);
  assert_int_equal(receive(c, in, sizeof in, NULL), 0);
  close(taken);
  close(resolver);
  close(c);
}

/* A query that comes while no server runs is answered by the next one. */
static void test_a_restart(void **state) {
  (void)state;
  struct err err;
  int c = client(SOCK_DGRAM), kept = dup(dns_server_socket(server));
  dns_server_close(server);
  assert_int_equal(send(c, db, sizeof db, 0), sizeof db);
  server = dns_server_open(loop, &(struct dns_server_options){SERVER, port, kept, resolv_conf, get_view, NULL}, &err);
  assert_non_null(server);
  close(kept);
  expect(c, db, sizeof db, DNS_OK);
  close(c);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_udp), cmocka_unit_test(test_tcp), cmocka_unit_test(test_a_restart)};
  return cmocka_run_group_tests(tests, begin, end);
}
