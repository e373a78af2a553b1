/* Deploys of Compose jobs, and their results. */
#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "tests/unit/apiserver/deploys/deploy_world.h"

/* keys: further members of the job's JSON object. Returns the number of changes. */
static size_t deploy_migration(struct world *w, const char *keys) {
  AUTO_FREE char *body = xasprintf("{\"jobs\":[{\"project\":\"shop\",\"name\":\"migrate\",\"image\":\"x:1\",\"compose\":{\"name\":\"m\"}%s}],"
                                   "\"services\":[{\"project\":\"shop\",\"name\":\"web\",\"image\":\"x:1\",\"depends_on\":[\"migrate\"]}]}",
                                   keys);
  json_t *plan = answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200);
  size_t changes = json_array_size(json_object_get(plan, "changes"));
  json_decref(plan);

  run_controller(w);
  return changes;
}

static void expect_only_revision(struct world *w, bool is_rescheduled) {
  const Model__Job *job = api_cache_job(&w->api.cache, "shop", "migrate", NULL);
  assert_int_equal(job->revision, 1);
  assert_int_equal(job->requested, 1);

  const Model__Revision *revision = api_cache_revision(&w->api.cache, "shop", "migrate", 1);
  char hash[65];
  spec_hash(revision->spec, hash);
  assert_string_equal(hash, revision->spec_hash);
  assert_string_equal(hash, "d327628962e91c19bc43bc596e70509ae355b92e90058559083bafa898c8387b"); /* as in earlier releases */

  AUTO_PB Model__ServiceSpec *filled = (void *)pb_clone(&revision->spec->base);
  spec_fill_defaults(filled);
  assert_int_equal(filled->job->reschedule, is_rescheduled);
}

static void reschedule_takes_effect_without_a_run(void **state) {
  struct world *w = *state;
  deploy_migration(w, "");
  expect_only_revision(w, false);
  assert_int_equal(deploy_migration(w, ""), 0);

  assert_int_equal(deploy_migration(w, ",\"reschedule\":true"), 1);
  expect_only_revision(w, true);
  assert_int_equal(deploy_migration(w, ",\"reschedule\":true"), 0);

  assert_int_equal(deploy_migration(w, ""), 1);
  expect_only_revision(w, false);
}

static void a_deploy_reports_an_interrupted_attempt(void **state) {
  struct world *w = *state;
  deploy_migration(w, ",\"reschedule\":true");

  char key[KEY_MAX], project[] = "shop", name[] = "migrate", reason[] = "an earlier attempt was interrupted";
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = project;
  run.name = name;
  run.reason = reason;
  PB_SET(&run, number, 1);
  PB_SET(&run, revision, 1);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_SUCCEEDED);
  key_numbered(key, KEY_JOB_RUNS, project, name, 1);
  put(w, key, &run.base);

  Model__JobState job = MODEL__JOB_STATE__INIT;
  PB_SET(&job, created_ms, api_cache_job(&w->api.cache, project, name, NULL)->created_ms);
  PB_SET(&job, succeeded_revision, 1);
  job.project = project;
  job.name = name;
  key_service(key, KEY_JOB_STATE, project, name);
  put(w, key, &job.base);
  run_controller(w);
  end_rollout(w, "web", COMPLETE);

  size_t count;
  AUTO_FREE const Model__Deploy **all = deploys_by_age(&w->api.cache, &count);
  const Model__DeployedService *entry = all[0]->services[0];
  assert_string_equal(entry->name, name);
  assert_string_equal(entry->status, "completed");
  assert_int_equal(entry->n_notes, 1);
  assert_string_equal(entry->notes[0], reason);
}

/* ---- indirect dependencies ---- */

#define CHAINED(name, more) "{'project':'shop','name':'" name "','image':'x:1','compose':{'name':'" name "'}," more "}"
#define MIGRATE CHAINED("migrate", "'env':{'V':'%d'}")
#define SEED CHAINED("seed", "'depends_on':['migrate']")
#define AFTER_SEED CHAINED("web", "'depends_on':['seed'],'env':{'V':'%d'}")
#define AFTER_WEB CHAINED("worker", "'starts_after':['web'],'env':{'V':'%d'}")

static void deploy_chain(struct world *w, int version) {
  AUTO_FREE char *body = xasprintf("{'jobs':[" MIGRATE "," SEED "],'services':[" AFTER_SEED "," AFTER_WEB "]}", version, version, version);
  for (char *c = body; (c = strchr(c, '\''));)
    *c = '"';

  json_decref(answer_to(w, "POST", "/api/v1/deploy", "secret-admin", body, NULL, NULL, 200));
  run_controller(w);
}

/* As the scheduler records the run of the job's current revision. output: NULL if its container has not exited. */
static void put_run(struct world *w, const char *name, Model__RunState state, const char *output) {
  const Model__Job *job = api_cache_job(&w->api.cache, "shop", name, NULL);
  char key[KEY_MAX];
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  run.project = job->project;
  run.name = job->name;
  PB_SET(&run, number, job->requested);
  PB_SET(&run, instance, job->requested);
  PB_SET(&run, revision, job->revision);
  PB_SET(&run, state, state);
  if (output) {
    PB_SET(&run, exit_code, state == MODEL__RUN_STATE__RUN_FAILED);
    PB_SET(&run, last_lines, ((ProtobufCBinaryData){strlen(output), (uint8_t *)TEXT(output)}));
  }
  key_numbered(key, KEY_JOB_RUNS, "shop", name, run.number);
  put(w, key, &run.base);

  Model__JobState record = MODEL__JOB_STATE__INIT;
  record.project = job->project;
  record.name = job->name;
  PB_SET(&record, created_ms, job->created_ms);
  PB_SET(&record, handled, job->requested);
  PB_SET(&record, succeeded_revision, job->revision - (state != MODEL__RUN_STATE__RUN_SUCCEEDED));
  key_service(key, KEY_JOB_STATE, "shop", name);
  put(w, key, &record.base);
}

/* Everything changes except the seed, which stands between the services and the migration. */
static void start_second_chain(struct world *w) {
  deploy_chain(w, 1);
  put_run(w, "migrate", MODEL__RUN_STATE__RUN_SUCCEEDED, "");
  put_run(w, "seed", MODEL__RUN_STATE__RUN_SUCCEEDED, "");
  end_rollout(w, "web", COMPLETE);
  end_rollout(w, "worker", COMPLETE);
  expect_result(w, 0, "succeeded");

  deploy_chain(w, 2);
  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
  put_rollout(w, "shop", "worker", MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING, 2, 1);
}

static void a_held_job_blocks_its_indirect_dependents(void **state) {
  struct world *w = *state;
  start_second_chain(w);
  put_run(w, "migrate", MODEL__RUN_STATE__RUN_PENDING, NULL);
  put_instance(w, "shop", "migrate", 2, 2, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "migrate", 2, "n1", MODEL__PHASE__PHASE_WAITING, false);
  run_controller(w);
  expect_result(w, 0, "running");

  char key[KEY_MAX];
  Model__InstanceStatus status = *api_cache_instance_status(&w->api.cache, api_cache_instance(&w->api.cache, "shop", "migrate", 2));
  Model__SecretVersion missing = MODEL__SECRET_VERSION__INIT, *secrets[] = {&missing};
  missing.name = TEXT("PASSWORD");
  status.secrets = secrets;
  status.n_secrets = 1;
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", "migrate", 2);
  put(w, key, &status.base);
  run_controller(w);
  expect_result(w, 0, "blocked");
}

static void explain_lists_an_indirect_job_while_it_is_awaited(void **state) {
  struct world *w = *state;
  start_second_chain(w);
  put_run(w, "migrate", MODEL__RUN_STATE__RUN_RUNNING, NULL);

  AUTO_JSON json_t *waiting = answer_to(w, "GET", "/api/v1/services/worker/explain", "secret-admin", NULL, NULL, NULL, 200);
  const json_t *list = json_object_get(waiting, "depends_on");
  assert_int_equal(json_array_size(list), 2);
  assert_string_equal(json_text(json_array_get(list, 1), "service"), "shop/migrate");
  assert_string_equal(json_text(json_array_get(list, 1), "reason"), "the job is running");

  put_run(w, "migrate", MODEL__RUN_STATE__RUN_SUCCEEDED, "");
  AUTO_JSON json_t *done = answer_to(w, "GET", "/api/v1/services/worker/explain", "secret-admin", NULL, NULL, NULL, 200);
  assert_int_equal(json_array_size(json_object_get(done, "depends_on")), 1);
}

static void a_failed_rollout_has_the_output_of_its_indirect_job(void **state) {
  struct world *w = *state;
  start_second_chain(w);
  put_run(w, "migrate", MODEL__RUN_STATE__RUN_FAILED, "no such table");
  end_rollout(w, "worker", ROLLED_BACK);
  assert_int_equal(api_failed_output(&w->api.cache, "shop", "worker").len, strlen("no such table"));

  put_run(w, "seed", MODEL__RUN_STATE__RUN_FAILED, NULL);
  assert_string_equal(api_failed_dependency(&w->api.cache, "shop", "worker")->name, "migrate");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(reschedule_takes_effect_without_a_run),
      TEST(a_deploy_reports_an_interrupted_attempt),
      TEST(a_held_job_blocks_its_indirect_dependents),
      TEST(explain_lists_an_indirect_job_while_it_is_awaited),
      TEST(a_failed_rollout_has_the_output_of_its_indirect_job),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
