/* Nothing of a deploy starts before its checkpoint, and nothing returns to the code that a rollback with data has replaced. */
#include "tests/unit/scheduler/core_rig.h"

#include "common/spec/rollout/checkpoint_gate.h"

enum { CHECKPOINT = 1, RELEASE = 2, CANARY = 4, RECREATE = 8, NO_AUTO_ROLLBACK = 16 };

static Model__Service record_of(struct rig *r, const char *name) {
  const struct sched_service *service = rig_service(r, name);
  if (service && service->record)
    return *service->record;

  Model__Service record = MODEL__SERVICE__INIT;
  PB_SET(&record, generation, 1);
  PB_SET(&record, replicas, 1);
  return record;
}

static void deploy(struct rig *r, const char *name, uint64_t number, unsigned flags) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__ReleaseStep release = MODEL__RELEASE_STEP__INIT;
  Model__DeployPolicy policy = MODEL__DEPLOY_POLICY__INIT;
  release.command = (char *[]){text("migrate")};
  release.n_command = 1;
  PB_SET(&policy, min_ready_ms, 0);
  PB_SET(&policy, checkpoint, (flags & CHECKPOINT) != 0);
  PB_SET(&policy, auto_rollback, !(flags & NO_AUTO_ROLLBACK));
  if (flags & (CANARY | RECREATE))
    PB_SET(&policy, strategy, flags & CANARY ? MODEL__DEPLOY_STRATEGY__CANARY : MODEL__DEPLOY_STRATEGY__RECREATE);
  spec.release = flags & RELEASE ? &release : NULL;
  spec.deploy = &policy;
  rig_put_revision(r, name, number, &spec, NOW);

  Model__Service record = record_of(r, name);
  PB_SET(&record, revision, number);
  PB_SET(&record, stopped, false);
  rig_put_service(r, name, &record);
}

static void decide(struct rig *r, const char *name, const char *error) {
  Model__Service record = record_of(r, name);
  Model__CheckpointVerdict verdict = MODEL__CHECKPOINT_VERDICT__INIT;
  PB_SET(&verdict, revision, record.revision);
  PB_SET(&verdict, attempt, record.generation);
  verdict.error = text(error);
  record.checkpoint = &verdict;
  rig_put_service(r, name, &record);
  rig_run(r);
}

static void deploy_job(struct rig *r, const char *name, uint64_t number, const char *schedule) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__JobRules rules = MODEL__JOB_RULES__INIT;
  rules.schedule = text(schedule);
  spec.job = &rules;
  rig_put_revision(r, name, number, &spec, NOW);

  char key[KEY_MAX];
  Model__Job job = MODEL__JOB__INIT;
  PB_SET(&job, revision, number);
  PB_SET(&job, requested, !schedule);
  PB_SET(&job, created_ms, NOW);
  key_service(key, KEY_JOBS, "shop", name);
  rig_put(r, key, &job.base);
}

/* expected: the revisions of the placed instances that are to run, with `r` before that of a release command. */
static void expect_running(struct rig *r, const char *name, const char *expected) {
  rig_run(r);
  struct buf found = BUF_INIT(100);
  const struct sched_service *service = rig_service(r, name);
  for (size_t i = 0; i < service->instance_count; i++) {
    const Model__Instance *instance = service->instances[i]->record;
    if (instance && instance->desired == MODEL__DESIRED__DESIRED_RUN && *PB_STR(instance->node))
      buf_printf(&found, "%s%u", instance->release ? "r" : "", (unsigned)instance->revision);
  }
  assert_string_equal(buf_str(&found), expected);
  buf_free(&found);
}

static void serve(struct rig *r, const char *name) {
  rig_put_node(r, "n1", true, UINT64_C(1) << 34, 0);
  deploy(r, name, 1, 0);
  rig_run(r);
  rig_put_running(r, name, 1, "n1");
  rig_run(r);
}

static void stop(struct rig *r) {
  Model__Service record = record_of(r, "web");
  PB_SET(&record, stopped, true);
  rig_put_service(r, "web", &record);
  rig_delete(r, KEY_INSTANCE_STATUS "shop/web/0000000001");
  rig_delete(r, KEY_INSTANCE_STATUS "shop/web/0000000002");
  expect_running(r, "web", "");
}

static void everything_waits_without_a_timeout(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  serve(r, "db");
  deploy_job(r, "report", 1, "* * * * *");
  rig_run(r);

  deploy(r, "web", 2, CHECKPOINT | RELEASE);
  deploy(r, "db", 2, RECREATE);
  deploy(r, "added", 1, 0);
  deploy_job(r, "migrate", 1, NULL);
  deploy_job(r, "report", 2, "* * * * *");
  rig_run(r);
  rig_begin(r, 0);
  r->now += 3600000;
  expect_running(r, "web", "1");
  expect_running(r, "db", "1");
  expect_running(r, "added", "");
  expect_running(r, "migrate", "");
  expect_running(r, "report", "1");

  decide(r, "web", NULL);
  decide(r, "added", NULL);
  expect_running(r, "web", "1r2");
  expect_running(r, "added", "1");
}

static void a_restart_waits_for_the_checkpoint_of_another_service(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  serve(r, "db");
  deploy(r, "web", 2, CHECKPOINT);
  Model__Service db = record_of(r, "db");
  db.generation++;
  rig_put_service(r, "db", &db);
  expect_running(r, "db", "1");

  decide(r, "web", NULL);
  expect_running(r, "db", "11");
}

static void a_failed_checkpoint_changes_no_instance(void **state) {
  static const unsigned variants[] = {0, RELEASE, CANARY, RECREATE, NO_AUTO_ROLLBACK, RELEASE | NO_AUTO_ROLLBACK};
  struct rig *r = *state;
  serve(r, "web");

  for (size_t i = 0; i < sizeof variants / sizeof *variants; i++) {
    deploy(r, "web", 2 + i, CHECKPOINT | variants[i]);
    rig_run(r);
    decide(r, "web", "the disk is full");
    expect_running(r, "web", "1");
    assert_int_equal(rig_service(r, "web")->instance_count, 1);
    assert_string_equal(rig_service(r, "web")->rollout->reason, "the disk is full");
  }
}

static void an_unfinished_rollout_stays_as_it_is(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  deploy(r, "web", 2, CANARY);
  expect_running(r, "web", "12");

  deploy(r, "web", 3, CHECKPOINT | RELEASE);
  expect_running(r, "web", "12");
  decide(r, "web", "the disk is full");
  expect_running(r, "web", "12");
}

static void a_stopped_service_does_not_start_its_old_revision(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  stop(r);
  deploy(r, "web", 2, CHECKPOINT);
  expect_running(r, "web", "");

  decide(r, "web", NULL);
  expect_running(r, "web", "2");
}

static void a_restored_revision_has_no_release_canary_or_way_back(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  deploy(r, "web", 2, 0);
  rig_run(r);
  rig_put_running(r, "web", 2, "n1");
  rig_delete(r, KEY_INSTANCE_STATUS "shop/web/0000000001");
  rig_run(r);
  rig_begin(r, 0);
  rig_run(r);
  assert_int_equal(rig_service(r, "web")->rollout->stable_revision, 2);
  stop(r);

  deploy(r, "web", 1, CHECKPOINT | RELEASE | CANARY);
  Model__Service record = record_of(r, "web");
  Model__DataRestore restore = MODEL__DATA_RESTORE__INIT;
  PB_SET(&restore, number, 1);
  PB_SET(&restore, revision, 1);
  PB_SET(&restore, attempt, ++record.generation);
  record.restored = &restore;
  rig_put_service(r, "web", &record);
  expect_running(r, "web", "1");

  r->now += 3600000;
  expect_running(r, "web", "1");
  assert_int_equal(rig_service(r, "web")->rollout->state, MODEL__ROLLOUT_STATE__ROLLOUT_FAILED);
}

static void a_stopped_job_keeps_its_revision_until_it_has_a_verdict(void **state) {
  struct rig *r = *state;
  serve(r, "web");
  deploy_job(r, "report", 1, "* * * * *");
  rig_run(r);

  deploy(r, "web", 2, CHECKPOINT);
  deploy_job(r, "report", 2, "* * * * *");
  Model__Job job = *rig_service(r, "report")->job->record;
  PB_SET(&job, suspended, true);
  rig_put(r, KEY_JOBS "shop/report", &job.base);
  rig_run(r);
  assert_int_equal(rig_service(r, "report")->job->state->revision, 1);

  Model__CheckpointVerdict verdict = MODEL__CHECKPOINT_VERDICT__INIT;
  PB_SET(&verdict, revision, 2);
  job = *rig_service(r, "report")->job->record;
  job.checkpoint = &verdict;
  rig_put(r, KEY_JOBS "shop/report", &job.base);
  rig_run(r);
  assert_int_equal(rig_service(r, "report")->job->state->revision, 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(everything_waits_without_a_timeout),
      TEST(a_restart_waits_for_the_checkpoint_of_another_service),
      TEST(a_failed_checkpoint_changes_no_instance),
      TEST(an_unfinished_rollout_stays_as_it_is),
      TEST(a_stopped_service_does_not_start_its_old_revision),
      TEST(a_stopped_job_keeps_its_revision_until_it_has_a_verdict),
      TEST(a_restored_revision_has_no_release_canary_or_way_back),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
