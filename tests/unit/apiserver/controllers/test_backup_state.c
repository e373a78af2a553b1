/* When backups and proofs are due, which ones count, and what people are told. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "orca-apiserver/controllers/alerts/alert_conditions.h"
#include "orca-apiserver/views/backup_health.h"

static void add_backup(struct world *w, uint64_t number, int64_t at, const char *error, int64_t proven_at, const char *proof_error) {
  Model__Backup *b = new_backup(number, at, error ? NULL : "aaaaaaaa");
  b->error = xstrdup(error);
  if (proven_at) {
    b->verify = pb_new(&model__backup_use__descriptor);
    PB_SET(b->verify, ended_ms, proven_at);
    b->verify->error = xstrdup(proof_error);
  }
  put_backup(w, b);
}

static int64_t due(const struct world *w, const char *slot) {
  struct backup_subject subject;
  assert_true(backup_subject_find(&w->api.cache, "shop", "db", &subject));
  return backup_due_ms(&w->api.cache, &subject, slot);
}

static void test_the_schedule(void **state) {
  (void)state;
  struct world *w = backup_world();
  const int64_t first = MIDNIGHT + 3 * HOUR;
  assert_int_equal(due(w, ""), first);
  add_backup(w, 1, first, NULL, 0, NULL);
  assert_int_equal(due(w, ""), first + DAY);
  add_backup(w, 2, first + DAY, "disk full", 0, NULL);
  assert_int_equal(due(w, ""), first + DAY + HOUR / 6); /* again after ten minutes, twice */
  add_backup(w, 3, first + DAY + HOUR / 6, "disk full", 0, NULL);
  add_backup(w, 4, first + DAY + HOUR / 3, "disk full", 0, NULL);
  assert_int_equal(due(w, ""), first + 2 * DAY);
  assert_int_equal(backup_overdue_ms(&w->api.cache, "shop", "db", first), first + 3 * DAY);
  assert_int_equal(due(w, ""), first + 2 * DAY);
  world_free(w);
}

static void test_proofs(void **state) {
  (void)state;
  struct world *w = backup_world();
  const Model__Backup *backup;
  assert_true(backup_proof_due_ms(&w->api.cache, "shop", "db", "", &backup) == INT64_MAX);
  add_backup(w, 1, T0, NULL, 0, NULL);
  assert_int_equal(backup_proof_due_ms(&w->api.cache, "shop", "db", "", &backup), 0); /* the first one at once */
  assert_int_equal(backup->number, 1);
  add_backup(w, 1, T0, NULL, T0 + HOUR, NULL);
  assert_int_equal(backup_proof_due_ms(&w->api.cache, "shop", "db", "", &backup), T0 + HOUR + 7 * DAY);
  add_backup(w, 2, T0 + DAY, NULL, T0 + 2 * DAY, "bad blob");
  assert_int_equal(backup_proof_due_ms(&w->api.cache, "shop", "db", "", &backup), T0 + 3 * DAY);
  world_free(w);
}

static void collect(void *arg, const struct alert_condition *condition) {
  struct buf *ids = arg;
  buf_printf(ids, "%s ", condition->id);
}

static void expect_alerts(const struct world *w, int64_t now, const char *expected) {
  struct buf ids = BUF_INIT(4096);
  alert_conditions(&w->api.cache, &w->api.stats, now, collect, &ids);
  assert_string_equal(buf_str(&ids), expected);
  buf_free(&ids);
}

static void test_alerts(void **state) {
  (void)state;
  struct world *w = backup_world();
  char key[KEY_MAX];
  expect_alerts(w, MIDNIGHT, "");
  expect_alerts(w, MIDNIGHT + 4 * DAY, "backup-old.shop.db ");
  add_backup(w, 1, MIDNIGHT, NULL, MIDNIGHT, "bad blob");
  add_backup(w, 2, MIDNIGHT + HOUR, "disk full", 0, NULL);
  expect_alerts(w, MIDNIGHT + DAY, "backup-failed.shop.db backup-unproven.shop.db ");
  add_backup(w, 3, MIDNIGHT + 2 * HOUR, NULL, MIDNIGHT + 2 * HOUR, NULL);
  Model__Node node = MODEL__NODE__INIT;
  Model__NodeStatus status = MODEL__NODE_STATUS__INIT;
  node.name = status.name = TEXT("n1");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_READY);
  PB_SET(&status, docker_ok, true);
  PB_SET(&status, disk_percent, 86);
  key_named(key, KEY_NODES, "n1");
  put(w, key, &node.base);
  key_named(key, KEY_NODE_STATUS, "n1");
  put(w, key, &status.base);
  expect_alerts(w, MIDNIGHT + DAY, "disk-full.n1 ");
  Model__NodeFault fault = MODEL__NODE_FAULT__INIT, *faults[] = {&fault};
  PB_SET(&fault, kind, MODEL__NODE_FAULT_KIND__FAULT_NAMES);
  status.faults = faults;
  status.n_faults = 1;
  status.docker_ok = false;
  put(w, key, &status.base);
  expect_alerts(w, MIDNIGHT + DAY, "disk-full.n1 node-docker.n1 node-names.n1 ");
  PB_SET(&status, state, MODEL__NODE_STATE__NODE_UNREACHABLE);
  put(w, key, &status.base);
  expect_alerts(w, MIDNIGHT + DAY, "node-gone.n1 ");
  world_free(w);
}

static void test_a_preview_is_never_due(void **state) {
  (void)state;
  struct world *w = backup_world();
  Model__Preview preview = MODEL__PREVIEW__INIT;
  put(w, KEY_PREVIEWS "shop", &preview.base);
  assert_true(due(w, "") == INT64_MAX);
  expect_alerts(w, MIDNIGHT + 4 * DAY, "");
  world_free(w);
}

static void test_a_per_node_service_is_complete_only_with_every_node(void **state) {
  (void)state;
  struct world *w = backup_world();
  struct backup_summary s;
  api_cache_del(&w->api.cache, KEY_VOLUMES "shop/data");
  for (const char *const *node = (const char *const[]){"n1", "n2", NULL}; *node; node++) {
    put_node(w, *node, true, NULL);
    put_volume(w, "data", *node, *node);
  }
  add_backup(w, 1, MIDNIGHT + 3 * HOUR, NULL, 0, NULL); /* of an earlier release: it names only its node, n1 */
  backup_summary(&w->api.cache, "shop", "db", &s);
  assert_null(s.complete);
  assert_int_equal(due(w, "n2"), MIDNIGHT + 3 * HOUR);
  Model__Backup *b = new_backup(2, MIDNIGHT + 4 * HOUR, "bbbbbbbb");
  b->slot = xstrdup("n2");
  put_backup(w, b);
  backup_summary(&w->api.cache, "shop", "db", &s);
  assert_int_equal(s.complete->number, 1); /* the older one */
  assert_true(backup_is_newest_whole(&w->api.cache, backup_number(w, 1)) && backup_is_newest_whole(&w->api.cache, backup_number(w, 2)));
  world_free(w);
}

static void expect_health(const struct world *w, int64_t now, size_t wrong, const char *first) {
  struct health_summary h = {0};
  backup_health_summary(&h, &w->api.cache, now, NULL, NULL);
  assert_int_equal(h.wrong, wrong);
  assert_true(h.count);
  if (!strstr(h.reasons[0].text, first))
    fail_msg("%s", h.reasons[0].text);
}

static void test_health(void **state) {
  (void)state;
  struct world *w = backup_world();
  expect_health(w, MIDNIGHT, 0, "volume shop/data has no backup");
  add_backup(w, 1, MIDNIGHT, NULL, 0, NULL);
  expect_health(w, MIDNIGHT + DAY, 0, "`orcactl backup key`");
  Model__Backup *b = new_backup(2, MIDNIGHT + 3 * DAY, "bbbbbbbb");
  PB_SET(b, gap, MODEL__BACKUP_GAP__GAP_HOOK);
  put_backup(w, b);
  expect_health(w, MIDNIGHT + 3 * DAY, 1, "no complete backup within the last two backup intervals: its pre_hook was skipped");
  add_backup(w, 3, MIDNIGHT + 4 * DAY, "disk full", 0, NULL);
  expect_health(w, MIDNIGHT + 4 * DAY, 1, "the last backup of shop/db failed: disk full");
  world_free(w);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_schedule),
                                     cmocka_unit_test(test_proofs),
                                     cmocka_unit_test(test_alerts),
                                     cmocka_unit_test(test_a_preview_is_never_due),
                                     cmocka_unit_test(test_a_per_node_service_is_complete_only_with_every_node),
                                     cmocka_unit_test(test_health)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
