/* Deploys from the request to their end: the routes that change hands, results, returns, notices and retention. */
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

static struct deploy_memory memory;
static int64_t clock_ms;

static int setup(void **state) {
  clock_ms = 1;
  world_setup(state);
  put_token(*state, "admin", "secret-admin", "admin", NULL, 0);
  return 0;
}

static int teardown(void **state) {
  deploy_memory_fini(&memory);
  return world_teardown(state);
}

/* What the controller does until nothing is left. */
static void run_controller(struct world *w) {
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
static size_t deploy(struct world *w, const char *query, const char *services) {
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
static void end_rollout(struct world *w, const char *name, Model__RolloutState state) {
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
static void complete_superseded(struct world *w, const char *name, uint64_t revision) {
  put_instance(w, "shop", name, 1, revision, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", name, 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  put_rollout(w, "shop", name, COMPLETE, revision, revision);
  run_controller(w);
}

/* As a proxy gets them. */
static void expect_routes(struct world *w, const char *name, const char *expected) {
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
static void expect_result(struct world *w, size_t age, const char *expected) {
  json_t *answer = answer_to(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL, 200);
  const json_t *record = json_array_get(json_object_get(answer, "deploys"), age), *result = json_object_get(record, "result");
  assert_string_equal(json_string_value(json_is_string(result) ? result : json_object_get(record, "state")), expected);
  json_decref(answer);
}

static void expect_removal(struct world *w, size_t age, const char *expected) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  assert_false(deploy_is_open(all[age]));
  assert_string_equal(deploy_find_service(all[age], "shop", "old")->status, expected);
}

static void run_old(struct world *w, const char *service) {
  deploy(w, "", service);
  end_rollout(w, "old", COMPLETE);
}

/* ---- routes ---- */

static void one_of_several_paths_moves(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['a.test','b.test'],'routes':['/x/*','/y/*']"));
  deploy(w, "", SERVICE("old", "'domains':['a.test'],'routes':['/x/*','/y/*']") "," SERVICE("new", "'domains':['b.test'],'routes':['/x/*','/z']"));
  end_rollout(w, "old", COMPLETE);
  expect_routes(w, "old", "a.test/x/* a.test/y/* b.test/x/*");
  expect_routes(w, "new", "b.test/z");
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "a.test/x/* a.test/y/*");
  expect_routes(w, "new", "b.test/x/* b.test/z");
  assert_int_equal(stored_handovers(&w->api.cache, NULL)->n_list, 0);
}

static void a_narrower_route_waits_for_its_service(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['a.test','*.wild.test']"));
  deploy(w, "", SERVICE("new", "'domains':['a.test','x.y.wild.test','own.test'],'routes':['/api/*']"));
  expect_routes(w, "new", "own.test/api/*");
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "new", "a.test/api/* x.y.wild.test/api/* own.test/api/*");
  expect_routes(w, "old", "a.test/* *.wild.test/*");
}

static void a_path_stays_until_a_wider_one_is_served(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'a.test','routes':['/api/*']"));
  deploy(w, "?prune", SERVICE("new", "'domain':'a.test'"));
  expect_routes(w, "old", "a.test/api/*");
  end_rollout(w, "new", COMPLETE);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_former_service_that_is_rolled_back_does_not_take_its_domain_back(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['m.test','old.test']"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domain':'m.test'"));
  end_rollout(w, "old", ROLLED_BACK);
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "old.test/*");
  expect_routes(w, "new", "m.test/*");
  expect_result(w, 0, "failed");
}

static void a_domain_that_is_called_back_has_one_service(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  deploy(w, "?prune&atomic", SERVICE("old", "'domain':'m.test','env':{'A':'1'}"));
  expect_routes(w, "old", "m.test/*");
  expect_routes(w, "new", "");
}

static void run_unfinished_handover(struct world *w) {
  run_old(w, SERVICE("old", "'domains':['m.test','old.test']"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domains':['m.test','new.test']"));
}

static void a_late_rollout_does_not_drop_a_domain_that_was_called_back(void **state) {
  struct world *w = *state;
  run_unfinished_handover(w);
  deploy(w, "", SERVICE("old", "'domains':['m.test','old.test'],'env':{'A':'1'}") "," SERVICE("new", "'domain':'new.test'"));
  complete_superseded(w, "old", 2);
  expect_routes(w, "old", "m.test/* old.test/*");

  end_rollout(w, "old", COMPLETE);
  end_rollout(w, "new", COMPLETE);
  expect_routes(w, "old", "m.test/* old.test/*");
  assert_int_equal(stored_handovers(&w->api.cache, NULL)->n_list, 0);
}

static void a_late_rollout_does_not_claim_a_domain_that_was_called_back(void **state) {
  struct world *w = *state;
  run_unfinished_handover(w);
  deploy(w, "", SERVICE("old", "'domains':['m.test','old.test'],'env':{'A':'1'}") "," SERVICE("new", "'domain':'new.test'"));
  complete_superseded(w, "new", 1);
  expect_routes(w, "new", "new.test/*");
}

static void a_former_service_without_an_endpoint_gives_way(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  put_instance(w, "shop", "new", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "new", 1, "n1", MODEL__PHASE__PHASE_RUNNING, true);
  expect_routes(w, "new", "");
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_BACKOFF, false);
  expect_routes(w, "new", "m.test/*");
  expect_routes(w, "old", "");
}

static void a_domain_does_not_stay_without_its_access_rule(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domains':['admin.test','old.test'],'proxy':{'allow':['192.0.2.0/24']}"));
  deploy(w, "", SERVICE("old", "'domain':'old.test'") "," SERVICE("new", "'domain':'admin.test','proxy':{'allow':['192.0.2.0/24']}"));
  end_rollout(w, "old", COMPLETE);
  expect_routes(w, "old", "old.test/*");
}

static void what_its_successor_needs_stops_first(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','volumes':['data:/data']"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test','volumes':['data:/data']"));
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_routes(w, "new", "m.test/*");
}

static void a_leaving_service_stays_when_its_successor_is_deleted(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  json_decref(answer_to(w, "DELETE", "/api/v1/services/new?purge", "secret-admin", NULL, NULL, NULL, 200));
  run_controller(w);
  expect_routes(w, "old", "m.test/*");
  assert_false(service_by_id(&w->api.cache, "shop/old")->leaving);
  expect_result(w, 0, "superseded");
  expect_removal(w, 0, "superseded");
}

/* ---- returns ---- */

static void rules_and_numbers_return(void **state) {
  struct world *w = *state;
  static const char old[] = SERVICE("old", "'domain':'m.test','proxy':{'sticky':true}");
  run_old(w, old);
  deploy(w, "?atomic", SERVICE("old", "'domain':'m.test','replicas':3") "," SERVICE("new", "'domain':'new.test'"));
  end_rollout(w, "new", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  assert_int_equal(deploy(w, "", old), 0);
}

static void a_release_command_is_named(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?atomic", SERVICE("old", "'domain':'m.test','release':{'command':['migrate']}"));
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("old");
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 2);
  PB_SET(&run, generation, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_SUCCEEDED);
  put(w, KEY_JOB_RUNS "shop/old/0000000001", &run.base);
  end_rollout(w, "old", ROLLED_BACK);
  struct api_request *r = ask(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "changes made by the release command of revision 2 are not reverted"));
  api_request_unref(r);
}

static void the_output_of_a_failed_dependency_is_awaited(void **state) {
  struct world *w = *state;
  Model__JobState handled = MODEL__JOB_STATE__INIT;
  PB_SET(&handled, created_ms, 1);
  PB_SET(&handled, handled, 1);
  put_job(w, "shop", "migrate", 1, "x:1");
  put(w, KEY_JOB_STATE "shop/migrate", &handled.base);

  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "", SERVICE("old", "'domain':'m.test','depends_on':['migrate']"));
  end_rollout(w, "old", ROLLED_BACK);

  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = TEXT("shop");
  run.name = TEXT("migrate");
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 1);
  PB_SET(&run, instance, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_FAILED);
  put(w, KEY_JOB_RUNS "shop/migrate/0000000001", &run.base);
  put_instance(w, "shop", "migrate", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  assert_true(api_failed_output_is_due(&w->api.cache, "shop", "old"));

  uint8_t line[] = "no such table";
  PB_SET(&run, last_lines, ((ProtobufCBinaryData){.len = sizeof line - 1, .data = line}));
  put(w, KEY_JOB_RUNS "shop/migrate/0000000001", &run.base);
  assert_false(api_failed_output_is_due(&w->api.cache, "shop", "old"));
}

#define DATA "'domain':'m.test','volumes':['data:/data']"
#define BAD SERVICE("bad", "'domain':'bad.test'")
#define PINNED "x@sha256:1111111111111111111111111111111111111111111111111111111111111111"

static void expect_note(struct world *w, const char *text) {
  struct api_request *r = ask(w, "GET", "/api/v1/deploys", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), text));
  api_request_unref(r);
}

static void pin_old_image(struct world *w) {
  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = TEXT(PINNED);
  put(w, KEY_REVISION_STATUS "shop/old/0000000001", &status.base);
}

static void fail_rename(struct world *w, const char *services) {
  deploy(w, "?atomic&prune", services);
  assert_null(service_by_id(&w->api.cache, "shop/old"));

  end_rollout(w, "new", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  assert_non_null(service_by_id(&w->api.cache, "shop/old"));
  expect_result(w, 0, "returning");

  end_rollout(w, "old", COMPLETE);
  expect_removal(w, 0, "returned");
  expect_routes(w, "old", "m.test/*");
}

static void a_failed_rename_restores_the_last_good_revision_and_image(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  pin_old_image(w);
  deploy(w, "", SERVICE("old", DATA ",'env':{'BROKEN':'1'}"));
  end_rollout(w, "old", ROLLED_BACK);

  fail_rename(w, SERVICE("new", DATA));
  assert_string_equal(api_cache_revision_status(&w->api.cache, "shop", "old", 3)->image, PINNED);
  assert_null(api_cache_revision_status(&w->api.cache, "shop", "old", 1));
  assert_int_equal(deploy(w, "?prune", SERVICE("old", DATA)), 0);
}

static void a_failed_rename_restores_a_service_with_a_host_port(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','host_ports':['8000:80']"));
  fail_rename(w, SERVICE("new", "'domain':'m.test','host_ports':['8000:80']"));
}

static void a_restored_service_does_not_run_beside_its_successor(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test','deploy':{'strategy':'recreate'}"));
  fail_rename(w, SERVICE("new", "'domain':'m.test'"));
}

static void a_successful_rename_returns_with_its_deploy(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("new", DATA) "," BAD);
  end_rollout(w, "new", COMPLETE);

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/new"));
  expect_routes(w, "old", "m.test/*");
}

static void a_completed_rename_leaves_no_image_pins(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  pin_old_image(w);

  deploy(w, "?atomic&prune", SERVICE("new", DATA));
  end_rollout(w, "new", COMPLETE);
  assert_null(api_cache_revision_status(&w->api.cache, "shop", "old", 1));
}

static void the_successor_of_a_service_that_stays_deleted_does_not_return(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("new", DATA) "," BAD);
  end_rollout(w, "new", COMPLETE);
  deploy(w, "", SERVICE("later", "'volumes':['data:/data']"));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_note(w, "another service has taken over its volume or port");
  expect_routes(w, "new", "m.test/*");
  assert_false(service_by_id(&w->api.cache, "shop/new")->leaving);
}

static void a_volume_that_was_shared_before_does_not_prevent_a_restore(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("reader", "'volumes':['data:/data']"));
  end_rollout(w, "reader", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  fail_rename(w, SERVICE("new", DATA) "," SERVICE("reader", "'volumes':['data:/data']"));
}

static void a_restore_does_not_race_with_the_rollback_of_a_writer(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("web", "'domain':'web.test'"));
  end_rollout(w, "web", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("web", "'domain':'web.test','volumes':['data:/data']") "," BAD);
  end_rollout(w, "web", COMPLETE);

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
  expect_note(w, "another service has taken over its volume or port");
}

static void a_restore_does_not_race_with_a_manual_rollback(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("web", "'domain':'web.test'"));
  end_rollout(w, "web", COMPLETE);
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?atomic&prune", SERVICE("web", "'domain':'web.test','volumes':['data:/data']") "," BAD);
  end_rollout(w, "web", COMPLETE);
  json_decref(answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL, 200));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_service_that_was_deleted_by_hand_is_not_restored(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?atomic&prune", BAD);
  json_decref(answer_to(w, "DELETE", "/api/v1/services/old?purge", "secret-admin", NULL, NULL, NULL, 200));

  end_rollout(w, "bad", ROLLED_BACK);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_failed_plain_rename_says_how_to_restore(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", DATA));
  deploy(w, "?prune", SERVICE("new", DATA));
  end_rollout(w, "new", ROLLED_BACK);
  expect_note(w, "deploy the previous files with `orcactl deploy --prune`");
}

static void a_deleted_job_is_named(void **state) {
  struct world *w = *state;
  put_job(w, "shop", "cron", 1, "x:1");
  deploy(w, "?atomic&prune", BAD);
  end_rollout(w, "bad", ROLLED_BACK);
  expect_note(w, "this job was deleted");
}

static void a_service_that_an_earlier_deploy_has_removed_is_not_brought_back(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'domain':'m.test'"));
  deploy(w, "?prune", SERVICE("new", "'domain':'m.test'"));
  deploy(w, "?atomic&prune", SERVICE("new", "'domain':'m.test'") "," SERVICE("bad", "'domain':'bad.test'"));
  end_rollout(w, "bad", ROLLED_BACK);
  end_rollout(w, "new", COMPLETE);
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

/* ---- removals ---- */

#define WEB(version) SERVICE("web", "'env':{'V':'" version "'}")
#define SLOW(version) "{'project':'blog','name':'slow','image':'x:" version "'}"

/* Leaves an atomic deploy open that removes `old`, and waits for `web`. */
static void start_atomic_removal(struct world *w) {
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, "?atomic&prune", WEB("2"));
}

static void a_returning_deploy_does_not_delay_a_later_removal(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", SLOW("1"));
  put_rollout(w, "blog", "slow", COMPLETE, 1, 1);
  deploy(w, "?atomic&prune", WEB("1") "," SLOW("2"));
  put_rollout(w, "blog", "slow", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "?atomic&prune", WEB("2"));
  end_rollout(w, "web", COMPLETE);
  expect_result(w, 1, "returning");
  expect_removal(w, 0, "removed");
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_second_removal_does_not_delay_the_first(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  deploy(w, "?atomic&prune", WEB("2") "," SERVICE("new", "'env':{'V':'1'}"));
  end_rollout(w, "web", COMPLETE);
  expect_removal(w, 1, "removed");
  assert_null(service_by_id(&w->api.cache, "shop/old"));
}

static void a_service_that_another_deploy_keeps_is_reported_as_leaving(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, "?atomic&prune", WEB("1") "," SLOW("1"));

  deploy(w, "?atomic&prune", WEB("1"));
  expect_removal(w, 0, "leaving");
}

static void a_service_that_is_deployed_again_is_not_reported_as_removed(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  deploy(w, "", SERVICE("old", "'env':{'V':'1'}"));
  end_rollout(w, "web", COMPLETE);
  expect_removal(w, 1, "superseded");
  expect_result(w, 1, "superseded");
}

static void a_failed_restore_is_not_reported_as_superseded(void **state) {
  struct world *w = *state;
  start_atomic_removal(w);
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  end_rollout(w, "web", ROLLED_BACK);

  clock_ms += 700000;
  run_controller(w);
  expect_removal(w, 0, "timeout");
}

static void the_answer_lists_services_that_keep_running(void **state) {
  struct world *w = *state;
  static const char body[] = "{\"services\":[{\"project\":\"shop\",\"name\":\"new\",\"image\":\"x:1\"}]}";
  run_old(w, SERVICE("old", "'env':{'V':'1'}"));

  json_t *plan = answer_to(w, "POST", "/api/v1/deploy?atomic&prune", "secret-admin", body, NULL, NULL, 200);
  assert_string_equal(json_string_value(json_array_get(json_object_get(plan, "leaving"), 0)), "shop/old");
  json_decref(plan);
}

/* ---- a revision that is rolled out again ---- */

static void put_verdicts(struct world *w, uint64_t revision) {
  Model__Service service = *service_by_id(&w->api.cache, "shop/web");
  PB_SET(&service, stepped_revision, revision);
  PB_SET(&service, canary_step, 2);
  PB_SET(&service, withdrawn_revision, revision);
  put(w, KEY_SERVICES "shop/web", &service.base);
}

static void expect_no_verdicts(struct world *w, uint64_t revision) {
  const Model__Service *service = service_by_id(&w->api.cache, "shop/web");
  assert_int_equal(service->revision, revision);
  assert_int_equal(service->withdrawn_revision, 0);
  assert_int_equal(service->stepped_revision, 0);
}

static void start_second_revision(struct world *w, const char *query) {
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  deploy(w, query, WEB("2"));
}

static void a_revert_does_not_wait_for_an_untouched_instance(void **state) {
  struct world *w = *state;
  run_old(w, SERVICE("old", "'volumes':['data:/data']"));
  put_status(w, "shop", "old", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  deploy(w, "?atomic", SERVICE("old", "'volumes':['data:/data'],'env':{'V':'2'}"));

  put_rollout(w, "shop", "old", ROLLED_BACK, 2, 1);
  run_controller(w);
  put_rollout(w, "shop", "old", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 1, 1);
  run_controller(w);
  expect_result(w, 0, "failed");

  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  assert_true(all[0]->services[0]->returned);
  assert_int_equal(all[0]->services[0]->n_notes, 0); /* no new container wrote to the volume */
}

static void wait_for_image(struct world *w) {
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, service_by_id(&w->api.cache, "shop/web")->revision, 1);
  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "web");
  rollout.phase = PB_BORROW(IMAGE_WAIT_PHASE);
  PB_SET(&rollout, stable_generation, 1);
  put(w, KEY_ROLLOUTS "shop/web", &rollout.base);
}

static void the_previous_configuration_cancels_a_waiting_rollout(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  wait_for_image(w);

  deploy(w, "", WEB("1"));
  assert_int_equal(api_cache_revision(&w->api.cache, "shop", "web", 3)->containers_of, 1);
}

static void a_routing_change_does_not_cancel_a_waiting_redeploy(void **state) {
  struct world *w = *state;
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", COMPLETE);
  json_decref(answer_to(w, "POST", "/api/v1/services/web/redeploy", "secret-admin", NULL, NULL, NULL, 200));
  wait_for_image(w);

  deploy(w, "", SERVICE("web", "'env':{'V':'1'},'domains':['a.test']"));
  assert_int_equal(api_cache_revision(&w->api.cache, "shop", "web", 3)->containers_of, 0);
}

static void a_retry_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  put_verdicts(w, 2);
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "", WEB("2"));
  expect_no_verdicts(w, 2);
}

static void a_rollback_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  put_verdicts(w, 1);
  end_rollout(w, "web", COMPLETE);

  json_decref(answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL, 200));
  expect_no_verdicts(w, 1);
}

static void a_return_clears_steps_and_withdrawals(void **state) {
  struct world *w = *state;
  start_second_revision(w, "?atomic");
  put_verdicts(w, 1);

  end_rollout(w, "web", ROLLED_BACK);
  expect_no_verdicts(w, 1);
}

/* ---- overlapping deploys ---- */

#define DB(version) SERVICE("db", "'env':{'V':'" version "'}")
#define JOBS(version) SERVICE("jobs", "'env':{'V':'" version "'}")

static void run_three_services(struct world *w) {
  deploy(w, "", DB("1") "," WEB("1") "," JOBS("1"));
  end_rollout(w, "db", COMPLETE);
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
}

static const Model__DeployedService *newest_entry(struct world *w, const char *name) {
  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  return deploy_find_service(all[0], "shop", name);
}

static void a_deploy_fails_if_an_earlier_one_reverts_its_unchanged_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  deploy(w, "", DB("2") "," JOBS("2"));

  end_rollout(w, "web", ROLLED_BACK);
  end_rollout(w, "db", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(newest_entry(w, "db")->reason, "reverted revision 2"));
}

static void a_settled_service_that_is_reverted_reverts_the_later_deploy(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", DB("2") "," JOBS("2"));

  end_rollout(w, "web", ROLLED_BACK);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "failed");
  assert_int_equal(service_by_id(&w->api.cache, "shop/jobs")->revision, 1);
}

static void a_deploy_waits_for_the_atomic_deploy_that_can_revert_its_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);

  deploy(w, "", DB("2") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "running");

  end_rollout(w, "web", COMPLETE);
  expect_result(w, 0, "succeeded");
}

#define PROXIED_DB(more) SERVICE("db", "'env':{'V':'1'},'domain':'db.test','proxy':{" more "}")

static void change_db_in_place(struct world *w) {
  run_three_services(w);
  deploy(w, "", PROXIED_DB(""));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", PROXIED_DB("'sticky':true") "," WEB("2"));
  assert_false(newest_entry(w, "db")->rolls);
}

static void a_deploy_fails_if_an_earlier_one_reverts_its_settings(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  deploy(w, "", PROXIED_DB("'sticky':true") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "running");

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(newest_entry(w, "db")->reason, "reverted the settings"));
}

static void a_deploy_fails_if_an_earlier_one_overwrites_its_settings(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  deploy(w, "", PROXIED_DB("'sticky':true,'allow':['10.0.0.0/8']"));
  expect_result(w, 0, "running");

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
}

/* The earlier deploy has nothing to wait for after its revert, so it can end before the later one is judged. */
static void two_reverts_restore_the_settings_from_before_both(void **state) {
  struct world *w = *state;
  static const char guarded[] = PROXIED_DB("'allow':['10.0.0.0/8']");
  deploy(w, "", guarded);
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", PROXIED_DB("") "," WEB("1"));
  deploy(w, "?atomic", PROXIED_DB("'sticky':true"));

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  expect_result(w, 1, "failed");
  assert_int_equal(deploy(w, "", guarded), 0);
}

static void two_reverts_restore_both_replicas_and_rules(void **state) {
  struct world *w = *state;
  static const char guarded[] = PROXIED_DB("'allow':['10.0.0.0/8']");
  deploy(w, "", guarded);
  end_rollout(w, "db", COMPLETE);
  deploy(w, "?atomic", SERVICE("db", "'env':{'V':'1'},'domain':'db.test','replicas':2,'proxy':{'allow':['10.0.0.0/8']}") "," WEB("1"));
  deploy(w, "?atomic", SERVICE("db", "'env':{'V':'1'},'domain':'db.test','replicas':2,'proxy':{}"));

  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_int_equal(deploy(w, "", guarded), 0);
}

static void a_deploy_without_changes_notices_a_revert_in_flight(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  put_rollout(w, "shop", "web", ROLLED_BACK, 2, 1);
  struct storec_txn *revert = storec_txn_new();
  deploy_round(&w->api.writer, &w->api.keyring, &w->api.stats, &memory, clock_ms, revert);

  put_token(w, "other", "secret-other", "viewer", NULL, 0);
  AUTO_PB Model__Deploy *unchanged = deploy_new(&w->api.writer, "deploy", "admin");
  const Model__DeployedService *entry = deploy_add_service(unchanged, &w->api.cache, "none", service_by_id(&w->api.cache, "shop/db"), NULL);

  world_commit(w, revert, api_ignore_commit, NULL);
  assert_non_null(deploy_find_revert_in_place(&w->api.cache, unchanged, entry));
}

static void a_deploy_fails_if_an_earlier_one_stops_its_service_again(void **state) {
  struct world *w = *state;
  run_three_services(w);
  json_decref(answer_to(w, "POST", "/api/v1/services/db/stop?project=shop", "secret-admin", NULL, NULL, NULL, 200));
  deploy(w, "?atomic", DB("1") "," WEB("2"));
  deploy(w, "", DB("1") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);

  end_rollout(w, "web", ROLLED_BACK);
  assert_true(service_by_id(&w->api.cache, "shop/db")->stopped);
  expect_result(w, 0, "failed");
}

static void settings_that_are_deployed_during_a_revert_stay(void **state) {
  struct world *w = *state;
  change_db_in_place(w);
  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "returning");

  deploy(w, "", PROXIED_DB("'sticky':true") "," JOBS("2"));
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "jobs", COMPLETE);
  expect_result(w, 0, "succeeded");
}

static void waiting_for_an_earlier_deploy_does_not_time_out_as_a_success(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "?atomic", DB("2") "," SERVICE("web", "'deploy':{'timeout':'1h'}"));
  end_rollout(w, "db", COMPLETE);
  deploy(w, "", DB("2") "," JOBS("2"));
  end_rollout(w, "jobs", COMPLETE);

  clock_ms += 700000;
  run_controller(w);
  expect_result(w, 0, "running");
}

static void an_unfinished_rollout_belongs_to_a_later_atomic_deploy(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "?atomic", DB("2") "," WEB("2"));
  assert_non_null(atomic_pulls_member(&w->api.cache, newest_entry(w, "web")));

  end_rollout(w, "web", ROLLED_BACK);
  assert_int_equal(service_by_id(&w->api.cache, "shop/db")->revision, 1);
}

static void the_failed_rollout_of_a_removed_service_holds_no_pull(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  end_rollout(w, "web", ROLLED_BACK);

  deploy(w, "?atomic&prune", DB("1"));
  assert_null(atomic_pulls_member(&w->api.cache, newest_entry(w, "web")));
}

static void an_unhealthy_unchanged_service_reverts_nothing(void **state) {
  struct world *w = *state;
  run_three_services(w);
  put_status(w, "shop", "web", 1, "n1", MODEL__PHASE__PHASE_RUNNING, false);
  deploy(w, "?atomic", DB("2") "," WEB("1"));
  end_rollout(w, "db", COMPLETE);

  clock_ms += 700000;
  run_controller(w);
  expect_result(w, 0, "failed");
  assert_int_equal(service_by_id(&w->api.cache, "shop/db")->revision, 2);
  assert_int_equal(newest_entry(w, "web")->n_notes, 1);
}

static void an_unchanged_service_can_be_superseded(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "", DB("2") "," WEB("2"));

  deploy(w, "", WEB("3"));
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "db", COMPLETE);
  expect_result(w, 1, "superseded");
}

static void a_deploy_follows_the_restart_of_an_unchanged_service(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", WEB("2"));
  deploy(w, "", DB("2") "," WEB("2"));

  json_decref(answer_to(w, "POST", "/api/v1/services/web/restart", "secret-admin", NULL, NULL, NULL, 200));
  end_rollout(w, "db", COMPLETE);
  expect_result(w, 1, "running");
}

static void a_completed_service_that_is_replaced_is_not_a_success(void **state) {
  struct world *w = *state;
  run_three_services(w);
  deploy(w, "", DB("2") "," WEB("2"));
  end_rollout(w, "db", COMPLETE);

  json_decref(answer_to(w, "POST", "/api/v1/services/db/rollback", "secret-admin", NULL, NULL, NULL, 200));
  end_rollout(w, "web", COMPLETE);
  expect_result(w, 1, "superseded");
}

/* ---- messages ---- */

static void a_revert_without_a_stable_revision_names_its_target(void **state) {
  struct world *w = *state;
  deploy(w, "", WEB("1"));
  end_rollout(w, "web", ROLLED_BACK);
  deploy(w, "?atomic", WEB("2"));
  end_rollout(w, "web", ROLLED_BACK);

  struct api_request *r = ask(w, "GET", "/api/v1/events", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "rolling back from revision 2 to 1"));
  api_request_unref(r);
}

static void a_rollback_after_a_retry_reports_the_restart(void **state) {
  struct world *w = *state;
  start_second_revision(w, "");
  end_rollout(w, "web", ROLLED_BACK);
  deploy(w, "", WEB("2"));
  Model__Rollout rollout = *api_cache_rollout(&w->api.cache, "shop", "web");
  PB_SET(&rollout, generation, 2);
  put(w, KEY_ROLLOUTS "shop/web", &rollout.base);

  struct api_request *r = ask(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "its instances are restarted"));
  api_request_unref(r);
}

/* ---- records ---- */

static void a_deploy_without_progress_ends(void **state) {
  struct world *w = *state;
  deploy(w, "", SERVICE("old", "'domain':'m.test'"));
  clock_ms += 600000;
  run_controller(w);
  expect_result(w, 0, "running");
  clock_ms += 100000;
  run_controller(w);
  expect_result(w, 0, "failed");
}

static void each_project_keeps_its_newest_records(void **state) {
  struct world *w = *state;
  char text[200];
  deploy(w, "", "{'project':'blog','name':'notes','image':'x:1','replicas':0}");
  put_rollout(w, "blog", "notes", COMPLETE, 1, 1);
  for (unsigned i = 0; i < DEPLOYS_KEPT + 5; i++) {
    snprintf(text, sizeof text, SERVICE("old", "'env':{'N':'%u'}"), i);
    deploy(w, "", text);
  }
  assert_int_equal(api_records(&w->api.cache, API_DEPLOYS).count, DEPLOYS_KEPT + 1);
  struct storec_txn *txn = storec_txn_new();
  deploys_forget_old(&w->api.cache, api_now_ms(&w->api) + (DEPLOYS_KEPT_DAYS + 1) * INT64_C(86400000), txn);
  world_commit(w, txn, api_ignore_commit, NULL);
  assert_int_equal(api_records(&w->api.cache, API_DEPLOYS).count, 1); /* it is open */
}

static void put_scheduler_event(struct world *w, const char *kind) {
  char key[KEY_MAX];
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, api_now_ms(&w->api));
  event.kind = TEXT(kind);
  event.project = TEXT("shop");
  event.service = TEXT("old");
  event.message = TEXT("by the scheduler");
  key_event(key, KEY_HISTORY_SCHEDULER, event.ms, (uint32_t)w->revision);
  put(w, key, &event.base);
}

static void a_failure_is_told_once_and_a_later_one_too(void **state) {
  struct world *w = *state;
  Model__NoticeQueue *queue = pb_new(&model__notice_queue__descriptor);
  run_old(w, SERVICE("old", "'domain':'a.test'"));
  deploy(w, "", SERVICE("old", "'domain':'b.test'"));
  put_scheduler_event(w, "rollout.rolling_back");
  end_rollout(w, "old", ROLLED_BACK);
  put_scheduler_event(w, "rollout.failed");
  notice_read_events(&w->api.cache, queue, 0, api_now_ms(&w->api));
  assert_int_equal(queue->n_notices, 2);
  assert_string_equal(queue->notices[0]->text, "shop/old failed to deploy: rolling back from revision 2 to 1: it was not ready in time");
  assert_string_equal(queue->notices[0]->kind, "rollout.rolling_back");
  assert_string_equal(queue->notices[1]->id, "rollout-failed.shop.old");
  pb_free(queue);
}

static void build(struct world *w, uint64_t number, const char *image) {
  char key[KEY_MAX];
  uint64_t mod;
  struct err err;
  Model__Build record = MODEL__BUILD__INIT;
  record.project = TEXT("shop");
  record.service = TEXT("old");
  record.image = TEXT(image);
  PB_SET(&record, number, number);
  PB_SET(&record, state, MODEL__BUILD_STATE__BUILD_SUCCEEDED);
  key_numbered(key, KEY_BUILDS, "shop", "old", number);
  put(w, key, &record.base);
  struct storec_txn *txn = storec_txn_new();
  const Model__Service *service = api_cache_service(&w->api.cache, "shop", "old", &mod);
  assert_int_equal(api_deploy_image(&w->api.writer, service, mod, image, (struct commit){"", ""}, "git", txn, &err), 0);
  world_commit(w, txn, api_ignore_commit, NULL);
  end_rollout(w, "old", COMPLETE);
}

static void a_deploy_follows_its_build_and_keeps_a_rollback(void **state) {
  struct world *w = *state;
  static const char file[] = "{'project':'shop','name':'old','port':80,'build':{'repo':'https://git.example/a.git'}}";
  deploy(w, "", file);
  build(w, 1, BUILT "1");
  expect_result(w, 0, "succeeded");
  assert_int_equal(api_records(&w->api.cache, API_DEPLOYS).count, 1);
  build(w, 2, BUILT "2");
  json_decref(answer_to(w, "POST", "/api/v1/services/old/rollback", "secret-admin", NULL, NULL, NULL, 200));
  end_rollout(w, "old", COMPLETE);
  assert_int_equal(deploy(w, "", file), 0);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
  const struct CMUnitTest tests[] = {
      TEST(one_of_several_paths_moves),
      TEST(a_narrower_route_waits_for_its_service),
      TEST(a_path_stays_until_a_wider_one_is_served),
      TEST(a_former_service_that_is_rolled_back_does_not_take_its_domain_back),
      TEST(a_domain_that_is_called_back_has_one_service),
      TEST(a_late_rollout_does_not_drop_a_domain_that_was_called_back),
      TEST(a_late_rollout_does_not_claim_a_domain_that_was_called_back),
      TEST(a_former_service_without_an_endpoint_gives_way),
      TEST(a_domain_does_not_stay_without_its_access_rule),
      TEST(what_its_successor_needs_stops_first),
      TEST(a_leaving_service_stays_when_its_successor_is_deleted),
      TEST(rules_and_numbers_return),
      TEST(a_release_command_is_named),
      TEST(the_output_of_a_failed_dependency_is_awaited),
      TEST(a_failed_rename_restores_the_last_good_revision_and_image),
      TEST(a_failed_rename_restores_a_service_with_a_host_port),
      TEST(a_restored_service_does_not_run_beside_its_successor),
      TEST(a_successful_rename_returns_with_its_deploy),
      TEST(a_completed_rename_leaves_no_image_pins),
      TEST(the_successor_of_a_service_that_stays_deleted_does_not_return),
      TEST(a_volume_that_was_shared_before_does_not_prevent_a_restore),
      TEST(a_restore_does_not_race_with_the_rollback_of_a_writer),
      TEST(a_restore_does_not_race_with_a_manual_rollback),
      TEST(a_service_that_was_deleted_by_hand_is_not_restored),
      TEST(a_failed_plain_rename_says_how_to_restore),
      TEST(a_deleted_job_is_named),
      TEST(a_service_that_an_earlier_deploy_has_removed_is_not_brought_back),
      TEST(a_returning_deploy_does_not_delay_a_later_removal),
      TEST(a_second_removal_does_not_delay_the_first),
      TEST(a_service_that_another_deploy_keeps_is_reported_as_leaving),
      TEST(a_service_that_is_deployed_again_is_not_reported_as_removed),
      TEST(a_failed_restore_is_not_reported_as_superseded),
      TEST(the_answer_lists_services_that_keep_running),
      TEST(a_revert_does_not_wait_for_an_untouched_instance),
      TEST(the_previous_configuration_cancels_a_waiting_rollout),
      TEST(a_routing_change_does_not_cancel_a_waiting_redeploy),
      TEST(a_retry_clears_steps_and_withdrawals),
      TEST(a_rollback_clears_steps_and_withdrawals),
      TEST(a_return_clears_steps_and_withdrawals),
      TEST(a_deploy_fails_if_an_earlier_one_reverts_its_unchanged_service),
      TEST(a_settled_service_that_is_reverted_reverts_the_later_deploy),
      TEST(a_deploy_waits_for_the_atomic_deploy_that_can_revert_its_service),
      TEST(a_deploy_fails_if_an_earlier_one_reverts_its_settings),
      TEST(a_deploy_fails_if_an_earlier_one_overwrites_its_settings),
      TEST(two_reverts_restore_the_settings_from_before_both),
      TEST(two_reverts_restore_both_replicas_and_rules),
      TEST(a_deploy_without_changes_notices_a_revert_in_flight),
      TEST(a_deploy_fails_if_an_earlier_one_stops_its_service_again),
      TEST(settings_that_are_deployed_during_a_revert_stay),
      TEST(waiting_for_an_earlier_deploy_does_not_time_out_as_a_success),
      TEST(an_unfinished_rollout_belongs_to_a_later_atomic_deploy),
      TEST(the_failed_rollout_of_a_removed_service_holds_no_pull),
      TEST(an_unhealthy_unchanged_service_reverts_nothing),
      TEST(an_unchanged_service_can_be_superseded),
      TEST(a_deploy_follows_the_restart_of_an_unchanged_service),
      TEST(a_completed_service_that_is_replaced_is_not_a_success),
      TEST(a_revert_without_a_stable_revision_names_its_target),
      TEST(a_rollback_after_a_retry_reports_the_restart),
      TEST(a_deploy_without_progress_ends),
      TEST(each_project_keeps_its_newest_records),
      TEST(a_failure_is_told_once_and_a_later_one_too),
      TEST(a_deploy_follows_its_build_and_keeps_a_rollback),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
