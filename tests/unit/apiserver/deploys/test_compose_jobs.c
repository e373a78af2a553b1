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

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(reschedule_takes_effect_without_a_run),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
