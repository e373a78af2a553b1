/* Which nodes may get moved instances, by their records. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/state/rebalance_records.h"

/* Returns whether the node takes instances when the cluster balances by itself. */
static bool takes(struct world *w, Model__Node *node, Model__NodeStatus *status) {
  struct rebalance_figures f;
  node->name = TEXT("n1");
  PB_SET(status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(status, memory, UINT64_C(8) << 30);
  put(w, KEY_NODES "n1", &node->base);
  put(w, KEY_NODE_STATUS "n1", &status->base);
  rebalance_read_figures(&w->api.cache, &w->api.stats, &f);
  bool result = f.nodes[0].takes && !f.nodes[0].unmeasured;
  rebalance_figures_fini(&f);
  return result;
}

static void a_node_without_a_figure_or_in_an_update_takes_none(void **state) {
  struct world *w = *state;
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__NodeReboot update = MODEL__NODE_REBOOT__INIT;
  assert_false(takes(w, &node, &status)); /* its agent has just started */
  PB_SET(&status, memory_percent, 0);
  assert_true(takes(w, &node, &status));
  node.reboot = &update;
  assert_false(takes(w, &node, &status));
  PB_SET(&update, state, MODEL__REBOOT_STATE__REBOOT_DONE);
  assert_true(takes(w, &node, &status));
}

static void no_instance_moves_to_a_node_without_a_figure(void **state) {
  const struct rebalance_rules rules = {.threshold_percent = 1, .difference = 100, .max_moves = 1};
  const struct rebalance_instance instance = {"shop", "web", 1, .memory = 100, .moves = true};
  struct rebalance_move move;
  char why[160];
  (void)state;
  for (int unmeasured = 0; unmeasured < 2; unmeasured++) {
    struct rebalance_node nodes[] = {{.name = "n1", .memory = 1000, .used = 800, .high_since_ms = 1, .takes = true},
                                     {.name = "n2", .memory = 1000, .takes = true, .unmeasured = unmeasured}};
    assert_int_equal(rebalance_plan(&rules, nodes, 2, &instance, 1, 0, T0, &move, why), !unmeasured);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_node_without_a_figure_or_in_an_update_takes_none, world_setup, world_teardown),
      cmocka_unit_test(no_instance_moves_to_a_node_without_a_figure),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
