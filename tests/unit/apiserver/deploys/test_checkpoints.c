/* Which deploys take a checkpoint, what it contains, and how long it is kept. */
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

static void the_whole_deploy_waits_and_separate_data_stays_separate(void **state) {
  struct world *w = *state;
  deploy(w, "", APP("2") "," WORKER("worker", "2") "," WIKI("2"));
  run_rounds(w);
  assert_false(may_start(w, "web") || may_start(w, "worker") || may_start(w, "wiki"));

  take_checkpoints(w);
  assert_true(may_start(w, "web") && may_start(w, "worker") && may_start(w, "wiki"));
  assert_int_equal(checkpoint_count(w), 2);
  assert_int_equal(chosen(w)->n_volumes, 2);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "worker")->revision, 1);
  assert_null(checkpoint_member(&w->api.cache, chosen(w), "wiki"));
}

static void routing_changes_and_other_services_take_none(void **state) {
  struct world *w = *state;
  deploy(w, "", APP_WITH("1", "'domains':['a.test'],") "," WORKER("worker", "2"));
  run_rounds(w);
  assert_true(may_start(w, "web") && may_start(w, "worker"));
  assert_int_equal(checkpoint_count(w), 0);
}

static void redeploys_and_image_updates_wait_too(void **state) {
  struct world *w = *state;
  call(w, "POST", "/api/v1/services/web/redeploy", 200);
  run_rounds(w);
  assert_false(may_start(w, "web"));

  deploy_image(w, "x:2");
  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 1);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "web")->target, 3);

  start_rollback(w);
  end_instance(w, "worker");
  advance(w);
  assert_true(checkpoints_rejected_image(&w->api.cache, service(w, "web"), "x:2"));
  assert_false(checkpoints_rejected_image(&w->api.cache, service(w, "web"), "x:3"));
}

static void fill_disk(struct world *w) {
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n1");
  PB_SET(&status, disk_percent, 99);
  put(w, KEY_NODE_STATUS "n1", &status.base);
}

static void a_database_stays_repairable_but_is_not_upgraded_without_a_checkpoint(void **state) {
  struct world *w = *state;
  add_cache(w);
  deploy(w, "", CACHE("7", "2"));
  run_rounds(w);
  assert_false(may_start(w, "cache"));
  put_volume(w, "keys", "", "n1"); /* the copy is lost */
  run_rounds(w);
  assert_true(may_start(w, "cache"));

  fill_disk(w);
  deploy(w, "", CACHE("7", "3"));
  run_rounds(w);
  assert_true(may_start(w, "cache"));

  deploy(w, "", CACHE("8", "3"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "cache")));

  deploy(w, "", CACHE("7", "4") "," WORKER("worker", "2"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "worker")));
}

#define MANAGED_WITH(name, volumes)                                                                                                                  \
  SERVICE(name, "'identity':true,'replicas':3,'volumes':[" volumes "'pg:/var/lib/postgresql'],'env':{'POSTGRES_MEMBERS':'3'}")
#define MANAGED(name) MANAGED_WITH(name, "")

static void add_managed_database(struct world *w) {
  put_node(w, "n2", true, NULL);
  put_node(w, "n3", true, NULL);
  deploy(w, "", MANAGED("old"));
  end_rollout(w, "old", COMPLETE);
  put_volume(w, "pg", "1", "n1");
  Model__VolumeRecord volume = *volume_get(&w->api.cache, "shop", "pg", "1", NULL);
  PB_SET(&volume, member, 1);
  put(w, KEY_VOLUMES "shop/pg@1", &volume.base);
}

static void a_stopped_database_blocks_only_its_declared_clients(void **state) {
  struct world *w = *state;
  add_managed_database(w);
  call(w, "POST", "/api/v1/services/old/stop", 200);

  roll_out(w, APP("postgres://db/old"), COMPLETE);
  assert_true(names_contain(chosen(w)->uncovered, chosen(w)->n_uncovered, "volume pg"));

  deploy(w, "", APP_WITH("3", "'depends_on':['old'],"));
  run_rounds(w);
  assert_non_null(checkpoint_service_error(service(w, "web")));
}

static void an_outdated_worker_does_not_refuse_the_key(void **state) {
  struct world *w = *state;
  put_node(w, "n2", true, NULL);
  Model__NodeStatus status = *api_cache_node_status(&w->api.cache, "n2");
  status.version = TEXT("0.8.0");
  PB_SET(&status, feature_level, FEATURE_LEVEL_TEAMS);
  put(w, KEY_NODE_STATUS "n2", &status.base);
  assert_int_equal(deploy(w, "", CACHE("7", "1")), 1);

  Model__Master master = MODEL__MASTER__INIT;
  master.name = TEXT("n2");
  put(w, KEY_MASTERS "n2", &master.base);
  const char *body = "{\"services\":[{\"project\":\"shop\",\"name\":\"a\",\"image\":\"x:1\",\"deploy\":{\"checkpoint\":true}}]}";
  struct api_request *r = ask(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL);
  assert_non_null(strstr(buf_str(&r->out), "does not support `deploy.checkpoint`"));
  api_request_unref(r);
}

static void a_password_in_a_mounted_file_identifies_a_client(void **state) {
  struct world *w = *state;
  Model__Mount mount = MODEL__MOUNT__INIT, *mounts[] = {&mount};
  mount.source = TEXT("wiki.conf");
  mount.template_secrets = (char *[]){TEXT("DB")};
  mount.n_template_secrets = 1;
  Model__ServiceSpec spec = *api_spec(&w->api.cache, "shop", "wiki", 1);
  spec.mounts = mounts;
  spec.n_mounts = 1;
  put_spec(w, 1, &spec);

  roll_out(w, APP("2"), COMPLETE);
  assert_non_null(checkpoint_member(&w->api.cache, chosen(w), "wiki"));
}

static void a_full_disk_fails_the_deploy_until_it_is_repeated(void **state) {
  struct world *w = *state;
  fill_disk(w);
  deploy(w, "", APP("2") "," WORKER("worker", "2"));
  take_checkpoints(w);
  run_controller(w);
  expect_result(w, 0, "failed");
  assert_non_null(strstr(checkpoint_service_error(service(w, "worker")), "99% full"));
  assert_int_equal(checkpoint_count(w), 0);

  assert_int_equal(deploy(w, "", APP("2") "," WORKER("worker", "2")), 2);
  take_checkpoints(w);
  assert_true(may_start(w, "web") && may_start(w, "worker") && chosen(w));
}

static void deploy_with_cron(struct world *w, const char *version) {
  AUTO_FREE char *body =
      xasprintf("{'services':[" APP("%s") "],'jobs':[{'project':'shop','name':'cron','image':'x:%s','schedule':'@hourly'}]}", version, version);
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';

  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  take_checkpoints(w);
}

static void a_scheduled_job_reports_the_revision_that_a_failed_checkpoint_keeps(void **state) {
  struct world *w = *state;
  deploy_with_cron(w, "1");

  Model__JobState scheduled = MODEL__JOB_STATE__INIT;
  scheduled.project = TEXT("shop");
  scheduled.name = TEXT("cron");
  PB_SET(&scheduled, revision, 1);
  PB_SET(&scheduled, next_tick_ms, T0);
  put(w, KEY_JOB_STATE "shop/cron", &scheduled.base);

  fill_disk(w);
  deploy_with_cron(w, "2");

  AUTO_JSON json_t *response = answer_to(w, "GET", "/api/v1/jobs/cron", "secret-admin", NULL, NULL, NULL, 200);
  const json_t *job = json_object_get(response, "job");
  assert_true(json_is_string(json_object_get(job, "next")));
  assert_non_null(strstr(json_text(job, "error"), "revision 1 still runs on its schedule"));
}

static void a_failed_copy_cancels_the_restart_for_a_new_password(void **state) {
  struct world *w = *state;
  char body[] = "{'secrets':{'shop':{'DB':'second'}},'services':[" APP("${secrets.DB}") "," DATABASE "]}";
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';
  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  run_rounds(w);
  assert_int_equal(service(w, "db")->generation, 2);

  put_volume(w, "data", "", "n1"); /* the copies are lost */
  put_volume(w, "files", "", "n1");
  run_rounds(w);
  run_controller(w);
  end_rollout(w, "web", ROLLED_BACK);
  expect_result(w, 0, "failed");
  assert_int_equal(service(w, "db")->generation, 1);
  assert_true(secret_is(w, "DB", "first"));
}

static void a_worker_that_is_ready_before_the_build_gets_the_checkpoint(void **state) {
  struct world *w = *state;
  deploy(w, "",
         "{'project':'shop','name':'web','build':{'repo':'https://git.invalid/a.git'},'deploy':{'checkpoint':true},'volumes':['files:/f']}," WORKER(
             "worker", "2"));
  take_checkpoints(w);
  end_rollout(w, "worker", COMPLETE);

  roll_out(w, APP("2"), COMPLETE);
  assert_int_equal(checkpoint_count(w), 2);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "worker")->revision, 1);
}

static void failed_attempts_and_plain_rollbacks_keep_the_first_checkpoint(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  AUTO_FREE char *first = xstrdup(chosen(w)->id), *path = xasprintf("/api/v1/checkpoints/%s", first);
  call(w, "POST", "/api/v1/services/web/rollback?to=1", 200);
  end_rollout(w, "web", COMPLETE);

  for (unsigned i = 0; i < API_KEEP_REVISIONS; i++)
    roll_out(w, i % 2 ? APP("3") : APP("4"), ROLLED_BACK);
  roll_out(w, APP("5"), COMPLETE);
  roll_out(w, APP_WITH("5", "'domains':['a.test'],"), COMPLETE);
  assert_string_equal(chosen(w)->id, first);
  assert_int_equal(checkpoint_count(w), 2);
  assert_non_null(api_spec(&w->api.cache, "shop", "web", 1));
  assert_null(api_spec(&w->api.cache, "shop", "web", 2));

  call(w, "DELETE", path, 200);
  expect_refusal(w, "after a failed deploy");
}

static void retention_is_bounded_and_ends_with_the_service(void **state) {
  struct world *w = *state;
  for (int i = 0; i < 5; i++)
    roll_out(w, i % 2 ? APP("2") : APP("3"), COMPLETE);
  assert_int_equal(checkpoint_count(w), CHECKPOINTS_KEPT);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "web")->revision, 5);
  assert_true(checkpoint_is_obsolete(&w->api.cache, chosen(w), api_now_ms(&w->api) + CHECKPOINT_KEPT_DAYS * DAY));

  call(w, "DELETE", "/api/v1/services/web?purge", 200);
  deploy(w, "?undelete", APP("3"));
  assert_null(chosen(w));
  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 1);
  expect_refusal(w, "first deploy");
}

static void a_renamed_service_takes_a_checkpoint_and_keeps_the_earlier_ones(void **state) {
  struct world *w = *state;
  roll_out(w, WIKI("2"), COMPLETE);
  end_rollout(w, "wiki", COMPLETE);
  AUTO_FREE char *path = xasprintf("/api/v1/services/site/data-rollback?dry_run&checkpoint=%s", checkpoint_latest(&w->api.cache, "shop", "wiki")->id);

  call(w, "DELETE", "/api/v1/services/wiki?purge", 200);
  deploy(w, "", SERVICE("site", "'deploy':{'checkpoint':true},'volumes':['pages:/p']"));
  run_rounds(w);
  assert_false(may_start(w, "site"));

  take_checkpoints(w);
  assert_int_equal(checkpoint_count(w), 2);
  call(w, "POST", path, 200);

  call(w, "DELETE", "/api/v1/services/site?purge", 200);
  run_rounds(w);
  assert_int_equal(checkpoint_count(w), 0);
}

static void restore_volume(struct world *w, const char *name) {
  Model__VolumeRecord record = *volume_get(&w->api.cache, "shop", name, "", NULL);
  AUTO_FREE char *key = xasprintf(KEY_VOLUMES "shop/%s", name);
  PB_SET(&record, replaced_ms, checkpoint_latest(&w->api.cache, "shop", "web")->created_ms + 1);
  put(w, key, &record.base);
}

static void a_partial_restore_after_a_failed_deploy_leaves_no_default(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), ROLLED_BACK);
  restore_volume(w, "files");
  expect_in_plan(w, chosen(w)->id, "volume files was reset, reverted or restored after the checkpoint");

  roll_out(w, APP("3"), ROLLED_BACK);
  expect_refusal(w, "no default checkpoint, because volume files was reverted or restored after a failed deploy");

  restore_volume(w, "files");
  restore_volume(w, "data");
  roll_out(w, APP("4"), COMPLETE);
  assert_ptr_equal(chosen(w), checkpoint_latest(&w->api.cache, "shop", "web"));
}

static void a_retry_names_the_default_checkpoint(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), ROLLED_BACK);
  roll_out(w, APP("3"), COMPLETE);
  AUTO_FREE char *text = xasprintf("older checkpoint %s: to select this deploy's, add `--checkpoint %s`", chosen(w)->id,
                                   checkpoint_latest(&w->api.cache, "shop", "web")->id);

  size_t found = 0;
  struct api_records all = api_records(&w->api.cache, API_DEPLOYS);
  for (const Model__Deploy *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->services[0]->n_notes; i++)
      found += strstr(record->services[0]->notes[i], text) != NULL;
  assert_int_equal(found, 1);
}

static void renaming_managed_postgres_fails_the_checkpoint(void **state) {
  struct world *w = *state;
  add_managed_database(w);
  char body[] = "{'services':[" APP("postgres://new/app") "," MANAGED_WITH("new", "'logs:/logs',") "]}";
  for (char *quote = body; (quote = strchr(quote, '\''));)
    *quote = '"';
  json_decref(answer_to(w, "POST", "/api/v1/deploy?prune", "secret-admin", body, NULL, NULL, 422));
  assert_non_null(service(w, "old"));

  call(w, "DELETE", "/api/v1/services/old?purge", 200);
  deploy(w, "", APP("postgres://new/app") "," MANAGED("new"));
  run_rounds(w);
  assert_non_null(strstr(PB_STR(checkpoint_service_error(service(w, "web"))), "during a rename"));
}

static void set_stopped(struct world *w, const char *name, bool stopped) {
  AUTO_FREE char *path = xasprintf("/api/v1/services/%s/%s", name, stopped ? "stop" : "start");
  call(w, "POST", path, 200);
}

/* Leaves web and worker stopped, as a push to an application repository does. */
static void deploy_stopped(struct world *w, const char *services) {
  deploy(w, "", services);
  set_stopped(w, "web", true);
  set_stopped(w, "worker", true);
}

static void start_service(struct world *w, const char *name) {
  set_stopped(w, name, false);
  take_checkpoints(w);
  assert_true(may_start(w, name));
  end_rollout(w, name, COMPLETE);
}

static void expect_restored_revisions(struct world *w, uint64_t web, uint64_t worker) {
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "web")->revision, web);
  assert_int_equal(checkpoint_member(&w->api.cache, chosen(w), "worker")->revision, worker);
}

#define FILE_WORKER(version, more) SERVICE("worker", more "'volumes':['files:/f'],'env':{'V':'" version "'}")
#define OWNING_WORKER(version) FILE_WORKER(version, "'deploy':{'checkpoint':true},")

static void stopped_services_go_back_together_whichever_starts_first(void **state) {
  struct world *w = *state;
  const char *const deploys[] = {APP("2") "," WORKER("worker", "2"), APP("3") "," WORKER("worker", "3"), APP("4") "," FILE_WORKER("4", ""),
                                 APP("5") "," FILE_WORKER("5", ""),  APP("6") "," FILE_WORKER("6", ""),  APP("7") "," OWNING_WORKER("7"),
                                 APP("8") "," OWNING_WORKER("8")};

  for (size_t i = 0; i < sizeof deploys / sizeof *deploys; i++) {
    deploy_stopped(w, deploys[i]);
    start_service(w, i % 2 ? "web" : "worker");
    start_service(w, i % 2 ? "worker" : "web");
    expect_restored_revisions(w, i + 1, i + 1);
    assert_ptr_equal(rollback_choose_checkpoint(&w->api.cache, service(w, "worker"), NULL, &(struct err){0}), chosen(w));
  }
}

static void a_service_that_stays_stopped_for_two_deploys_keeps_the_first_checkpoint(void **state) {
  struct world *w = *state;
  deploy_stopped(w, APP("2") "," WORKER("worker", "2"));
  start_service(w, "worker");
  deploy_stopped(w, APP("3") "," WORKER("worker", "3"));
  start_service(w, "worker");
  start_service(w, "web");
  expect_restored_revisions(w, 1, 1);
}

static void a_stopped_worker_does_not_turn_later_deploys_into_retries(void **state) {
  struct world *w = *state;
  deploy_stopped(w, APP("2") "," OWNING_WORKER("2"));
  start_service(w, "web");
  roll_out(w, APP("3"), COMPLETE);
  expect_restored_revisions(w, 2, 1);

  roll_out(w, APP("4") "," OWNING_WORKER("2"), COMPLETE);
  expect_restored_revisions(w, 3, 1);
}

static void a_stopped_service_without_a_new_revision_takes_none(void **state) {
  struct world *w = *state;
  deploy_stopped(w, WORKER("worker", "2"));
  start_service(w, "worker");
  assert_int_equal(checkpoint_count(w), 0);
}

static void a_stopped_service_does_not_set_the_default_for_later_deploys_of_others(void **state) {
  struct world *w = *state;
  const struct api_cache *cache = &w->api.cache;
  struct err err;
  deploy_stopped(w, APP("2") "," WORKER("worker", "2"));
  start_service(w, "worker");
  assert_ptr_equal(rollback_choose_checkpoint(cache, service(w, "worker"), NULL, &err), chosen(w));

  deploy(w, "", WORKER("worker", "3"));
  take_checkpoints(w);
  end_rollout(w, "worker", COMPLETE);

  const Model__Checkpoint *latest = checkpoint_latest(cache, "shop", "worker");
  assert_null(rollback_choose_checkpoint(cache, service(w, "db"), NULL, &err));
  assert_null(rollback_choose_checkpoint(cache, service(w, "worker"), NULL, &err));
  assert_true(strstr(err.msg, "web stayed stopped") && strstr(err.msg, latest->id) && strstr(err.msg, chosen(w)->id));
  assert_ptr_equal(rollback_choose_checkpoint(cache, service(w, "worker"), latest->id, &err), latest);
}

#define CHECKPOINTED_DATABASE(setting)                                                                                                               \
  "{'project':'shop','name':'db','image':'postgres:16','deploy':{'checkpoint':true},'volumes':['data:/var/lib/postgresql/data'],"                    \
  "'env':{'POSTGRES_PASSWORD':'${secrets.DB}','SETTING':'" setting "'}}"

static void a_failed_database_deploy_does_not_set_the_default_for_its_client(void **state) {
  struct world *w = *state;
  deploy(w, "", CHECKPOINTED_DATABASE("typo"));
  take_checkpoints(w);
  resolve_image(w, "db");
  end_rollout(w, "db", ROLLED_BACK);

  roll_out(w, APP("2") "," CHECKPOINTED_DATABASE("fixed"), COMPLETE);
  end_rollout(w, "db", COMPLETE);
  expect_refusal(w, "no default checkpoint, because an earlier deploy of another service did not complete");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(the_whole_deploy_waits_and_separate_data_stays_separate),
      SHOP_TEST(routing_changes_and_other_services_take_none),
      SHOP_TEST(redeploys_and_image_updates_wait_too),
      SHOP_TEST(a_database_stays_repairable_but_is_not_upgraded_without_a_checkpoint),
      SHOP_TEST(a_stopped_database_blocks_only_its_declared_clients),
      SHOP_TEST(an_outdated_worker_does_not_refuse_the_key),
      SHOP_TEST(a_password_in_a_mounted_file_identifies_a_client),
      SHOP_TEST(a_full_disk_fails_the_deploy_until_it_is_repeated),
      SHOP_TEST(a_scheduled_job_reports_the_revision_that_a_failed_checkpoint_keeps),
      SHOP_TEST(a_failed_copy_cancels_the_restart_for_a_new_password),
      SHOP_TEST(a_worker_that_is_ready_before_the_build_gets_the_checkpoint),
      SHOP_TEST(a_failed_database_deploy_does_not_set_the_default_for_its_client),
      SHOP_TEST(failed_attempts_and_plain_rollbacks_keep_the_first_checkpoint),
      SHOP_TEST(retention_is_bounded_and_ends_with_the_service),
      SHOP_TEST(a_renamed_service_takes_a_checkpoint_and_keeps_the_earlier_ones),
      SHOP_TEST(a_partial_restore_after_a_failed_deploy_leaves_no_default),
      SHOP_TEST(a_retry_names_the_default_checkpoint),
      SHOP_TEST(renaming_managed_postgres_fails_the_checkpoint),
      SHOP_TEST(stopped_services_go_back_together_whichever_starts_first),
      SHOP_TEST(a_service_that_stays_stopped_for_two_deploys_keeps_the_first_checkpoint),
      SHOP_TEST(a_stopped_worker_does_not_turn_later_deploys_into_retries),
      SHOP_TEST(a_stopped_service_without_a_new_revision_takes_none),
      SHOP_TEST(a_stopped_service_does_not_set_the_default_for_later_deploys_of_others),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
