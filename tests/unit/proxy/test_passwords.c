/* The queue of password checks: its limits, its order, and checks that nobody waits for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-proxy/http/passwords.h"

static struct passwords *queue;
static sem_t held, released;
static char order[PASSWORDS_WAITING_MAX + 1]; /* the clients of the finished checks */
static size_t finished;

/* The check of service 0 holds the thread, so that the others wait. */
static void on_checked(struct password_check *c) {
  if (c->service == 0) {
    sem_post(&held);
    sem_wait(&released);
  } else {
    order[finished++] = (char)c->client[0];
  }
  password_check_free(c);
}

/* NULL: refused. Its hash is none, so it takes no time. */
static struct password_check *ask(uint32_t service, int client, uint32_t password) {
  struct password_check *c = xcalloc(1, sizeof *c);
  c->service = service;
  c->client[0] = (uint8_t)client;
  memcpy(c->digest, &password, sizeof password);
  if (passwords_check(queue, c))
    return c;
  password_check_free(c);
  return NULL;
}

static int hold(void **state) {
  (void)state;
  finished = 0;
  memset(order, 0, sizeof order);
  queue = passwords_new(on_checked);
  return sem_init(&held, 0, 0) || sem_init(&released, 0, 0) || !ask(0, 0, 0) || sem_wait(&held);
}

static void release(void) {
  sem_post(&released);
  passwords_free(queue);
}

static void test_limits(void **state) {
  (void)state;
  uint32_t taken = 0;
  while (taken < 5000 && ask(1, 'a', taken))
    taken++;
  assert_int_equal(taken, PASSWORDS_OF_CLIENT_MAX);
  assert_null(ask(2, 'a', 0));
  while (ask(1, (int)(taken % 64), taken))
    taken++;
  assert_int_equal(taken, PASSWORDS_OF_SERVICE_MAX);
  while (ask(taken, (int)(taken % 64), taken))
    taken++;
  assert_int_equal(taken, PASSWORDS_WAITING_MAX);
  release();
  assert_int_equal(finished, taken);
}

static void test_services_and_clients_take_turns(void **state) {
  (void)state;
  for (uint32_t i = 0; i < 3; i++)
    assert_non_null(ask(1, 'a', i));
  assert_non_null(ask(1, 'b', 3));
  assert_non_null(ask(2, 'c', 4));
  assert_non_null(ask(1, 'd', 0)); /* answered by the first */
  release();
  assert_string_equal(order, "adcbaa");
}

static void test_an_abandoned_check_is_skipped(void **state) {
  (void)state;
  for (uint32_t i = 0; i < 2 * PASSWORDS_WAITING_MAX; i++) {
    struct password_check *c = ask(1, 'a', i);
    assert_non_null(c);
    passwords_abandon(queue, c);
  }
  assert_non_null(ask(1, 'b', 0));
  release();
  assert_string_equal(order, "b");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup(test_limits, hold),
      cmocka_unit_test_setup(test_services_and_clients_take_turns, hold),
      cmocka_unit_test_setup(test_an_abandoned_check_is_skipped, hold),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
