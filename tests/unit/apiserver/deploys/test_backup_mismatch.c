/* Which backups lack a release command, or contain data that a rollback has discarded. */
#include "orca-apiserver/checkpoints/backup_mismatch.h"
#include "tests/unit/apiserver/deploys/checkpoint_world.h"

/* Checks a new backup of the database from that hour. expected: NULL if it must match. */
static void expect_mismatch(struct world *w, unsigned hour, const char *expected) {
  put_backup(w, new_backup(hour, hour * HOUR, "aaaaaaaa"));
  AUTO_FREE char *text = backup_mismatch(&w->api.cache, &w->api.keyring, backup_number(w, hour));
  if (expected ? !strstr(PB_STR(text), expected) : text != NULL)
    fail_msg("hour %u: expected '%s', got '%s'", hour, PB_STR(expected), PB_STR(text));
}

static void put_checkpoint(struct world *w, const char *id, unsigned hour, const char *restored) {
  Model__Checkpoint checkpoint = MODEL__CHECKPOINT__INIT;
  checkpoint.project = TEXT("shop");
  checkpoint.id = TEXT(id);
  checkpoint.restored = TEXT(restored);
  checkpoint.volumes = (char *[]){TEXT("data")};
  checkpoint.n_volumes = 1;
  PB_SET(&checkpoint, order, hour);
  PB_SET(&checkpoint, created_ms, hour * HOUR);
  PB_SET(&checkpoint, moment_ms, hour * HOUR);

  AUTO_FREE char *key = xasprintf(KEY_CHECKPOINTS "shop/%s", id);
  put(w, key, &checkpoint.base);
}

static void only_discarded_periods_mismatch(void **state) {
  struct world *w = *state;
  put_checkpoint(w, "deploy", 2, NULL);
  put_checkpoint(w, "undo", 4, "deploy");
  expect_mismatch(w, 3, "shop/db to checkpoint deploy discarded: no backup of the same volumes predates");

  Model__Backup *shared = new_backup(1, HOUR / 2, "bbbbbbbb");
  api_set_text(&shared->service, "worker");
  put_backup(w, shared);
  expect_mismatch(w, 3, "`orcactl backup restore shop.worker.1`");

  expect_mismatch(w, 1, NULL);
  expect_mismatch(w, 3, "`orcactl backup restore shop.db.1`");
  expect_mismatch(w, 5, NULL);

  put_checkpoint(w, "redo", 6, "undo");
  expect_mismatch(w, 3, NULL);
  expect_mismatch(w, 5, "`orcactl backup restore shop.db.3`");
}

static void a_rollback_is_found_without_its_checkpoints(void **state) {
  struct world *w = *state;
  roll_out(w, APP("2"), COMPLETE);
  start_rollback(w);
  end_instance(w, "worker");
  AUTO_FREE char *key = xasprintf(KEY_CHECKPOINTS "shop/%s", advance(w)->data_rollback->undo);
  expect_mismatch(w, 1, NULL);

  api_cache_del(&w->api.cache, key);
  expect_mismatch(w, 1, "a later rollback of shop/db");
  expect_mismatch(w, (unsigned)(api_now_ms(&w->api) / HOUR) + 1, NULL);
}

static void a_later_release_counts_unless_it_was_rolled_back(void **state) {
  struct world *w = *state;
  roll_out(w, APP_WITH("2", "'release':{'command':['migrate']},"), COMPLETE);

  char key[KEY_MAX];
  Model__JobRun run = MODEL__JOB_RUN__INIT;
  PB_SET(&run, revision, 2);
  PB_SET(&run, state, MODEL__RUN_STATE__RUN_SUCCEEDED);
  PB_SET(&run, ended_ms, 3 * HOUR);
  key_numbered(key, KEY_JOB_RUNS, "shop", "web", 1);
  put(w, key, &run.base);
  expect_mismatch(w, 1, "shop.db.1 predates the release command of shop/web (revision 2): to repeat it, run `orcactl redeploy shop/web`");
  expect_mismatch(w, 5, NULL);

  AUTO_PB Model__Backup *unrelated = new_backup(1, HOUR, "bbbbbbbb");
  api_set_text(&unrelated->service, "wiki");
  api_set_text(&unrelated->volumes[0], "pages");
  assert_null(backup_mismatch(&w->api.cache, &w->api.keyring, unrelated));

  put_checkpoint(w, "deploy", 2, NULL);
  put_checkpoint(w, "undo", 4, "deploy");
  expect_mismatch(w, 1, NULL);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      SHOP_TEST(only_discarded_periods_mismatch),
      SHOP_TEST(a_rollback_is_found_without_its_checkpoints),
      SHOP_TEST(a_later_release_counts_unless_it_was_rolled_back),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
