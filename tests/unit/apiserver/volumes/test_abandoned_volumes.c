/* Tests a race: an instance is removed while its node is still creating its volume, and the node reports the volume after a cleanup has run.
 * The cleanup must mark the volume's data for deletion, so that the volume does not reappear. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "orca-apiserver/controllers/operations/database_phases.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/sandboxes/sandbox.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/volumes/volume_restore.h"
#include "tests/unit/apiserver/access.h"

#define SANDBOX SANDBOX_PREFIX "1"

static int setup(void **state) {
  struct world *w = backup_world();
  Model__Leader leader = MODEL__LEADER__INIT;
  leader.node = w->config.name;

  put(w, KEY_SCHEDULER_LEADER, &leader.base);
  put_node(w, "n1", true, NULL);
  put_token(w, "admin", "secret", "admin", NULL, 0);
  *state = w;
  return 0;
}

static const Model__VolumeRecord *new_volume(const struct world *w, const char *project) {
  return volume_get(&w->api.cache, project, "new", "n1", NULL);
}

static void put_abandoned_slot(struct world *w, const char *project, const char *slot) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "apiserver");
  Model__VolumeRecord *record = volume_edit_open(&edit, project, "new", slot);

  volume_create(&edit, record, MODEL__VOLUME_STORAGE__STORAGE_DOCKER, MODEL__VOLUME_STATE__VOLUME_FILLING);
  volume_add_first_copy(&edit, record, "n1");
  volume_abandon(&edit, record);
  volume_edit_end(&edit);
  commit(w, txn);
}

static void put_abandoned(struct world *w, const char *project) {
  put_abandoned_slot(w, project, "n1");
  assert_non_null(volume_abandoned_copy(new_volume(w, project)));
}

static void expect_removal_status(struct world *w, const char *path, int status) {
  struct api_request *r = ask(w, "DELETE", path, "secret", NULL, NULL, NULL);
  assert_int_equal(r->status, status);
  api_request_unref(r);
}

static void report_late(struct world *w, const char *project) {
  struct api_smap seen = {0};
  struct storec_txn *txn = storec_txn_new();
  put_node(w, "n1", true, new_volume(w, project)->copies[0]->name);

  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "apiserver");
  volumes_reconcile(&edit, &seen);
  volume_edit_end(&edit);
  commit(w, txn);
  api_smap_clear(&seen, free);
}

static void expect_discarded_after_late_report(struct world *w, const char *project) {
  report_late(w, project);

  const Model__VolumeRecord *record = new_volume(w, project);
  assert_false(volume_exists(record));
  assert_int_equal(record->n_copies, 1);
  assert_int_equal(record->copies[0]->role, MODEL__COPY_ROLE__COPY_DISCARDED);
}

static void run_cleanup(struct world *w, const struct controller_ops *controller, const char *project) {
  controller_run_within(start_controller(w, controller), 0);
  for (unsigned waited = 0; waited < 500 && volume_abandoned_copy(new_volume(w, project)); waited++)
    run_for(w, 10);
}

/* Runs the volume cleanup of a database restore once. Returns true if it found nothing to delete. */
static bool remove_for_operation(struct world *w, bool owns_volume) {
  AUTO_PB Model__Operation *operation = operation_new(&w->api.cache, OPERATION_DB_RESTORE, "admin", T0);
  database_work_init(operation, "shop/db", "shop/restored");
  operation_set_phase(operation, DB_PHASE_START, T0);
  operation->database->new_volume = xstrdup("new");
  PB_SET(operation->database, owns_volume, owns_volume);

  struct storec_txn *txn = storec_txn_new();
  bool is_removed = new_volume_remove(
      &(struct operation_round){.cache = &w->api.cache, .writer = &w->api.writer, .now_ms = T0, .operation = operation, .txn = txn});
  commit(w, txn);
  return is_removed;
}

static void the_volume_reappears_without_a_cleanup(void **state) {
  put_abandoned(*state, "shop");
  report_late(*state, "shop");
  assert_true(volume_exists(new_volume(*state, "shop")));
}

static void removing_all_slots_discards_the_volume(void **state) {
  struct world *w = *state;
  put_volume(w, "new", "n2", "n2");
  put_abandoned(w, "shop");

  expect_removal_status(w, "/api/v1/volumes/new?project=shop", 200);
  expect_discarded_after_late_report(w, "shop");
}

static void removal_needs_no_live_slot(void **state) {
  struct world *w = *state;
  put_abandoned(w, "shop");

  expect_removal_status(w, "/api/v1/volumes/new?project=shop", 200);
  expect_discarded_after_late_report(w, "shop");
  expect_removal_status(w, "/api/v1/volumes/new?project=shop", 404);
}

static void an_abandoned_slot_can_be_removed_alone(void **state) {
  struct world *w = *state;
  put_volume(w, "new", "n2", "n2");
  put_abandoned(w, "shop");

  expect_removal_status(w, "/api/v1/volumes/new@n1?project=shop", 200);
  assert_true(volume_exists(volume_get(&w->api.cache, "shop", "new", "n2", NULL)));
  expect_discarded_after_late_report(w, "shop");
}

static void a_volume_without_slots_can_be_removed(void **state) {
  struct world *w = *state;
  put_abandoned_slot(w, "shop", "");

  expect_removal_status(w, "/api/v1/volumes/new?project=shop&copy=1", 404);
  assert_non_null(volume_abandoned_copy(volume_get(&w->api.cache, "shop", "new", "", NULL)));

  expect_removal_status(w, "/api/v1/volumes/new?project=shop", 200);
  assert_null(volume_abandoned_copy(volume_get(&w->api.cache, "shop", "new", "", NULL)));
}

static void removal_does_not_cancel_a_restore_into_a_new_volume(void **state) {
  struct world *w = *state;
  const char *name = "new";
  const struct volume_restore request = {
      .id = "restore-1", .backup = "shop.db.1", .project = "shop", .names = &name, .count = 1, .node = "n1", .loader = ""};

  struct err err;
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "apiserver");
  assert_int_equal(volume_begin_restore(&edit, &request, &err), 0);
  volume_edit_end(&edit);
  commit(w, txn);

  expect_removal_status(w, "/api/v1/volumes/new?project=shop", 409);
  assert_non_null(volume_get(&w->api.cache, "shop", "new", "", NULL)->operation);
}

static void a_database_operation_discards_only_its_own_volume(void **state) {
  struct world *w = *state;
  put_abandoned(w, "shop");

  assert_true(remove_for_operation(w, false));
  assert_non_null(volume_abandoned_copy(new_volume(w, "shop")));

  assert_false(remove_for_operation(w, true));
  expect_discarded_after_late_report(w, "shop");
  assert_true(remove_for_operation(w, true));
}

static void a_removed_preview_discards_its_volume(void **state) {
  struct world *w = *state;
  Model__Preview preview = MODEL__PREVIEW__INIT;
  preview.name = TEXT("try");
  preview.from = TEXT("shop");
  PB_SET(&preview, state, MODEL__PREVIEW_STATE__PREVIEW_REMOVING);
  put(w, KEY_PREVIEWS "try", &preview.base);
  put_abandoned(w, "try");

  run_cleanup(w, &previews_controller, "try");
  expect_discarded_after_late_report(w, "try");
}

static void a_removed_sandbox_discards_its_volume(void **state) {
  struct world *w = *state;
  Model__Sandbox sandbox = MODEL__SANDBOX__INIT;
  Model__Project project = MODEL__PROJECT__INIT;
  sandbox.origin = TEXT("shop");
  PB_SET(&sandbox, phase, MODEL__SANDBOX_PHASE__SANDBOX_REMOVING);
  project.name = TEXT(SANDBOX);
  project.sandbox = &sandbox;
  put(w, KEY_PROJECTS SANDBOX, &project.base);
  put_abandoned(w, SANDBOX);

  run_cleanup(w, &sandboxes_controller, SANDBOX);
  expect_discarded_after_late_report(w, SANDBOX);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(the_volume_reappears_without_a_cleanup, setup, world_teardown),
      cmocka_unit_test_setup_teardown(removing_all_slots_discards_the_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(removal_needs_no_live_slot, setup, world_teardown),
      cmocka_unit_test_setup_teardown(an_abandoned_slot_can_be_removed_alone, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_volume_without_slots_can_be_removed, setup, world_teardown),
      cmocka_unit_test_setup_teardown(removal_does_not_cancel_a_restore_into_a_new_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_database_operation_discards_only_its_own_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_removed_preview_discards_its_volume, setup, world_teardown),
      cmocka_unit_test_setup_teardown(a_removed_sandbox_discards_its_volume, setup, world_teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
