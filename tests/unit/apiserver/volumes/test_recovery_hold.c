/* /api/v1/recovery: how a held cluster treats nodes that do not list their volumes. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/gateway/gateway_internal.h"

#define PATH "/api/v1/recovery"

struct hold {
  struct world *w;
  struct gateway gateway;
  struct gw_peer n1, n2;
};

static int64_t now_ns;

static int64_t read_clock(void *arg) {
  (void)arg;
  return now_ns;
}

static void pass_seconds(struct hold *h, int64_t seconds) {
  struct err err;
  now_ns += seconds * NS_PER_SEC;
  assert_int_equal(loop_once(h->w->api.loop, 0, &err), 0); /* updates loop_now() */
}

/* The handlers only compare the connection and its stream with NULL. */
static void connect_agent(struct hold *h, struct gw_peer *peer, const char *node) {
  *peer = (struct gw_peer){.role = GW_AGENT, .conn = (void *)h, .stream = (void *)h};
  snprintf(peer->node, sizeof peer->node, "%s", node);
  gw_peers_add(&h->gateway.peers, peer);
}

static void disconnect_agent(struct hold *h, struct gw_peer *peer) {
  gw_peers_remove(&h->gateway.peers, peer);
}

static void report_no_list(struct hold *h) {
  Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = TEXT("n2");
  status.storage = &storage;
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  put(h->w, KEY_NODE_STATUS "n2", &status.base);
}

/* The hold begins now. n1 has listed shop/data, and n2 has not connected. */
static int setup(void **state) {
  static const struct loop_clock clock = {.mono = read_clock, .wall = read_clock};
  struct hold *h = *state = xcalloc(1, sizeof *h);
  struct world *w = h->w = backup_world();
  struct err err;

  now_ns = T0 * NS_PER_MS;
  w->api.loop = loop_new(&clock, &err);
  w->api.started_ms = T0;
  w->api.gateway = &h->gateway;
  h->gateway.api = &w->api;
  gw_peers_init(&h->gateway.peers, &w->api, NULL);

  Model__BackupScan scan = MODEL__BACKUP_SCAN__INIT;
  PB_SET(&scan, held_ms, T0);
  PB_SET(&scan, ended_ms, T0);
  put(w, KEY_BACKUP_SCAN, &scan.base);
  put_storage(w, T0);
  put_token(w, "admin", "admin", "admin", NULL, 0);

  put_node(w, "n1", true, "shop.data");
  put_node(w, "n2", false, NULL);
  connect_agent(h, &h->n1, "n1");
  return 0;
}

static int teardown(void **state) {
  struct hold *h = *state;
  struct loop *loop = h->w->api.loop;

  gw_peers_fini(&h->gateway.peers);
  h->w->api.gateway = NULL;
  world_free(h->w);
  loop_free(loop);
  free(h);
  return 0;
}

static json_t *get_plan(struct hold *h) {
  return answer_to(h->w, "GET", PATH, "admin", NULL, NULL, NULL, 200);
}

static void expect_wait(struct hold *h, const char *expected) {
  AUTO_JSON json_t *plan = get_plan(h);
  assert_string_equal(json_text(plan, "waits_for"), expected);
}

static void reconnecting_does_not_extend_the_wait(void **state) {
  struct hold *h = *state;
  expect_wait(h, "node n2, which may still be running");
  pass_seconds(h, 300);
  expect_wait(h, "");

  connect_agent(h, &h->n2, "n2");
  report_no_list(h);
  expect_wait(h, "node n2 to list its volumes");

  pass_seconds(h, 119);
  disconnect_agent(h, &h->n2);
  expect_wait(h, "node n2, which may still be running");
  connect_agent(h, &h->n2, "n2");
  expect_wait(h, "node n2 to list its volumes");

  pass_seconds(h, 1);
  expect_wait(h, "");
}

static void expect_only_node(const json_t *object, const char *key, const char *node) {
  const json_t *list = json_object_get(object, key);
  assert_true(json_is_array(list));
  assert_int_equal(json_array_size(list), *node ? 1 : 0);
  assert_string_equal(json_as_text(json_array_get(list, 0)), node);
}

static void expect_nodes(struct hold *h, const char *silent, const char *unlisted, const char *unlisted_for_volume) {
  AUTO_JSON json_t *plan = get_plan(h);
  expect_only_node(plan, "silent_nodes", silent);
  expect_only_node(plan, "unlisted_nodes", unlisted);
  expect_only_node(json_array_get(json_object_get(plan, "volumes"), 0), "unlisted_nodes", unlisted_for_volume);
}

static void expect_release(struct hold *h, const char *body, int status) {
  AUTO_JSON json_t *answer = answer_to(h->w, "POST", PATH, "admin", body, NULL, NULL, status);
  assert_int_equal(cluster_is_held(&h->w->api.cache), status != 202);

  if (status == 409)
    assert_non_null(strstr(json_text(answer, "error"), "node n2 has not listed its volumes"));
}

static void exceed_the_wait_for_n2(struct hold *h) {
  connect_agent(h, &h->n2, "n2");
  report_no_list(h);
  pass_seconds(h, 120);
}

static void an_unlisted_node_blocks_the_release_unless_it_is_ignored(void **state) {
  struct hold *h = *state;
  exceed_the_wait_for_n2(h);
  expect_nodes(h, "", "n2", "n2");

  expect_release(h, "{}", 409);
  expect_release(h, "{\"restores\": []}", 409);
  expect_release(h, "{\"ignore_nodes\": [\"n1\", 2]}", 409);
  expect_release(h, "{\"ignore_nodes\": \"n2\"}", 400);
  expect_release(h, "{\"restores\": [], \"ignore_nodes\": [\"n2\"]}", 202);
}

static void a_late_list_unblocks_the_release(void **state) {
  struct hold *h = *state;
  exceed_the_wait_for_n2(h);

  put_node(h->w, "n2", true, NULL);
  expect_nodes(h, "", "", "");
  expect_release(h, "{}", 202);
}

static void a_disconnected_node_blocks_the_release_until_it_is_unreachable(void **state) {
  struct hold *h = *state;
  exceed_the_wait_for_n2(h);

  disconnect_agent(h, &h->n2);
  expect_nodes(h, "n2", "n2", "n2");
  expect_release(h, "{}", 409);

  put_node(h->w, "n2", false, NULL);
  expect_nodes(h, "n2", "", "");
  expect_release(h, "{}", 202);
}

static void a_node_of_another_project_has_no_newer_copy(void **state) {
  struct hold *h = *state;
  exceed_the_wait_for_n2(h);

  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT("n2");
  node.projects = (char *[]){TEXT("blog")};
  node.n_projects = 1;
  put(h->w, KEY_NODES "n2", &node.base);
  expect_nodes(h, "", "n2", "");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(reconnecting_does_not_extend_the_wait),
      TEST(an_unlisted_node_blocks_the_release_unless_it_is_ignored),
      TEST(a_late_list_unblocks_the_release),
      TEST(a_disconnected_node_blocks_the_release_until_it_is_unreachable),
      TEST(a_node_of_another_project_has_no_newer_copy),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
