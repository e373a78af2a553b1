/* Test fixture: both ends of a bus connection over the loopback interface, in one loop. Errors fail the test. Include it after cmocka.h. */
#ifndef ORCA_TESTS_UNIT_BUS_PAIR_H
#define ORCA_TESTS_UNIT_BUS_PAIR_H

#include <stdio.h>

#include "common/bus/bus.h"

#define RUN_LOOP_UNTIL(loop, condition)                                                                                                              \
  do {                                                                                                                                               \
    struct err err_;                                                                                                                                 \
    for (int64_t deadline_ = loop_now(loop) + 30 * NS_PER_SEC; !(condition);) {                                                                      \
      assert_true(loop_now(loop) < deadline_);                                                                                                       \
      assert_int_equal(loop_once((loop), 10 * NS_PER_MS, &err_), 0);                                                                                 \
    }                                                                                                                                                \
  } while (0)

struct bus_pair {
  struct bus *bus; /* bus_free() closes both ends */
  struct bus_conn *caller;
};

static inline bool bus_pair_allow(void *arg, const char *key, char who[64], uint64_t *tag) {
  (void)arg;
  (void)key;
  snprintf(who, 64, "test");
  *tag = 0;
  return true;
}

/* `callee` receives the calls that are made on `caller`. */
static inline struct bus_pair bus_pair_open(struct loop *loop, const struct bus_conn_ops *callee, void *arg) {
  static const struct bus_conn_ops no_ops = {0};
  struct bus_key_pair keys;
  struct err err;
  assert_int_equal(bus_key_new(&keys, &err), 0);
  struct bus_pair pair = {.bus = bus_new(loop, &(struct bus_config){.keys = &keys}, &err)};
  assert_non_null(pair.bus);

  const struct bus_listener *listener = bus_listen(pair.bus, "tcp://127.0.0.1:0", bus_pair_allow, callee, arg, &err);
  assert_non_null(listener);
  pair.caller = bus_connect(pair.bus, &(struct bus_address){bus_listener_endpoint(listener), keys.public_key}, 1, &no_ops, NULL, &err);
  assert_non_null(pair.caller);
  RUN_LOOP_UNTIL(loop, bus_conn_is_up(pair.caller));
  return pair;
}

#endif
