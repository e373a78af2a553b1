/* The log of a node's faults is bounded, and its last line describes the state. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "orca-agent/node/faults.h"

#define KIND MODEL__NODE_FAULT_KIND__FAULT_PATH

static struct agent_context agent;
static int64_t now;
static int log_fd, stderr_fd;

static int64_t clock_now(void *arg) {
  (void)arg;
  return now;
}

static int setup(void **state) {
  static const struct loop_clock clock = {.mono = clock_now, .wall = clock_now};
  struct err err;
  (void)state;
  agent = (struct agent_context){.loop = loop_new(&clock, &err)};
  log_fd = memfd_create("log", MFD_CLOEXEC);
  stderr_fd = dup(STDERR_FILENO);
  return dup2(log_fd, STDERR_FILENO) < 0 ? -1 : 0;
}

static int teardown(void **state) {
  (void)state;
  node_faults_fini(&agent);
  loop_free(agent.loop);
  dup2(stderr_fd, STDERR_FILENO);
  close(stderr_fd);
  return close(log_fd);
}

static void pass(int64_t seconds) {
  struct err err;
  now += seconds * NS_PER_SEC;
  assert_int_equal(loop_once(agent.loop, 0, &err), 0);
}

static void set_fault(const char *peer) {
  pass(5);
  node_fault_set(&agent, KIND, peer, "packets are lost", "check the firewall");
}

static void flap(const char *peer, unsigned times) {
  for (unsigned i = 0; i < times; i++) {
    set_fault(peer);
    pass(5);
    node_fault_clear(&agent, KIND, peer);
  }
}

static void assert_log(unsigned lines, const char *in_last_line) {
  char text[16384] = "";
  assert_true(pread(log_fd, text, sizeof text - 1, 0) > 0);

  unsigned count = 0;
  const char *last = "";
  for (char *rest = text, *line; (line = strsep(&rest, "\n")) && *line; count++)
    last = line;
  assert_int_equal(count, lines);
  if (!strstr(last, in_last_line))
    fail_msg("expected %s in: %s", in_last_line, last);
}

static void a_flapping_fault_that_stays_is_logged_as_failed(void **state) {
  (void)state;
  flap("n2", 2);
  assert_log(4, "node check recovered");

  flap("n2", 20);
  set_fault("n2");
  pass(59);
  assert_log(5, "node check is flapping");

  pass(1);
  assert_log(6, "node check failed");
  assert_log(6, "failures=23");

  node_fault_clear(&agent, KIND, "n2");
  pass(600);
  assert_log(7, "node check recovered");
}

static void a_flapping_fault_that_clears_is_logged_as_recovered(void **state) {
  (void)state;
  flap("n3", 20);
  pass(60);
  assert_log(6, "node check recovered");

  set_fault("n3");
  assert_log(7, "node check failed");
}

static void faults_with_the_same_text_are_logged_separately(void **state) {
  (void)state;
  flap("n4", 1);
  flap("n5", 1);
  flap("n6", 1);
  set_fault("n7");
  assert_log(7, "node check failed");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(a_flapping_fault_that_stays_is_logged_as_failed, setup, teardown),
                                     cmocka_unit_test_setup_teardown(a_flapping_fault_that_clears_is_logged_as_recovered, setup, teardown),
                                     cmocka_unit_test_setup_teardown(faults_with_the_same_text_are_logged_separately, setup, teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
