/* What the core does with the instances of a node that is away for a moment, has no Docker, or reports faults. */
#include "orca-scheduler/node_loss.h"
#include "tests/unit/scheduler/core_rig.h"

#define GIB (UINT64_C(1) << 30)
#define RUN MODEL__DESIRED__DESIRED_RUN
#define DISK MODEL__NODE_FAULT_KIND__FAULT_DISK
#define PATH MODEL__NODE_FAULT_KIND__FAULT_PATH

static void pass(struct rig *r, int64_t ms) {
  r->now += ms;
  rig_run(r);
}

static void deploy(struct rig *r, const char *name, Model__ServiceSpec *spec) {
  Model__Service service = MODEL__SERVICE__INIT;
  Model__Resources resources = MODEL__RESOURCES__INIT;
  PB_SET(&resources, memory, GIB / 2 + 1); /* one fits a node */
  spec->resources = &resources;
  rig_put_revision(r, name, 1, spec, 0);
  spec->resources = NULL;
  PB_SET(&service, revision, 1);
  PB_SET(&service, replicas, 1);
  rig_put_service(r, name, &service);
  rig_run(r);
}

static void add_nodes(struct rig *r, const char *digits) {
  for (; *digits; digits++)
    rig_put_node(r, (char[]){'n', *digits, 0}, true, GIB, 0);
}

/* Instance 1 of "web" is available on n1, and there are these further nodes. */
static void begin(struct rig *r, Model__ServiceSpec *spec, const char *others) {
  add_nodes(r, "1");
  deploy(r, "web", spec ? spec : &(Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
  rig_put_running(r, "web", 1, "n1");
  add_nodes(r, others);
  pass(r, 60000);
}

/* peers: a fault for each of these digits; "-": one without a peer. */
static void report(struct rig *r, const char *name, bool docker_ok, Model__NodeFaultKind kind, const char *peers) {
  Model__NodeFault faults[4], *list[4];
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  char key[KEY_MAX], names[4][3];
  for (size_t i = 0; peers[i]; i++) {
    model__node_fault__init(list[status.n_faults++] = &faults[i]);
    PB_SET(&faults[i], kind, kind);
    memcpy(names[i], (char[]){'n', peers[i], 0}, 3);
    faults[i].peer = kind == PATH ? names[i] : NULL;
  }
  status.faults = list;
  status.name = text(name);
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, docker_ok, docker_ok);
  PB_SET(&status, memory, GIB);
  key_named(key, KEY_NODE_STATUS, name);
  rig_put(r, key, &status.base);
  rig_run(r);
}

/* NULL: there is no such instance, or it is to end. */
static const char *runs_on(const struct rig *r, const char *service, uint64_t number) {
  const struct sched_instance *i = rig_instance(r, service, number);
  return i && i->record && i->record->desired == RUN ? i->record->node : NULL;
}

static void a_node_that_returns_in_time_keeps_its_instance(void **state) {
  struct rig *r = *state;
  begin(r, NULL, "2");
  rig_put_node_status(r, "n1", false, GIB, 0);
  pass(r, 0);
  pass(r, 2000);
  assert_string_equal(runs_on(r, "web", 2), "n2");
  rig_put_node_status(r, "n1", true, GIB, 0);
  pass(r, 0);
  assert_non_null(runs_on(r, "web", 1));
  assert_null(runs_on(r, "web", 2));
  assert_string_equal(rig_instance(r, "web", 2)->record->reason, "duplicate: a lost node has returned");
}

static void a_lost_instance_ends_when_its_replacement_is_available(void **state) {
  struct rig *r = *state;
  begin(r, NULL, "2");
  rig_put_node_status(r, "n1", false, GIB, 0);
  pass(r, 0);
  pass(r, 25000);
  assert_non_null(runs_on(r, "web", 1));
  rig_put_running(r, "web", 2, "n2");
  pass(r, 60000);
  assert_null(runs_on(r, "web", 1));
  assert_string_equal(runs_on(r, "web", 2), "n2");
}

/* Instance 2 of "web" is placed on n3, to take over from instance 1. */
static void begin_move(struct rig *r) {
  Model__Service service = MODEL__SERVICE__INIT;
  Model__InstanceMove move = MODEL__INSTANCE_MOVE__INIT;
  begin(r, NULL, "23");

  move.from = text("n1");
  move.to = text("n3");
  service.move = &move;
  PB_SET(&move, instance, 1);
  PB_SET(&service, revision, 1);
  PB_SET(&service, replicas, 1);
  rig_put_service(r, "web", &service);
  rig_run(r);
  assert_string_equal(runs_on(r, "web", 2), "n3");
}

static void a_moved_instance_fails_over_while_the_original_stops(void **state) {
  struct rig *r = *state;
  begin_move(r);
  rig_put_running(r, "web", 2, "n3");
  pass(r, 0);
  pass(r, 60000);
  assert_null(runs_on(r, "web", 1));
  assert_non_null(rig_instance(r, "web", 1));

  rig_put_node_status(r, "n3", false, GIB, 0);
  pass(r, 0);
  pass(r, 2000);
  assert_string_equal(runs_on(r, "web", 3), "n2");
}

static void a_moved_instance_keeps_its_reason_after_it_has_drained(void **state) {
  struct rig *r = *state;
  begin_move(r);
  rig_put_running(r, "web", 2, "n3");
  pass(r, 0);
  for (int i = 0; i < 60 && runs_on(r, "web", 1); i++)
    pass(r, 1000);

  char key[KEY_MAX];
  Model__InstanceStatus *status = (void *)pb_clone(&rig_instance(r, "web", 1)->status->base);
  PB_SET(status, drained, true);
  key_numbered(key, KEY_INSTANCE_STATUS, rig_instance(r, "web", 1)->service->project, "web", 1);
  rig_put(r, key, &status->base);
  pb_free(status);
  pass(r, 0);

  const Model__Instance *moved = rig_instance(r, "web", 1)->record;
  assert_int_equal(moved->desired, MODEL__DESIRED__DESIRED_STOP);
  assert_string_equal(moved->reason, "moving to a less loaded node");
}

static void a_canceled_move_is_not_reported_as_scaling(void **state) {
  struct rig *r = *state;
  begin_move(r);
  deploy(r, "web", &(Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
  assert_string_equal(rig_instance(r, "web", 2)->record->reason, "duplicate: a move or node drain was canceled");
}

static void a_move_to_a_lost_node_is_abandoned(void **state) {
  struct rig *r = *state;
  begin_move(r);
  rig_put_node_status(r, "n3", false, GIB, 0);
  pass(r, 0);
  pass(r, 60000);
  assert_string_equal(runs_on(r, "web", 1), "n1");
  assert_null(runs_on(r, "web", 2));
  assert_null(rig_instance(r, "web", 3));
}

static void a_move_waits_while_its_target_is_suspected(void **state) {
  struct rig *r = *state;
  begin_move(r);
  rig_put_running(r, "web", 2, "n3");
  pass(r, 0);

  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.name = text("n3");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, docker_ok, true);
  PB_SET(&status, memory, GIB);
  PB_SET(&status, suspected, true);
  rig_put(r, KEY_NODE_STATUS "n3", &status.base);
  pass(r, 0);
  pass(r, 60000);
  assert_string_equal(runs_on(r, "web", 1), "n1");

  rig_put_node_status(r, "n3", true, GIB, 0);
  pass(r, 0);
  assert_null(runs_on(r, "web", 1));
}

static void put_unready(struct rig *r, uint64_t number, const char *node, Model__Phase phase) {
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = text(node);
  PB_SET(&status, number, number);
  PB_SET(&status, epoch, 1);
  PB_SET(&status, phase, phase);
  PB_SET(&status, started_ms, r->now);
  rig_put_instance_status(r, "web", &status);
}

static void reboot_during_replacement(struct rig *r, Model__Phase of_original) {
  begin(r, NULL, "2");
  rig_put_node_status(r, "n1", false, GIB, 0);
  pass(r, 0);
  put_unready(r, 2, "n2", MODEL__PHASE__PHASE_RUNNING);
  pass(r, 20000);

  put_unready(r, 1, "n1", of_original);
  rig_put_node_status(r, "n1", true, GIB, 0);
  pass(r, 0);
  assert_null(runs_on(r, "web", 1));
  assert_string_equal(runs_on(r, "web", 2), "n2");
}

static void a_starting_replacement_outlasts_a_dead_original(void **state) {
  reboot_during_replacement(*state, MODEL__PHASE__PHASE_BACKOFF);
}

static void a_starting_replacement_outlasts_an_original_that_started_later(void **state) {
  reboot_during_replacement(*state, MODEL__PHASE__PHASE_RUNNING);
}

static void instances_leave_a_node_without_docker(void **state) {
  struct rig *r = *state;
  begin(r, NULL, "2");
  report(r, "n1", false, DISK, "");
  pass(r, NODE_LOSS_DOCKER_MS - 1);
  assert_null(runs_on(r, "web", 2));
  pass(r, 1);
  assert_string_equal(runs_on(r, "web", 2), "n2");
}

static void a_singleton_stays_where_nobody_can_stop_it(void **state) {
  struct rig *r = *state;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  PB_SET(&spec, on_partition, MODEL__ON_PARTITION__ON_PARTITION_STOP);
  begin(r, &spec, "2");
  report(r, "n1", false, DISK, "");
  pass(r, 600000);
  assert_null(runs_on(r, "web", 2));
}

static void a_fault_moves_instances_once_there_is_room(void **state) {
  struct rig *r = *state;
  begin(r, NULL, "");
  report(r, "n1", true, DISK, "-");
  pass(r, 60000);
  assert_null(runs_on(r, "web", 2));
  add_nodes(r, "2");
  pass(r, 0);
  pass(r, 60000); /* the replacement has taken the last room */
  assert_non_null(runs_on(r, "web", 1));
  assert_string_equal(runs_on(r, "web", 2), "n2");
  rig_put_running(r, "web", 2, "n2");
  pass(r, 60000);
  assert_null(runs_on(r, "web", 1));
}

static void a_node_with_a_fault_is_the_last_choice(void **state) {
  struct rig *r = *state;
  add_nodes(r, "12");
  report(r, "n1", true, DISK, "-");
  deploy(r, "first", &(Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
  deploy(r, "second", &(Model__ServiceSpec)MODEL__SERVICE_SPEC__INIT);
  pass(r, 60000);
  assert_string_equal(runs_on(r, "first", 1), "n2");
  assert_string_equal(runs_on(r, "second", 1), "n1");
  assert_null(runs_on(r, "second", 2));
}

static void only_a_node_that_two_others_miss_is_cut_off(void **state) {
  struct rig *r = *state;
  begin(r, NULL, "23");
  report(r, "n1", true, PATH, "23");
  report(r, "n2", true, PATH, "1");
  pass(r, 60000);
  assert_null(runs_on(r, "web", 2));
  report(r, "n3", true, PATH, "1"); /* no path works, as further reports show a moment later */
  report(r, "n2", true, PATH, "13");
  report(r, "n3", true, PATH, "12");
  pass(r, 60000);
  assert_null(runs_on(r, "web", 2));
  report(r, "n2", true, PATH, "1");
  report(r, "n3", true, PATH, "1");
  pass(r, NODE_LOSS_FAULT_MS);
  assert_string_equal(runs_on(r, "web", 2), "n2");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_node_that_returns_in_time_keeps_its_instance),
      TEST(a_lost_instance_ends_when_its_replacement_is_available),
      TEST(instances_leave_a_node_without_docker),
      TEST(a_singleton_stays_where_nobody_can_stop_it),
      TEST(a_move_waits_while_its_target_is_suspected),
      TEST(a_starting_replacement_outlasts_a_dead_original),
      TEST(a_starting_replacement_outlasts_an_original_that_started_later),
      TEST(a_moved_instance_fails_over_while_the_original_stops),
      TEST(a_moved_instance_keeps_its_reason_after_it_has_drained),
      TEST(a_canceled_move_is_not_reported_as_scaling),
      TEST(a_move_to_a_lost_node_is_abandoned),
      TEST(a_fault_moves_instances_once_there_is_room),
      TEST(a_node_with_a_fault_is_the_last_choice),
      TEST(only_a_node_that_two_others_miss_is_cut_off),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
