/* Deploys of Compose jobs, and their results. */
#include "common/alloc.h"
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

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(reschedule_takes_effect_without_a_run),
      TEST(a_deploy_reports_an_interrupted_attempt),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
