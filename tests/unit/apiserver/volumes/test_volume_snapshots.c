/* Snapshots and rollbacks in the volume records, on two nodes. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/feature_level.h"
#include "common/spec/pairs.h"
#include "common/spec/spec.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/state/backups/archived_databases.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/rollback_members.h"
#include "orca-apiserver/state/volumes/snapshot_parts.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/state/volumes/volume_rollback.h"
#include "tests/unit/apiserver/world.h"

#define ROLE(name) MODEL__COPY_ROLE__COPY_##name
#define CACHE (&w->api.cache)

static struct world *w;
static struct volume_edit edit;
static struct err err;
static int64_t now;
static const char *unrecorded; /* a copy of shop/a that n1 also reports */

static struct volume_edit *begin(void) {
  edit = volume_edit_begin(&w->api.writer, storec_txn_new(), "admin");
  edit.now_ms = ++now;
  return &edit;
}

static bool commit(void) {
  volume_edit_end(&edit);
  bool any = storec_txn_ops(edit.txn);
  api_commit(&w->api, edit.txn, api_ignore_commit, NULL);
  return any;
}

static void delete_record(enum api_kind kind, const char *id) {
  uint64_t mod;
  assert_non_null(api_record(CACHE, kind, id, &mod));
  api_put(begin()->txn, kind, id, mod, NULL);
  commit();
}

static void reconcile(void) {
  struct api_smap seen = {0};
  int rounds = 0;
  do {
    assert_true(rounds++ < 10);
    volumes_reconcile(begin(), &seen);
  } while (commit());
  api_smap_clear(&seen, free);
}

static int by_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

static void add_found(Model__NodeVolumes *storage, size_t *capacity, const char *name) {
  Model__FoundCopy *found = ARRAY_PUSH(storage->copies, storage->n_copies, *capacity) = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(name);
  found->volume = xstrdup("shop/a");
  PB_SET(found, in_use, strncmp(name, "-snapshot", 9) == 0); /* as if by a sandbox */
  qsort(storage->copies, storage->n_copies, sizeof(Model__FoundCopy *), by_name);
}

/* The node has its recorded copies. All its tasks have this result; NULL: none has ended. */
static void report(const char *node, const char *result) {
  AUTO_PB Model__NodeStatus *status = pb_new(&model__node_status__descriptor);
  Model__NodeVolumes *storage = status->storage = pb_new(&model__node_volumes__descriptor);
  status->name = xstrdup(node);
  PB_SET(status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(status, docker_ok, true);
  PB_SET(status, feature_level, FEATURE_LEVEL_CHECKPOINTS);
  PB_SET(storage, listed, true);

  size_t copies = 0, results = 0;
  struct api_records all = api_records_with_sandboxes(CACHE, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    for (size_t i = 0; i < record->n_copies; i++)
      if (strcmp(record->copies[i]->node, node) == 0 && record->copies[i]->role != ROLE(DISCARDED))
        add_found(storage, &copies, record->copies[i]->name);
  if (unrecorded)
    add_found(storage, &copies, TAKE(unrecorded));

  AUTO_PB Node__VolumeTasks *tasks = volume_tasks_of_node(CACHE, node);
  for (size_t i = 0; result && i < tasks->n_tasks; i++) {
    Model__VolumeTaskResult *one = ARRAY_PUSH(storage->results, storage->n_results, results) = pb_new(&model__volume_task_result__descriptor);
    one->id = xstrdup(tasks->tasks[i]->id);
    one->error = xstrdup(result);
  }

  char key[KEY_MAX];
  key_named(key, KEY_NODE_STATUS, node);
  put(w, key, &status->base);
}

static void complete_tasks(void) {
  report("n1", "");
  report("n2", "");
  reconcile();
}

static const Model__VolumeRecord *volume(const char *name) {
  AUTO_FREE char *id = xasprintf("shop/%s", name);
  return api_record(CACHE, API_VOLUMES, id, NULL);
}

static void put_volume(const char *name, const char *slot, const char *node, Model__VolumeStorage storage) {
  Model__VolumeRecord *record = volume_edit_open(begin(), "shop", name, slot);
  volume_create(&edit, record, storage, MODEL__VOLUME_STATE__VOLUME_READY);
  volume_add_copy(&edit, record, node, NULL, ROLE(CURRENT), "created");
  commit();
  complete_tasks();
}

static void put_user(const char *name, uint32_t replicas, const char *keys) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  AUTO_FREE char *text = xasprintf("[[service]]\nname = '%s'\nimage = 'app:1'\n%s\n", name, keys);
  assert_int_equal(spec_parse_services("test", text, strlen(text), "shop", &set, &faults), 0);

  put_spec(w, 1, set.services[0]);
  put_service(w, "shop", name, 1, replicas);
  spec_faults_free(&faults);
  spec_set_free(&set);
}

static int set_up(void **state) {
  *state = w = world_new();
  now = T0;
  for (uint32_t n = 1; n <= 2; n++) {
    char key[KEY_MAX];
    Model__Node node = MODEL__NODE__INIT;
    node.name = TEXT(n == 1 ? "n1" : "n2");
    PB_SET(&node, index, n);
    key_named(key, KEY_NODES, node.name);
    put(w, key, &node.base);
  }

  complete_tasks();
  put_volume("a", "", "n1", MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
  put_volume("b", "", "n2", MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
  return 0;
}

/* Of shop/a and another volume. */
static int begin_snapshot(const char *id, const char *other, const char *database) {
  const struct volume_snapshot_sources sources = {.records = {volume("a"), volume(other)}, .databases = {NULL, database}, .count = 2};
  int rc = volume_snapshot_begin(begin(), &(struct volume_snapshot_request){.id = id, .origin = "test", .sources = &sources}, &err);
  assert_int_equal(commit(), rc == 0);
  return rc;
}

static void take_snapshot(const char *other, const char *database) {
  struct volume_group group;
  assert_int_equal(begin_snapshot("s", other, database), 0);
  complete_tasks();

  assert_true(volume_group_find(CACHE, "shop", "s", &group));
  volume_snapshot_complete(begin(), &group, &(struct volume_snapshot_status){.moment_ms = T0, .bytes = 5000});
  commit();
}

#define EXPECT_SNAPSHOT(id, name) assert_int_equal(volume_snapshot_status(CACHE, "shop", id).state, VOLUME_SNAPSHOT_##name)
#define EXPECT_ROLLBACK(name) assert_int_equal(volume_rollback_status(CACHE, "shop", "r").state, VOLUME_ROLLBACK_##name)

static const char *primary_key(void) {
  static char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  return key;
}

static void roll_back_until_stopped(void) {
  assert_int_equal(volume_rollback_begin(begin(), "shop", "s", "r", &err), 0);
  commit();
  report("n1", "");
  EXPECT_ROLLBACK(FILLING);
  complete_tasks();
  EXPECT_ROLLBACK(FILLED);

  volume_rollback_note_primaries(begin(), "shop", "r");
  commit();
  api_cache_del(CACHE, primary_key());
  volume_rollback_stop(begin(), "shop", "r");
  commit();
  EXPECT_ROLLBACK(STOPPING);
  complete_tasks();
  complete_tasks();
  EXPECT_ROLLBACK(STOPPED);
}

static void commit_rollback(void) {
  volume_rollback_commit(begin(), "shop", "r", &(struct volume_snapshot_request){.id = "undo", .origin = "test"});
  commit();
}

static void expect_refusal(const char *text) {
  assert_int_equal(volume_rollback_check(CACHE, "shop", "s", &err), -1);
  if (!strstr(err.msg, text))
    fail_msg("%s", err.msg);
}

/* ---- snapshots ---- */

static void a_snapshot_holds_its_volumes_and_a_failed_one_leaves_nothing(void **state) {
  struct volume_group group;
  (void)state;
  assert_int_equal(begin_snapshot("s", "b", NULL), 0);
  EXPECT_SNAPSHOT("s", COPYING);
  assert_int_equal(begin_snapshot("second", "b", NULL), -1);
  assert_int_equal(err.code, ERR_BUSY);
  assert_int_equal(volume_hold_for_backup(begin(), volume("b"), "id", "shop.db.1", "n2", &err), -1);
  assert_int_equal(volume_remove(&edit, volume("b"), 0, &err), -1);

  assert_true(volume_group_find(CACHE, "shop", "s", &group));
  volume_operation_fail(&edit, &group, "disk full");
  commit();
  reconcile();
  complete_tasks();
  assert_string_equal(volume_snapshot_status(CACHE, "shop", "s").error, "disk full");
  assert_int_equal(volume("a")->n_copies + volume("b")->n_copies, 2);
  assert_null(volume("b")->operation);
}

static void a_snapshot_is_unusable_without_one_of_its_volumes(void **state) {
  (void)state;
  take_snapshot("b", NULL);
  assert_int_equal(volume_begin_revert(begin(), volume("b"), "revert", 2, &err), -1);
  assert_int_equal(volume_rename(&edit, volume("b"), "shop", "c", NULL, false, &err), 0);
  commit();
  expect_refusal("renamed");

  assert_int_equal(volume_rename(begin(), volume("c"), "shop", "b", NULL, false, &err), 0);
  commit();
  EXPECT_SNAPSHOT("s", COMPLETE);

  delete_record(API_NODES, "n2");
  reconcile();
  EXPECT_SNAPSHOT("s", MISSING);
  expect_refusal("node was removed");
}

static void a_restored_cluster_never_activates_a_snapshot(void **state) {
  (void)state;
  take_snapshot("b", NULL);
  unrecorded = "-snapshot-1-9-shop.a";
  complete_tasks();

  volumes_release_cluster(begin());
  commit();
  assert_int_equal(volume("a")->state, MODEL__VOLUME_STATE__VOLUME_READY);
  assert_int_equal(volume_current(volume("a"))->number, 1);
  assert_int_equal(volume_copy(volume("a"), 3)->role, ROLE(SNAPSHOT));

  now += 2 * VOLUME_UNUSED_MS;
  reconcile();
  assert_int_equal(volume_copy(volume("a"), 3)->role, ROLE(DISCARDED));
  EXPECT_SNAPSHOT("s", COMPLETE);
}

static void a_snapshot_reads_a_host_path_that_the_deploy_unmounts(void **state) {
  (void)state;
  put_user("web", 1, "mounts = [{ source = '/srv', target = '/srv', read_only = false }]");
  put_volume(":srv", "", "n2", MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH);
  Model__ServiceSpec next = *api_spec(CACHE, "shop", "web", 1);
  next.n_mounts = 0;
  put_spec(w, 2, &next);
  put_service(w, "shop", "web", 2, 1);
  assert_int_equal(begin_snapshot("s", ":srv", NULL), 0);

  AUTO_PB Node__VolumeTasks *tasks = volume_tasks_of_node(CACHE, "n2");
  assert_string_equal(tasks->tasks[0]->definition->options[0]->value, "/srv");
}

static void put_members(void) {
  put_user("db", 2, "identity = true\nvolumes = ['pg:/var/lib/postgresql']\nenv = { POSTGRES_MEMBERS = '2' }");
  put_volume("pg", "1", "n1", MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
  put_volume("pg", "2", "n2", MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
}

static void the_primarys_copy_is_handed_over_to_member_1(void **state) {
  struct volume_snapshot_sources sources = {0};
  (void)state;
  put_members();
  assert_int_equal(volume_snapshot_add_sources(CACHE, api_spec(CACHE, "shop", "db", 1), &sources, &err), -1);
  assert_int_equal(err.code, ERR_BUSY);

  take_snapshot("pg@2", "db");
  assert_int_equal(volume_snapshot_hand_over(begin(), "shop", "s", "trial", &err), 0);
  commit();
  complete_tasks();
  assert_string_equal(volume_home(volume_of_member(CACHE, "trial", "pg", 1)), "n2");
  assert_int_equal(volume("a")->n_copies + volume("pg@2")->n_copies, 2);
}

/* ---- rollbacks ---- */

static void a_rollback_waits_for_a_restarted_agent_and_switches_all_volumes(void **state) {
  (void)state;
  take_snapshot("b", NULL);
  roll_back_until_stopped();
  report("n2", NULL);
  EXPECT_ROLLBACK(STOPPING);

  complete_tasks();
  commit_rollback();
  EXPECT_ROLLBACK(DONE);
  assert_int_equal(volume_current(volume("a"))->number, 3);
  assert_int_equal(volume_current(volume("b"))->number, 3);
  assert_string_equal(volume_copy(volume("b"), 1)->snapshot->id, "undo");
  assert_int_equal(volume_rollback_check(CACHE, "shop", "s", &err), 0);
  assert_int_equal(volume_rollback_check(CACHE, "shop", "undo", &err), 0);
}

static void a_failure_on_one_node_leaves_all_volumes_unchanged(void **state) {
  (void)state;
  take_snapshot("b", NULL);
  roll_back_until_stopped();
  report("n2", "disk full");
  reconcile();
  EXPECT_ROLLBACK(FAILED);

  complete_tasks();
  assert_int_equal(volume_current(volume("a"))->number, 1);
  assert_int_equal(volume("a")->n_copies + volume("b")->n_copies, 4);
}

static void a_committed_write_back_cannot_be_aborted(void **state) {
  (void)state;
  put_user("web", 1, "mounts = [{ source = '/srv', target = '/srv', read_only = false }]");
  put_volume(":srv", "", "n2", MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH);
  take_snapshot(":srv", NULL);
  roll_back_until_stopped();
  commit_rollback();

  volume_rollback_abort(begin(), "shop", "r", "canceled");
  commit();
  report("n2", "disk full");
  reconcile();
  EXPECT_ROLLBACK(WRITING_BACK);
  assert_true(volume_stops_users(volume("a")));

  complete_tasks();
  EXPECT_ROLLBACK(DONE);
  EXPECT_SNAPSHOT("undo", COMPLETE);
}

/* Reverts a host-path volume to an old copy. Returns the copy that holds the overwritten data. */
static const Model__VolumeCopy *revert_host_path(bool old_copy_expires) {
  put_user("web", 1, "mounts = [{ source = '/srv', target = '/srv', read_only = false }]");
  put_volume(":srv", "", "n2", MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH);

  Model__VolumeRecord *record = volume_edit_record(begin(), volume(":srv"));
  Model__VolumeCopy *old = volume_add_copy(&edit, record, "n2", NULL, ROLE(NEW), "the replaced content");
  uint32_t number = old->number;
  PB_SET(old, content_only, true);
  volume_set_role(&edit, record, number, ROLE(OLD), old_copy_expires);
  commit();
  complete_tasks();

  assert_int_equal(volume_begin_revert(begin(), volume(":srv"), "r", number, &err), 0);
  commit();
  uint32_t saved = volume(":srv")->operation->saved;
  for (int round = 0; volume(":srv")->operation; round++) {
    assert_true(round < 10);
    complete_tasks();
  }

  assert_int_not_equal(volume_copy(volume(":srv"), number)->expires_ms, 0);

  const Model__VolumeCopy *replaced = volume_copy(volume(":srv"), saved);
  assert_int_equal(replaced->role, ROLE(OLD));
  return replaced;
}

static void the_content_that_a_write_back_replaces_expires(void **state) {
  (void)state;
  assert_int_not_equal(revert_host_path(true)->expires_ms, 0);
}

static void the_content_that_a_diverged_copy_replaces_does_not_expire(void **state) {
  (void)state;
  assert_int_equal(revert_host_path(false)->expires_ms, 0);
}

static void replicas_start_empty_but_never_all_members(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@2", "db");
  put_service(w, "shop", "db", 1, 1);
  expect_refusal("member 2");

  put_service(w, "shop", "db", 1, 2);
  roll_back_until_stopped();
  assert_int_equal(volume("pg@1")->operation->fill, MODEL__VOLUME_FILL__FILL_EMPTY);
  commit_rollback();
  assert_string_equal(volume_copy(volume("pg@1"), 1)->snapshot->database, "db");
}

static void a_new_member_or_a_moved_volume_prevents_a_rollback(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@1", NULL);
  expect_refusal("shop/pg@2 is not in the snapshot");

  delete_record(API_VOLUMES, "shop/pg@2");
  api_set_text(&volume_edit_record(begin(), volume("a"))->copies[0]->node, "n2");
  commit();
  expect_refusal("orcactl volume move shop/a n1");
}

static void a_replica_without_space_fails_the_rollback_before_anything_stops(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@1", "db");
  assert_int_equal(volume_rollback_begin(begin(), "shop", "s", "r", &err), 0);
  commit();
  report("n1", "");
  EXPECT_ROLLBACK(FILLING);

  AUTO_PB Node__VolumeTasks *tasks = volume_tasks_of_node(CACHE, "n2");
  assert_true(tasks->n_tasks == 1 && tasks->tasks[0]->database);
  assert_int_equal(tasks->tasks[0]->definition->size, 5000); /* the whole snapshot, since the database's size is unknown */
  assert_string_equal(tasks->tasks[0]->from, volume_current(volume("pg@2"))->name);

  report("n2", "not enough disk space");
  reconcile();
  EXPECT_ROLLBACK(FAILED);
  assert_int_equal(volume_current(volume("pg@2"))->number, 1);
}

static void a_replica_needs_space_for_the_database_in_the_snapshot(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@1", "db");
  Model__SnapshotPart *measured = volume_copy(volume_edit_record(begin(), volume("pg@1")), 2)->snapshot;
  PB_SET(measured, database_bytes, 700);
  commit();

  roll_back_until_stopped();
  assert_int_equal(volume("pg@2")->operation->bytes, 700);
}

static void roll_back_three_members(uint32_t primary) {
  put_members();
  put_service(w, "shop", "db", 1, 3);
  put_volume("pg", "3", "n1", MODEL__VOLUME_STORAGE__STORAGE_DOCKER);
  take_snapshot("pg@1", "db");

  const char *node = primary == 2 ? "n2" : "n1";
  put_instance(w, "shop", "db", 1, 1, node, MODEL__DESIRED__DESIRED_RUN);
  put_status(w, "shop", "db", 1, node, MODEL__PHASE__PHASE_RUNNING, true);
  Model__Instance *instance = PB_BORROW(api_record_at(CACHE, API_INSTANCES, primary_key(), NULL));
  Model__InstanceStatus status = *api_cache_instance_status(CACHE, instance);
  char key[KEY_MAX], *role = TEXT("db");
  PB_SET(instance, member, primary);
  status.address = TEXT("192.0.2.1");
  status.roles = &role;
  status.n_roles = 1;
  key_numbered(key, KEY_INSTANCE_STATUS, "shop", "db", 1);
  put(w, key, &status.base);

  roll_back_until_stopped();
  commit_rollback();
}

/* n2 has member 2. */
static void lose_node_after_rollback(uint32_t primary) {
  roll_back_three_members(primary);
  delete_record(API_NODE_STATUS, "n2");
}

static void replace_member_2(void) {
  Model__VolumeRecord *record = volume_edit_record(begin(), volume("pg@2"));
  Model__VolumeCopy *current = PB_BORROW(volume_current(record));
  api_set_text(&current->node, "n1");
  commit();
  report("n1", "");
}

static void expect_undo_refusal(const char *text) {
  assert_int_equal(volume_rollback_check(CACHE, "shop", "undo", &err), -1);
  if (!strstr(err.msg, text))
    fail_msg("%s", err.msg);
}

static void an_undo_survives_the_loss_of_one_replica(void **state) {
  (void)state;
  lose_node_after_rollback(1);
  expect_undo_refusal("orcactl member replace shop/db 2");

  replace_member_2();
  assert_int_equal(volume_rollback_check(CACHE, "shop", "undo", &err), 0);

  delete_record(API_NODES, "n2");
  reconcile();
  EXPECT_SNAPSHOT("undo", COMPLETE);
  assert_int_equal(volume_rollback_begin(begin(), "shop", "undo", "again", &err), 0);
  commit();
  assert_int_equal(volume("pg@2")->operation->fill, MODEL__VOLUME_FILL__FILL_EMPTY);
  assert_int_equal(volume("pg@3")->operation->fill, MODEL__VOLUME_FILL__FILL_SNAPSHOT);

  volume_drop_copy(volume_edit_record(begin(), volume("pg@3")), 1);
  commit();
  EXPECT_SNAPSHOT("undo", MISSING);
}

static void an_undo_needs_the_primary_and_all_other_volumes(void **state) {
  (void)state;
  lose_node_after_rollback(2);
  replace_member_2();
  expect_undo_refusal("orcactl db restore");

  volume_drop_copy(volume_edit_record(begin(), volume("a")), 1);
  commit();
  EXPECT_SNAPSHOT("undo", MISSING);
}

/* ---- a member is lost after the switch ---- */

static bool may_create_database(void) {
  Model__Instance first = MODEL__INSTANCE__INIT;
  PB_SET(&first, member, 1);
  AUTO_PB Model__Revision *revision = archived_database_revision(CACHE, &first, api_cache_revision(CACHE, "shop", "db", 1));
  return !revision || !pairs_find(revision->spec->env, revision->spec->n_env, "POSTGRES_ROLLED_BACK");
}

static void reset_member(uint32_t member, const char *id) {
  struct member_reset reset;
  if (volume_begin_member_reset(begin(), api_spec(CACHE, "shop", "db", 1), member, id, "", &reset, &err) < 0)
    fail_msg("%s", err.msg);
  commit();

  for (int phase = 0; phase < 3; phase++)
    complete_tasks();
  assert_non_null(volume_operation_result(CACHE, "shop", id));
}

static void no_database_is_created_until_every_member_is_replaced(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@1", "db");
  roll_back_until_stopped();
  assert_true(may_create_database());
  commit_rollback();

  now += INT64_C(365) * 86400000;
  complete_tasks();
  reset_member(1, "first");
  assert_false(may_create_database());

  reset_member(2, "second");
  assert_true(may_create_database());
}

/* Loses the node of member 2 while the rollback `id` runs. */
static void expect_recovery(const char *id, bool is_replaceable) {
  AUTO_PB Model__Operation *operation = operation_new(CACHE, OPERATION_DATA_ROLLBACK, "admin", now);
  api_set_text(&operation->id, id);
  operation_put(CACHE, operation, begin()->txn);
  commit();
  assert_null(rollback_members_advice(CACHE, "shop", id));

  delete_record(API_NODE_STATUS, "n2");
  AUTO_FREE char *advice = rollback_members_advice(CACHE, "shop", id);
  assert_non_null(strstr(PB_STR(advice), "node n2 is unreachable"));
  assert_non_null(strstr(PB_STR(advice), is_replaceable ? "member replace shop/db 2 --force" : "db restore shop/db --to TIME"));
  assert_int_equal(rollback_members_check_discard(CACHE, api_cache_service(CACHE, "shop", "db", NULL), 2, &err) == 0, is_replaceable);
}

static void undo_rollback(void) {
  complete_tasks();
  assert_int_equal(volume_rollback_begin(begin(), "shop", "undo", "again", &err), 0);
  commit();
  complete_tasks();

  volume_rollback_stop(begin(), "shop", "again");
  commit();
  complete_tasks();
  complete_tasks();

  volume_rollback_commit(begin(), "shop", "again", &(struct volume_snapshot_request){.id = "redo", .origin = "test"});
  commit();
}

static void the_member_with_the_only_copy_cannot_be_replaced(void **state) {
  (void)state;
  put_members();
  take_snapshot("pg@2", "db");
  roll_back_until_stopped();
  commit_rollback();
  expect_recovery("r", false);
}

static void a_replica_can_be_replaced_in_a_rollback_and_its_undo(void **state) {
  (void)state;
  roll_back_three_members(1);
  expect_recovery("r", true);

  undo_rollback();
  expect_recovery("again", true);
}

static void the_former_primary_cannot_be_replaced_in_an_undo(void **state) {
  (void)state;
  roll_back_three_members(2);
  undo_rollback();
  expect_recovery("again", false);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, world_teardown)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_snapshot_holds_its_volumes_and_a_failed_one_leaves_nothing),
      TEST(a_snapshot_is_unusable_without_one_of_its_volumes),
      TEST(a_restored_cluster_never_activates_a_snapshot),
      TEST(a_snapshot_reads_a_host_path_that_the_deploy_unmounts),
      TEST(the_primarys_copy_is_handed_over_to_member_1),
      TEST(a_rollback_waits_for_a_restarted_agent_and_switches_all_volumes),
      TEST(a_failure_on_one_node_leaves_all_volumes_unchanged),
      TEST(a_committed_write_back_cannot_be_aborted),
      TEST(the_content_that_a_write_back_replaces_expires),
      TEST(the_content_that_a_diverged_copy_replaces_does_not_expire),
      TEST(a_replica_without_space_fails_the_rollback_before_anything_stops),
      TEST(an_undo_survives_the_loss_of_one_replica),
      TEST(an_undo_needs_the_primary_and_all_other_volumes),
      TEST(a_replica_needs_space_for_the_database_in_the_snapshot),
      TEST(no_database_is_created_until_every_member_is_replaced),
      TEST(the_member_with_the_only_copy_cannot_be_replaced),
      TEST(a_replica_can_be_replaced_in_a_rollback_and_its_undo),
      TEST(the_former_primary_cannot_be_replaced_in_an_undo),
      TEST(replicas_start_empty_but_never_all_members),
      TEST(a_new_member_or_a_moved_volume_prevents_a_rollback),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
