/* A restarted agent reports its earlier faults until their checks have a result, and they move no instances. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/node_faults.h"
#include "orca-agent/node/earlier_faults.h"
#include "orca-agent/node/faults.h"
#include "tests/lib/folder.h"

#define DISK MODEL__NODE_FAULT_KIND__FAULT_DISK
#define PATH MODEL__NODE_FAULT_KIND__FAULT_PATH
#define UNKNOWN MODEL__NODE_FAULT_KIND__FAULT_UNKNOWN

static struct agent_context agent;
static Model__NodeStatus n2;
static char run_dir[FOLDER_MAX];
static int64_t now;

static const Model__NodeStatus *find_node(const void *arg, const char *name) {
  (void)arg;
  return strcmp(name, "n2") == 0 ? &n2 : NULL;
}

static const struct node_statuses nodes = {find_node, NULL};

static int64_t clock_now(void *arg) {
  (void)arg;
  return now;
}

static void start(void) {
  static const struct loop_clock clock = {.mono = clock_now, .wall = clock_now};
  struct err err;
  agent = (struct agent_context){.loop = loop_new(&clock, &err), .node = MODEL__NODE_STATUS__INIT};
  assert_non_null(agent.loop);

  PB_SET(&agent.node, state, MODEL__NODE_STATE__NODE_READY);
  earlier_faults_open(&agent, run_dir);
}

static void stop(void) {
  earlier_faults_close(&agent);
  node_faults_fini(&agent);
  loop_free(agent.loop);
}

static void restart(void) {
  stop();
  start();
}

static int setup(void **state) {
  (void)state;
  model__node_status__init(&n2);
  folder_make(run_dir);
  start();
  return 0;
}

static int teardown(void **state) {
  (void)state;
  stop();
  folder_remove(run_dir);
  return 0;
}

static void pass(int64_t duration) {
  struct err err;
  now += duration;
  assert_int_equal(loop_once(agent.loop, 0, &err), 0);
}

static void a_fault_stays_visible_but_moves_nothing(void **state) {
  (void)state;
  node_fault_set(&agent, DISK, "", "the disk is full", "free some space");
  restart();
  restart();

  assert_int_equal(agent.node.n_faults, 1);
  assert_string_equal(agent.node.faults[0]->text, "the disk is full (detected before the agent restarted)");
  assert_string_equal(agent.node.faults[0]->remedy, "free some space");
  assert_true(node_fault_is_shown(&agent.node, agent.node.faults[0], &nodes));
  assert_null(node_fault_to_avoid(&agent.node, &nodes));
}

static void a_new_failure_replaces_the_earlier_fault(void **state) {
  (void)state;
  node_fault_set(&agent, DISK, "", "the disk is full", "");
  restart();

  node_fault_set(&agent, DISK, "", "the disk is full", "");
  assert_int_equal(agent.node.n_faults, 1);

  pass(EARLIER_FAULTS_TTL);
  assert_non_null(node_fault_to_avoid(&agent.node, &nodes));

  node_fault_clear(&agent, DISK, NULL);
  restart();
  assert_int_equal(agent.node.n_faults, 0);
}

static void a_passed_check_drops_only_its_own_fault(void **state) {
  (void)state;
  node_fault_set(&agent, PATH, "n2", "no connectivity", "");
  node_fault_set(&agent, PATH, "n3", "no connectivity", "");
  restart();

  node_fault_clear(&agent, PATH, "n2"); /* as a check does before it has a result */
  earlier_faults_drop(&agent, PATH, "n3");
  restart();

  assert_int_equal(agent.node.n_faults, 1);
  assert_string_equal(agent.node.faults[0]->peer, "n2");
}

static void a_path_to_an_unreachable_node_is_hidden(void **state) {
  (void)state;
  node_fault_set(&agent, PATH, "n2", "no connectivity", "");
  restart();
  assert_int_equal(agent.node.n_faults, 1);
  assert_false(node_fault_is_shown(&agent.node, agent.node.faults[0], &nodes));

  PB_SET(&n2, state, MODEL__NODE_STATE__NODE_READY);
  assert_true(node_fault_is_shown(&agent.node, agent.node.faults[0], &nodes));
}

static void a_fault_without_a_result_expires(void **state) {
  (void)state;
  node_fault_set(&agent, PATH, "n3", "no connectivity", "");
  restart();
  node_fault_set(&agent, UNKNOWN, "", "another fault", "");

  pass(EARLIER_FAULTS_TTL - NS_PER_SEC);
  assert_int_equal(agent.node.n_faults, 2);

  pass(NS_PER_SEC);
  assert_int_equal(agent.node.n_faults, 1);
  assert_string_equal(agent.node.faults[0]->text, "another fault");
}

static void a_damaged_file_is_ignored(void **state) {
  (void)state;
  folder_put_text(run_dir, "node-faults", "damaged");
  restart();
  assert_int_equal(agent.node.n_faults, 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_fault_stays_visible_but_moves_nothing, setup, teardown),
      cmocka_unit_test_setup_teardown(a_new_failure_replaces_the_earlier_fault, setup, teardown),
      cmocka_unit_test_setup_teardown(a_passed_check_drops_only_its_own_fault, setup, teardown),
      cmocka_unit_test_setup_teardown(a_path_to_an_unreachable_node_is_hidden, setup, teardown),
      cmocka_unit_test_setup_teardown(a_fault_without_a_result_expires, setup, teardown),
      cmocka_unit_test_setup_teardown(a_damaged_file_is_ignored, setup, teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
