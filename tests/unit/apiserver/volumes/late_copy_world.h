/* Volume operations and returning nodes after a recovery. */
#ifndef ORCA_TESTS_UNIT_APISERVER_LATE_COPY_WORLD_H
#define ORCA_TESTS_UNIT_APISERVER_LATE_COPY_WORLD_H

#include "tests/unit/apiserver/volumes/recovery_world.h"

#include "orca-apiserver/state/volumes/volume_adoption.h"
#include "orca-apiserver/state/volumes/volume_late_copy.h"
#include "orca-apiserver/state/volumes/volume_operation.h"

static inline uint32_t late_number(const struct world *w) {
  const Model__VolumeCopy *copy = volume_late_copy(&w->api.cache, data(w));
  return copy ? copy->number : 0;
}

/* Runs an operation on day 11 that activates the copy, or a new one on the node if `copy` is 0. */
static inline void run_operation(struct world *w, Model__VolumeWork work, const char *node, uint32_t copy, bool by_recovery, int64_t backup_ms) {
  Model__VolumeOperation shared = MODEL__VOLUME_OPERATION__INIT;
  PB_SET(&shared, backup_ms, backup_ms);
  PB_SET(&shared, by_recovery, by_recovery);
  shared.id = TEXT("switch");
  shared.node = TEXT(node);
  PB_SET(&shared, work, work);

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 11 * DAY;
  Model__VolumeRecord *record = volume_edit_record(&edit, data(w));
  Model__VolumeOperation *operation = volume_operation_join(&edit, record, &shared);
  PB_SET(operation, copy, copy ? copy : volume_add_copy(&edit, record, node, NULL, MODEL__COPY_ROLE__COPY_NEW, "test")->number);
  PB_SET(operation, phase, MODEL__VOLUME_PHASE__VOLUME_PHASE_FINISH);
  volume_edit_end(&edit);
  commit(w, txn);

  struct volume_group group;
  assert_true(volume_group_find(&w->api.cache, "shop", "switch", &group));
  txn = storec_txn_new();
  edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 11 * DAY;
  volume_operation_advance(&edit, &group);
  volume_edit_end(&edit);
  commit(w, txn);
  assert_string_equal(volume_home(data(w)), node);
}

static inline void switch_to(struct world *w, Model__VolumeWork work, const char *node, uint32_t copy) {
  run_operation(w, work, node, copy, false, 0);
}

/* Returns the number that the node's copy gets on day 12. */
static inline uint32_t adopt_copy_of(struct world *w, const char *node) {
  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  status->storage->copies[0]->volume = xstrdup("shop/data");

  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 12 * DAY;
  volumes_adopt_found(&edit, status);
  volume_edit_end(&edit);
  commit(w, txn);
  return data(w)->last_copy;
}

/* The node returns with a copy that the record lacks, and that was activated at `ms`. */
static inline uint32_t return_with_copy(struct world *w, const char *node, int64_t ms) {
  put_node(w, node, true, "-9-9-shop.data");
  report_activation(w, node, ms);
  return adopt_copy_of(w, node);
}

#endif
