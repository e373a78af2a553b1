/* A worker's connections to a `node_port`: the test is the clients and the instances. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-proxy/conn.h"

#define INSTANCES 2
#define MUCH ((size_t)64 << 20) /* more than all buffers on the way */

struct world {
  struct worker *w;
  struct worker_shared shared;
  struct table *both, *last; /* tables with both instances, and with the last one */
  int instance[INSTANCES];   /* listening */
  uint32_t port[INSTANCES], node_port;
  _Atomic int busy, idle; /* the slot that a removed instance has; -1: none yet */
};

static uint32_t give_service(void *arg, const char *name) {
  (void)arg;
  (void)name;
  return 3;
}

static uint32_t give_slot(void *arg, const char *instance, const char *address, uint32_t port, uint64_t *incarnation) {
  (void)arg;
  (void)address;
  (void)port;
  *incarnation = 1;
  return (uint32_t)(instance[strlen(instance) - 1] - '1');
}

static int listen_somewhere(uint32_t *port, int flags) {
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t len = sizeof in;
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);
  assert_int_equal(bind(fd, (const struct sockaddr *)&in, len), 0);
  assert_int_equal(listen(fd, 8), 0);
  assert_int_equal(getsockname(fd, (struct sockaddr *)&in, &len), 0);
  *port = ntohs(in.sin_port);
  return fd;
}

static struct table *make_table(const struct world *o, int first, uint64_t seq) {
  static char project[] = "p", service[] = "a", address[] = "127.0.0.1";
  static char names[INSTANCES][8] = {"p/a.1", "p/a.2"};
  Model__Endpoint endpoints[INSTANCES], *list[INSTANCES];
  Node__Route route = NODE__ROUTE__INIT;
  const Node__Route *routes[] = {&route};
  struct table_ids ids = {give_service, give_slot, NULL, NULL, NULL};
  unsigned skipped;
  route.project = project;
  route.service = service;
  route.endpoints = list;
  PB_SET(&route, node_port, o->node_port);
  for (int i = first; i < INSTANCES; i++) {
    model__endpoint__init(&endpoints[i]);
    endpoints[i].instance = names[i];
    endpoints[i].address = address;
    PB_SET(&endpoints[i], port, o->port[i]);
    list[route.n_endpoints++] = &endpoints[i];
  }
  struct table *t = table_build(routes, 1, NULL, 0, &ids, &skipped);
  assert_non_null(t);
  assert_int_equal(skipped, 0);
  t->seq = seq;
  return t;
}

static void switched(void *arg, unsigned worker, uint64_t seq, const uint32_t *busy, size_t count) {
  struct world *o = arg;
  (void)worker;
  if (seq == 2)
    o->busy = count == 1 ? (int)busy[0] : -2;
}

static void idle(void *arg, unsigned worker, uint32_t slot) {
  struct world *o = arg;
  (void)worker;
  o->idle = (int)slot;
}

static void waiting(void *arg) {
  (void)arg;
}

static int set_up(void **state) {
  static _Atomic uint32_t queued[WORKER_SERVICES_MAX];
  struct world *o = calloc(1, sizeof *o);
  struct err err;
  assert_non_null(o);
  o->busy = o->idle = -1;
  for (int i = 0; i < INSTANCES; i++)
    o->instance[i] = listen_somewhere(&o->port[i], 0);
  struct worker_listener listener = {.front = FRONT_PORT, .service = 3};
  listener.fd = listen_somewhere(&o->node_port, SOCK_NONBLOCK);
  o->both = make_table(o, 0, 1);
  o->last = make_table(o, 1, 2);
  o->shared =
      (struct worker_shared){.node = "n1", .events = {switched, idle, waiting, NULL, o}, .clients_max = 100, .waiting = queued, .table = o->both};
  o->w = worker_new(&o->shared, 0, &listener, 1, &err);
  assert_non_null(o->w);
  assert_int_equal(worker_start(o->w, &err), 0);
  *state = o;
  return 0;
}

static int tear_down(void **state) {
  struct world *o = *state;
  atomic_store(&o->shared.stopping, true);
  worker_wake(o->w);
  worker_join(o->w);
  uint64_t left = worker_connections(o->w);
  worker_free(o->w);
  table_free(o->both);
  table_free(o->last);
  for (int i = 0; i < INSTANCES; i++)
    if (o->instance[i] >= 0)
      close(o->instance[i]);
  free(o);
  return left != 0; /* every connection has ended */
}

static void limit_waits(int fd) {
  struct timeval wait = {.tv_sec = 5};
  assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait), 0);
}

static int connect_client(const struct world *o) {
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons((uint16_t)o->node_port)};
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  assert_int_equal(connect(fd, (const struct sockaddr *)&in, sizeof in), 0);
  limit_waits(fd);
  return fd;
}

/* *which: the instance that gets the connection. */
static int instance_accepts(const struct world *o, int *which) {
  struct pollfd p[INSTANCES];
  for (int i = 0; i < INSTANCES; i++)
    p[i] = (struct pollfd){.fd = o->instance[i], .events = POLLIN};
  assert_int_equal(poll(p, INSTANCES, 5000), 1);
  *which = p[0].revents ? 0 : 1;
  int fd = accept(o->instance[*which], NULL, NULL);
  assert_true(fd >= 0);
  limit_waits(fd);
  return fd;
}

static void passes(int from, int to, const char *text) {
  char got[64] = "";
  size_t len = strlen(text);
  assert_int_equal(write(from, text, len), (ssize_t)len);
  assert_int_equal(recv(to, got, len, MSG_WAITALL), (ssize_t)len);
  assert_string_equal(got, text);
}

static void has_ended(int fd) {
  char byte;
  assert_int_equal(read(fd, &byte, 1), 0);
}

static void test_each_way_ends_by_itself(void **state) {
  const struct world *o = *state;
  int which, client = connect_client(o), instance = instance_accepts(o, &which);
  passes(instance, client, "hello"); /* the server speaks first */
  passes(client, instance, "question");
  assert_int_equal(shutdown(client, SHUT_WR), 0);
  has_ended(instance);
  passes(instance, client, "answer");
  close(instance);
  has_ended(client);
  close(client);
  client = connect_client(o);
  instance = instance_accepts(o, &which);
  assert_int_equal(shutdown(instance, SHUT_WR), 0);
  has_ended(client);
  passes(client, instance, "the rest");
  close(client);
  has_ended(instance);
  close(instance);
}

static void test_the_fewest_connections_and_those_that_refuse(void **state) {
  struct world *o = *state;
  int which[3], client[3], instance[3];
  for (int i = 0; i < 2; i++) {
    client[i] = connect_client(o);
    instance[i] = instance_accepts(o, &which[i]);
  }
  assert_int_not_equal(which[0], which[1]);
  close(client[0]);
  has_ended(instance[0]);
  close(instance[0]);
  close(o->instance[which[0]]); /* it has the fewest now, and refuses */
  o->instance[which[0]] = -1;
  client[0] = connect_client(o);
  instance[0] = instance_accepts(o, &which[2]);
  assert_int_equal(which[2], which[1]);
  passes(client[0], instance[0], "x");
  close(o->instance[which[1]]);
  o->instance[which[1]] = -1;
  client[2] = connect_client(o); /* nobody is left */
  char byte;
  assert_int_equal(read(client[2], &byte, 1), -1);
  assert_int_equal(errno, ECONNRESET);
  for (int i = 0; i < 3; i++)
    close(client[i]);
  for (int i = 0; i < 2; i++) {
    has_ended(instance[i]);
    close(instance[i]);
  }
}

/* Sends until nothing more is taken for a while; the receiver then gets all of it, and what else there is. */
static void receiver_is_slow(int from, int to) {
  static uint8_t data[65536], got[65536];
  size_t sent = 0, received = 0;
  struct pollfd p = {.fd = from, .events = POLLOUT};
  assert_int_equal(fcntl(from, F_SETFL, O_NONBLOCK), 0);
  while (sent < MUCH && poll(&p, 1, 300) == 1) {
    for (size_t i = 0; i < sizeof data; i++)
      data[i] = (uint8_t)((sent + i) * 31 >> 3);
    ssize_t n = write(from, data, sizeof data);
    assert_true(n > 0);
    sent += (size_t)n;
  }
  assert_true(sent < MUCH); /* the proxy does not take what nobody reads */
  assert_int_equal(fcntl(from, F_SETFL, 0), 0);
  assert_int_equal(shutdown(from, SHUT_WR), 0);
  for (ssize_t n; (n = read(to, got, sizeof got)) > 0; received += (size_t)n)
    for (size_t i = 0; i < (size_t)n; i++)
      if (got[i] != (uint8_t)((received + i) * 31 >> 3))
        fail_msg("byte %zu is wrong", received + i);
  assert_int_equal(received, sent);
}

static void test_slow_readers_on_either_side(void **state) {
  const struct world *o = *state;
  int which, client = connect_client(o), instance = instance_accepts(o, &which);
  receiver_is_slow(client, instance);
  receiver_is_slow(instance, client);
  close(client);
  close(instance);
}

static void wait_until(const _Atomic int *value, int wanted) {
  for (int i = 0; i < 500 && *value != wanted; i++)
    usleep(10000);
  assert_int_equal(*value, wanted);
}

static void test_a_removed_instance_keeps_its_connection(void **state) {
  struct world *o = *state;
  int which[2], client[2], instance[2];
  for (int i = 0; i < 2; i++) {
    client[i] = connect_client(o);
    instance[i] = instance_accepts(o, &which[i]);
    passes(client[i], instance[i], "x");
  }
  atomic_store(&o->shared.table, o->last);
  worker_wake(o->w);
  wait_until(&o->busy, 0);
  int removed = which[0] == 0 ? 0 : 1, third, next = connect_client(o), taken = instance_accepts(o, &third);
  assert_int_equal(third, 1);
  passes(client[removed], instance[removed], "still here");
  assert_int_equal(o->idle, -1);
  close(client[removed]);
  has_ended(instance[removed]);
  close(instance[removed]);
  wait_until(&o->idle, 0);
  close(client[!removed]);
  close(next);
  has_ended(instance[!removed]);
  has_ended(taken);
  close(instance[!removed]);
  close(taken);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_each_way_ends_by_itself, set_up, tear_down),
      cmocka_unit_test_setup_teardown(test_the_fewest_connections_and_those_that_refuse, set_up, tear_down),
      cmocka_unit_test_setup_teardown(test_slow_readers_on_either_side, set_up, tear_down),
      cmocka_unit_test_setup_teardown(test_a_removed_instance_keeps_its_connection, set_up, tear_down),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
