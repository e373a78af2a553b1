/* Records of volumes: the upgrade, what reports can and can't change, and the phases of operations. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/feature_level.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/controllers/volumes/volume_reconcile.h"
#include "orca-apiserver/deploy/runtime/init_jobs.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/state/volumes/volume_restore.h"
#include "tests/unit/apiserver/world.h"

#define STATE(name) MODEL__VOLUME_STATE__VOLUME_##name
#define PHASE(name) MODEL__VOLUME_PHASE__VOLUME_PHASE_##name
#define DAY_MS INT64_C(86400000)
#define STORE_OPS_MAX 10000

static int64_t now;
static struct api_smap seen;

/* ---- the cluster ---- */

static void put_node(struct world *w, const char *name, const char *project, const char *old_volume) {
  char key[KEY_MAX], *projects[] = {TEXT(project)}, *old[] = {TEXT(old_volume)};
  Model__Node node = MODEL__NODE__INIT;
  node.name = TEXT(name);
  node.projects = projects;
  node.n_projects = project != NULL;
  node.old_volumes = old;
  node.n_old_volumes = old_volume != NULL;
  PB_SET(&node, index, (uint32_t)(name[1] - '0'));
  key_named(key, KEY_NODES, name);
  put(w, key, &node.base);
}

static void put_node_status(struct world *w, const char *name, Model__NodeStatus *status) {
  char key[KEY_MAX];
  status->name = TEXT(name);
  PB_SET(status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(status, docker_ok, 1);
  key_named(key, KEY_NODE_STATUS, name);
  put(w, key, &status->base);
}

static void report_as_earlier_release(struct world *w, const char *node) {
  char *volumes[] = {TEXT("shop/data")};
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.volumes = volumes;
  status.n_volumes = 1;
  put_node_status(w, node, &status);
}

/* copies: names of copies of shop/data in their order, ending with NULL; a "*" before one: in use. All tasks of the node get this result. */
static void report(struct world *w, const char *node, bool listed, const char *const *copies, const char *result) {
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
  Model__FoundCopy found[4], *found_list[4];
  Model__VolumeTaskResult results[4], *result_list[4];
  Node__VolumeTasks *tasks = volume_tasks_of_node(&w->api.cache, node);
  for (size_t i = 0; copies[i]; i++) {
    model__found_copy__init(found_list[storage.n_copies++] = &found[i]);
    found[i].name = TEXT(copies[i] + (*copies[i] == '*'));
    found[i].volume = TEXT("shop/data");
    PB_SET(&found[i], in_use, *copies[i] == '*');
  }
  for (size_t i = 0; result && i < tasks->n_tasks; i++) {
    model__volume_task_result__init(result_list[storage.n_results++] = &results[i]);
    results[i].id = tasks->tasks[i]->id;
    results[i].error = TEXT(result);
  }
  storage.copies = found_list;
  storage.results = result_list;
  PB_SET(&storage, listed, listed);
  status.storage = &storage;
  put_node_status(w, node, &status);
  pb_free(tasks);
}
#define COPIES(...) ((const char *const[]){__VA_ARGS__, NULL})
#define NO_COPIES ((const char *const[]){NULL})

static void put_database(struct world *w, const char *device) {
  Model__Pair option = MODEL__PAIR__INIT, *options[] = {&option};
  Model__Volume data = MODEL__VOLUME__INIT, *volumes[] = {&data};
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  option.key = TEXT("device");
  option.value = TEXT(device);
  data.source = TEXT("data");
  data.options = options;
  data.n_options = device != NULL;
  spec.project = TEXT("shop");
  spec.name = TEXT("db");
  spec.volumes = volumes;
  spec.n_volumes = 1;
  put_spec(w, 1, &spec);
  put_service(w, "shop", "db", 1, 1);
}

/* ---- the controller ---- */

static struct volume_edit begin(struct world *w) {
  struct volume_edit edit = volume_edit_begin(&w->api.writer, storec_txn_new(), "admin");
  edit.now_ms = ++now;
  return edit;
}

static bool commit(struct world *w, struct volume_edit *edit) {
  volume_edit_end(edit);
  bool any = storec_txn_ops(edit->txn);
  api_commit(&w->api, edit->txn, api_ignore_commit, NULL);
  return any;
}

static void reconcile(struct world *w) {
  for (int round = 0;; round++) {
    struct volume_edit edit = begin(w);
    assert_true(round < 10);
    volumes_reconcile(&edit, &seen);
    if (!commit(w, &edit))
      return;
  }
}

static const Model__VolumeRecord *data(struct world *w) {
  return volume_get(&w->api.cache, "shop", "data", "", NULL);
}

static const char *new_copy(struct world *w) {
  static char name[VOLUME_COPY_MAX];
  snprintf(name, sizeof name, "%s", volume_copy(data(w), data(w)->operation->copy)->name);
  return name;
}

/* shop/data is ready on n2, and its service is stopped. */
static void put_ready(struct world *w, const char *device) {
  now = T0;
  api_smap_clear(&seen, free);
  put_node(w, "n1", NULL, NULL);
  put_node(w, "n2", NULL, NULL);
  put_database(w, device);
  report_as_earlier_release(w, "n2");
  reconcile(w);
  report(w, "n1", true, NO_COPIES, NULL);
  report(w, "n2", true, COPIES("shop.data"), NULL);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_string_equal(volume_home(data(w)), "n2");
}

static void begin_restore(struct world *w) {
  struct volume_edit edit = begin(w);
  struct err err;
  const struct volume_restore request = {
      .id = "restore-1", .backup = "shop.db.1", .project = "shop", .names = COPIES("data"), .count = 1, .node = "", .loader = "", .stop = true};
  assert_int_equal(volume_begin_restore(&edit, &request, &err), 0);
  commit(w, &edit);
}

static void end_fill(struct world *w) {
  struct volume_edit edit = begin(w);
  struct volume_group group;
  assert_true(volume_group_find(&w->api.cache, "shop", "restore-1", &group));
  volume_operation_advance(&edit, &group);
  commit(w, &edit);
}

/* ---- the upgrade ---- */

static void of_two_copies_the_one_in_use_counts(void **state) {
  struct world *w = *state;
  put_database(w, NULL);
  for (const char *const *node = COPIES("n1", "n2"); *node; node++) {
    put_node(w, *node, NULL, NULL);
    report_as_earlier_release(w, *node);
  }
  put_instance(w, "shop", "db", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_string_equal(volume_home(data(w)), "n2");
  assert_string_equal(volume_current(data(w))->name, "shop.data");
  assert_int_equal(data(w)->n_copies, 2);
  assert_false(data(w)->copies[0]->expires_ms);
}

static void of_two_idle_copies_none_counts_unless_one_was_moved_away(void **state) {
  for (int moved = 0; moved < 2; moved++) {
    struct world *w = world_new();
    put_database(w, NULL);
    put_node(w, "n1", NULL, moved ? "shop/data" : NULL);
    put_node(w, "n2", NULL, NULL);
    report_as_earlier_release(w, "n1");
    report_as_earlier_release(w, "n2");
    reconcile(w);
    assert_int_equal(data(w)->state, moved ? STATE(READY) : STATE(LOST));
    assert_string_equal(volume_home(data(w)), moved ? "n2" : "");
    world_free(w);
  }
  (void)state;
}

/* ---- reports ---- */

static void a_copy_that_is_reported_after_its_instance_has_left_is_not_lost(void **state) {
  struct world *w = *state;
  now = T0;
  put_node(w, "n2", NULL, NULL);
  report(w, "n2", true, NO_COPIES, NULL);
  put_database(w, NULL);
  put_instance(w, "shop", "db", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(FILLING));

  put_instance(w, "shop", "db", 1, 1, "", MODEL__DESIRED__DESIRED_RUN);
  reconcile(w);
  assert_false(volume_exists(data(w)));

  report(w, "n2", true, COPIES("shop.data"), NULL);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_string_equal(volume_home(data(w)), "n2");
}

#define ANONYMOUS "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static void report_image_volume(struct world *w, const char *node, int64_t instance_created_ms, int64_t retired_ms) {
  Model__ImageVolume image = MODEL__IMAGE_VOLUME__INIT;
  Model__FoundCopy found = MODEL__FOUND_COPY__INIT, *copies[] = {&found};
  image.name = found.name = TEXT(ANONYMOUS);
  image.project = TEXT("shop");
  image.service = TEXT("db");
  image.path = TEXT("/data");
  PB_SET(&image, retired_ms, retired_ms);
  if (instance_created_ms)
    PB_SET(&image, instance_created_ms, instance_created_ms);
  found.image = &image;

  Model__NodeVolumes storage = MODEL__NODE_VOLUMES__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  storage.copies = copies;
  storage.n_copies = 1;
  status.storage = &storage;
  PB_SET(&status, feature_level, FEATURE_LEVEL_RECOVERY);
  put_node(w, node, NULL, NULL);
  put_node_status(w, node, &status);
}

static bool waits_for_volume(struct world *w, uint64_t number) {
  Model__Instance instance = MODEL__INSTANCE__INIT;
  instance.project = TEXT("shop");
  instance.service = TEXT("db");
  instance.node = TEXT("n2");
  instance.number = number;

  AUTO_PB Node__Assignment *assignment = pb_new(&node__assignment__descriptor);
  volume_bindings(&w->api.cache, &instance, api_spec(&w->api.cache, "shop", "db", 1), assignment);
  assert_int_equal(assignment->n_volumes, 1);
  assert_string_equal(assignment->volumes[0]->copy, ANONYMOUS);
  return assignment->volumes[0]->wait != NULL;
}

static void put_service_with_image_volume(struct world *w, int64_t created_ms) {
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  spec.project = TEXT("shop");
  spec.name = TEXT("db");
  spec.image = TEXT("db:1");
  PB_SET(&spec, keep_image_volumes, true);
  put_spec(w, 1, &spec);
  put_service(w, "shop", "db", 1, 1);

  char key[KEY_MAX];
  AUTO_PB Model__Service *service = (void *)pb_clone(&api_cache_service(&w->api.cache, "shop", "db", NULL)->base);
  PB_SET(service, created_ms, created_ms);
  key_service(key, KEY_SERVICES, "shop", "db");
  put(w, key, &service->base);
}

static bool adopts_retired_volume(struct world *w, int64_t instance_created_ms, int64_t retired_ms) {
  report_image_volume(w, "n2", instance_created_ms, retired_ms);
  reconcile(w);
  return volume_get(&w->api.cache, "shop", "db.data", "", NULL);
}

static void a_retired_image_volume_is_adopted_from_a_node_with_a_slow_clock(void **state) {
  struct world *w = *state;
  put_service_with_image_volume(w, 5000);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);

  assert_false(adopts_retired_volume(w, 4999, 1000));
  assert_true(adopts_retired_volume(w, 5000, 1000));
}

static void an_image_volume_that_was_retired_after_the_services_creation_is_adopted(void **state) {
  struct world *w = *state;
  put_service_with_image_volume(w, 5000);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);

  assert_false(adopts_retired_volume(w, 0, 4999));
  assert_true(adopts_retired_volume(w, 4999, 5000));
}

static void an_image_volume_is_adopted_only_where_its_service_runs_and_has_one_user(void **state) {
  struct world *w = *state;
  put_service_with_image_volume(w, 0);

  report_image_volume(w, "n2", 0, 0);
  reconcile(w);
  assert_null(volume_get(&w->api.cache, "shop", "db.data", "", NULL));

  put_instance(w, "shop", "db", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  put_instance(w, "shop", "db", 2, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  reconcile(w);
  assert_false(waits_for_volume(w, 1));
  assert_true(waits_for_volume(w, 2));
}

static void a_report_claims_no_volume(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  put_node(w, "n0", "blog", NULL);
  report(w, "n0", true, COPIES("*shop.data"), NULL);
  reconcile(w);
  assert_int_equal(data(w)->n_copies, 1);
  report(w, "n1", true, COPIES("*shop.data"), NULL);
  reconcile(w);
  assert_string_equal(volume_home(data(w)), "n2");
  assert_int_equal(data(w)->copies[1]->role, MODEL__COPY_ROLE__COPY_OLD);
  report(w, "n2", true, NO_COPIES, NULL);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(LOST));
}

static void only_a_whole_list_loses_a_volume(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  report(w, "n2", false, NO_COPIES, NULL);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  report(w, "n2", true, NO_COPIES, NULL);
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(LOST));
  report(w, "n2", true, COPIES("shop.data"), NULL); /* its disk is mounted again */
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
}

/* ---- operations ---- */

static void a_restore_waits_for_the_users_and_keeps_what_it_replaces(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  put_instance(w, "shop", "db", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  begin_restore(w);
  const char *restored = new_copy(w);
  end_fill(w);
  report(w, "n2", true, COPIES(restored, "shop.data"), "");
  reconcile(w);
  assert_int_equal(data(w)->operation->phase, PHASE(STOP));
  api_cache_del(&w->api.cache, "/instances/shop/db/0000000001");
  reconcile(w);
  assert_string_equal(volume_current(data(w))->name, restored);
  assert_int_equal(volume_copy(data(w), 1)->role, MODEL__COPY_ROLE__COPY_OLD);
  now += 6 * DAY_MS;
  reconcile(w);
  assert_int_equal(volume_copy(data(w), 1)->role, MODEL__COPY_ROLE__COPY_OLD);
  now += 2 * DAY_MS;
  reconcile(w);
  assert_int_equal(volume_copy(data(w), 1)->role, MODEL__COPY_ROLE__COPY_DISCARDED);
  report(w, "n2", true, COPIES(restored), "");
  reconcile(w);
  assert_int_equal(data(w)->n_copies, 1);
}

static void a_failed_task_leaves_the_volume_as_it_was(void **state) {
  struct world *w = *state;
  struct err err;
  put_ready(w, NULL);
  struct volume_edit edit = begin(w);
  assert_int_equal(volume_begin_reset(&edit, data(w), "reset-1", "", &err), 0);
  commit(w, &edit);
  edit = begin(w);
  assert_int_equal(volume_begin_move(&edit, data(w), "move-1", "n1", &err), -1);
  assert_int_equal(err.code, ERR_CONFLICT);
  commit(w, &edit);
  report(w, "n2", true, COPIES("shop.data"), "");
  reconcile(w);
  report(w, "n2", true, COPIES("shop.data"), "no space left on device");
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_string_equal(volume_current(data(w))->name, "shop.data");
  assert_non_null(strstr(data(w)->last_operation->error, "no space left"));
}

static void a_finished_job_does_not_block_an_operation(void **state) {
  struct world *w = *state;
  struct err err;
  char key[KEY_MAX];
  put_ready(w, NULL);
  put_instance(w, "shop", "db", 1, 1, "n2", MODEL__DESIRED__DESIRED_RUN);
  Model__Instance job = *api_cache_instance(&w->api.cache, "shop", "db", 1);
  PB_SET(&job, job, true);
  key_numbered(key, KEY_INSTANCES, "shop", "db", 1);
  put(w, key, &job.base);

  put_status(w, "shop", "db", 1, "n2", MODEL__PHASE__PHASE_RUNNING, false);
  struct volume_edit edit = begin(w);
  assert_int_equal(volume_begin_reset(&edit, data(w), "reset-1", "", &err), -1);
  assert_non_null(strstr(err.msg, "job shop/db is using volume"));
  commit(w, &edit);

  put_status(w, "shop", "db", 1, "n2", MODEL__PHASE__PHASE_EXITED, false);
  edit = begin(w);
  assert_int_equal(volume_begin_reset(&edit, data(w), "reset-1", "", &err), 0);
  commit(w, &edit);
}

static void a_request_through_a_master_with_a_slow_clock_gets_its_whole_timeout(void **state) {
  struct world *w = *state;
  struct err err;
  put_ready(w, NULL);
  struct volume_edit edit = begin(w);
  edit.now_ms -= 3600000;
  assert_int_equal(volume_begin_reset(&edit, data(w), "reset-1", "", &err), 0);
  commit(w, &edit);
  reconcile(w);

  now += 590000;
  reconcile(w);
  assert_non_null(data(w)->operation);

  now += 20000;
  reconcile(w);
  assert_non_null(strstr(data(w)->last_operation->error, "after 10 minutes"));
}

/* Returns whether a loader on n2 may start on the copy. */
static bool loader_gets(struct world *w, const char *copy) {
  Model__Instance loader = MODEL__INSTANCE__INIT;
  loader.project = TEXT("shop");
  loader.service = TEXT("db");
  loader.node = TEXT("n2");
  PB_SET(&loader, loading, true);

  Node__Assignment *assignment = pb_new(&node__assignment__descriptor);
  volume_bindings(&w->api.cache, &loader, api_spec(&w->api.cache, "shop", "db", 1), assignment);
  bool gets = !assignment->volumes[0]->wait && strcmp(assignment->volumes[0]->copy, copy) == 0;
  pb_free(assignment);
  return gets;
}

static void the_loader_of_a_failed_restore_does_not_get_the_active_copy(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  begin_restore(w);

  struct volume_edit edit = begin(w);
  Model__VolumeOperation *operation = volume_edit_record(&edit, data(w))->operation;
  operation->loader = xstrdup("db");
  PB_SET(operation, phase, PHASE(LOAD));
  commit(w, &edit);
  assert_true(loader_gets(w, new_copy(w)));

  struct volume_group group;
  edit = begin(w);
  assert_true(volume_group_find(&w->api.cache, "shop", "restore-1", &group));
  volume_operation_fail(&edit, &group, "the loader did not become ready");
  commit(w, &edit);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_false(loader_gets(w, "shop.data"));
}

static void the_storage_of_a_driver_is_saved_before_it_is_written(void **state) {
  struct world *w = *state;
  put_ready(w, "/srv/data");
  begin_restore(w);
  const char *restored = new_copy(w);
  end_fill(w);
  for (const Model__VolumePhase *phase = (const Model__VolumePhase[]){PHASE(FINISH), PHASE(WRITE_BACK), PHASE(FILL)}; *phase; phase++) {
    report(w, "n2", true, COPIES(restored, "shop.data"), "");
    reconcile(w);
    Node__VolumeTasks *tasks = volume_tasks_of_node(&w->api.cache, "n2");
    assert_int_equal(data(w)->operation->phase, *phase);
    assert_string_equal(*phase == PHASE(FINISH) ? tasks->tasks[0]->from : tasks->tasks[0]->copy, "shop.data");
    pb_free(tasks);
  }
  report(w, "n2", true, COPIES(restored, "shop.data"), "input/output error");
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(RESTORING)); /* half written: nothing may start */
  report(w, "n2", true, COPIES(restored, "shop.data"), "");
  reconcile(w);
  assert_int_equal(data(w)->state, STATE(READY));
  assert_string_equal(volume_current(data(w))->name, "shop.data");
}

/* ---- a restored state ---- */

static void a_copy_in_use_outlives_a_state_from_before_its_move(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  struct volume_edit edit = begin(w);
  volumes_hold_cluster(&w->api.cache, now, edit.txn);
  commit(w, &edit);
  report(w, "n1", true, COPIES("*-1-2-shop.data"), NULL);
  reconcile(w);
  assert_string_equal(volume_hold_outcome(&w->api.cache, data(w)).node, "n1");
  edit = begin(w);
  volumes_release_cluster(&edit);
  commit(w, &edit);
  reconcile(w);
  assert_string_equal(volume_home(data(w)), "n1");
  assert_false(volume_copy(data(w), 1)->expires_ms);
}

static void a_revert_prefers_the_idle_copy_that_the_restored_state_lacks(void **state) {
  struct world *w = *state;
  struct err err;
  put_ready(w, NULL);
  struct volume_edit edit = begin(w);
  volumes_hold_cluster(&w->api.cache, now, edit.txn);
  commit(w, &edit);

  report(w, "n1", true, COPIES("-1-2-shop.data"), NULL);
  report(w, "n2", true, COPIES("shop.data"), NULL);
  reconcile(w);
  edit = begin(w);
  volumes_release_cluster(&edit);
  commit(w, &edit);
  assert_int_equal(data(w)->state, STATE(LOST));

  edit = begin(w);
  assert_int_equal(volume_begin_revert(&edit, data(w), "revert-1", 0, &err), 0);
  commit(w, &edit);
  assert_int_equal(data(w)->operation->copy, 2);
}

static void a_reported_copy_awaits_adoption_only_if_it_can_be_recorded(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  struct volume_edit edit = begin(w);
  volumes_hold_cluster(&w->api.cache, now, edit.txn);
  commit(w, &edit);

  put_node(w, "n0", "blog", NULL);
  report(w, "n0", true, COPIES("*shop.data"), NULL);
  assert_false(volumes_await_adoption(&w->api.cache));

  for (unsigned number = 2; number <= 65; number++) {
    AUTO_FREE char *copy = xasprintf("-1-%u-shop.data", number);
    report(w, "n2", true, COPIES("shop.data", copy), NULL);
    assert_int_equal(volumes_await_adoption(&w->api.cache), number <= 64);

    reconcile(w);
    assert_false(volumes_await_adoption(&w->api.cache));
  }

  report(w, "n2", true, COPIES("shop.data", "*-1-65-shop.data"), NULL);
  assert_true(volumes_await_adoption(&w->api.cache));
  reconcile(w);
  assert_int_equal(data(w)->n_copies, 65);
}

static void overfill_history(struct world *w) {
  Model__Event event = MODEL__EVENT__INIT;
  char key[KEY_MAX];

  for (uint32_t i = 0; i < API_HISTORY_MAX + 100; i++) {
    key_event(key, KEY_HISTORY_APISERVER, 1, i);
    put(w, key, &event.base);
  }
}

static void report_unknown_volumes(struct world *w, const char *node, unsigned volumes, unsigned copies_each) {
  AUTO_PB Model__NodeVolumes *storage = pb_new(&model__node_volumes__descriptor);
  size_t capacity = 0;

  for (unsigned i = 0; i < volumes * copies_each; i++) {
    Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
    found->name = xasprintf("-1-%u-shop.v%u", 10000 + i, i / copies_each);
    found->volume = xasprintf("shop/v%u", i / copies_each);
    ARRAY_PUSH(storage->copies, storage->n_copies, capacity) = found;
  }

  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  status.storage = storage;
  put_node(w, node, NULL, NULL);
  put_node_status(w, node, &status);
}

static void expect_adoption_within_the_stores_limit(struct world *w) {
  assert_true(volumes_await_adoption(&w->api.cache));

  for (int round = 0; volumes_await_adoption(&w->api.cache); round++) {
    assert_true(round < 20);
    struct volume_edit edit = begin(w);
    volumes_reconcile(&edit, &seen);
    volume_edit_end(&edit);

    assert_in_range(storec_txn_ops(edit.txn), 1, STORE_OPS_MAX);
    api_commit(&w->api, edit.txn, api_ignore_commit, NULL);
  }
}

static void many_volumes_are_adopted_with_a_full_history(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);
  overfill_history(w);

  report_unknown_volumes(w, "n3", 400, 1);
  expect_adoption_within_the_stores_limit(w);
}

static void many_copies_of_few_volumes_are_adopted(void **state) {
  struct world *w = *state;
  put_ready(w, NULL);

  report_unknown_volumes(w, "n3", 170, 20);
  report_unknown_volumes(w, "n4", 170, 20);
  report_unknown_volumes(w, "n5", 170, 20);
  expect_adoption_within_the_stores_limit(w);
}

static void a_transaction_trims_the_history_once(void **state) {
  struct world *w = *state;
  struct storec_txn *txn = storec_txn_new();
  overfill_history(w);

  for (int i = 0; i < 3; i++)
    writer_service_event(&w->api.writer, txn, NULL, "volume.created", "shop", "db", "event %d", i);

  /* Repeated deletes would have moved behind the last event. */
  const Store__TxnRequest *request = storec_txn_request(txn);
  assert_int_equal(request->n_success, 3 + 64);
  assert_int_equal(request->success[request->n_success - 1]->op_case, STORE__OP__OP_PUT);
  storec_txn_free(txn);
}

static bool init_job_runs(struct world *w) {
  char key[KEY_MAX];
  Model__JobState succeeded = MODEL__JOB_STATE__INIT;
  PB_SET(&succeeded, created_ms, 1);
  PB_SET(&succeeded, succeeded_revision, 1);
  PB_SET(&succeeded, last_success_ms, data(w)->created_ms);
  put_job(w, "shop", "init", 1, "app");
  key_service(key, KEY_JOB_STATE, "shop", "init");
  put(w, key, &succeeded.base);

  AUTO_PB Model__ServiceSpec *job = (void *)pb_clone(&api_spec(&w->api.cache, "shop", "init", 1)->base);
  job->compose = pb_new(protobuf_c_message_descriptor_get_field_by_name(job->base.descriptor, "compose")->descriptor);
  spec_repeated_add(&job->base, "depends_on", xstrdup("db"));
  return init_job_is_due(&w->api.cache, &(struct spec_set){0}, job);
}

static void switch_to(struct world *w, const char *node, const char *copy_on_n1) {
  for (int round = 0; round < 5 && data(w)->operation; round++) {
    report(w, "n1", true, COPIES(copy_on_n1), "");
    report(w, "n2", true, COPIES("shop.data"), "");
    reconcile(w);
  }
  assert_string_equal(volume_home(data(w)), node);
}

static void an_init_job_runs_after_the_reset_of_a_drivers_volume(void **state) {
  struct world *w = *state;
  struct err err;
  put_ready(w, "/srv/data");
  assert_false(init_job_runs(w));

  struct volume_edit edit = begin(w);
  assert_int_equal(volume_begin_reset(&edit, data(w), "reset-1", "n1", &err), 0);
  commit(w, &edit);
  const char *empty = new_copy(w);
  switch_to(w, "n1", empty);
  assert_true(init_job_runs(w));

  edit = begin(w);
  assert_int_equal(volume_begin_revert(&edit, data(w), "revert-1", 0, &err), 0);
  commit(w, &edit);
  switch_to(w, "n2", empty);
  assert_false(init_job_runs(w));
}

static void put_seeded(struct world *w, const char *name, uint64_t number, const char *version, const char *source) {
  Model__Volume site = MODEL__VOLUME__INIT, *volumes[] = {&site};
  site.source = site.seed = TEXT("site");
  site.seed_version = TEXT(version);

  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  Model__Revision revision = MODEL__REVISION__INIT;
  revision.project = spec.project = TEXT("shop");
  revision.name = spec.name = TEXT(name);
  spec.volumes = volumes;
  spec.n_volumes = 1;
  revision.spec = &spec;
  revision.source = TEXT(source);
  PB_SET(&revision, number, number);
  PB_SET(&revision, created_ms, ++now);

  char key[KEY_MAX];
  key_numbered(key, KEY_REVISIONS, "shop", name, number);
  put(w, key, &revision.base);
  put_service(w, "shop", name, number, 1);
}

static bool worker_is_superseded(struct world *w, uint64_t revision) {
  Model__Instance instance = MODEL__INSTANCE__INIT;
  instance.project = TEXT("shop");
  instance.service = TEXT("worker");
  PB_SET(&instance, revision, revision);
  return seed_version_is_superseded(&w->api.cache, &instance, api_spec(&w->api.cache, "shop", "worker", revision)->volumes[0]);
}

static void only_an_inherited_seed_is_superseded(void **state) {
  struct world *w = *state;
  put_seeded(w, "worker", 1, "old", "host:/shop");
  put_seeded(w, "web", 1, "new", "host:/shop");
  put_seeded(w, "worker", 2, "old", "the web UI");
  put_seeded(w, "worker", 3, "old", NULL);
  assert_false(worker_is_superseded(w, 2));

  put_rollout(w, "shop", "web", MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE, 1, 1);
  assert_true(worker_is_superseded(w, 2));
  assert_true(worker_is_superseded(w, 3));

  put_seeded(w, "worker", 4, "old", "host:/shop");
  assert_false(worker_is_superseded(w, 4));

  put_seeded(w, "worker", 5, "new", "host:/shop");
  assert_false(worker_is_superseded(w, 2)); /* a rollback */
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, world_setup, world_teardown)
int main(void) {
  const struct CMUnitTest tests[] = {
      IN_WORLD(of_two_copies_the_one_in_use_counts),
      cmocka_unit_test(of_two_idle_copies_none_counts_unless_one_was_moved_away),
      IN_WORLD(a_copy_that_is_reported_after_its_instance_has_left_is_not_lost),
      IN_WORLD(an_image_volume_is_adopted_only_where_its_service_runs_and_has_one_user),
      IN_WORLD(a_retired_image_volume_is_adopted_from_a_node_with_a_slow_clock),
      IN_WORLD(an_image_volume_that_was_retired_after_the_services_creation_is_adopted),
      IN_WORLD(an_init_job_runs_after_the_reset_of_a_drivers_volume),
      IN_WORLD(only_an_inherited_seed_is_superseded),
      IN_WORLD(a_report_claims_no_volume),
      IN_WORLD(only_a_whole_list_loses_a_volume),
      IN_WORLD(a_restore_waits_for_the_users_and_keeps_what_it_replaces),
      IN_WORLD(a_failed_task_leaves_the_volume_as_it_was),
      IN_WORLD(a_finished_job_does_not_block_an_operation),
      IN_WORLD(a_request_through_a_master_with_a_slow_clock_gets_its_whole_timeout),
      IN_WORLD(the_loader_of_a_failed_restore_does_not_get_the_active_copy),
      IN_WORLD(the_storage_of_a_driver_is_saved_before_it_is_written),
      IN_WORLD(a_copy_in_use_outlives_a_state_from_before_its_move),
      IN_WORLD(a_revert_prefers_the_idle_copy_that_the_restored_state_lacks),
      IN_WORLD(a_reported_copy_awaits_adoption_only_if_it_can_be_recorded),
      IN_WORLD(many_volumes_are_adopted_with_a_full_history),
      IN_WORLD(many_copies_of_few_volumes_are_adopted),
      IN_WORLD(a_transaction_trims_the_history_once),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
