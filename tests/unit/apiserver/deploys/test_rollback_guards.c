/* Rollbacks must not silently weaken masking or access restrictions, and earlier deploys must not undo them. */
#include "orca-apiserver/controllers/builds/build_end.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/origins/reverted_masking.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_revisions.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

#define MASKED(image, mask, more) "{'project':'shop','name':'web'," more "'image':'" image "','preview':{'mask':['" mask "']}}"
#define RESTRICTED(version, rules) APP_WITH(version, "'domains':['a.test'],'proxy':{" rules "},")

static bool masking_is_refused(struct world *w, const char *name) {
  struct err err;
  return reverted_masking_check(&w->api.cache, service(w, name), &err) < 0;
}

static void rollbacks_without_data_do_not_weaken_masking(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'preview':{'mask':['mask']},"), COMPLETE);
  call(w, "POST", "/api/v1/services/web/rollback", 200);
  assert_true(masking_is_refused(w, "web"));

  deploy_image(w, "x:2");
  assert_int_equal(api_deployed_spec(&w->api.cache, "shop", "web")->preview->n_mask, 1);
  assert_false(masking_is_refused(w, "web"));

  end_rollout(w, "web", ROLLED_BACK);
  assert_true(masking_is_refused(w, "web"));

  deploy(w, "?atomic", APP("4") "," SERVICE("worker", "'depends_on':['db'],'env':{'V':'1'},'preview':{'mask':['mask']}"));
  take_checkpoints(w);
  end_rollout(w, "web", ROLLED_BACK);
  assert_true(masking_is_refused(w, "worker"));
}

static void reverted_masking_rules_are_distrusted_until_the_next_deploy(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'preview':{'mask':['mask']},"), COMPLETE);
  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  assert_true(masking_is_refused(w, "web"));
  assert_false(masking_is_refused(w, "db"));

  deploy(w, "", APP_WITH("1", "'preview':{'mask':['mask']},"));
  assert_false(masking_is_refused(w, "web"));
}

static void redeploy_by_webhook(struct world *w) {
  uint64_t mod;
  struct err err;
  struct storec_txn *txn = storec_txn_new();
  AUTO_PB Model__Service *web = api_copy_or_new(api_cache_service(&w->api.cache, "shop", "web", &mod), &model__service__descriptor);
  assert_int_equal(api_redeploy(&w->api.writer, "webhook", web, txn, NULL, &err), 0);
  api_put_service(txn, mod, web);
  world_commit(w, txn, api_ignore_commit, NULL);
}

/* The unrelated changes displace the earlier revisions and field origins. */
static void expect_refusal_until_accepted(struct world *w) {
  struct storec_txn *txn = storec_txn_new();
  deploys_forget_project(&w->api.cache, "shop", txn);
  world_commit(w, txn, api_ignore_commit, NULL);
  assert_true(masking_is_refused(w, "web"));

  redeploy_by_webhook(w);
  assert_true(masking_is_refused(w, "web"));

  for (int i = 0; i < 60; i++) {
    AUTO_FREE char *spec = xasprintf(MASKED("x:1", "old", "'env':{'V':'%d'},"), i);
    roll_out(w, spec, COMPLETE);
    assert_true(masking_is_refused(w, "web"));
  }

  call(w, "POST", "/api/v1/services/web/redeploy", 200);
  assert_false(masking_is_refused(w, "web"));
  redeploy_by_webhook(w);
  assert_false(masking_is_refused(w, "web"));
}

static void only_a_user_accepts_rules_that_an_atomic_deploy_reverted(void **state) {
  struct world *w = *state;
  roll_out(w, MASKED("x:1", "old", ""), COMPLETE);
  deploy(w, "?atomic", MASKED("x:1", "new", "") "," WORKER("worker", "2"));
  take_checkpoints(w);
  end_rollout(w, "worker", ROLLED_BACK);
  expect_refusal_until_accepted(w);
}

static void only_a_user_accepts_a_restored_image(void **state) {
  struct world *w = *state;
  roll_out(w, MASKED("x:1", "old", ""), COMPLETE);
  roll_out(w, MASKED("x:2", "old", ""), COMPLETE);
  call(w, "POST", "/api/v1/services/web/rollback?to=2", 200);
  expect_refusal_until_accepted(w);
}

static void a_new_image_replaces_the_restored_one(void **state) {
  struct world *w = *state;
  roll_out(w, MASKED("x:1", "old", ""), COMPLETE);
  roll_out(w, MASKED("x:2", "old", ""), ROLLED_BACK);
  roll_out(w, MASKED("x:1", "old", ""), COMPLETE);
  assert_true(masking_is_refused(w, "web"));

  deploy_image(w, "x:3");
  assert_false(masking_is_refused(w, "web"));
}

/* change: NULL if the rollback must not warn. */
static void expect_access_note(struct world *w, const char *revision, const char *change) {
  AUTO_JSON json_t *reply = answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-admin", NULL, "to", revision, 200);
  if (change)
    assert_non_null(strstr(json_text(reply, "note"), change));
  else
    assert_null(strstr(json_text(reply, "note"), "more clients"));
  end_rollout(w, "web", COMPLETE);
}

static void a_plain_rollback_reports_only_wider_access(void **state) {
  struct world *w = *state;
  roll_out(w, RESTRICTED("2", "'allow':['10.0.0.0/8']"), COMPLETE);
  roll_out(w, RESTRICTED("3", "'allow':['10.0.0.0/16'],'basic_auth':'${secrets.KEY}'"), COMPLETE);

  expect_access_note(w, "2", "web (`proxy.allow` is replaced, `proxy.basic_auth` is removed)");
  expect_access_note(w, "3", NULL);
  expect_access_note(w, "1", "`proxy.allow` is removed");
  expect_access_note(w, "2", NULL);
}

static void an_atomic_revert_reports_wider_access(void **state) {
  struct world *w = *state;
  roll_out(w, RESTRICTED("2", "'allow':['10.0.0.0/8']"), COMPLETE);
  deploy(w, "?atomic", RESTRICTED("2", "'allow':['10.0.0.0/16']") "," WORKER("worker", "2"));
  take_checkpoints(w);
  end_rollout(w, "worker", ROLLED_BACK);

  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  const Model__DeployedService *entry = deploy_find_service(all[0], "shop", "web");
  assert_true(entry->n_notes && strstr(entry->notes[0], "`proxy.allow` is replaced"));
}

static void record_rollback(struct world *w, const char *actor) {
  struct storec_txn *txn = storec_txn_new();
  AUTO_PB Model__Deploy *record = deploy_new(&w->api.writer, "rollback", actor);
  record->started_ms++;
  deploy_add_service(record, &w->api.cache, "rollback", service(w, "web"), NULL);
  deploy_put(record, txn, NULL);
  world_commit(w, txn, api_ignore_commit, NULL);
}

static void a_block_lasts_until_its_part_changes_again(void **state) {
  struct world *w = *state;
  AUTO_JSON json_t *good = json_pack("{s:s, s:s}", "shop/web", "1", "shop/api", "1");
  AUTO_JSON json_t *bad = json_pack("{s:s, s:s}", "shop/web", "2", "shop/api", "2");
  AUTO_JSON json_t *fix = json_pack("{s:s, s:s}", "shop/web", "3", "shop/api", "2");
  AUTO_PB Model__GitState *git = pb_new(&model__git_state__descriptor);
  record_rollback(w, "ada");

  for (int interrupted = 0; interrupted < 2; interrupted++) {
    push_remember(git, good);
    push_forget_changed(git, interrupted ? NULL : bad);
    push_block_rolled_back(&w->api.cache, git, 0);
    push_lift_blocks(git, bad);
    assert_true(push_project_is_blocked(git, "shop/api"));
    assert_false(push_project_is_blocked(git, "sho/web"));

    push_lift_blocks(git, fix);
    assert_null(push_find_blocked(git));
  }
}

static uint64_t request_build(struct world *w) {
  struct err err;
  struct storec_txn *txn = storec_txn_new();
  uint64_t number = build_request(&w->api.writer, "shop", "web", "ada", txn, &err);
  world_commit(w, txn, api_ignore_commit, NULL);
  return number;
}

static void a_build_from_before_a_rollback_is_not_reused(void **state) {
  struct world *w = *state;
  Model__ServiceBuild source = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  source.repo = TEXT("https://git.test/acme/shop.git");
  spec.project = TEXT("shop");
  spec.name = TEXT("web");
  spec.build = &source;
  put_spec(w, service(w, "web")->revision, &spec);

  assert_int_equal(request_build(w), 1);
  assert_int_equal(request_build(w), 1);
  record_rollback(w, "ada");
  assert_int_equal(request_build(w), 2);
}

static void a_rollback_by_a_token_named_orca_stops_earlier_pushes_and_builds(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  int64_t before_ms = api_now_ms(&w->api) - 1;
  roll_out(w, APP("2"), COMPLETE);

  record_rollback(w, AUTOMATIC_ROLLBACK_ACTOR);
  record_rollback(w, REMEDIATION_ACTOR);
  assert_false(manual_rollback_since(cache, "shop", "web", before_ms));

  put_token(w, "orca", "secret-orca", "admin", NULL, 0);
  json_decref(answer_to(w, "POST", "/api/v1/services/web/rollback", "secret-orca", NULL, NULL, NULL, 200));

  char *names[] = {TEXT("shop/web"), TEXT("bank/web"), TEXT("shop/api")};
  Model__GitState push = {.services = names, .n_services = 3, .unchanged = names};
  assert_ptr_equal(push_find_rollback(cache, &push, before_ms), names[0]);
  push.n_unchanged = 1;
  assert_null(push_find_rollback(cache, &push, before_ms));

  AUTO_PB Model__Build *build = pb_new(&model__build__descriptor);
  build->project = xstrdup("shop");
  build->service = xstrdup("web");
  build->state = MODEL__BUILD_STATE__BUILD_SUCCEEDED;
  build->created_ms = api_now_ms(&w->api);
  assert_false(build_yield_to_rollback(cache, build));

  build->created_ms = before_ms;
  api_set_text(&build->service, "api");
  assert_false(build_yield_to_rollback(cache, build));

  api_set_text(&build->service, "web");
  assert_true(build_yield_to_rollback(cache, build));
  assert_int_equal(build->state, MODEL__BUILD_STATE__BUILD_FAILED);
}

static void a_data_rollback_counts_without_a_deploy_record(void **state) {
  struct world *w = *state;
  int64_t before_ms = api_now_ms(&w->api) - 1;
  roll_out(w, APP("2"), COMPLETE);
  start_rollback(w);
  assert_true(manual_rollback_since(&w->api.cache, "shop", "other", before_ms));
  end_instance(w, "worker");
  assert_true(advance(w)->irreversible);

  struct storec_txn *txn = storec_txn_new();
  deploys_forget_project(&w->api.cache, "shop", txn);
  world_commit(w, txn, api_ignore_commit, NULL);
  assert_true(manual_rollback_since(&w->api.cache, "shop", "other", before_ms));
  assert_false(manual_rollback_since(&w->api.cache, "shop", "other", api_now_ms(&w->api)));
  assert_false(manual_rollback_since(&w->api.cache, "bank", NULL, before_ms));
}

static json_t *compose_hashes(const char *image, const char *password) {
  AUTO_JSON json_t *body = json_pack("{s:[{s:s, s:s, s:s}], s:{s:{s:s}}}", "services", "project", "shop", "name", "web", "image", image, "secrets",
                                     "shop", "PASSWORD", password);
  return push_hashes(body, NULL);
}

static Model__GitState *pushed_state(struct world *w, const char *image) {
  const Model__GitState deploying = {.services = (char *[]){TEXT("shop/web")}, .n_services = 1};
  AUTO_JSON json_t *hashes = compose_hashes(image, "first");
  Model__GitState *git = pb_new(&model__git_state__descriptor);
  push_add_revisions(&w->api.cache, &deploying, hashes);
  push_remember(git, hashes);
  return git;
}

static bool commit_is_blocked(struct world *w, Model__GitState *git, const char *image, const char *password) {
  AUTO_JSON json_t *hashes = compose_hashes(image, password);
  push_lift_blocks(git, hashes);
  push_block_secret_changes(&w->api.cache, git, hashes);
  return push_find_blocked(git) != NULL;
}

static void a_changed_secret_does_not_lift_a_block(void **state) {
  struct world *w = *state;
  AUTO_PB Model__GitState *git = pushed_state(w, "good");
  AUTO_JSON json_t *bad = compose_hashes("bad", "first");
  record_rollback(w, "ada");
  push_forget_changed(git, bad);
  push_block_rolled_back(&w->api.cache, git, 0);

  assert_true(commit_is_blocked(w, git, "bad", "second"));
  assert_false(commit_is_blocked(w, git, "fixed", "second"));
}

static void a_changed_secret_does_not_repeat_a_rolled_back_push(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  AUTO_PB Model__GitState *git = pushed_state(w, "bad");
  assert_false(commit_is_blocked(w, git, "bad", "second"));

  call(w, "POST", "/api/v1/services/web/rollback", 200);
  assert_false(commit_is_blocked(w, git, "bad", "first"));
  assert_false(commit_is_blocked(w, git, "fixed", "second"));
  assert_true(commit_is_blocked(w, git, "bad", "second"));
  assert_true(commit_is_blocked(w, git, "bad", "third"));
  assert_false(commit_is_blocked(w, git, "fixed", "third"));
}

static bool is_listed_as_rolled_back(struct world *w, const Model__GitState *git) {
  AUTO_JSON json_t *ids = push_rolled_back(&w->api.cache, git);
  return json_array_size(ids) > 0;
}

static void revisions_that_follow_a_rollback_do_not_hide_it(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  AUTO_PB Model__GitState *git = pushed_state(w, "bad");
  call(w, "POST", "/api/v1/services/web/redeploy", 200);
  assert_false(is_listed_as_rolled_back(w, git));

  call(w, "POST", "/api/v1/services/web/rollback?to=1", 200);
  call(w, "POST", "/api/v1/services/web/redeploy", 200);
  assert_true(is_listed_as_rolled_back(w, git));
  deploy_image(w, "x:2");
  assert_true(is_listed_as_rolled_back(w, git));

  call(w, "POST", "/api/v1/services/web/rollback?to=2", 200);
  deploy_image(w, "x:3");
  assert_false(is_listed_as_rolled_back(w, git));

  call(w, "POST", "/api/v1/services/web/rollback?to=4", 200); /* the redeploy of revision 1 */
  assert_true(is_listed_as_rolled_back(w, git));
}

static void an_image_webhook_is_refused_during_a_recovery(void **state) {
  struct world *w = *state;
  Model__Webhook hook = MODEL__WEBHOOK__INIT;
  hook.id = TEXT("k3v7xq2a");
  hook.project = TEXT("shop");
  hook.service = TEXT("web");
  hook.repo = TEXT("acme/shop");
  hook.branch = TEXT("main");
  put(w, "/webhooks/k3v7xq2a", &hook.base);

  put_storage(w, T0);
  struct api_request *r = ask(w, "POST", "/api/v1/webhooks/k3v7xq2a/test", "secret-admin", NULL, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "the cluster is being restored: repeat the delivery"));
  api_request_unref(r);
  assert_int_equal(service(w, "web")->revision, 1);

  put_storage(w, 0);
  call(w, "POST", "/api/v1/webhooks/k3v7xq2a/test", 200);
  assert_int_equal(service(w, "web")->revision, 2);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(a_block_lasts_until_its_part_changes_again),
      SHOP_TEST(a_build_from_before_a_rollback_is_not_reused),
      SHOP_TEST(a_rollback_by_a_token_named_orca_stops_earlier_pushes_and_builds),
      SHOP_TEST(a_data_rollback_counts_without_a_deploy_record),
      SHOP_TEST(rollbacks_without_data_do_not_weaken_masking),
      SHOP_TEST(reverted_masking_rules_are_distrusted_until_the_next_deploy),
      SHOP_TEST(only_a_user_accepts_rules_that_an_atomic_deploy_reverted),
      SHOP_TEST(only_a_user_accepts_a_restored_image),
      SHOP_TEST(a_new_image_replaces_the_restored_one),
      SHOP_TEST(a_plain_rollback_reports_only_wider_access),
      SHOP_TEST(an_atomic_revert_reports_wider_access),
      SHOP_TEST(a_changed_secret_does_not_lift_a_block),
      SHOP_TEST(a_changed_secret_does_not_repeat_a_rolled_back_push),
      SHOP_TEST(revisions_that_follow_a_rollback_do_not_hide_it),
      SHOP_TEST(an_image_webhook_is_refused_during_a_recovery),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
