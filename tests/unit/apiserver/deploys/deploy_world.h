/* Runs deploys from the request to their end, in place of the scheduler and the agents. */
#ifndef ORCA_TESTS_UNIT_APISERVER_DEPLOYS_DEPLOY_WORLD_H
#define ORCA_TESTS_UNIT_APISERVER_DEPLOYS_DEPLOY_WORLD_H

#include "common/cleanup.h"
#include "common/spec/rollout/image_wait.h"
#include "orca-apiserver/controllers/deploys/deploy_round.h"
#include "orca-apiserver/controllers/notices/notice_events.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/gateway/route_table.h"
#include "orca-apiserver/images/atomic_pulls.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/route_claims.h"
#include "tests/unit/apiserver/world.h"

#define COMPLETE MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE
#define ROLLED_BACK MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK
#define BUILT "orca.internal/shop/old@sha256:000000000000000000000000000000000000000000000000000000000000000"
#define SERVICE(name, more) "{'project':'shop','name':'" name "','image':'x:1','port':80," more "}"
#define WEB(version) SERVICE("web", "'env':{'V':'" version "'}")
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static struct deploy_memory memory;
static int64_t clock_ms;

static inline int setup(void **state) {
  clock_ms = 1;
  world_setup(state);
  put_token(*state, "admin", "secret-admin", "admin", NULL, 0);
  return 0;
}

static inline int teardown(void **state) {
  deploy_memory_fini(&memory);
  return world_teardown(state);
}

/* What the controller does until nothing is left. */
static inline void run_controller(struct world *w) {
  for (int rounds = 0;; rounds++) {
    struct storec_txn *txn = storec_txn_new();
    assert_true(rounds < 10);
    deploy_round(&w->api.writer, &w->api.keyring, &w->api.stats, &memory, clock_ms, txn);
    if (!storec_txn_ops(txn))
      deploys_forget_old(&w->api.cache, api_now_ms(&w->api), txn);
    if (!storec_txn_ops(txn)) {
      storec_txn_free(txn);
      return;
    }
    world_commit(w, txn, api_ignore_commit, NULL);
  }
}

/* services: JSON with ' for ". Returns the number of changes. */
static inline size_t deploy(struct world *w, const char *query, const char *services) {
  char path[100], body[2000];
  snprintf(path, sizeof path, "/api/v1/deploy%s", query);
  snprintf(body, sizeof body, "{'services':[%s]}", services);
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';
  json_t *plan = answer_to(w, "POST", path, "secret-admin", body, NULL, NULL, 200);
  size_t changes = json_array_size(json_object_get(plan, "changes"));
  json_decref(plan);
  run_controller(w);
  return changes;
}

/* As the scheduler and an agent end the rollout of the wanted revision. */
static inline void end_rollout(struct world *w, const char *name, Model__RolloutState state) {
  const Model__Rollout *before = api_cache_rollout(&w->api.cache, "shop", name);
  uint64_t revision = api_cache_service(&w->api.cache, "shop", name, NULL)->revision;
  uint64_t stable = state == COMPLETE ? revision : before ? before->stable_revision : 0;
  if (stable) {
    put_instance(w, "shop", name, 1, stable, "n1", MODEL__DESIRED__DESIRED_RUN);
    put_status(w, "shop", name, 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  }
  put_rollout(w, "shop", name, stable ? state : MODEL__ROLLOUT_STATE__ROLLOUT_FAILED, revision, stable);
  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", name);
  char key[KEY_MAX];
  PB_SET(&rollout, stable_generation, 1);
  key_service(key, KEY_ROLLOUTS, "shop", name);
  put(w, key, &rollout.base);
  run_controller(w);
}

/* As the scheduler completes a revision before it sees that a deploy has superseded it. */
static inline void complete_superseded(struct world *w, const char *name, uint64_t revision) {
  put_instance(w, "shop", name, 1, revision, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", name, 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  put_rollout(w, "shop", name, COMPLETE, revision, revision);
  run_controller(w);
}

/* As a proxy gets them. */
static inline void expect_routes(struct world *w, const char *name, const char *expected) {
  struct route_table table;
  struct buf text = BUF_INIT(4096);
  char id[SERVICE_ID_MAX];
  route_table_init(&table, w->revision, 0);
  route_table_update(&table, &w->api.cache, "shop", name);
  const Node__Route *route = route_table_get(&table, service_id(id, "shop", name));
  for (size_t i = 0; route && i < route->n_claims; i++)
    buf_printf(&text, "%s%s", text.len ? " " : "", route->claims[i]);
  for (size_t i = 0; route && !route->n_claims && i < route->n_domains * route->n_paths; i++)
    buf_printf(&text, "%s%s%s", text.len ? " " : "", route->domains[i / route->n_paths], route->paths[i % route->n_paths]);
  assert_string_equal(buf_str(&text), expected);
  buf_free(&text);
  route_table_fini(&table);
}

/* age 0: the newest. */
static inline void expect_result(struct world *w, size_t age, const char *expected) {
  json_t *answer = answer_to(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL, 200);
  const json_t *record = json_array_get(json_object_get(answer, "deploys"), age), *result = json_object_get(record, "result");
  assert_string_equal(json_string_value(json_is_string(result) ? result : json_object_get(record, "state")), expected);
  json_decref(answer);
}

static inline void expect_removal(struct world *w, size_t age, const char *expected) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  assert_false(deploy_is_open(all[age]));
  assert_string_equal(deploy_find_service(all[age], "shop", "old")->status, expected);
}

static inline void run_old(struct world *w, const char *service) {
  deploy(w, "", service);
  end_rollout(w, "old", COMPLETE);
}

static inline void start_second_revision(struct world *w, const char *query) {
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, query, WEB("2"));
}

#endif
