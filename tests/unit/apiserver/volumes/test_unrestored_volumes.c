/* Volumes and host paths that a cluster recovery has yet to restore. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/backups/pending_restores.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/volume_join.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/state/volumes/volume_restore.h"

#define STORAGE(name) MODEL__VOLUME_STORAGE__STORAGE_##name
#define BOX "mounts = ['/srv/box:/box']\nbackup = { host_paths = ['/srv/box'] }\n"

static const struct kind {
  const char *name, *toml;
  Model__VolumeStorage storage;
} plain = {"files", "volumes = ['data:/data', 'files:/files']", STORAGE(DOCKER)},
  driver = {"files",
            "volumes = ['data:/data', { source = 'files', target = '/files', options = { type = 'none', o = 'bind', device = '/srv/files' } }]",
            STORAGE(DRIVER)},
  path = {":srv:box", BOX "volumes = ['data:/data']", STORAGE(HOST_PATH)}, only_path = {":srv:box", BOX, STORAGE(HOST_PATH)};

static struct world *w;
static struct volume_edit edit;
static struct err err;

static struct volume_edit *begin(void) {
  edit = volume_edit_begin(&w->api.writer, storec_txn_new(), "admin");
  return &edit;
}

static void end(void) {
  struct storec_txn *txn = edit.txn;
  volume_edit_end(&edit);
  commit(w, txn);
}

static const Model__VolumeRecord *volume(const char *name) {
  return volume_get(&w->api.cache, "shop", name, "", NULL);
}

static void put_backup_of(const char *name, const char *slot) {
  Model__Backup *backup = new_backup(2, T0, "bbbbbbbb");
  api_set_text(&backup->volumes[0], name);
  api_set_text(&backup->slot, slot);
  put_backup(w, backup);
}

/* n1 has lost `data` and the other volume, which are in different backups. */
static void start_recovery(const struct kind *other, const char *backup_slot) {
  w = backup_world();
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  AUTO_FREE char *toml = xasprintf("[[service]]\nname = 'db'\nimage = 'x'\n%s\n", other->toml);
  assert_int_equal(spec_parse_services("service.toml", toml, strlen(toml), "shop", &set, &faults), 0);
  put_spec(w, 1, set.services[0]);
  spec_set_free(&set);
  spec_faults_free(&faults);

  put_node(w, "n1", true, NULL);
  put_instance(w, "shop", "db", 1, 1, "n1", MODEL__DESIRED__DESIRED_RUN);
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  put_backup_of(other->name, backup_slot);
  put_volume(w, other->name, "", "n1");

  Model__VolumeRecord *record = volume_edit_record(begin(), volume(other->name));
  PB_SET(record, storage, other->storage);
  volume_set_state(record, MODEL__VOLUME_STATE__VOLUME_LOST, "missing");
  end();

  struct recovery_plan plan;
  put_storage(w, T0);
  recovery_plan(&w->api.cache, &plan);
  recovery_release(begin(), &plan);
  recovery_plan_fini(&plan);
  end();
}

static bool waits(void) {
  const Model__Instance *instance = api_cache_instance(&w->api.cache, "shop", "db", 1);
  const Model__ServiceSpec *spec = instance_spec(&w->api.cache, instance);
  AUTO_PB Node__Assignment *assignment = pb_new(&node__assignment__descriptor);
  volume_bindings(&w->api.cache, instance, spec, assignment);
  host_path_bindings(&w->api.cache, instance, spec, assignment);

  for (size_t i = 0; i < assignment->n_volumes; i++)
    if (assignment->volumes[i]->wait)
      return true;
  return false;
}

static void finish_operation(void) {
  end();
  for (struct volume_group group; volume_group_find(&w->api.cache, "shop", "op", &group); end()) {
    assert_true(waits());
    volume_operation_advance(begin(), &group);
  }
}

static void restore_with(const char *name, struct volume_restore request) {
  request.id = "op";
  request.backup = "shop.db.1";
  request.project = "shop";
  request.names = &name;
  request.count = 1;
  request.node = "";
  request.stop = true;
  request.awaits_restore = volume_awaits_restore;

  assert_int_equal(volume_begin_restore(begin(), &request, &err), 0);
  finish_operation();
}

static void restore(const char *name) {
  restore_with(name, (struct volume_restore){.loader = ""});
}

static void hold(const struct kind *kind) {
  start_recovery(kind, NULL);
  restore("data");
  assert_true(waits());
}

static void a_linked_volume_waits_for_its_restore_or_a_reset(void **state) {
  (void)state;
  for (const struct kind **kind = (const struct kind *[]){&plain, &driver, &path, &only_path, NULL}; *kind; kind++) {
    hold(*kind);
    restore((*kind)->name);
    assert_false(waits());
    world_free(w);

    hold(*kind);
    assert_int_equal(volume_begin_reset(begin(), volume((*kind)->name), "op", "", &err), 0);
    finish_operation();
    assert_false(waits());
    world_free(w);
  }
}

static void a_bound_volume_that_its_node_reports_again_is_still_held(void **state) {
  (void)state;
  start_recovery(&driver, NULL);
  volume_set_state(volume_edit_record(begin(), volume("files")), MODEL__VOLUME_STATE__VOLUME_READY, NULL);
  end();

  restore("data");
  assert_true(waits());
  world_free(w);
}

static void a_backup_from_before_a_rename_holds_its_volume(void **state) {
  (void)state;
  start_recovery(&plain, "1");
  restore("data");
  assert_true(waits());
  world_free(w);
}

static void the_hold_outlives_the_restore_request(void **state) {
  (void)state;
  start_recovery(&plain, NULL);
  put_backup_of("files", NULL);
  restore("data");
  assert_true(waits());
  world_free(w);
}

static void a_volume_loaded_from_a_dump_is_not_held(void **state) {
  (void)state;
  start_recovery(&plain, NULL);
  restore_with("files", (struct volume_restore){.loader = "db", .emptied = "data"});
  assert_false(waits());
  world_free(w);

  start_recovery(&plain, NULL);
  restore_with("files", (struct volume_restore){.loader = "db", .skipped = "data"});
  assert_false(waits());
  world_free(w);
}

static void a_placeholder_is_not_backed_up(void **state) {
  (void)state;
  hold(&plain);
  assert_int_equal(volume_hold_for_backup(begin(), volume("files"), "op", "shop.db.3", "n1", &err), -1);
  assert_non_null(strstr(err.msg, "has not been restored"));
  end();
  world_free(w);
}

static void a_moved_placeholder_is_still_a_placeholder(void **state) {
  (void)state;
  hold(&plain);
  Model__VolumeOperation move = MODEL__VOLUME_OPERATION__INIT;
  move.id = TEXT("op");
  move.node = TEXT("n2");
  PB_SET(&move, work, MODEL__VOLUME_WORK__VOLUME_WORK_MOVE);
  volume_join_filled(&edit, volume_edit_record(begin(), volume("files")), &move, MODEL__VOLUME_FILL__FILL_TRANSFER, "moved from n1");
  finish_operation();

  assert_string_equal(volume_home(volume("files")), "n2");
  assert_true(volume_is_placeholder(volume("files")));
  world_free(w);
}

static void a_waiting_job_does_not_block_the_restore_of_its_host_path(void **state) {
  (void)state;
  start_recovery(&only_path, NULL);
  Model__Instance job = *api_cache_instance(&w->api.cache, "shop", "db", 1);
  PB_SET(&job, job, true);
  put(w, KEY_INSTANCES "shop/db/0000000001", &job.base);
  put_status(w, "shop", "db", 1, "n1", MODEL__PHASE__PHASE_WAITING, false);

  restore(only_path.name);
  assert_false(waits());
  world_free(w);
}

static const Model__Operation *recovery(void) {
  return operation_newest(&w->api.cache, OPERATION_RESTORE_CLUSTER);
}

static void cancel_recovery(void) {
  AUTO_PB Model__Operation *canceled = api_copy_or_new(recovery(), &model__operation__descriptor);
  operation_end(canceled, OPERATION(CANCELLED), NULL, T0);
  operation_put(&w->api.cache, canceled, begin()->txn);
  end();
}

static void the_hold_outlives_a_canceled_recovery_and_its_request(void **state) {
  (void)state;
  for (const struct kind **kind = (const struct kind *[]){&only_path, &path, &plain, &driver, NULL}; *kind; kind++) {
    start_recovery(*kind, NULL);
    cancel_recovery();
    put_backup_of((*kind)->name, NULL); /* a manual restore replaces the recovery's request */
    assert_true(waits());

    restore("data");
    assert_true(waits());
    assert_true(recovery_holds_volumes(&w->api.cache, recovery()) || volume_is_placeholder(volume((*kind)->name)));

    restore((*kind)->name);
    assert_false(waits());
    assert_false(recovery_holds_volumes(&w->api.cache, recovery()));
    world_free(w);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_linked_volume_waits_for_its_restore_or_a_reset),
      cmocka_unit_test(a_bound_volume_that_its_node_reports_again_is_still_held),
      cmocka_unit_test(a_backup_from_before_a_rename_holds_its_volume),
      cmocka_unit_test(the_hold_outlives_the_restore_request),
      cmocka_unit_test(a_volume_loaded_from_a_dump_is_not_held),
      cmocka_unit_test(a_placeholder_is_not_backed_up),
      cmocka_unit_test(a_moved_placeholder_is_still_a_placeholder),
      cmocka_unit_test(a_waiting_job_does_not_block_the_restore_of_its_host_path),
      cmocka_unit_test(the_hold_outlives_a_canceled_recovery_and_its_request),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
