/* A reboot from the request to its end: the handler writes the node's record, and the controller of the leading master takes it from there. */
#include "tests/unit/apiserver/access.h"

#include "orca-apiserver/controllers/table.h"

#define ROUND_MS 10100

static void put_booted(struct world *w, const char *boot) {
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT("n2");
  status.boot = TEXT(boot);
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  put(w, KEY_NODE_STATUS "n2", &status.base);
}

static bool yes(void *host) {
  (void)host;
  return true;
}

static const Model__Node *node_of(const struct world *w) {
  return api_cache_node(&w->api.cache, "n2", NULL);
}

static void a_reboot_goes_through_the_record(void **state) {
  struct world *w = *state;
  static struct controller_nodes nodes;
  Model__Leader leader = MODEL__LEADER__INIT;
  Model__Node node = MODEL__NODE__INIT;
  nodes = *w->context.nodes;
  nodes.can_connect = yes;
  w->context.nodes = &nodes;
  node.name = TEXT("n2");
  node.address = TEXT("10.0.0.2");
  put(w, KEY_NODES "n2", &node.base);
  put_booted(w, "first");
  put_token(w, "admin", "secret", "admin", NULL, 0);
  start_controller(w, &maintenance_controller);
  json_decref(answer_to(w, "POST", "/api/v1/cluster/nodes/n2/reboot", "secret", NULL, NULL, NULL, 202));
  assert_true(node_of(w)->drain);
  run_for(w, ROUND_MS);
  assert_int_equal(node_of(w)->reboot->state, MODEL__REBOOT_STATE__REBOOT_DRAINING); /* this master does not lead */

  leader.node = w->config.name;
  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  run_for(w, ROUND_MS);
  assert_int_equal(node_of(w)->reboot->state, MODEL__REBOOT_STATE__REBOOT_REBOOTING);

  put_booted(w, "second");
  controllers_changed(&w->api.controllers, API_NODE_STATUS, KEY_NODE_STATUS "n2", NULL, &api_cache_node_status(&w->api.cache, "n2")->base);
  run_for(w, 100);
  assert_int_equal(node_of(w)->reboot->state, MODEL__REBOOT_STATE__REBOOT_DONE);
  assert_false(node_of(w)->drain);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test_setup_teardown(a_reboot_goes_through_the_record, clock_setup, world_teardown)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
