/* A restored cluster that is on hold since day 9. */
#ifndef ORCA_TESTS_UNIT_APISERVER_RECOVERY_WORLD_H
#define ORCA_TESTS_UNIT_APISERVER_RECOVERY_WORLD_H

#include "tests/unit/apiserver/controllers/backup_world.h"

#include "common/cleanup.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/backups/recovery_hold.h"
#include "orca-apiserver/state/volumes/volume_edit.h"

/* The volume is on n2. */
static inline struct world *held(bool n2_answers) {
  struct world *w = backup_world();
  put_storage(w, T0 + 9 * DAY);
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", n2_answers, "shop.data");
  put_volume(w, "data", "", "n2");
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  put_backup(w, new_backup(2, T0 + DAY, "bbbbbbbb"));
  Model__Backup *b = new_backup(3, T0 + 2 * DAY, "cccccccc");
  PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  put_backup(w, b);
  b = new_backup(4, T0 + 3 * DAY, NULL);
  b->has_ended_ms = b->ended_ms = 0;
  put_backup(w, b);
  return w;
}

static inline void expect_plan_and_release(struct world *w, const char *expected) {
  struct recovery_plan plan;
  struct buf text = BUF_INIT(1024);
  struct storec_txn *txn = storec_txn_new();
  recovery_plan(&w->api.cache, &plan);
  for (size_t i = 0; i < plan.volumes.count; i++) {
    const struct recovery_volume *v = plan.volumes.list[i].value;
    buf_printf(&text, "%s %s %d; ", plan.volumes.list[i].key, recovery_action_name(v->action), v->backup ? (int)v->backup->number : 0);
  }
  assert_string_equal(buf_str(&text), expected);
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 10 * DAY;
  recovery_release(&edit, &plan);
  volume_edit_end(&edit);
  recovery_plan_fini(&plan);
  buf_free(&text);
  commit(w, txn);
  assert_false(cluster_is_held(&w->api.cache));
  assert_null(backup_number(w, 4));
}

static inline const Model__VolumeRecord *data(const struct world *w) {
  return volume_get(&w->api.cache, "shop", "data", "", NULL);
}

/* shop/data gets copy 2 on n1, which reports it. */
static inline void put_second_copy(struct world *w, Model__CopyRole role, int64_t since_ms, int64_t moment_ms) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = since_ms;
  Model__VolumeCopy *copy = volume_add_copy(&edit, volume_edit_record(&edit, data(w)), "n1", "-1-2-shop.data", role, "test");
  PB_SET(copy, moment_ms, moment_ms);
  PB_SET(copy, expires_ms, since_ms + 7 * DAY);
  volume_edit_end(&edit);

  commit(w, txn);
  put_node(w, "n1", true, "-1-2-shop.data");
}

static inline void put_standby(struct world *w, uint32_t failures) {
  put_second_copy(w, MODEL__COPY_ROLE__COPY_STANDBY, T0, T0 - HOUR);

  Model__VolumeStandby standby = MODEL__VOLUME_STANDBY__INIT;
  PB_SET(&standby, failures, failures);
  Model__VolumeRecord record = *data(w);
  record.standby = &standby;
  put(w, KEY_VOLUMES "shop/data", &record.base);
}

static inline void put_found_backup(struct world *w, uint64_t number, const char *node) {
  Model__Backup *b = new_backup(number, T0 + (int64_t)number * DAY, "dddddddd");
  api_set_text(&b->node, node);
  PB_SET(b, found, true);
  PB_SET(b, node_started_ms, b->requested_ms);
  put_backup(w, b);
}

static inline void put_incomplete_backup(struct world *w, uint64_t number, const char *node) {
  put_found_backup(w, number, node);

  Model__Backup *b = (void *)pb_clone(&backup_number(w, number)->base);
  PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  put_backup(w, b);
}

static inline void use_copy_on(struct world *w, const char *node) {
  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);

  PB_SET(status->storage->copies[0], in_use, true);
  put(w, key, &status->base);
}

/* Ends the hold on day 10, and returns the date of a copy. */
static inline int64_t date_after_release(struct world *w, uint32_t copy) {
  if (cluster_is_held(&w->api.cache)) {
    struct storec_txn *txn = storec_txn_new();
    struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
    edit.now_ms = T0 + 10 * DAY;
    volumes_release_cluster(&edit);
    volume_edit_end(&edit);
    commit(w, txn);
  }
  return volume_copy(data(w), copy)->since_ms;
}

/* The volume gets a copy that the node reports during the hold. */
static inline void put_untracked_copy(struct world *w, const char *node, const char *name) {
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(&w->api.writer, txn, "admin");
  edit.now_ms = T0 + 9 * DAY;
  volume_add_copy(&edit, volume_edit_record(&edit, data(w)), node, name, MODEL__COPY_ROLE__COPY_OLD, "test");
  volume_edit_end(&edit);

  commit(w, txn);
  put_node(w, node, true, name);
}

static inline void report_sync(struct world *w, const char *node, const char *source, int64_t ms, bool complete) {
  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);

  Model__CopyNote *sync = status->storage->copies[0]->note = pb_new(&model__copy_note__descriptor);
  sync->source = xstrdup(source);
  PB_SET(sync, ms, ms);
  PB_SET(sync, complete, complete);
  put(w, key, &status->base);
}

static inline void report_activation(struct world *w, const char *node, int64_t ms) {
  report_sync(w, node, node, ms, false);

  AUTO_PB Model__NodeStatus *status = (void *)pb_clone(&api_cache_node_status(&w->api.cache, node)->base);
  AUTO_FREE char *key = xasprintf(KEY_NODE_STATUS "%s", node);
  PB_SET(status->storage->copies[0]->note, activated, true);
  put(w, key, &status->base);
}

#endif
