/* Stops that Docker does not carry out. */
#include "common/cleanup.h"
#include "tests/unit/agent/core/core_rig.h"

static void test_a_stop_that_hangs(void **state) {
  (void)state;
  rig_running();
  rig.want[API][0].stop = true;
  rig_assign_all();
  rig_hangs(AGENT_OP_STOP);
  rig_hangs(AGENT_OP_KILL);
  assert_int_equal(rig.pending[0]->act.op_kind, AGENT_OP_REMOVE);
  rig_run_for(5);
  assert_int_equal(rig.container_count, 0);
  assert_int_equal(rig.gone, 1);
  rig_finish();
}

/* Docker refuses to stop it, and says that it runs: asked again and again, but not at once. */
static void test_a_stop_that_is_refused(void **state) {
  (void)state;
  rig_running();
  rig.want[API][0].stop = true;
  rig_assign_all();
  unsigned asked = 0;
  for (; rig.container_count; asked++) {
    assert_true(asked < 20);
    for (unsigned n = 0; n < rig.pending_count; n++)
      if (rig.pending[n]->act.op_kind == AGENT_OP_STOP || rig.pending[n]->act.op_kind == AGENT_OP_KILL)
        rig_refuse(rig.pending[n], ERR_CONFLICT);
    assert_true(rig_advance(rig.now + NS_PER_SEC));
  }
  rig_run_for(5);
  assert_int_equal(rig.gone, 1);
  rig_finish();
}

/* The revisions of a deleted service are gone at once: its instances still have to finish their requests. */
static void test_an_instance_runs_on_without_its_revision(void **state) {
  (void)state;
  const struct agent_instance *i = rig_running();
  Node__Assignment *a = rig_assignment(API, 0);
  bool ready = i->ready;
  model__revision__free_unpacked(a->revision, NULL);
  a->revision = NULL;
  rig_assign(a);
  rig_run_for(5);
  assert_int_equal(i->phase, MODEL__PHASE__PHASE_RUNNING);
  assert_int_equal(i->ready, ready);
  node__assignment__free_unpacked(a, NULL);
  rig_finish();
}

/* Stops shop/db.1 and assigns shop/db.2 with the same copy, in one message. */
static void assign_replacement(void) {
  rig.want[STORES][1] = rig.want[STORES][0];
  rig.want[STORES][0].stop = true;

  Node__Assignment *list[] = {rig_assignment(STORES, 0), rig_assignment(STORES, 1)};
  Node__VolumeBinding binding = NODE__VOLUME_BINDING__INIT, *bindings[] = {&binding};
  binding.source = PB_BORROW("v1");
  binding.copy = PB_BORROW("shop.v1");
  Node__Assignment replacement = *list[1];
  replacement.volumes = bindings;
  replacement.n_volumes = 1;

  Node__DesiredState desired = NODE__DESIRED_STATE__INIT;
  desired.assigned = (Node__Assignment *[]){list[0], &replacement};
  desired.n_assigned = 2;
  rig_step(&(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &desired});
  pb_free(list[0]);
  pb_free(list[1]);
}

/* When a removed node rejoins, one update tells it to stop the old instance and to start the replacement. */
static void test_a_replacement_waits_for_the_stop_of_its_volumes_user(void **state) {
  (void)state;
  for (int inspected = 0; inspected < 2; inspected++) {
    char name[AGENT_NAME_MAX];
    rig_wanted(7, STORES);
    rig_until(AGENT_OP_START);
    agent_copy_name(&rig.core, "shop.v1", name);
    agent_container_add_volume(&rig.containers[0], name);
    if (inspected)
      rig_run_for(5);

    assign_replacement();
    struct rig_call *slow = rig.pending[0];
    assert_int_equal(slow->act.op_kind, inspected ? AGENT_OP_STOP : AGENT_OP_START);
    slow->due = rig.now + 8 * NS_PER_SEC;
    rig_run_for(5);
    assert_int_equal(agent_core_find(&rig.core, "shop/db.2")->c.state, AGENT_C_CREATED);

    rig_run_for(10);
    assert_int_equal(agent_core_find(&rig.core, "shop/db.2")->c.state, AGENT_C_RUNNING);
    rig_finish();
  }
}

static void assign_new_volume(bool confirmed) {
  Node__VolumeBinding binding = NODE__VOLUME_BINDING__INIT, *bindings[] = {&binding};
  binding.source = PB_BORROW("v1");
  binding.copy = PB_BORROW("shop.v1");
  binding.wait = confirmed ? NULL : PB_BORROW("volume shop/v1 is being created");
  PB_SET(&binding, fill, !confirmed);

  Node__Assignment *plain = rig_assignment(STORES, 0), bound = *plain;
  bound.volumes = bindings;
  bound.n_volumes = 1;

  Node__DesiredState desired = NODE__DESIRED_STATE__INIT;
  desired.assigned = (Node__Assignment *[]){&bound};
  desired.n_assigned = 1;
  rig_step(&(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &desired});
  pb_free(plain);
}

/* `docker volume prune` can delete a new volume before any report has listed it. */
static void test_an_unconfirmed_volume_is_created_again(void **state) {
  (void)state;
  rig_wanted(7, STORES);
  assign_new_volume(false);
  rig_until(AGENT_OP_PREPARE);
  rig_run_for(2);
  assert_true(agent_core_find(&rig.core, "shop/db.1")->prepared);

  assert_true(rig_advance(rig.now + 10 * NS_PER_SEC));
  rig_until(AGENT_OP_PREPARE);
  rig_run_for(2);
  assert_int_equal(agent_core_find(&rig.core, "shop/db.1")->c.state, AGENT_C_NONE);

  assign_new_volume(true);
  rig_run_for(2);
  assert_int_equal(agent_core_find(&rig.core, "shop/db.1")->c.state, AGENT_C_RUNNING);
  rig_finish();
}

static void test_a_stop_uses_the_containers_grace_period(void **state) {
  (void)state;
  enum { PURGED, UNASSIGNED, AGENT_RESTARTED, REPLACED, CASES };
  for (int how = 0; how < CASES; how++) {
    rig_wanted(7, API);
    PB_SET(agent_core_find(&rig.core, "shop/api.1")->assigned->revision->spec, stop_grace_ms, 60000);
    rig_run_for(5);

    if (how == AGENT_RESTARTED)
      rig_replace_agent();
    if (how == PURGED) {
      rig.want[API][0].stop = true;
      Node__Assignment *a = rig_assignment(API, 0);
      pb_free(a->revision);
      a->revision = NULL;
      rig_assign(a);
      pb_free(a);
    } else {
      rig.want[API][0].assigned = how == REPLACED;
      rig.want[API][0].made++;
      rig_assign_all();
    }

    rig_until(AGENT_OP_STOP);
    assert_int_equal(rig.pending[0]->act.grace_ms, 60000);
    rig_finish();
  }
}

/* shop/db has been deleted, and shop/api takes over its volume. */
static void assign_renamed_service(Model__Desired of_deleted) {
  Node__Assignment *old = rig_assignment(STORES, 0), *renamed = rig_assignment(API, 0);
  PB_SET(old->instance, desired, of_deleted);
  renamed->revision->spec->volumes = TAKE(old->revision->spec->volumes);
  renamed->revision->spec->n_volumes = 1;
  old->revision->spec->n_volumes = 0;
  pb_free(TAKE(old->revision));

  Node__VolumeBinding binding = NODE__VOLUME_BINDING__INIT, *bindings[] = {&binding};
  binding.source = PB_BORROW("v1");
  binding.copy = PB_BORROW("shop.v1");
  Node__Assignment bound = *renamed;
  bound.volumes = bindings;
  bound.n_volumes = 1;

  Node__DesiredState desired = NODE__DESIRED_STATE__INIT;
  desired.assigned = (Node__Assignment *[]){old, &bound};
  desired.n_assigned = 2;
  rig_step(&(struct agent_event){.kind = AGENT_EV_DESIRED, .desired = &desired});
  pb_free(old);
  pb_free(renamed);
}

static void test_a_renamed_service_waits_for_the_stop_of_the_deleted_one(void **state) {
  (void)state;
  char name[AGENT_NAME_MAX];
  rig_wanted(7, STORES);
  rig_until(AGENT_OP_START);
  agent_copy_name(&rig.core, "shop.v1", name);
  agent_container_add_volume(&rig.containers[0], name);
  rig_run_for(5);

  rig_want(API, 1, 1);
  assign_renamed_service(MODEL__DESIRED__DESIRED_DRAIN);
  rig_run_for(5);
  assert_int_equal(agent_core_find(&rig.core, "shop/db.1")->c.state, AGENT_C_RUNNING);
  assert_int_equal(agent_core_find(&rig.core, "shop/api.1")->c.state, AGENT_C_CREATED);

  rig.want[STORES][0].stop = true;
  assign_renamed_service(MODEL__DESIRED__DESIRED_STOP);
  struct rig_call *slow = rig.pending[rig.pending_count - 1];
  assert_int_equal(slow->act.op_kind, AGENT_OP_STOP);
  slow->due = rig.now + 8 * NS_PER_SEC;
  rig_run_for(5);
  assert_int_equal(agent_core_find(&rig.core, "shop/api.1")->c.state, AGENT_C_CREATED);

  rig_run_for(10);
  assert_int_equal(agent_core_find(&rig.core, "shop/api.1")->c.state, AGENT_C_RUNNING);
  rig_finish();
}

#define ANONYMOUS "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* Runs shop/db.1 on the copy shop.v1. further: Docker's name of one more volume of its container, or NULL. */
static void run_with_volumes(const char *further) {
  rig_wanted(7, STORES);
  rig_until(AGENT_OP_START);
  agent_container_add_volume(&rig.containers[0], "orca-cluster0-shop.v1");
  if (further)
    agent_container_add_volume(&rig.containers[0], further);

  rig_run_for(5);
  assert_int_equal(agent_core_find(&rig.core, "shop/db.1")->phase, MODEL__PHASE__PHASE_RUNNING);
}

static void assign_copy(const char *source, const char *copy) {
  Node__VolumeBinding binding = NODE__VOLUME_BINDING__INIT, *bindings[] = {&binding};
  binding.source = PB_BORROW(source);
  binding.copy = PB_BORROW(copy);

  Node__Assignment *plain = rig_assignment(STORES, 0), bound = *plain;
  bound.volumes = bindings;
  bound.n_volumes = 1;
  rig_assign(&bound);
  pb_free(plain);
}

static void test_a_copy_is_in_use_before_its_container_exists(void **state) {
  (void)state;
  rig_wanted(7, STORES);
  rig_until(AGENT_OP_PREPARE);
  assert_int_equal(rig.container_count, 0);
  assert_true(agent_core_uses_copy(&rig.core, "shop.v1"));
  assert_false(agent_core_uses_copy(&rig.core, "shop.v2"));
  rig_finish();
}

static void test_a_copy_is_in_use_until_its_container_is_removed(void **state) {
  (void)state;
  run_with_volumes(ANONYMOUS);
  assert_true(agent_core_uses_copy(&rig.core, "shop.v1"));
  assert_true(agent_core_uses_copy(&rig.core, ANONYMOUS));
  assert_false(agent_core_uses_copy(&rig.core, "shop.v2"));

  rig.want[STORES][0].stop = true;
  rig_assign_all();
  assert_true(agent_core_uses_copy(&rig.core, "shop.v1"));

  rig_run_for(5);
  assert_int_equal(rig.container_count, 0);
  assert_false(agent_core_uses_copy(&rig.core, "shop.v1"));
  rig_finish();
}

/* An empty copy in place of a lost one would hide the loss. */
static void test_only_new_and_external_volumes_may_be_created(void **state) {
  (void)state;
  Node__VolumeBinding binding = NODE__VOLUME_BINDING__INIT, *bindings[] = {&binding};
  Node__Assignment assigned = NODE__ASSIGNMENT__INIT;
  Model__Volume volume = MODEL__VOLUME__INIT;
  binding.source = volume.source = PB_BORROW("data");
  assert_true(agent_assignment_may_create(&assigned, &volume));

  assigned.volumes = bindings;
  assigned.n_volumes = 1;
  assert_false(agent_assignment_may_create(&assigned, &volume));

  PB_SET(&binding, fill, true);
  assert_true(agent_assignment_may_create(&assigned, &volume));

  PB_SET(&binding, fill, false);
  volume.driver = PB_BORROW("rclone");
  assert_true(agent_assignment_may_create(&assigned, &volume));
}

static void test_a_container_does_not_restart_on_an_outdated_copy(void **state) {
  (void)state;
  for (unsigned outdated = 0; outdated < 2; outdated++) {
    run_with_volumes(NULL);
    assign_copy("v1", outdated ? "shop.v1.restored" : "shop.v1");
    rig_end(&rig.containers[0], 1);
    rig_run_for(30);
    assert_int_equal(rig.creates, 1 + outdated);
    assert_int_equal(rig.container_count, 1);
    assert_int_equal(rig.containers[0].state, AGENT_C_RUNNING);
    rig_finish();
  }
}

static void test_a_container_without_its_adopted_image_volume_is_replaced(void **state) {
  (void)state;
  for (unsigned lacks = 0; lacks < 2; lacks++) {
    run_with_volumes(lacks ? NULL : ANONYMOUS);
    assign_copy("image-volume", ANONYMOUS);
    rig_run_for(30);
    assert_int_equal(rig.creates, 1 + lacks);
    assert_int_equal(rig.container_count, 1);
    assert_int_equal(rig.containers[0].state, AGENT_C_RUNNING);
    rig_finish();
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_a_stop_that_hangs),
      cmocka_unit_test(test_a_stop_that_is_refused),
      cmocka_unit_test(test_an_instance_runs_on_without_its_revision),
      cmocka_unit_test(test_a_replacement_waits_for_the_stop_of_its_volumes_user),
      cmocka_unit_test(test_an_unconfirmed_volume_is_created_again),
      cmocka_unit_test(test_a_stop_uses_the_containers_grace_period),
      cmocka_unit_test(test_a_renamed_service_waits_for_the_stop_of_the_deleted_one),
      cmocka_unit_test(test_a_copy_is_in_use_before_its_container_exists),
      cmocka_unit_test(test_a_copy_is_in_use_until_its_container_is_removed),
      cmocka_unit_test(test_only_new_and_external_volumes_may_be_created),
      cmocka_unit_test(test_a_container_does_not_restart_on_an_outdated_copy),
      cmocka_unit_test(test_a_container_without_its_adopted_image_volume_is_replaced),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
