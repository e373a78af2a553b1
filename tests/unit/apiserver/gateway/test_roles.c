/* Which reports of a role count, and what follows for routes and for the status. */
#include "orca-apiserver/gateway/report_batch.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/views/health_summary.h"
#include "orca-apiserver/views/role_view.h"
#include "tests/unit/apiserver/world.h"

#define RUN MODEL__DESIRED__DESIRED_RUN

static struct api_report_batch batch;

static void store(struct world *w) {
  for (size_t i = 0; i < batch.writes.count; i++)
    put(w, batch.writes.list[i].key, batch.writes.list[i].value);
  api_report_batch_fini(&batch);
  api_report_batch_init(&batch, &w->api.cache);
}

static void put_db(struct world *w, uint64_t revision, bool with_role) {
  char *domain = TEXT("db.test");
  Model__Probe role = MODEL__PROBE__INIT, *roles = &role;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = role.name = TEXT("db");
  spec.domains = &domain;
  spec.n_domains = 1;
  spec.roles = &roles;
  spec.n_roles = with_role;
  PB_SET(&spec, port, 5432);
  put_spec(w, revision, &spec);
  put_service(w, "shop", "db", revision, 2);
}

struct said {
  bool has_role, unsure, ready;
  int64_t after_ms, since_ms;
};

/* Instance N is on node nN. */
static void report(struct world *w, uint64_t number, struct said said) {
  char *role = TEXT("db");
  Node__StatusReport m = NODE__STATUS_REPORT__INIT;
  Model__NodeStatus node = MODEL__NODE_STATUS__INIT;
  Model__InstanceStatus s = MODEL__INSTANCE_STATUS__INIT, *list = &s;
  s.project = TEXT("shop");
  s.service = role;
  s.address = TEXT("10.0.0.1");
  s.roles = &role;
  s.n_roles = said.has_role;
  PB_SET(&s, number, number);
  PB_SET(&s, epoch, 1);
  PB_SET(&s, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&s, ready, said.ready);
  PB_SET(&s, roles_unsure, said.unsure);
  PB_SET(&s, roles_after_ms, said.after_ms);
  PB_SET(&s, roles_since_ms, said.since_ms);
  m.node = &node;
  m.instances = &list;
  m.n_instances = 1;
  api_report_batch_add(&batch, number == 1 ? "n1" : "n2", &m, T0);
  store(w);
}

static void assert_route(struct route_table *table, struct world *w, const char *instances) {
  struct buf text = BUF_INIT(256);
  route_table_update(table, &w->api.cache, "shop", "db");
  const Node__Route *route = route_table_get(table, "shop/db");
  for (size_t i = 0; i < route->n_endpoints; i++)
    buf_add_str(&text, strchr(route->endpoints[i]->instance, '.') + 1);
  assert_string_equal(buf_str(&text), instances);
  assert_false(route->replacing);
  buf_free(&text);
}

static void assert_leads_to(struct world *w, const char *instances) {
  struct route_table table;
  route_table_init(&table, 1, 0);
  assert_route(&table, w, instances);
  route_table_fini(&table);
}

static int setup(void **state) {
  world_setup(state);
  struct world *w = *state;
  api_report_batch_init(&batch, &w->api.cache);
  put_db(w, 1, true);
  put_instance(w, "shop", "db", 1, 1, "n1", RUN);
  put_instance(w, "shop", "db", 2, 1, "n2", RUN);
  report(w, 1, (struct said){.has_role = true});
  report(w, 2, (struct said){.ready = true});
  return 0;
}

static int teardown(void **state) {
  api_report_batch_fini(&batch);
  return world_teardown(state);
}

static void a_holder_need_not_be_ready(void **state) {
  assert_leads_to(*state, "1");
  report(*state, 2, (struct said){.has_role = true});
  assert_leads_to(*state, "12");
}

static void one_that_leaves_yields_to_another(void **state) {
  put_instance(*state, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_STOP);
  assert_leads_to(*state, "1");
  report(*state, 2, (struct said){.has_role = true, .unsure = true});
  assert_leads_to(*state, "1");
  report(*state, 2, (struct said){.has_role = true});
  assert_leads_to(*state, "2");
}

static void so_does_one_whose_agent_is_away(void **state) {
  api_report_batch_set_unreachable(&batch, "n1", true, T0);
  assert_int_equal(api_report_batch_doubt_roles(&batch, T0), API_ROLES_UNSURE_MS);
  store(*state);
  report(*state, 2, (struct said){.has_role = true});
  assert_leads_to(*state, "12"); /* it may just be restarting */
  assert_int_equal(api_report_batch_doubt_roles(&batch, T0 + API_ROLES_UNSURE_MS), 0);
  store(*state);
  assert_leads_to(*state, "2");
  report(*state, 2, (struct said){0});
  assert_leads_to(*state, "1");
}

static void a_report_from_before_an_absence_never_counts(void **state) {
  struct world *w = *state;
  api_report_batch_set_suspected(&batch, "n1", true, T0);
  store(w);
  assert_leads_to(w, "");
  report(w, 1, (struct said){.has_role = true});
  assert_leads_to(w, "");
  report(w, 1, (struct said){.has_role = true, .after_ms = T0});
  assert_leads_to(w, "1");
  api_report_batch_set_unreachable(&batch, "n1", false, T0);
  store(w);
  assert_leads_to(w, "");
  report(w, 1, (struct said){.has_role = true, .after_ms = T0});
  assert_leads_to(w, "");
}

/* Returns with a route that has kept instance 1 through a suspicion of its node. */
static void suspect_the_holder(struct route_table *table, struct world *w) {
  route_table_init(table, 1, 0);
  assert_route(table, w, "1");
  api_report_batch_set_suspected(&batch, "n1", true, T0);
  store(w);
  assert_route(table, w, "1");
  report(w, 1, (struct said){.has_role = true});
  assert_route(table, w, "1");
}

static void a_suspected_holder_keeps_its_clients_until_another_claims_the_role(void **state) {
  struct route_table table;
  suspect_the_holder(&table, *state);
  report(*state, 2, (struct said){.has_role = true, .unsure = true});
  assert_route(&table, *state, "2");
  report(*state, 2, (struct said){0});
  assert_route(&table, *state, "");
  route_table_fini(&table);
}

static void a_suspected_holder_keeps_its_clients_until_its_probe_fails(void **state) {
  struct route_table table;
  suspect_the_holder(&table, *state);
  report(*state, 1, (struct said){0});
  assert_route(&table, *state, "");
  route_table_fini(&table);
}

static void lose_the_holder(struct route_table *table, struct world *w) {
  suspect_the_holder(table, w);
  api_report_batch_set_unreachable(&batch, "n1", false, T0);
  assert_int_equal(api_report_batch_doubt_roles(&batch, T0), API_ROLES_UNSURE_MS);
  store(w);
  assert_route(table, w, "1");
  assert_true(route_table_get(table, "shop/db")->endpoints[0]->unreachable); /* so that agents probe its connections once it returns */
}

static void a_clock_step_does_not_keep_a_lost_holder(void **state) {
  struct route_table table;
  lose_the_holder(&table, *state);
  assert_int_equal(api_report_batch_doubt_roles(&batch, T0 - 3600000), 0);
  store(*state);
  assert_route(&table, *state, "");
  route_table_fini(&table);
}

static void a_lost_holder_keeps_its_clients_if_it_returns_soon(void **state) {
  struct route_table table;
  lose_the_holder(&table, *state);
  report(*state, 1, (struct said){.has_role = true, .unsure = true});
  assert_route(&table, *state, "1");
  route_table_fini(&table);
}

static void a_lost_holder_yields_at_once_to_any_other_claim(void **state) {
  struct route_table table;
  lose_the_holder(&table, *state);
  report(*state, 2, (struct said){.has_role = true, .unsure = true});
  assert_route(&table, *state, "2");
  report(*state, 2, (struct said){0});
  assert_route(&table, *state, "");
  route_table_fini(&table);
}

static void a_holder_that_stays_lost_loses_its_clients(void **state) {
  struct route_table table;
  lose_the_holder(&table, *state);
  assert_int_equal(api_report_batch_doubt_roles(&batch, T0 + API_ROLES_UNSURE_MS), 0);
  store(*state);
  assert_route(&table, *state, "");
  report(*state, 1, (struct said){.has_role = true});
  assert_route(&table, *state, "");
  route_table_fini(&table);
}

static void a_new_role_waits_for_the_instances_that_are_not_probed(void **state) {
  struct world *w = *state;
  put_db(w, 1, false);
  put_db(w, 2, true);
  put_rollout(w, "shop", "db", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  put_instance(w, "shop", "db", 2, 2, "n2", RUN);
  report(w, 1, (struct said){.ready = true});
  assert_leads_to(w, "12");
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_DRAIN);
  assert_leads_to(w, "");
}

static size_t wrong_at(struct world *w, int64_t now_ms) {
  struct health_summary h = {0};
  health_summary_roles(&h, &w->api.cache, api_cache_service(&w->api.cache, "shop", "db", NULL), now_ms);
  return h.wrong;
}

static void a_vacant_role_is_not_healthy_after_a_while(void **state) {
  assert_int_equal(wrong_at(*state, T0 + ROLE_VACANT_MS), 0);
  report(*state, 1, (struct said){.since_ms = T0});
  assert_int_equal(wrong_at(*state, T0 + ROLE_VACANT_MS - 1), 0);
  assert_int_equal(wrong_at(*state, T0 + ROLE_VACANT_MS), 1);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(a_holder_need_not_be_ready, setup, teardown),
      cmocka_unit_test_setup_teardown(one_that_leaves_yields_to_another, setup, teardown),
      cmocka_unit_test_setup_teardown(so_does_one_whose_agent_is_away, setup, teardown),
      cmocka_unit_test_setup_teardown(a_report_from_before_an_absence_never_counts, setup, teardown),
      cmocka_unit_test_setup_teardown(a_suspected_holder_keeps_its_clients_until_another_claims_the_role, setup, teardown),
      cmocka_unit_test_setup_teardown(a_suspected_holder_keeps_its_clients_until_its_probe_fails, setup, teardown),
      cmocka_unit_test_setup_teardown(a_lost_holder_keeps_its_clients_if_it_returns_soon, setup, teardown),
      cmocka_unit_test_setup_teardown(a_lost_holder_yields_at_once_to_any_other_claim, setup, teardown),
      cmocka_unit_test_setup_teardown(a_clock_step_does_not_keep_a_lost_holder, setup, teardown),
      cmocka_unit_test_setup_teardown(a_holder_that_stays_lost_loses_its_clients, setup, teardown),
      cmocka_unit_test_setup_teardown(a_new_role_waits_for_the_instances_that_are_not_probed, setup, teardown),
      cmocka_unit_test_setup_teardown(a_vacant_role_is_not_healthy_after_a_while, setup, teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
