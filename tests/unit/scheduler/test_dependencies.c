/* depends_on and starts_after, and services that complete: from records to transactions. */
#include "orca-scheduler/job_core.h"
#include "orca-scheduler/successor.h"
#include "tests/unit/scheduler/core_rig.h"

#include "common/spec/spec.h"

#define MINUTE INT64_C(60000)
#define STATE(name) MODEL__ROLLOUT_STATE__ROLLOUT_##name
#define PHASE(name) MODEL__PHASE__PHASE_##name

/* attempt: the generation of a service, or the runs of a job that were requested. */
static void deploy(struct rig *r, const char *kind, const char *name, uint64_t revision, uint64_t attempt, const char *keys) {
  char toml[400], key[KEY_MAX];
  struct spec_set set;
  struct spec_faults faults = {0};
  snprintf(toml, sizeof toml, "[[%s]]\nname = \"%s\"\nimage = \"x\"\n%s\n", kind, name, keys);
  assert_int_equal(spec_parse_services("f", toml, strlen(toml), "shop", &set, &faults), 0);
  Model__ServiceSpec spec = *set.services[0];
  rig_put_revision(r, name, revision, &spec, r->now);
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Job job = MODEL__JOB__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, generation, attempt);
  PB_SET(&service, replicas, 1);
  PB_SET(&job, revision, revision);
  PB_SET(&job, requested, attempt);
  PB_SET(&job, created_ms, NOW);
  key_service(key, KEY_JOBS, "shop", name);
  if (spec.job)
    rig_put(r, key, &job.base);
  else
    rig_put_service(r, name, &service);
  spec_set_free(&set);
}

/* The newest instance that is to run on a node; 0: there is none. */
static uint64_t placed(struct rig *r, const char *name) {
  rig_run(r);
  const struct sched_service *service = rig_service(r, name);
  for (size_t i = service->instance_count; i-- > 0;)
    if (service->instances[i]->counted && service->instances[i]->record->desired == MODEL__DESIRED__DESIRED_RUN)
      return service->instances[i]->number;
  return 0;
}

static void report(struct rig *r, const char *name, Model__InstanceStatus status) {
  uint64_t number = placed(r, name);
  assert_true(number);
  status.node = rig_instance(r, name, number)->record->node;
  PB_SET(&status, epoch, 1);
  PB_SET(&status, number, number);
  rig_put_instance_status(r, name, &status);
  rig_run(r);
}

static Model__InstanceStatus in_phase(Model__Phase phase, bool ready, uint32_t restarts) {
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  PB_SET(&status, phase, phase);
  PB_SET(&status, ready, ready);
  PB_SET(&status, restarts, restarts);
  return status;
}

static Model__InstanceStatus ended(int code, bool completed) {
  Model__InstanceStatus status = in_phase(PHASE(EXITED), false, 0);
  PB_SET(&status, exit_code, code);
  PB_SET(&status, ended_ms, NOW);
  PB_SET(&status, completed, completed);
  return status;
}

static Model__RolloutState state_after(struct rig *r, const char *name, int64_t ms) {
  rig_run(r);
  r->now += ms;
  rig_run(r);
  return rig_service(r, name)->rollout->state;
}

static void serve(struct rig *r, const char *name) {
  report(r, name, in_phase(PHASE(RUNNING), true, 0));
  assert_int_equal(state_after(r, name, 5000), STATE(COMPLETE));
}

static int setup(void **state) {
  rig_setup(state);
  rig_put_node(*state, "n1", true, 1 << 30, 0);
  return 0;
}

static void a_slow_chain_uses_up_no_timeout(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "app", 1, 1, "depends_on = [\"migrate\"]\n[service.deploy]\ntimeout = \"1m\"");
  deploy(r, "job", "migrate", 1, 1, "depends_on = [\"db\"]");
  deploy(r, "service", "db", 1, 1, "");
  assert_int_equal(state_after(r, "app", 4 * MINUTE), STATE(PROGRESSING));
  assert_false(placed(r, "migrate"));
  report(r, "db", in_phase(PHASE(RUNNING), true, 0));
  report(r, "migrate", in_phase(PHASE(RUNNING), true, 0)); /* without min_ready of db */
  assert_int_equal(state_after(r, "app", 60 * MINUTE), STATE(PROGRESSING));
  rig_begin(r, 0);
  assert_false(placed(r, "app"));
  report(r, "migrate", ended(0, false));
  assert_true(placed(r, "app"));
  assert_int_equal(state_after(r, "app", MINUTE - 1), STATE(PROGRESSING));
  assert_int_equal(state_after(r, "app", 1), STATE(FAILED));
}

static void a_job_that_fits_nowhere_is_not_awaited_for_ever(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "app", 1, 1, "depends_on = [\"migrate\"]");
  deploy(r, "job", "migrate", 1, 1, "resources = { memory = \"8Gi\" }");
  assert_int_equal(state_after(r, "app", 5 * MINUTE), STATE(FAILED));
}

static void a_failed_job_fails_the_chain_at_once(void **state) {
  struct rig *r = *state;
  deploy(r, "job", "migrate", 1, 1, "");
  deploy(r, "job", "seed", 1, 1, "depends_on = [\"migrate\"]\nretries = 3");
  deploy(r, "service", "app", 1, 1, "depends_on = [\"seed\"]");
  report(r, "migrate", ended(3, false));
  assert_int_equal(state_after(r, "app", 0), STATE(FAILED));
  assert_string_equal(rig_service(r, "app")->rollout->reason, "job seed failed: job migrate failed: exit code 3");
  deploy(r, "job", "migrate", 1, 2, "");
  deploy(r, "job", "seed", 1, 2, "depends_on = [\"migrate\"]");
  deploy(r, "service", "app", 1, 2, "depends_on = [\"seed\"]");
  assert_int_equal(state_after(r, "app", 0), STATE(PROGRESSING));
  report(r, "migrate", ended(0, false));
  assert_false(placed(r, "app"));
  report(r, "seed", ended(0, false));
  serve(r, "app");
}

#define STOP_FIRST "port = 80\nhost_port = 80\ndepends_on = [\"migrate\"]"

static void the_old_instance_serves_until_the_job_has_succeeded(void **state) {
  struct rig *r = *state;
  deploy(r, "job", "migrate", 1, 1, "");
  deploy(r, "service", "app", 1, 1, STOP_FIRST);
  report(r, "migrate", ended(0, false));
  serve(r, "app");
  deploy(r, "service", "app", 2, 1, STOP_FIRST);
  deploy(r, "job", "migrate", 2, 2, "");
  assert_int_equal(state_after(r, "app", 10 * MINUTE), STATE(PROGRESSING));
  assert_string_equal(rig_service(r, "app")->rollout->phase, "waiting for migrate");
  report(r, "migrate", ended(1, false));
  assert_int_equal(state_after(r, "app", 0), STATE(ROLLED_BACK));
  assert_int_equal(placed(r, "app"), 1);
  deploy(r, "service", "app", 2, 2, STOP_FIRST);
  deploy(r, "job", "migrate", 2, 3, "");
  assert_int_equal(placed(r, "app"), 1);
  report(r, "migrate", ended(0, false));
  assert_int_equal(rig_instance(r, "app", 1)->record->desired, MODEL__DESIRED__DESIRED_DRAIN);
}

static void a_success_outlives_its_run(void **state) {
  struct rig *r = *state;
  deploy(r, "job", "migrate", 1, 1, "history = 1");
  report(r, "migrate", ended(0, false));
  r->now += JOB_LAST_LINES_MS;
  rig_run(r);
  rig_delete(r, "/instance-status/shop/migrate/0000000001");
  deploy(r, "job", "migrate", 1, 2, "history = 1");
  report(r, "migrate", ended(1, false));
  rig_begin(r, 0);
  assert_null(rig_find(r, "/job-runs/shop/migrate/0000000001"));
  deploy(r, "service", "app", 1, 1, "depends_on = [\"migrate\"]");
  serve(r, "app");
  deploy(r, "job", "migrate", 2, 3, "");
  deploy(r, "service", "app", 1, 2, "depends_on = [\"migrate\"]"); /* a restart */
  assert_int_equal(placed(r, "app"), 2);
}

static void a_run_that_was_stopped_on_its_node_is_repeated(void **state) {
  struct rig *r = *state;
  Model__InstanceStatus status = ended(0, false);
  PB_SET(&status, interrupted, true);
  deploy(r, "job", "migrate", 1, 1, "");
  deploy(r, "service", "app", 1, 1, "depends_on = [\"migrate\"]");
  report(r, "migrate", status);
  assert_int_equal(state_after(r, "app", 2000), STATE(PROGRESSING));
  assert_false(placed(r, "app"));
  assert_int_equal(placed(r, "migrate"), 2);
}

static void started_is_not_ready(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "back", 1, 1, "starts_after = [\"front\", \"task\"]");
  deploy(r, "service", "front", 1, 1, "");
  deploy(r, "job", "task", 1, 1, "");
  report(r, "task", in_phase(PHASE(RUNNING), true, 0));
  report(r, "front", in_phase(PHASE(STARTING), false, 0));
  assert_false(placed(r, "back"));
  report(r, "front", in_phase(PHASE(RUNNING), false, 0));
  assert_true(placed(r, "back"));
}

static void crashes_are_excused_while_the_database_starts(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "db", 1, 1, "readiness = { exec = [\"ping\"] }");
  deploy(r, "service", "app", 1, 1, "restart = \"on-failure\"");
  deploy(r, "service", "plain", 1, 1, "");
  report(r, "db", in_phase(PHASE(RUNNING), false, 0));
  report(r, "app", in_phase(PHASE(BACKOFF), false, 8));
  report(r, "plain", in_phase(PHASE(BACKOFF), false, 8));
  assert_int_equal(state_after(r, "plain", 0), STATE(FAILED));
  report(r, "db", in_phase(PHASE(RUNNING), true, 0));
  report(r, "app", in_phase(PHASE(RUNNING), true, 9));
  assert_int_equal(state_after(r, "app", 1000), STATE(PROGRESSING));
  report(r, "app", in_phase(PHASE(BACKOFF), false, 9));
  assert_int_equal(state_after(r, "app", 0), STATE(FAILED));
}

static void a_completed_one_does_not_run_again(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "seed", 1, 1, "restart = \"never\"");
  report(r, "seed", ended(0, true));
  assert_int_equal(state_after(r, "seed", 0), STATE(COMPLETE));
  rig_put_node(r, "n2", true, 1 << 30, 0);
  rig_put_node(r, "n3", true, 1 << 30, 0);
  rig_put_node_status(r, "n1", false, 1 << 30, r->now);
  assert_int_equal(state_after(r, "seed", 10 * MINUTE), STATE(COMPLETE));
  rig_delete(r, "/nodes/n1");
  rig_delete(r, "/instance-status/shop/seed/0000000001");
  rig_begin(r, 0);
  deploy(r, "service", "app", 1, 1, "depends_on = [\"seed\"]");
  assert_true(placed(r, "app"));
  assert_false(placed(r, "seed"));
  assert_int_equal(rig_service(r, "seed")->instance_count, 1);
  deploy(r, "service", "seed", 1, 2, "restart = \"never\"");
  assert_int_equal(placed(r, "seed"), 2);
}

static void an_exited_database_is_not_ready(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "db", 1, 1, "restart = \"never\"\nbackup = { engine = \"postgres\" }");
  report(r, "db", ended(0, true));
  deploy(r, "service", "app", 1, 1, "depends_on = [\"db\"]");
  assert_false(placed(r, "app"));
  assert_int_equal(state_after(r, "db", 0), STATE(FAILED));

  Model__Instance of_earlier_release = *rig_instance(r, "db", 1)->record;
  PB_SET(&of_earlier_release, completed, true);
  rig_put(r, "/instances/shop/db/0000000001", &of_earlier_release.base);
  deploy(r, "service", "web", 1, 1, "depends_on = [\"db\"]");
  assert_false(placed(r, "web"));
}

static void a_late_report_of_completion_cancels_the_replacement(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "seed", 1, 1, "restart = \"never\"");
  report(r, "seed", in_phase(PHASE(RUNNING), false, 0));

  Model__Node drained = MODEL__NODE__INIT;
  drained.name = text("n1");
  PB_SET(&drained, drain, true);
  rig_put_node(r, "n2", true, 1 << 30, 0);
  rig_put(r, "/nodes/n1", &drained.base);
  report(r, "seed", in_phase(PHASE(RUNNING), true, 0));
  state_after(r, "seed", 5000);
  assert_int_equal(placed(r, "seed"), 2);
  assert_int_not_equal(rig_instance(r, "seed", 1)->record->desired, MODEL__DESIRED__DESIRED_RUN);

  Model__InstanceStatus late = ended(0, true);
  late.node = text("n1");
  PB_SET(&late, epoch, 1);
  PB_SET(&late, number, 1);
  rig_put_instance_status(r, "seed", &late);
  state_after(r, "seed", MINUTE);
  assert_false(placed(r, "seed"));
  assert_true(rig_instance(r, "seed", 1)->record->completed);
}

static void scaling_down_keeps_a_running_instance_before_a_drained_completed_one(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "seed", 1, 1, "restart = \"never\"");
  report(r, "seed", ended(0, true));

  Model__Node drained = MODEL__NODE__INIT;
  drained.name = text("n1");
  PB_SET(&drained, drain, true);
  rig_put_node(r, "n2", true, 1 << 30, 0);
  rig_put(r, "/nodes/n1", &drained.base);

  Model__Service scaled = MODEL__SERVICE__INIT;
  PB_SET(&scaled, revision, 1);
  PB_SET(&scaled, generation, 1);
  PB_SET(&scaled, replicas, 2);
  rig_put_service(r, "seed", &scaled);
  serve(r, "seed");

  PB_SET(&scaled, replicas, 1);
  rig_put_service(r, "seed", &scaled);
  assert_int_equal(placed(r, "seed"), 2);
}

static void what_has_ended_otherwise_fails_at_once(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "web", 1, 1, "restart = \"on-failure\"\nport = 80");
  deploy(r, "service", "seed", 1, 1, "restart = \"never\"");
  report(r, "web", ended(0, true));
  report(r, "seed", ended(1, false));
  assert_int_equal(state_after(r, "web", 0), STATE(FAILED));
  assert_int_equal(state_after(r, "seed", 0), STATE(FAILED));
}

static void limits_need_not_reserve(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "free", 1, 1, "resources = { cpu = 100, cpu_request = 0, memory = \"8Gi\", memory_request = 0 }");
  deploy(r, "service", "reserves", 1, 1, "resources = { cpu = 100 }");
  assert_true(placed(r, "free"));
  assert_false(placed(r, "reserves"));
}

static void report_database(struct rig *r, uint64_t number, bool ready) {
  Model__InstanceStatus status = in_phase(PHASE(RUNNING), ready, 0);
  status.node = rig_instance(r, "db", number)->record->node;
  PB_SET(&status, epoch, 1);
  PB_SET(&status, number, number);
  rig_put_instance_status(r, "db", &status);
  rig_run(r);
}

static void an_established_dependency_needs_only_one_ready_instance(void **state) {
  struct rig *r = *state;
  Model__Service pair = MODEL__SERVICE__INIT;
  PB_SET(&pair, revision, 1);
  PB_SET(&pair, generation, 1);
  PB_SET(&pair, replicas, 2);
  deploy(r, "service", "db", 1, 1, "");
  rig_put_service(r, "db", &pair);
  deploy(r, "service", "first", 1, 1, "depends_on = [\"db\"]");
  rig_run(r);

  report_database(r, 1, true);
  assert_false(placed(r, "first"));
  report_database(r, 2, true);
  assert_true(placed(r, "first"));
  assert_int_equal(state_after(r, "db", 5000), STATE(COMPLETE));

  report_database(r, 1, false);
  deploy(r, "service", "second", 1, 1, "depends_on = [\"db\"]");
  assert_true(placed(r, "second"));

  report_database(r, 2, false);
  deploy(r, "service", "third", 1, 1, "depends_on = [\"db\"]");
  assert_false(placed(r, "third"));
}

#define COMPOSE "compose = { name = \"shop-x\" }\n"

static void a_compose_job_is_retried_only_after_its_own_failure(void **state) {
  struct rig *r = *state;
  deploy(r, "job", "migrate", 1, 1, COMPOSE "retries = 3");
  deploy(r, "service", "app", 1, 1, COMPOSE "depends_on = [\"migrate\"]");
  report(r, "migrate", ended(1, false));
  assert_int_equal(state_after(r, "app", 2000), STATE(PROGRESSING));
  assert_int_equal(placed(r, "migrate"), 2);

  Model__InstanceStatus power_cut = ended(255, false);
  PB_SET(&power_cut, interrupted, true);
  report(r, "migrate", power_cut);
  assert_int_equal(state_after(r, "app", 10000), STATE(FAILED));
  assert_false(placed(r, "app"));
}

/* Resets shop/data, or reverts the reset. */
static void switch_volume(struct rig *r, bool is_reset) {
  Model__VolumeRecord record = *sched_volumes_find(&sched_core_state(r->core)->volumes, "shop", "data")->itself;
  r->now += MINUTE;
  PB_SET(&record, reset_ms, is_reset ? r->now : 0);

  rig_put(r, KEY_VOLUMES "shop/data", &record.base);
  r->now += MINUTE;
}

#define DATA "volumes = [\"data:/data\"]\n"
#define AFTER_INIT COMPOSE "depends_on = [\"init\"]"

/* The job succeeds, and app runs. db_keys: of the service that the job depends on. */
static void initialize(struct rig *r, const char *job_keys, const char *db_keys) {
  rig_put_volume(r, "data", "n1", MODEL__VOLUME_STATE__VOLUME_READY);
  deploy(r, "service", "db", 1, 1, db_keys);
  serve(r, "db");
  deploy(r, "job", "init", 1, 1, job_keys);
  deploy(r, "service", "app", 1, 1, AFTER_INIT);
  report(r, "init", ended(0, false));
  serve(r, "app");

  r->now += JOB_LAST_LINES_MS;
  rig_run(r);
  rig_delete(r, "/instance-status/shop/init/0000000001");
}

static void fail_rerun_after_reset(struct rig *r, const char *job_keys, const char *db_keys) {
  initialize(r, job_keys, db_keys);
  switch_volume(r, true);
  deploy(r, "job", "init", 2, 2, job_keys);
  deploy(r, "service", "app", 1, 2, AFTER_INIT);
  report(r, "init", ended(1, false));
  assert_int_equal(placed(r, "app"), 1);
  assert_string_equal(rig_service(r, "app")->rollout->reason, "job init failed: exit code 1");

  rig_delete(r, "/instances/shop/app/0000000001");
  rig_delete(r, "/instance-status/shop/app/0000000001");
  state_after(r, "app", MINUTE);
  assert_false(placed(r, "app"));
}

static void a_failed_rerun_after_a_reset_holds_dependents_until_a_success(void **state) {
  struct rig *r = *state;
  fail_rerun_after_reset(r, COMPOSE DATA, "");

  rig_delete(r, "/instance-status/shop/init/0000000002");
  deploy(r, "job", "init", 2, 3, COMPOSE DATA);
  report(r, "init", ended(0, false));
  assert_true(placed(r, "app"));
}

static void a_reverted_reset_of_the_database_releases_dependents(void **state) {
  struct rig *r = *state;
  fail_rerun_after_reset(r, COMPOSE "depends_on = [\"db\"]", DATA);

  switch_volume(r, false);
  assert_true(placed(r, "app"));
}

static void a_failed_job_on_prepared_data_does_not_block_a_restart(void **state) {
  struct rig *r = *state;
  initialize(r, COMPOSE DATA, "");
  deploy(r, "job", "init", 2, 2, COMPOSE DATA);
  report(r, "init", ended(1, false));

  deploy(r, "service", "app", 1, 2, AFTER_INIT);
  assert_int_equal(placed(r, "app"), 2);
}

static void an_exited_compose_server_without_a_port_is_not_ready(void **state) {
  struct rig *r = *state;
  deploy(r, "service", "queue", 1, 1, COMPOSE "restart = \"on-failure\"");
  deploy(r, "job", "migrate", 1, 1, COMPOSE "depends_on = [\"queue\"]");
  report(r, "queue", ended(0, true));
  assert_false(placed(r, "migrate"));
  assert_int_equal(state_after(r, "queue", 0), STATE(FAILED));

  deploy(r, "service", "cache", 1, 1, COMPOSE "restart = \"on-failure\"");
  report(r, "cache", ended(0, true));
  deploy(r, "service", "later", 1, 1, COMPOSE "depends_on = [\"cache\"]");
  assert_false(placed(r, "later"));

  deploy(r, "service", "setup", 1, 1, COMPOSE "restart = \"on-failure\"\ncommand = [\"setup\"]");
  deploy(r, "service", "app", 1, 1, COMPOSE "depends_on = [\"setup\"]");
  report(r, "setup", ended(0, true));
  assert_true(placed(r, "app"));
}

static void an_additional_volume_of_the_database_does_not_block_a_restart(void **state) {
  struct rig *r = *state;
  const char *job_keys = COMPOSE "starts_after = [\"db\"]";
  initialize(r, job_keys, "");
  switch_volume(r, true);
  deploy(r, "service", "db", 2, 1, DATA);
  deploy(r, "job", "init", 2, 2, job_keys);

  char why[ROLLOUT_TEXT];
  const struct sched_service *app = rig_service(r, "app");
  if (successor_is_blocked(sched_core_state(r->core), app, app->revisions[0], 0, why))
    fail_msg("%s", why);
}

#define AFTER_SEED "depends_on = [\"seed\"]"

/* app depends on seed, which depends on migrate. A second deploy changes migrate and app. */
static void change_both_ends_of_a_chain(struct rig *r) {
  deploy(r, "job", "migrate", 1, 1, "");
  deploy(r, "job", "seed", 1, 1, "depends_on = [\"migrate\"]");
  deploy(r, "service", "app", 1, 1, AFTER_SEED);
  report(r, "migrate", ended(0, false));
  report(r, "seed", ended(0, false));
  serve(r, "app");

  r->now += JOB_LAST_LINES_MS;
  rig_run(r);
  rig_delete(r, "/instance-status/shop/migrate/0000000001");
  deploy(r, "job", "migrate", 2, 2, "");
  deploy(r, "service", "app", 2, 1, AFTER_SEED);
  assert_int_equal(placed(r, "app"), 1);
}

static void a_service_waits_for_a_changed_job_behind_an_unchanged_one(void **state) {
  struct rig *r = *state;
  change_both_ends_of_a_chain(r);
  report(r, "migrate", ended(0, false));
  assert_int_equal(placed(r, "app"), 2);
}

static void a_failed_job_behind_an_unchanged_one_fails_the_rollout(void **state) {
  struct rig *r = *state;
  change_both_ends_of_a_chain(r);
  report(r, "migrate", ended(1, false));
  assert_int_equal(placed(r, "app"), 1);
  assert_string_equal(rig_service(r, "app")->rollout->reason, "job migrate failed: exit code 1");
}

static void a_restart_does_not_wait_for_an_indirect_job(void **state) {
  struct rig *r = *state;
  const char *worker_keys = COMPOSE "starts_after = [\"app\"]";
  initialize(r, COMPOSE, "");
  deploy(r, "service", "worker", 1, 1, worker_keys);
  serve(r, "worker");

  deploy(r, "job", "init", 2, 2, COMPOSE);
  deploy(r, "service", "worker", 1, 2, worker_keys);
  assert_int_equal(placed(r, "worker"), 2);
}

static void a_compose_service_waits_for_the_job_of_a_service_that_it_starts_after(void **state) {
  struct rig *r = *state;
  const char *worker_keys = COMPOSE "starts_after = [\"app\"]";
  initialize(r, COMPOSE, "");
  deploy(r, "service", "worker", 1, 1, worker_keys);
  serve(r, "worker");

  deploy(r, "job", "init", 2, 2, COMPOSE);
  deploy(r, "service", "worker", 2, 1, worker_keys);
  assert_int_equal(placed(r, "worker"), 1);

  report(r, "init", ended(1, false));
  assert_int_equal(placed(r, "worker"), 1);
  assert_string_equal(rig_service(r, "worker")->rollout->reason, "job init failed: exit code 1");

  deploy(r, "service", "worker", 1, 2, worker_keys); /* a restart of the old revision does not wait */
  assert_int_equal(placed(r, "worker"), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_slow_chain_uses_up_no_timeout),
      TEST(a_job_that_fits_nowhere_is_not_awaited_for_ever),
      TEST(a_failed_job_fails_the_chain_at_once),
      TEST(the_old_instance_serves_until_the_job_has_succeeded),
      TEST(a_success_outlives_its_run),
      TEST(a_run_that_was_stopped_on_its_node_is_repeated),
      TEST(started_is_not_ready),
      TEST(crashes_are_excused_while_the_database_starts),
      TEST(an_exited_database_is_not_ready),
      TEST(a_completed_one_does_not_run_again),
      TEST(a_late_report_of_completion_cancels_the_replacement),
      TEST(scaling_down_keeps_a_running_instance_before_a_drained_completed_one),
      TEST(what_has_ended_otherwise_fails_at_once),
      TEST(limits_need_not_reserve),
      TEST(an_established_dependency_needs_only_one_ready_instance),
      TEST(a_compose_job_is_retried_only_after_its_own_failure),
      TEST(a_failed_rerun_after_a_reset_holds_dependents_until_a_success),
      TEST(a_reverted_reset_of_the_database_releases_dependents),
      TEST(a_failed_job_on_prepared_data_does_not_block_a_restart),
      TEST(a_restart_does_not_wait_for_an_indirect_job),
      TEST(a_compose_service_waits_for_the_job_of_a_service_that_it_starts_after),
      TEST(a_service_waits_for_a_changed_job_behind_an_unchanged_one),
      TEST(a_failed_job_behind_an_unchanged_one_fails_the_rollout),
      TEST(an_additional_volume_of_the_database_does_not_block_a_restart),
      TEST(an_exited_compose_server_without_a_port_is_not_ready),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
