/* Which network a container is on: with the private network of all nodes, without it, and while a project moves from one to the other. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/spec.h"
#include "orca-agent/core/core_internal.h"
#include "tests/unit/agent/core/core_rig.h"

#define BEFORE "orca-cluster0-shop"
#define WITHIN "orca-cluster0--10.65.7.0-shop"

static char shop_name[] = "shop";
static Model__Network shop;
static Node__Overlay message;

/* The masters' message, with an index for the project's network or without; what the node makes of it. */
static void overlay(uint32_t network_index, const char *subnet, const char *error) {
  static Model__Network *networks[] = {&shop};
  struct agent_overlay has = {.node = 1, .mtu = 1450, .message = &message};
  model__network__init(&shop);
  node__overlay__init(&message);
  shop.name = shop_name;
  PB_SET(&shop, index, network_index);
  message.networks = networks;
  message.n_networks = network_index ? 1 : 0;
  if (subnet)
    assert_int_equal(overlay_parse(subnet, &has.subnet, NULL), 0);
  snprintf(has.error, sizeof has.error, "%s", error);
  rig_step(&(struct agent_event){.kind = AGENT_EV_OVERLAY, .overlay = &has});
}

static bool network_exists(const char *name) {
  for (unsigned n = 0; n < rig.network_count; n++)
    if (strcmp(rig.networks[n].name, name) == 0)
      return true;
  return false;
}

static const struct agent_instance *instance(const char *id) {
  const struct agent_instance *i = agent_core_find(&rig.core, id);
  assert_non_null(i);
  return i;
}

static void test_a_container_waits_for_its_subnet(void **state) {
  (void)state;
  rig_begin(3, false);
  rig_come_up();
  overlay(0, OVERLAY_SUBNET, "");
  rig_want(API, 1, 1);
  rig_want(OPEN, 1, 1); /* on the host's network */
  rig_assign_all();
  rig_run_for(5);
  assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_WAITING);
  assert_int_equal(instance("shop/web.1")->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_int_equal(rig.network_count, 0);
  overlay(7, OVERLAY_SUBNET, "");
  rig_run_for(5);
  assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_string_equal(instance("shop/api.1")->c.network, WITHIN);
  assert_true(network_exists(WITHIN));
  rig_finish();
}

static void test_a_project_moves_with_its_rollouts(void **state) {
  (void)state;
  rig_wanted(3, API);
  rig_run_for(5);
  assert_string_equal(instance("shop/api.1")->c.network, BEFORE);
  overlay(7, OVERLAY_SUBNET, "");
  rig_run_for(100);
  assert_int_equal(rig.creates, 1); /* nothing is replaced for it */
  assert_true(network_exists(BEFORE));

  /* What is new is on the new network, and joins the earlier one. */
  rig_want(STORES, 1, 1);
  rig_assign_all();
  rig_run_for(5);
  const struct agent_instance *db = instance("shop/db.1");
  const struct agent_network *joined = agent_network_before_overlay(&rig.core, agent_instance_spec(db));
  assert_string_equal(db->c.network, WITHIN);
  assert_non_null(joined);
  assert_string_equal(joined->name, BEFORE);
  assert_true(agent_network_is_joined_too(&rig.core, &db->c, BEFORE));
  assert_false(agent_network_is_joined_too(&rig.core, &db->c, WITHIN));
  assert_false(agent_network_is_joined_too(&rig.core, &instance("shop/api.1")->c, BEFORE));

  /* The last of the old ones is replaced: the earlier network goes, though a container has joined it. */
  rig_want(API, 2, 2);
  rig_assign_all();
  rig_run_for(5);
  assert_string_equal(instance("shop/api.1")->c.network, WITHIN);
  assert_null(agent_network_before_overlay(&rig.core, agent_instance_spec(db)));
  rig_run_for(2 * AGENT_COMPARE_EVERY / NS_PER_SEC);
  assert_false(network_exists(BEFORE));
  assert_true(network_exists(WITHIN));
  rig_finish();
}

/* Nothing starts on a network that this node does not route and guard. */
static void test_without_its_network_a_container_is_made_again(void **state) {
  (void)state;
  rig_begin(3, false);
  rig_come_up();
  overlay(7, OVERLAY_SUBNET, "");
  rig_want(API, 1, 1);
  rig_assign_all();
  rig_run_for(5);
  overlay(7, NULL, "10.64.0.0/11 overlaps the route 10.0.0.0/8 on tun0");
  rig_run_for(5);
  assert_int_equal(rig.creates, 1); /* what runs goes on */
  rig_end(&rig.containers[0], 1);
  rig_run_for(5);
  assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_string_equal(instance("shop/api.1")->c.network, BEFORE);
  assert_int_equal(rig.creates, 2);
  rig_finish();
}

static void test_without_masters_it_waits_for_its_network(void **state) {
  (void)state;
  rig_begin(3, false);
  rig.container_count = 1;
  rig.containers[0] = (struct agent_container){.id = "abcdefabcdef",
                                               .name = "orca-cluster0-n1.shop.api.1",
                                               .ours = true,
                                               .project = "shop",
                                               .service = "api",
                                               .number = 1,
                                               .epoch = 1,
                                               .revision = 1,
                                               .state = AGENT_C_EXITED,
                                               .exit_code = 1,
                                               .finished_ns = 1,
                                               .network = WITHIN};
  rig_come_up();
  rig_run_for(100);
  assert_int_equal(rig.starts, 0);
  assert_int_equal(rig.container_count, 1);
  overlay(7, OVERLAY_SUBNET, "");
  rig_run_for(5);
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_subnets_of_networks(void **state) {
  (void)state;
  static const char *const none[] = {BEFORE,
                                     "orca-cluster0--10.66.7.0-shop",
                                     "orca-cluster0--10.96.7.0-shop",
                                     "orca-cluster0--10.65.7-shop",
                                     "orca-cluster0--10.65.7.0",
                                     "orca-cluster1--10.65.7.0-shop"};
  struct overlay_range range;
  char text[20];
  rig_begin(3, false);
  assert_false(agent_network_subnet(&rig.core, WITHIN, &range));
  overlay(7, OVERLAY_SUBNET, "");
  assert_true(agent_network_subnet(&rig.core, WITHIN, &range));
  overlay_print(range, text);
  assert_string_equal(text, "10.65.7.0/24");
  for (size_t n = 0; n < sizeof none / sizeof *none; n++)
    assert_false(agent_network_subnet(&rig.core, none[n], &range));
  rig_finish();
}

/* Three failures in a row would end its rollout. */
static void test_a_second_network_of_its_name_is_waited_out(void **state) {
  (void)state;
  rig_begin(3, false);
  rig_come_up();
  rig_want(API, 1, 1);
  rig_assign_all();
  for (int n = 0; n < 4; n++) {
    rig_until(AGENT_OP_START);
    rig_refuse(rig.pending[0], ERR_BUSY);
    while (instance("shop/api.1")->op == AGENT_OP_START)
      assert_true(rig_advance(INT64_MAX));
    assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_WAITING);
  }
  rig_run_for(5);
  assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_int_equal(instance("shop/api.1")->restarts, 0);
  rig_finish();
}

/* The address that the instance's next container would get. */
static const char *next_address(struct agent_instance *i, const char *network) {
  static char text[16];
  agent_network_fix_address(&rig.core, i, network);
  overlay_print_address(i->fixed_address, text);
  return text;
}

static void test_an_instance_keeps_an_address_that_no_other_has(void **state) {
  (void)state;
  rig_begin(3, false);
  rig_come_up();
  overlay(7, OVERLAY_SUBNET, "");
  rig_want(API, 1, 1);
  rig_want(STORES, 1, 1);
  rig_assign_all();
  rig_run_for(5);
  struct agent_instance *api = agent_core_find(&rig.core, "shop/api.1"), *db = agent_core_find(&rig.core, "shop/db.1");
  api->fixed_address = db->fixed_address = 0;
  assert_string_equal(next_address(api, WITHIN), "10.65.7.254");
  assert_string_equal(next_address(db, WITHIN), "10.65.7.253");
  assert_string_equal(next_address(api, BEFORE), "0.0.0.0");
  assert_string_equal(next_address(db, WITHIN), "10.65.7.253"); /* though a higher one is free now */
  strcpy(api->c.address, "10.65.7.252");                        /* given by Docker */
  db->fixed_address_taken = true;
  assert_string_equal(next_address(db, WITHIN), "10.65.7.251");
  db->fixed_address = 0x0a410702;
  db->fixed_address_taken = true;
  assert_string_equal(next_address(db, WITHIN), "10.65.7.254");
  assert_string_equal(next_address(db, "orca-cluster0--10.65.8.0-shop.back"), "10.65.8.254");
  rig_finish();
}

#define TWO_NETWORKS "networks = ['front', 'back']\n"
#define EGRESS "egress.allow = ['192.0.2.1']\n"

/* Assigns PROJECT/api.1. */
static void assign(const char *project, const char *keys) {
  AUTO_FREE char *text = xasprintf("[[service]]\nname = 'api'\nimage = 'app:1'\n%s", keys);
  AUTO(spec_set_free) struct spec_set set = {0};
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_services("f", text, strlen(text), "shop", &set, &faults), 0);

  rig_want(API, 1, 1);
  AUTO_PB Node__Assignment *a = rig_assignment(API, 0);
  pb_free(a->revision->spec);
  a->revision->spec = (Model__ServiceSpec *)pb_clone(&set.services[0]->base);
  char **projects[] = {&a->instance->project, &a->revision->project, &a->revision->spec->project};
  for (size_t n = 0; n < sizeof projects / sizeof *projects; n++) {
    free(*projects[n]);
    *projects[n] = xstrdup(project);
  }

  rig_assign(a);
  rig_run_for(5);
}

static void begin_without_overlay(void) {
  rig_begin(3, false);
  rig_come_up();
  rig_assign_all();
  rig_run_for(1);
}

static void expect_refused(const char *id) {
  assert_int_equal(instance(id)->phase, MODEL__PHASE__PHASE_FAILED);
  assert_non_null(strstr(instance(id)->reason, "needs the private network"));
}

static void test_a_sandbox_on_several_networks_needs_the_overlay(void **state) {
  (void)state;
  begin_without_overlay();
  assign(SANDBOX_PREFIX "a", TWO_NETWORKS);
  expect_refused(SANDBOX_PREFIX "a/api.1");
  assert_int_equal(rig.creates, 0);
  rig_finish();
}

static void test_egress_rules_on_several_networks_need_the_overlay(void **state) {
  (void)state;
  begin_without_overlay();
  assign("shop", TWO_NETWORKS EGRESS);
  expect_refused("shop/api.1");
  assert_int_equal(rig.creates, 0);

  assign("one", EGRESS);
  assign("open", TWO_NETWORKS);
  assign("compose", TWO_NETWORKS "egress.allow = []\n"); /* internal networks, as released versions store them */
  assert_int_equal(rig.starts, 3);

  snprintf(rig.core.overlay.error, sizeof rig.core.overlay.error, "it has failed");
  assign("closed", TWO_NETWORKS "egress.allow = []\n");
  expect_refused("closed/api.1");
  rig_finish();
}

static void test_several_internal_networks_are_refused_after_the_overlay_has_failed(void **state) {
  (void)state;
  const char *text = "[[network]]\nname = 'front'\nprojects = ['shop']\ninternal = true\n"
                     "[[network]]\nname = 'back'\nprojects = ['shop']\ninternal = true\n";
  Model__ClusterSpec *cluster;
  struct spec_faults faults = {0};
  assert_int_equal(spec_parse_cluster("f", text, strlen(text), &cluster, &faults), 0);

  begin_without_overlay();
  pb_free(rig.core.cluster);
  rig.core.cluster = cluster;
  snprintf(rig.core.overlay.error, sizeof rig.core.overlay.error, "it has failed");

  assign("shop", TWO_NETWORKS);
  expect_refused("shop/api.1");
  rig_finish();
}

static void test_an_existing_container_does_not_restart_around_its_egress_rules(void **state) {
  (void)state;
  begin_without_overlay();
  assign("shop", TWO_NETWORKS);
  rig_replace_agent();
  assign("shop", TWO_NETWORKS EGRESS); /* as if an earlier release had created it */
  assert_int_equal(instance("shop/api.1")->phase, MODEL__PHASE__PHASE_RUNNING);

  rig_end(&rig.containers[0], 1);
  rig_run_for(60);
  expect_refused("shop/api.1");
  assert_int_equal(rig.starts, 1);
  rig_finish();
}

static void test_a_container_with_egress_rules_joins_no_earlier_network(void **state) {
  (void)state;
  rig_wanted(3, API);
  rig_run_for(5);
  overlay(7, OVERLAY_SUBNET, "");

  Model__Egress egress = MODEL__EGRESS__INIT;
  Model__ServiceSpec spec = *agent_instance_spec(instance("shop/api.1"));
  assert_non_null(agent_network_before_overlay(&rig.core, &spec));
  spec.egress = &egress;
  assert_non_null(agent_network_before_overlay(&rig.core, &spec));

  egress.allow = (char *[]){(char[]){"192.0.2.1"}};
  egress.n_allow = 1;
  assert_null(agent_network_before_overlay(&rig.core, &spec));
  rig_finish();
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_an_instance_keeps_an_address_that_no_other_has),
      cmocka_unit_test(test_a_container_waits_for_its_subnet),
      cmocka_unit_test(test_a_project_moves_with_its_rollouts),
      cmocka_unit_test(test_without_its_network_a_container_is_made_again),
      cmocka_unit_test(test_without_masters_it_waits_for_its_network),
      cmocka_unit_test(test_a_second_network_of_its_name_is_waited_out),
      cmocka_unit_test(test_subnets_of_networks),
      cmocka_unit_test(test_a_sandbox_on_several_networks_needs_the_overlay),
      cmocka_unit_test(test_egress_rules_on_several_networks_need_the_overlay),
      cmocka_unit_test(test_several_internal_networks_are_refused_after_the_overlay_has_failed),
      cmocka_unit_test(test_an_existing_container_does_not_restart_around_its_egress_rules),
      cmocka_unit_test(test_a_container_with_egress_rules_joins_no_earlier_network),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
