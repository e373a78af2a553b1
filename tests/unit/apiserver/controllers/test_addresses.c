/* Who gets which address, and what agents are told of them. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/controllers/addresses/address_plan.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/state/service_address.h"

/* Stores plans until nothing is left to do. put_service() makes services of the time 0. */
static void store_plans(struct world *w, int64_t started_ms) {
  struct address_plan plan;
  while (address_plan_make(&w->api.cache, true, started_ms, &plan)) {
    char keys[ADDRESS_PLAN_MAX][KEY_MAX];
    for (size_t i = 0; i < plan.count; i++)
      snprintf(keys[i], sizeof keys[i], KEY_ADDRESSES "%s", plan.changes[i].service);
    put(w, KEY_ADDRESS_POOL, &plan.pool.base);
    for (size_t i = 0; i < plan.count; i++) {
      Model__ServiceAddress record = MODEL__SERVICE_ADDRESS__INIT;
      PB_SET(&record, index, plan.changes[i].index);
      if (record.index)
        put(w, keys[i], &record.base);
      else
        api_cache_del(&w->api.cache, keys[i]);
    }
  }
}

static const char *address_of(struct world *w, const char *name) {
  static char text[16];
  return service_address(&w->api.cache, true, "shop", name, text) ? text : "none";
}

static void choose(struct world *w, bool addresses) {
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  PB_SET(&cluster, service_addresses, addresses);
  put(w, KEY_CLUSTER, &cluster.base);
  store_plans(w, 0);
}

static void an_earlier_cluster_has_none_until_it_chooses_them(void **state) {
  struct world *w = *state;
  put_service(w, "shop", "web", 1, 1);
  store_plans(w, 1000);
  assert_string_equal(address_of(w, "web"), "none");
  choose(w, true);
  assert_string_equal(address_of(w, "web"), "10.64.128.1");
  choose(w, false);
  assert_string_equal(address_of(w, "web"), "none");
}

static void an_address_stays_while_its_service_can_come_back(void **state) {
  struct world *w = *state;
  Model__Removed removed = MODEL__REMOVED__INIT;
  put_service(w, "shop", "a", 1, 1);
  put_service(w, "shop", "b", 1, 1);
  store_plans(w, 0);
  assert_int_equal(service_address_range(&w->api.cache, false).prefix, 0); /* Docker answers names */
  api_cache_del(&w->api.cache, KEY_SERVICES "shop/a");
  put(w, KEY_REMOVED "shop/a", &removed.base);
  store_plans(w, 0);
  assert_string_equal(address_of(w, "a"), "10.64.128.1");
  api_cache_del(&w->api.cache, KEY_REMOVED "shop/a");
  store_plans(w, 0);
  assert_string_equal(address_of(w, "a"), "none");
  put_service(w, "shop", "c", 1, 1);
  store_plans(w, 0);
  assert_string_equal(address_of(w, "b"), "10.64.128.2");
  assert_string_equal(address_of(w, "c"), "10.64.128.3"); /* clients of a do not reach it */
}

static void when_all_are_taken_those_of_removed_services_are_given_again(void **state) {
  struct world *w = *state;
  Model__Removed removed = MODEL__REMOVED__INIT;
  char name[16];
  for (unsigned n = 1; n <= OVERLAY_SERVICES; n++) {
    snprintf(name, sizeof name, "s%04u", n);
    put_service(w, "shop", name, 1, 1);
  }
  store_plans(w, 0);
  assert_string_equal(address_of(w, "s4095"), "10.64.143.255");
  assert_string_equal(address_of(w, "s4096"), "none");
  api_cache_del(&w->api.cache, KEY_SERVICES "shop/s0007");
  put(w, KEY_REMOVED "shop/s0007", &removed.base);
  store_plans(w, 0);
  assert_string_equal(address_of(w, "s4096"), "10.64.128.7");
}

static void derive(struct world *w, struct route_table *t) {
  route_table_begin(t, w->revision);
  route_table_update(t, &w->api.cache, "shop", "web");
}

static void an_instance_drains_when_the_agents_have_let_go_of_it(void **state) {
  struct world *w = *state;
  struct route_table t;
  int64_t again;
  put_service(w, "shop", "web", 1, 1);
  put_revision(w, "shop", "web", 1, "x:1", NULL);
  put_instance(w, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "web", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  store_plans(w, 0);
  struct overlay_range range = service_address_range(&w->api.cache, true);
  route_table_init(&t, w->revision - 1, 0);
  t.local_dns = true;
  derive(w, &t);
  Node__ServiceTargets *all = route_table_targets_since(&t, range, 0);
  assert_string_equal(all->range, "10.64.128.0/17");
  assert_int_equal(all->services[0]->n_endpoints, 1);
  assert_null(route_table_targets_since(&t, range, all->version));
  route_table_agent_ack(&t, "n2", all->version);

  put_instance(w, "shop", "web", 1, 1, "n1", MODEL__DESIRED__DESIRED_DRAIN);
  derive(w, &t);
  Node__ServiceTargets *change = route_table_targets_since(&t, range, all->version);
  assert_true(!change->full && !change->services[0]->n_endpoints && change->services[0]->replacing);
  const Model__Instance *instance = api_cache_instance(&w->api.cache, "shop", "web", 1);
  route_table_proxy_ack(&t, "n1", t.version, NULL, 0);
  assert_false(route_table_drained(&t, &w->api.cache, "m", instance, 0, &again));
  route_table_agent_ack(&t, "n2", change->version);
  assert_true(route_table_drained(&t, &w->api.cache, "m", instance, 0, &again));
  route_table_agent_ack(&t, "n2", all->version);
  route_table_agent_ack(&t, "n2", 0); /* it is gone */
  assert_true(route_table_drained(&t, &w->api.cache, "m", instance, 0, &again));
  route_table_targets_free(change);
  route_table_targets_free(all);
  route_table_fini(&t);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(an_earlier_cluster_has_none_until_it_chooses_them, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_address_stays_while_its_service_can_come_back, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(when_all_are_taken_those_of_removed_services_are_given_again, world_setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_instance_drains_when_the_agents_have_let_go_of_it, world_setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
