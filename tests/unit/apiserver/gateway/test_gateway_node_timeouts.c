/* Nodes become unreachable when their agent has been disconnected too long. */
#include "orca-apiserver/gateway/gateway_links.h"
#include "orca-apiserver/gateway/gateway_node_timeouts.h"
#include "tests/unit/apiserver/world.h"

static int64_t now_ns;

static int64_t clock_now(void *arg) {
  (void)arg;
  return now_ns;
}

struct lost_world {
  struct world *w;
  struct loop *loop; /* with a clock of the test's */
  struct gw_peers peers;
  struct gw_node_timeouts lost;
  struct api_report_batch round;
};

static int setup(void **state) {
  static const struct loop_clock clock = {.mono = clock_now, .wall = clock_now};
  struct lost_world *l = calloc(1, sizeof *l);
  struct err err;
  now_ns = 100 * NS_PER_SEC;
  l->w = world_new();
  l->loop = l->w->api.loop = loop_new(&clock, &err);
  assert_non_null(l->loop);
  gw_peers_init(&l->peers, &l->w->api, NULL);
  gw_node_timeouts_init(&l->lost, &l->w->api, &l->peers);
  api_report_batch_init(&l->round, &l->w->api.cache);
  *state = l;
  return 0;
}

static int teardown(void **state) {
  struct lost_world *l = *state;
  api_report_batch_fini(&l->round);
  gw_node_timeouts_fini(&l->lost);
  gw_peers_fini(&l->peers);
  l->w->api.loop = l->w->loop;
  loop_free(l->loop);
  world_free(l->w);
  free(l);
  return 0;
}

static void pass(struct lost_world *l, int64_t ns) {
  struct err err;
  now_ns += ns;
  assert_int_equal(loop_once(l->loop, 0, &err), 0);
}

static void put_node(struct lost_world *l, const char *name, Model__NodeState state) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT(name);
  PB_SET(&status, state, state);
  key_named(key, KEY_NODES, name);
  put(l->w, key, &node.base);
  key_named(key, KEY_NODE_STATUS, name);
  put(l->w, key, &status.base);
}

static void put_ttl(struct lost_world *l, uint64_t ms) {
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  PB_SET(&cluster, node_ttl_ms, ms);
  put(l->w, KEY_CLUSTER, &cluster.base);
}

static bool marks_unreachable(struct lost_world *l, const char *name) {
  char key[KEY_MAX];
  key_named(key, KEY_NODE_STATUS, name);
  const Model__NodeStatus *status = api_smap_get(&l->round.writes, key);
  return status && status->state == MODEL__NODE_STATE__NODE_UNREACHABLE;
}

static void a_node_becomes_unreachable_after_its_timeout(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n1", MODEL__NODE_STATE__NODE_READY);
  int64_t at = gw_node_timeouts_start(&l->lost, "n1");
  assert_int_equal(at, now_ns + NS_PER_SEC);
  pass(l, NS_PER_SEC - 1);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), at);
  assert_true(api_report_batch_is_empty(&l->round));
  pass(l, 1);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), INT64_MAX);
  assert_true(marks_unreachable(l, "n1"));
}

static void the_timeout_is_a_cluster_setting(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n1", MODEL__NODE_STATE__NODE_READY);
  put_ttl(l, 5000);
  assert_int_equal(gw_node_timeouts_start(&l->lost, "n1"), now_ns + 5 * NS_PER_SEC);
  put_ttl(l, 20000); /* counts for those who are waited for already */
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), now_ns + 20 * NS_PER_SEC);
  put_ttl(l, UINT64_MAX);
  assert_true(gw_node_timeouts_check(&l->lost, &l->round) > now_ns + 1000 * NS_PER_SEC);
  put_ttl(l, 10);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, 3 * NS_PER_SEC), now_ns + 3 * NS_PER_SEC);
}

static void a_reconnected_agent_stops_the_timeout(void **state) {
  struct lost_world *l = *state;
  struct gw_peer agent = {.role = GW_AGENT, .node = "n1"}, proxy = {.role = GW_PROXY, .node = "n2"};
  put_node(l, "n1", MODEL__NODE_STATE__NODE_READY);
  put_node(l, "n2", MODEL__NODE_STATE__NODE_READY);
  gw_node_timeouts_start(&l->lost, "n1");
  gw_node_timeouts_start(&l->lost, "n2");
  gw_node_timeouts_start(&l->lost, "gone"); /* no node of the cluster any more */
  gw_peers_add(&l->peers, &agent);
  gw_peers_add(&l->peers, &proxy);
  pass(l, NS_PER_SEC);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), INT64_MAX);
  assert_int_equal(l->round.writes.count, 1);
  assert_true(marks_unreachable(l, "n2")); /* its proxy is not its agent */
  gw_peers_remove(&l->peers, &agent);
  gw_peers_remove(&l->peers, &proxy);
}

static void agents_that_never_connected_time_out(void **state) {
  struct lost_world *l = *state;
  struct gw_peer agent = {.role = GW_AGENT, .node = "here"};
  put_node(l, "here", MODEL__NODE_STATE__NODE_READY);
  put_node(l, "away", MODEL__NODE_STATE__NODE_READY);
  put_node(l, "lost", MODEL__NODE_STATE__NODE_UNREACHABLE);
  gw_peers_add(&l->peers, &agent);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, 10 * NS_PER_SEC), now_ns + 10 * NS_PER_SEC);
  pass(l, 10 * NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_int_equal(l->round.writes.count, 1);
  assert_true(marks_unreachable(l, "away"));
  put_node(l, "away", MODEL__NODE_STATE__NODE_UNREACHABLE);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, 0), INT64_MAX);
  gw_peers_remove(&l->peers, &agent);
}

static void put_link(struct lost_world *l, const char *node, const char *master, bool agent, bool proxy) {
  char key[KEY_MAX];
  Model__NodeLink link = MODEL__NODE_LINK__INIT;
  PB_SET(&link, agent, agent);
  PB_SET(&link, proxy, proxy);
  snprintf(key, sizeof key, KEY_NODE_LINKS "%s/%s", node, master);
  put(l->w, key, &link.base);
}

static const Model__NodeStatus *told(struct lost_world *l, const char *name) {
  char key[KEY_MAX];
  key_named(key, KEY_NODE_STATUS, name);
  return api_smap_get(&l->round.writes, key);
}

/* This master is n1. */
static void a_node_that_another_master_has_is_not_lost(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n3", MODEL__NODE_STATE__NODE_READY);
  put_link(l, "n3", "n2", true, true);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, NS_PER_SEC), INT64_MAX);
  gw_node_timeouts_start(&l->lost, "n3");
  pass(l, 2 * NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(api_report_batch_is_empty(&l->round));
  put_link(l, "n3", "n2", false, true); /* its agent ends, its machine answers */
  gw_node_timeouts_start(&l->lost, "n3");
  pass(l, 2 * NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(marks_unreachable(l, "n3"));
  assert_true(told(l, "n3")->machine_answers);
}

/* The records of a dead master last as long as its lease: its own machine must not seem alive for that long. */
static void a_dead_masters_link_to_its_own_machine_does_not_count(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n2", MODEL__NODE_STATE__NODE_READY);
  put_link(l, "n2", "n2", true, true);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, NS_PER_SEC), INT64_MAX); /* it may only be out of this one's reach */
  gw_node_timeouts_start(&l->lost, "n2");
  pass(l, 2 * NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(marks_unreachable(l, "n2"));
  assert_false(told(l, "n2")->machine_answers);
}

/* After a cut of the network, its proxy may be back at the other masters before its agent. */
static void a_living_masters_link_to_its_own_agent_counts(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n2", MODEL__NODE_STATE__NODE_READY);
  put_link(l, "n2", "n2", true, false);
  put_link(l, "n2", "n3", false, true);
  gw_node_timeouts_start(&l->lost, "n2");
  pass(l, 2 * NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(api_report_batch_is_empty(&l->round));
}

static void put_master(struct lost_world *l, const char *name) {
  char key[KEY_MAX];
  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT(name);

  key_named(key, KEY_MASTERS, name);
  put(l->w, key, &master.base);
}

static int setup_masters(void **state) {
  setup(state);
  put_master(*state, "n1");
  put_master(*state, "n2");
  return 0;
}

/* Changes the node's stored status from `old_state` to ready. Returns when the timeouts must be checked next. */
static int64_t store_ready(struct lost_world *l, const char *name, Model__NodeState old_state) {
  Model__NodeStatus old = MODEL__NODE_STATUS__INIT;
  PB_SET(&old, state, old_state);

  put_node(l, name, MODEL__NODE_STATE__NODE_READY);
  return gw_node_timeouts_follow_status(&l->lost, &old, api_cache_node_status(&l->w->api.cache, name));
}

static void a_timeout_does_not_expire_between_a_ready_status_and_its_link(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE);
  put_link(l, "n3", "n2", false, true);
  gw_node_timeouts_start(&l->lost, "n3");

  pass(l, NS_PER_SEC - 1);
  store_ready(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE);
  pass(l, GW_LINKS_TTL - 1);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(api_report_batch_is_empty(&l->round));

  put_link(l, "n3", "n2", true, true);
  pass(l, 1);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), INT64_MAX);
  assert_true(api_report_batch_is_empty(&l->round));
}

static void a_ready_node_whose_link_is_never_stored_times_out(void **state) {
  struct lost_world *l = *state;
  assert_int_equal(store_ready(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE), now_ns + GW_LINKS_TTL);

  pass(l, GW_LINKS_TTL);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(marks_unreachable(l, "n3"));
}

static void a_master_that_reports_its_own_node_ready_stays_ready(void **state) {
  struct lost_world *l = *state;
  gw_node_timeouts_start(&l->lost, "n2");
  put_link(l, "n2", "n2", true, true);
  store_ready(l, "n2", MODEL__NODE_STATE__NODE_UNREACHABLE);

  pass(l, GW_LINKS_TTL);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), INT64_MAX);
  assert_true(api_report_batch_is_empty(&l->round));
}

static void a_disconnect_after_a_ready_status_has_the_normal_timeout(void **state) {
  struct lost_world *l = *state;
  store_ready(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE);
  gw_node_timeouts_start(&l->lost, "n3");

  pass(l, NS_PER_SEC);
  gw_node_timeouts_check(&l->lost, &l->round);
  assert_true(marks_unreachable(l, "n3"));
}

static void a_failed_report_does_not_shorten_the_wait_for_a_link(void **state) {
  struct lost_world *l = *state;
  int64_t at = store_ready(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE);

  pass(l, NS_PER_SEC);
  assert_int_equal(gw_node_timeouts_start_absent(&l->lost, 0), at);
}

static void other_status_changes_do_not_restart_the_timeout(void **state) {
  struct lost_world *l = *state;
  int64_t at = gw_node_timeouts_start(&l->lost, "n3");

  pass(l, NS_PER_SEC - 1);
  store_ready(l, "n3", MODEL__NODE_STATE__NODE_READY);
  gw_node_timeouts_follow_status(&l->lost, api_cache_node_status(&l->w->api.cache, "n3"), NULL);
  assert_int_equal(gw_node_timeouts_check(&l->lost, &l->round), at);
}

static void a_single_master_does_not_wait_for_links(void **state) {
  struct lost_world *l = *state;
  put_master(l, "n1");
  assert_int_equal(store_ready(l, "n3", MODEL__NODE_STATE__NODE_UNREACHABLE), INT64_MAX);
}

/* An earlier process of this master may have left records. */
static void own_records_do_not_count(void **state) {
  struct lost_world *l = *state;
  put_node(l, "n3", MODEL__NODE_STATE__NODE_READY);
  put_link(l, "n3", "n1", true, true);
  assert_true(gw_node_timeouts_start_absent(&l->lost, NS_PER_SEC) < INT64_MAX);
}

/* A machine that was copied has the keys of the first one, but another boot. */
static void a_second_machine_with_the_same_key_is_recognized(void **state) {
  struct lost_world *l = *state;
  int call;
  struct gw_peer first = {.role = GW_AGENT, .node = "n2", .boot = "boot 1"}, second = {.role = GW_AGENT, .node = "n2"};
  gw_peers_add(&l->peers, &first);
  gw_peers_add(&l->peers, &second);
  assert_null(gw_peer_original(&second, "boot 2")); /* the first one has not said hello */
  first.stream = (struct bus_call *)(void *)&call;
  assert_ptr_equal(gw_peer_original(&second, "boot 2"), &first);
  assert_null(gw_peer_original(&second, "boot 1")); /* the same machine has connected again */
  assert_null(gw_peer_original(&second, ""));       /* an earlier release */
  strcpy(first.from, "10.0.0.2");
  strcpy(second.from, "10.0.0.2");
  assert_null(gw_peer_original(&second, ""));
  strcpy(second.from, "10.0.0.7");
  assert_ptr_equal(gw_peer_original(&second, ""), &first);
  assert_ptr_equal(gw_peer_original(&second, "boot 1"), &first); /* a snapshot with its memory */
  second.role = GW_PROXY;
  assert_null(gw_peer_original(&second, "boot 2"));
  gw_peers_remove(&l->peers, &first);
  gw_peers_remove(&l->peers, &second);
}

int main(void) {
  const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define WITH_MASTERS(name) cmocka_unit_test_setup_teardown(name, setup_masters, teardown)
      T(a_node_becomes_unreachable_after_its_timeout),
      T(the_timeout_is_a_cluster_setting),
      T(a_reconnected_agent_stops_the_timeout),
      T(agents_that_never_connected_time_out),
      T(a_node_that_another_master_has_is_not_lost),
      T(a_dead_masters_link_to_its_own_machine_does_not_count),
      T(a_living_masters_link_to_its_own_agent_counts),
      WITH_MASTERS(a_timeout_does_not_expire_between_a_ready_status_and_its_link),
      WITH_MASTERS(a_ready_node_whose_link_is_never_stored_times_out),
      WITH_MASTERS(a_master_that_reports_its_own_node_ready_stays_ready),
      WITH_MASTERS(a_disconnect_after_a_ready_status_has_the_normal_timeout),
      WITH_MASTERS(a_failed_report_does_not_shorten_the_wait_for_a_link),
      WITH_MASTERS(other_status_changes_do_not_restart_the_timeout),
      T(a_single_master_does_not_wait_for_links),
      T(own_records_do_not_count),
      T(a_second_machine_with_the_same_key_is_recognized),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
