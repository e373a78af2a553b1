/* The messages, notifications and retention of deploy records. */
#include "tests/unit/apiserver/deploys/deploy_world.h"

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
  const struct CMUnitTest tests[] = {
      TEST(a_revert_without_a_stable_revision_names_its_target),
      TEST(a_rollback_after_a_retry_reports_the_restart),
      TEST(a_deploy_without_progress_ends),
      TEST(each_project_keeps_its_newest_records),
      TEST(a_failure_is_told_once_and_a_later_one_too),
      TEST(a_deploy_follows_its_build_and_keeps_a_rollback),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
