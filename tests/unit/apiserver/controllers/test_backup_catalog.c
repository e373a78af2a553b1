/* The records as the cache of the repositories, and what a node must find in a target. */
#include "tests/unit/apiserver/controllers/backup_world.h"

#include "orca-apiserver/controllers/backups/backup_catalog.h"
#include "orca-apiserver/controllers/backups/backup_command.h"
#include "orca-apiserver/controllers/backups/backup_results.h"

struct listed {
  const char *id;
  uint64_t number; /* 0: it has no tags */
  int64_t at;
};
#define LISTED(...) ((const struct listed[]){__VA_ARGS__, {0}})

static Node__RepositoryState *repository(const char *id, const struct listed *list) {
  Node__RepositoryState *r = pb_new(&node__repository_state__descriptor);
  r->target = xstrdup("/mnt");
  r->id = xstrdup(id);
  PB_SET(r, listed, true);
  for (size_t capacity = 0; list && list->id; list++) {
    Node__BackupSnapshot *s = ARRAY_PUSH(r->snapshots, r->n_snapshots, capacity) = pb_new(&node__backup_snapshot__descriptor);
    s->id = xstrdup(list->id);
    PB_SET(s, number, list->number);
    PB_SET(s, time_ms, list->at);
    PB_SET(s, requested_ms, list->number ? list->at : 0);
    s->volumes = xcalloc(1, sizeof *s->volumes);
    s->volumes[s->n_volumes++] = xstrdup("data");
  }
  return r;
}

static void merge(struct world *w, const char *id, const struct listed *list) {
  struct backup_catalog catalog;
  struct storec_txn *txn = storec_txn_new();
  Node__RepositoryState *r = repository(id, list);
  backup_catalog_open(&catalog, &w->api.cache, "shop", "db", T0 + 10 * DAY);
  backup_catalog_merge(&catalog, "n1", r);
  backup_catalog_close(&catalog, txn);
  commit(w, txn);
  pb_free(r);
}

static void expect_records(const struct world *w, const char *expected) {
  struct buf text = BUF_INIT(1024);
  struct api_records all = api_records(&w->api.cache, API_BACKUPS);
  for (const Model__Backup *b; (b = api_next(&all));)
    buf_printf(&text, "%d:%s ", (int)b->number, backup_is_restorable(b) ? b->copies[0]->snapshot : "-");
  assert_string_equal(buf_str(&text), expected);
  buf_free(&text);
}

static void test_only_its_own_repository_makes_a_record_go(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  put_backup(w, new_backup(2, T0 + DAY, "bbbbbbbb"));
  merge(w, OTHER_REPOSITORY, NULL); /* another node's folder, or another disk */
  expect_records(w, "1:aaaaaaaa 2:bbbbbbbb ");
  merge(w, REPOSITORY, LISTED({"bbbbbbbb", 2, T0 + DAY}));
  expect_records(w, "2:bbbbbbbb ");
  merge(w, REPOSITORY, NULL);
  expect_records(w, "2:- "); /* its number is not given again */
  world_free(w);
}

static void test_records_of_an_earlier_release(void **state) {
  (void)state;
  struct world *w = backup_world();
  for (uint64_t n = 1; n <= 2; n++) {
    Model__Backup *b = new_backup(n, T0 + (int64_t)n * DAY, n == 1 ? "aaaaaaaa" : "bbbbbbbb");
    api_set_text(&b->copies[0]->repository, NULL);
    put_backup(w, b);
  }
  merge(w, OTHER_REPOSITORY, NULL);
  expect_records(w, "1:aaaaaaaa 2:bbbbbbbb ");
  merge(w, REPOSITORY, LISTED({"cccccccc", 0, T0}, {"bbbbbbbb", 0, T0 + 2 * DAY}));
  expect_records(w, "2:bbbbbbbb 3:cccccccc ");
  assert_string_equal(backup_number(w, 2)->copies[0]->repository, REPOSITORY);
  assert_true(backup_is_newest_whole(&w->api.cache, backup_number(w, 2)));
  world_free(w);
}

static void test_found_backups_keep_their_numbers(void **state) {
  (void)state;
  struct world *w = backup_world();
  put_backup(w, new_backup(2, T0 + 5 * DAY, "eeeeeeee")); /* a state that did not know of the others has given this number again */
  for (int again = 0; again < 2; again++) {
    merge(w, REPOSITORY,
          LISTED({"aaaaaaaa", 1, T0}, {"bbbbbbbb", 2, T0 + DAY}, {"cccccccc", 7, T0 + 2 * DAY}, {"dddddddd", 7, T0 + 2 * DAY},
                 {"eeeeeeee", 2, T0 + 5 * DAY}, {"ffffffff", 9, T0 + 100 * DAY}, {"12345678", UINT64_C(1) << 60, T0}));
    expect_records(w, "1:aaaaaaaa 2:eeeeeeee 7:dddddddd 8:bbbbbbbb ");
  }
  assert_true(backup_is_newest_whole(&w->api.cache, backup_number(w, 2)));
  world_free(w);
}

static void test_an_open_backup_of_a_restored_state_gets_its_snapshot(void **state) {
  (void)state;
  for (uint64_t tagged = 0; tagged < 2; tagged++) {
    struct world *w = backup_world();
    Model__Backup *b = new_backup(9, T0, NULL);
    b->has_ended_ms = b->ended_ms = 0;
    put_backup(w, b);
    merge(w, REPOSITORY, LISTED({"aaaaaaaa", 9 * tagged, T0}));
    expect_records(w, "9:- "); /* it may be an attempt that is not over */
    put_storage(w, T0 + DAY);
    merge(w, REPOSITORY, LISTED({"aaaaaaaa", 9 * tagged, T0}));
    expect_records(w, "9:aaaaaaaa ");
    world_free(w);
  }
}

static void test_a_result_can_be_stored_again_after_a_failed_commit(void **state) {
  (void)state;
  struct world *w = backup_world();
  Model__Backup *b = new_backup(1, T0, NULL), *saved = new_backup(1, T0, "aaaaaaaa");
  Node__BackupResult result = NODE__BACKUP_RESULT__INIT;
  Node__BackupTask task = NODE__BACKUP_TASK__INIT;
  Node__BackupRepository target = NODE__BACKUP_REPOSITORY__INIT, *targets[] = {&target};
  Node__BackupSnapshot label = NODE__BACKUP_SNAPSHOT__INIT;
  b->has_ended_ms = b->ended_ms = 0;
  put_backup(w, b);
  result.copies = saved->copies;
  result.n_copies = task.n_repositories = 1;
  target.target = TEXT("/mnt");
  task.repositories = targets;
  task.label = &label;
  const struct backup_run run = {.project = "shop", .service = "db", .number = 1, .node = "n1", .ended = true, .task = &task, .result = &result};
  struct storec_txn *lost = storec_txn_new(), *txn = storec_txn_new();
  backup_store_result(&w->context, &run, lost);
  storec_txn_free(lost);
  backup_store_result(&w->context, &run, txn);
  commit(w, txn);
  expect_records(w, "1:aaaaaaaa ");
  pb_free(saved);
  world_free(w);
}

/* ---- targets ---- */

static void learn(struct world *w, const char *node, const char *path, const char *id, bool mounted) {
  struct storec_txn *txn = storec_txn_new();
  Node__RepositoryState *r = repository(id, NULL);
  PB_SET(r, mounted, mounted);
  backup_target_learn(&w->api.cache, node, path, r, txn);
  commit(w, txn);
  pb_free(r);
}

static void expect(const struct world *w, const char *node, const char *path, const char *expected) {
  char text[200];
  Node__BackupRepository *r = pb_new(&node__backup_repository__descriptor);
  r->target = xstrdup("/mnt");
  backup_target_expect(&w->api.cache, node, path, r);
  snprintf(text, sizeof text, "%s%.1s%s%s%s", r->expected ? "exists " : "", PB_STR(r->id), r->n_witnesses ? " beside " : "",
           r->n_witnesses ? r->witnesses[0] : "", r->needs_mount ? " mounted" : "");
  assert_string_equal(text, expected);
  pb_free(r);
}

static struct world *three_machines(void) {
  struct world *w = backup_world();
  put_node(w, "n1", true, NULL);
  put_node(w, "n2", true, NULL);
  put_node(w, "n3", true, NULL);
  return w;
}

static void declare_new(struct world *w, const char *node, size_t lost) {
  struct storec_txn *txn = storec_txn_new();
  assert_int_equal(backup_target_declare_new(&w->api.cache, "/mnt", node, txn), lost);
  commit(w, txn);
}

static void test_folders_of_each_node(void **state) {
  (void)state;
  struct world *w = three_machines();
  expect(w, "n1", "shop/db", "");
  learn(w, "n1", "shop/db", REPOSITORY, false);
  learn(w, "n1", "shop/db", OTHER_REPOSITORY, false);
  expect(w, "n1", "shop/db", "exists 1");
  expect(w, "n1", "shop/web", " beside shop/db");
  expect(w, "n2", "shop/db", ""); /* after a move */
  learn(w, "n2", "shop/db", OTHER_REPOSITORY, false);
  expect(w, "n2", "shop/db", "exists 2");
  expect(w, "n3", "shop/db", "");
  put_backup(w, new_backup(1, T0, "aaaaaaaa"));
  declare_new(w, "n2", 0);
  expect(w, "n2", "shop/db", "");
  expect(w, "n1", "shop/db", "exists 1");
  declare_new(w, "n1", 1);
  expect_records(w, "1:- ");
  merge(w, REPOSITORY, LISTED({"aaaaaaaa", 1, T0}));
  expect_records(w, "1:aaaaaaaa ");
  world_free(w);
}

static void test_a_folder_that_all_nodes_mount(void **state) {
  (void)state;
  struct world *w = three_machines();
  learn(w, "n1", "shop/db", REPOSITORY, true);
  expect(w, "n2", "shop/web", " mounted");
  learn(w, "n2", "shop/db", REPOSITORY, true);
  expect(w, "n3", "shop/db", "exists 1 mounted");
  expect(w, "n3", "shop/web", " beside shop/db mounted");
  declare_new(w, "n3", 0);
  expect(w, "n3", "shop/db", "");
  declare_new(w, "", 0);
  expect(w, "n1", "shop/db", "");
  world_free(w);
}

static void test_repositories_of_an_earlier_release_are_expected(void **state) {
  (void)state;
  struct world *w = three_machines();
  Model__Backup *b = new_backup(1, T0, "aaaaaaaa");
  api_set_text(&b->copies[0]->repository, NULL);
  put_backup(w, b);
  struct storec_txn *txn = storec_txn_new();
  backup_targets_adopt(&w->api.cache, "", txn);
  commit(w, txn);
  expect(w, "n1", "shop/db", "exists ");
  expect(w, "n1", "shop/web", " beside shop/db");
  world_free(w);
}

static void test_records_of_commands_go_by_retention(void **state) {
  (void)state;
  struct world *w = backup_world();
  struct backup_catalog catalog;
  Model__BackupPolicy policy = MODEL__BACKUP_POLICY__INIT;
  PB_SET(&policy, retention_days, 2);
  PB_SET(&policy, keep_min, 1);
  for (uint64_t number = 1; number <= 5; number++) {
    Model__Backup *b = new_backup(number, T0 + (int64_t)number * DAY, "aaaaaaaa");
    PB_SET(b, by_command, number > 1);
    put_backup(w, b);
  }
  struct storec_txn *txn = storec_txn_new();
  backup_catalog_open(&catalog, &w->api.cache, "shop", "db", T0 + 100 * DAY);
  backup_catalog_expire_commands(&catalog, &policy);
  backup_catalog_close(&catalog, txn);
  commit(w, txn);
  expect_records(w, "1:aaaaaaaa 4:aaaaaaaa 5:aaaaaaaa ");
  world_free(w);
}

static void test_only_the_last_line_of_a_command_describes_its_backup(void **state) {
  static const struct {
    const char *output, *name;
    uint64_t size;
  } cases[] = {{"", "", 0},
               {"working\n{\"name\": \"20260102F\", \"size\": 7}\r\n\n", "20260102F", 7},
               {"{\"name\": \"a\", \"size\": 7}\ndone\n", "", 0},
               {"{\"name\": 5, \"size\": -7}", "", 0},
               {"[1]", "", 0}};
  (void)state;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    Model__Backup *b = pb_new(&model__backup__descriptor);
    backup_command_read_output(cases[i].output, strlen(cases[i].output), b);
    assert_string_equal(PB_STR(b->own_name), cases[i].name);
    assert_int_equal(b->size, cases[i].size);
    pb_free(b);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(test_only_its_own_repository_makes_a_record_go),
      cmocka_unit_test(test_records_of_an_earlier_release),
      cmocka_unit_test(test_found_backups_keep_their_numbers),
      cmocka_unit_test(test_an_open_backup_of_a_restored_state_gets_its_snapshot),
      cmocka_unit_test(test_a_result_can_be_stored_again_after_a_failed_commit),
      cmocka_unit_test(test_folders_of_each_node),
      cmocka_unit_test(test_records_of_commands_go_by_retention),
      cmocka_unit_test(test_only_the_last_line_of_a_command_describes_its_backup),
      cmocka_unit_test(test_a_folder_that_all_nodes_mount),
      cmocka_unit_test(test_repositories_of_an_earlier_release_are_expected),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
