/* Members: where they run, what they wait for, and in which order they are stopped. */
#include "orca-scheduler/member_rollout.h"
#include "tests/unit/scheduler/core_rig.h"

#define READY MODEL__VOLUME_STATE__VOLUME_READY
#define RUN MODEL__DESIRED__DESIRED_RUN
#define MIN_READY_MS 5000

static void put_service(struct rig *r, uint64_t revision, uint32_t replicas) {
  Model__Service service = MODEL__SERVICE__INIT;
  PB_SET(&service, revision, revision);
  PB_SET(&service, replicas, replicas);
  rig_put_service(r, "db", &service);
  rig_run(r);
}

static void deploy(struct rig *r, uint64_t revision, uint32_t replicas, bool identity) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Volume volume = MODEL__VOLUME__INIT, *volumes[] = {&volume};
  volume.source = text("data");
  spec.volumes = volumes;
  spec.n_volumes = 1;
  spec.has_identity = spec.identity = identity;
  rig_put_revision(r, "db", revision, &spec, 0);
  put_service(r, revision, replicas);
}

static void put_slot(struct rig *r, const char *slot, uint32_t member, const char *node, Model__VolumeState state) {
  char key[KEY_MAX];
  Model__VolumeCopy copy = MODEL__VOLUME_COPY__INIT, *copies[] = {&copy};
  Model__VolumeRecord record = MODEL__VOLUME_RECORD__INIT;
  copy.node = text(node);
  record.copies = copies;
  record.n_copies = 1;
  PB_SET(&record, state, state);
  PB_SET(&record, member, member);
  snprintf(key, sizeof key, KEY_VOLUMES "shop/data@%s", slot);
  rig_put(r, key, &record.base);
}

static void put_nodes(struct rig *r, const char *names) {
  Model__StorageState storage = MODEL__STORAGE_STATE__INIT;
  PB_SET(&storage, recorded_ms, 1);
  rig_put(r, KEY_STORAGE, &storage.base);
  for (; *names; names++)
    rig_put_node(r, (char[]){*names, 0}, true, UINT64_C(1) << 30, 0);
}

static void drain(struct rig *r, const char *name, bool drained) {
  char key[KEY_MAX];
  Model__Node node = MODEL__NODE__INIT;
  PB_SET(&node, drain, drained);
  key_named(key, KEY_NODES, name);
  rig_put(r, key, &node.base);
  rig_run(r);
}

/* Its newest instance. */
static const Model__Instance *member(struct rig *r, uint32_t number) {
  const struct sched_service *service = rig_service(r, "db");
  for (size_t i = service->instance_count; i-- > 0;)
    if (service->instances[i]->record && service->instances[i]->record->member == number)
      return service->instances[i]->record;
  return NULL;
}

static void report(struct rig *r, uint32_t number, bool ready, bool has_role) {
  char *roles[] = {text("db")};
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.node = member(r, number)->node;
  PB_SET(&status, number, member(r, number)->number);
  PB_SET(&status, epoch, 1);
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&status, ready, ready);
  status.address = text("10.0.0.1");
  status.roles = roles;
  status.n_roles = has_role;
  rig_put_instance_status(r, "db", &status);
  rig_run(r);
}

static void pass(struct rig *r, int64_t ms) {
  r->now += ms;
  rig_run(r);
}

/* Its agent has ended it. */
static void end(struct rig *r, uint32_t number) {
  char key[KEY_MAX];
  assert_int_not_equal(member(r, number)->desired, RUN);
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", "db", member(r, number)->number);
  rig_delete(r, key);
  rig_run(r);
  rig_put_running(r, "db", member(r, number)->number, "elsewhere"); /* the rig does not tell the core of its own writes */
  rig_delete(r, key);
  rig_run(r);
}

/* A letter for each of the three: the node of one that is to run, ? for a pending one, - for one that ends or is not there. */
static const char *members(struct rig *r) {
  static char out[4];
  for (uint32_t n = 1; n <= 3; n++) {
    const Model__Instance *i = member(r, n);
    out[n - 1] = (char)(!i || i->desired != RUN ? '-' : *i->node ? *i->node : '?');
  }
  return out;
}

static void assert_has(const char *whole, const char *part) {
  if (!strstr(PB_STR(whole), part))
    fail_msg("\"%s\" lacks \"%s\"", PB_STR(whole), part);
}

static const char *wait_text(struct rig *r) {
  return PB_STR(rig_service(r, "db")->rollout->member_wait);
}

/* Members 1 to 3 are available on a, b and c; d is free. */
static void three_run(struct rig *r, uint32_t holder) {
  put_nodes(r, "abcd");
  for (uint32_t n = 1; n <= 3; n++)
    put_slot(r, (char[]){(char)('0' + n), 0}, n, (char[]){(char)('a' + n - 1), 0}, READY);
  deploy(r, 1, 3, true);
  assert_string_equal(members(r), "abc");
  for (uint32_t n = 1; n <= 3; n++)
    report(r, n, true, n == holder);
  pass(r, MIN_READY_MS);
}

static void new_members_start_at_once_and_leave_the_node_of_a_volume_to_its_member(void **state) {
  struct rig *r = *state;
  put_nodes(r, "ab");
  put_slot(r, "3", 3, "a", READY);
  deploy(r, 1, 3, true);
  assert_string_equal(members(r), "b?a");
  assert_has(member(r, 2)->reason, "has another member (2)");
  put_nodes(r, "c");
  rig_run(r);
  assert_string_equal(members(r), "bca");
}

static void a_rollout_takes_the_highest_first_and_the_holder_of_the_role_last(void **state) {
  static const struct {
    uint32_t member;
    const char *meanwhile;
  } order[] = {{2, "a-c"}, {1, "-bc"}, {3, "ab-"}};
  struct rig *r = *state;
  three_run(r, 3);
  deploy(r, 2, 3, true);
  for (size_t i = 0; i < 3; i++) {
    assert_string_equal(members(r), order[i].meanwhile);
    end(r, order[i].member);
    assert_int_equal(member(r, order[i].member)->revision, 2);
    report(r, order[i].member, true, false);
    pass(r, MIN_READY_MS - 1);
    assert_string_equal(members(r), "abc");
    assert_has(wait_text(r), i < 2 ? "has not been ready for min_ready" : "");
    pass(r, 1);
  }
  assert_int_equal(rig_service(r, "db")->rollout->state, MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE);
}

static void a_standby_that_would_not_fit_pauses_the_rollout(void **state) {
  struct rig *r = *state;
  three_run(r, 3);
  rig_put_node(r, "a", true, 1 << 28, 0);
  rig_put_node(r, "b", true, 1 << 28, 0);

  Model__ServiceSpec spec = *sched_service_revision(rig_service(r, "db"), 1)->spec;
  Model__Resources resources = MODEL__RESOURCES__INIT;
  PB_SET(&resources, memory, 1 << 29);
  spec.resources = &resources;
  rig_put_revision(r, "db", 2, &spec, 0);
  put_service(r, 2, 3);
  assert_string_equal(members(r), "abc");
  assert_has(rig_service(r, "db")->rollout->phase, "memory");
}

static void members_that_are_down_do_not_wait(void **state) {
  struct rig *r = *state;
  three_run(r, 0);
  report(r, 1, false, false);
  report(r, 2, false, false);
  deploy(r, 2, 3, true);
  assert_string_equal(members(r), "--c");
  assert_string_equal(wait_text(r), "member 3 on c is waiting for member 1, which is being stopped");
}

static void a_member_that_is_not_ready_for_a_moment_of_a_rollout_stays(void **state) {
  struct rig *r = *state;
  three_run(r, 0);
  deploy(r, 2, 3, true);
  pass(r, 1000);
  report(r, 1, false, false);
  pass(r, MEMBER_UNREADY_MS - 1);
  assert_string_equal(members(r), "ab-");
  pass(r, 1);
  assert_string_equal(members(r), "-b-");
}

static void a_second_drain_waits_even_for_a_member_that_is_not_ready(void **state) {
  struct rig *r = *state;
  three_run(r, 0);
  drain(r, "a", true);
  end(r, 1);
  assert_has(member(r, 1)->reason, "its volume is on a, which is drained: run `orcactl node undrain a`");
  drain(r, "b", true);
  report(r, 2, false, false);
  pass(r, 2 * MEMBER_UNREADY_MS);
  assert_string_equal(members(r), "?bc");
  assert_has(wait_text(r), "member 2 on b is waiting for member 1, which is pending");
  drain(r, "a", false);
  report(r, 1, true, false);
  pass(r, MIN_READY_MS);
  assert_string_equal(members(r), "a-c");
}

static void a_single_member_stays_on_a_drained_node(void **state) {
  struct rig *r = *state;
  three_run(r, 0);
  put_service(r, 1, 1);
  assert_string_equal(members(r), "a--");
  end(r, 2);
  end(r, 3);
  drain(r, "a", true);
  assert_string_equal(members(r), "a--");
}

static void a_silent_node_keeps_its_member_until_the_volume_is_elsewhere(void **state) {
  struct rig *r = *state;
  three_run(r, 0);
  rig_put_node_status(r, "b", false, UINT64_C(1) << 30, 0);
  deploy(r, 2, 3, true);
  pass(r, 100000);
  assert_string_equal(members(r), "abc");
  assert_has(wait_text(r), "is waiting for member 2, which is on b, which is not ready");
  put_slot(r, "2", 2, "d", READY);
  rig_run(r);
  assert_string_equal(members(r), "adc");
}

static void a_stopped_member_on_a_silent_node_gets_no_successor(void **state) {
  struct rig *r = *state;
  put_nodes(r, "a");
  deploy(r, 1, 1, true);
  uint64_t first = member(r, 1)->number;
  deploy(r, 2, 1, true); /* its agent has never reported it */
  rig_put_node_status(r, "a", false, UINT64_C(1) << 30, 0);
  put_nodes(r, "b");
  pass(r, 100000);
  assert_int_equal(member(r, 1)->number, first);
}

static void a_member_waits_for_the_end_of_the_service_that_has_filled_its_volume(void **state) {
  struct rig *r = *state;
  put_nodes(r, "ab");
  put_slot(r, "1", 1, "b", READY);
  deploy(r, 1, 0, true);
  Model__Service fill = MODEL__SERVICE__INIT;
  Model__ServiceSpec *spec = (Model__ServiceSpec *)pb_clone(&sched_service_revision(rig_service(r, "db"), 1)->record->spec->base), same = *spec;
  PB_SET(&fill, revision, 1);
  rig_put_revision(r, "fill", 1, &same, 0);
  pb_free(spec);
  rig_put_service(r, "fill", &fill);
  rig_run(r);
  rig_put_running(r, "fill", 1, "b");
  rig_delete(r, KEY_SERVICES "shop/fill");
  put_service(r, 1, 2);
  assert_string_equal(members(r), "?a-");
  assert_has(member(r, 1)->reason, "fill is still stopping and using its volume data");
  rig_delete(r, KEY_INSTANCES "shop/fill/0000000001");
  rig_run(r);
  assert_string_equal(members(r), "ba-");
}

static void a_lost_volume_names_the_remedy(void **state) {
  struct rig *r = *state;
  put_nodes(r, "abc");
  put_slot(r, "2", 2, "gone", MODEL__VOLUME_STATE__VOLUME_LOST);
  deploy(r, 1, 3, true);
  assert_string_equal(members(r), "a?b");
  assert_has(member(r, 2)->reason, "`orcactl member replace shop/db 2`");
}

static void nothing_starts_empty_beside_data_of_the_other_kind(void **state) {
  struct rig *r = *state;
  put_nodes(r, "12");
  put_slot(r, "1", 0, "1", READY); /* of the node that is called 1 */
  deploy(r, 1, 2, true);
  assert_string_equal(members(r), "?"
                                  "?-");
  assert_has(member(r, 2)->reason, "members would start with empty volumes");
  put_slot(r, "1", 1, "2", READY);
  rig_run(r);
  assert_string_equal(members(r), "21-");
  deploy(r, 2, 3, false);
  assert_string_equal(member(r, 0)->node, "");
  assert_has(member(r, 0)->reason, "its data is in member volumes");
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
  const struct CMUnitTest tests[] = {
      TEST(new_members_start_at_once_and_leave_the_node_of_a_volume_to_its_member),
      TEST(a_rollout_takes_the_highest_first_and_the_holder_of_the_role_last),
      TEST(a_standby_that_would_not_fit_pauses_the_rollout),
      TEST(members_that_are_down_do_not_wait),
      TEST(a_member_that_is_not_ready_for_a_moment_of_a_rollout_stays),
      TEST(a_second_drain_waits_even_for_a_member_that_is_not_ready),
      TEST(a_single_member_stays_on_a_drained_node),
      TEST(a_silent_node_keeps_its_member_until_the_volume_is_elsewhere),
      TEST(a_stopped_member_on_a_silent_node_gets_no_successor),
      TEST(a_member_waits_for_the_end_of_the_service_that_has_filled_its_volume),
      TEST(a_lost_volume_names_the_remedy),
      TEST(nothing_starts_empty_beside_data_of_the_other_kind),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
