/* Which notes the agent keeps about volume copies. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "orca-agent/copy_notes/copy_notes.h"
#include "orca-agent/files.h"
#include "tests/lib/folder.h"

#define COPY "-1-2-shop.data"

struct rig {
  char directory[FOLDER_MAX];
  struct agent_context agent;
  struct copy_notes *notes;
  bool saved;
};

static void on_saved(void *arg) {
  struct rig *rig = arg;
  rig->saved = true;
}

static void wait_until_saved(struct rig *rig) {
  rig->saved = false;
  assert_int_equal(loop_once(rig->agent.loop, 60 * NS_PER_SEC, NULL), 0);
  assert_true(rig->saved);
}

/* Docker lists COPY and no other copy. */
static int setup(void **state) {
  struct rig *rig = *state = xmalloc(sizeof *rig);
  struct err err;
  *rig = (struct rig){.agent.loop = loop_new(NULL, NULL)};
  folder_make(rig->directory);
  assert_non_null(rig->agent.files = files_open(rig->directory, &err));

  Model__NodeVolumes *storage = rig->agent.node.storage = pb_new(&model__node_volumes__descriptor);
  size_t size = 0;
  Model__FoundCopy *found = ARRAY_PUSH(storage->copies, storage->n_copies, size) = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(COPY);

  rig->notes = copy_notes_open(&rig->agent, on_saved, rig);
  return 0;
}

static int teardown(void **state) {
  AUTO_FREE struct rig *rig = *state;
  copy_notes_close(rig->notes);
  loop_free(rig->agent.loop);
  pb_free(rig->agent.node.storage);
  files_close(rig->agent.files);
  folder_remove(rig->directory);
  return 0;
}

static void add_sync(Node__VolumeTasks *orders, const char *copy, const char *source, int64_t ms, bool complete) {
  size_t size = orders->n_noted;
  Node__NotedCopy *synced = ARRAY_PUSH(orders->noted, orders->n_noted, size) = pb_new(&node__noted_copy__descriptor);
  synced->copy = xstrdup(copy);
  synced->note = pb_new(&model__copy_note__descriptor);
  synced->note->source = xstrdup(source);
  PB_SET(synced->note, ms, ms);
  PB_SET(synced->note, complete, complete);
}

static void send_sync(struct rig *rig, const char *source, int64_t ms, bool complete) {
  AUTO_PB Node__VolumeTasks *orders = pb_new(&node__volume_tasks__descriptor);
  add_sync(orders, COPY, source, ms, complete);
  copy_notes_follow(rig->notes, orders);
}

static void send_activation(struct rig *rig, int64_t ms) {
  AUTO_PB Node__VolumeTasks *orders = pb_new(&node__volume_tasks__descriptor);
  add_sync(orders, COPY, "n1", ms, false);
  PB_SET(orders->noted[0]->note, activated, true);
  copy_notes_follow(rig->notes, orders);
}

static void expect_note(const struct rig *rig, const char *source, int64_t ms, bool complete) {
  AUTO_PB Model__CopyNote *noted = copy_notes_get(rig->notes, COPY);
  assert_non_null(noted);
  assert_string_equal(noted->source, source);
  assert_int_equal(noted->ms, ms);
  assert_int_equal(noted->complete, complete);
  assert_true(pb_equal(&noted->base, &rig->agent.node.storage->copies[0]->note->base));
}

static void test_a_move_does_not_change_the_source_of_an_earlier_sync(void **state) {
  send_sync(*state, "n2", 1000, false);
  expect_note(*state, "n2", 1000, false);
  send_sync(*state, "n2", 1000, true);
  expect_note(*state, "n2", 1000, true);

  send_sync(*state, "n4", 1000, true);
  expect_note(*state, "n2", 1000, true);
  send_sync(*state, "n4", 2000, false);
  expect_note(*state, "n4", 2000, false);
}

static void test_an_older_activation_replaces_only_a_sync_or_a_note_from_the_future(void **state) {
  struct rig *rig = *state;
  send_sync(rig, "n2", 3000, true);
  send_activation(rig, 2000);
  expect_note(rig, "n1", 2000, false);

  send_activation(rig, 1000);
  expect_note(rig, "n1", 2000, false);

  int64_t tomorrow_ms = loop_wall(rig->agent.loop) / NS_PER_MS + INT64_C(86400000);
  send_activation(rig, tomorrow_ms);
  expect_note(rig, "n1", tomorrow_ms, false);

  send_activation(rig, 4000);
  expect_note(rig, "n1", 4000, false);
}

static void test_only_a_task_that_may_change_the_copy_deletes_its_note(void **state) {
  struct rig *rig = *state;
  char copy[] = COPY;
  Node__VolumeTask task = NODE__VOLUME_TASK__INIT, *tasks[] = {&task};
  Node__VolumeTasks orders = NODE__VOLUME_TASKS__INIT;
  task.copy = copy;
  orders.tasks = tasks;
  orders.n_tasks = 1;
  send_sync(rig, "n2", 1000, true);

  PB_SET(&task, kind, NODE__VOLUME_TASK_KIND__TASK_READ);
  copy_notes_follow(rig->notes, &orders);
  expect_note(rig, "n2", 1000, true);

  PB_SET(&task, kind, NODE__VOLUME_TASK_KIND__TASK_WRITE);
  copy_notes_follow(rig->notes, &orders);
  assert_null(copy_notes_get(rig->notes, COPY));
  assert_null(rig->agent.node.storage->copies[0]->note);
}

static void test_a_complete_copy_is_overwritten_only_after_the_file_has_changed(void **state) {
  struct rig *rig = *state;
  struct err err;
  send_sync(rig, "n2", 1000, true);
  wait_until_saved(rig);

  send_sync(rig, "n2", 2000, false);
  assert_int_equal(copy_notes_permit_write(rig->notes, "-1-3-shop.other", &err), 0);
  assert_int_equal(copy_notes_permit_write(rig->notes, COPY, &err), -1);
  assert_int_equal(err.code, ERR_BUSY);

  wait_until_saved(rig);
  assert_int_equal(copy_notes_permit_write(rig->notes, COPY, &err), 0);

  copy_notes_close(rig->notes);
  rig->notes = copy_notes_open(&rig->agent, on_saved, rig);
  expect_note(rig, "n2", 2000, false);
}

static void test_a_sync_fails_while_the_file_can_be_neither_replaced_nor_deleted(void **state) {
  struct rig *rig = *state;
  struct err err;
  AUTO_FREE char *path = xasprintf("%s/copy-notes.json", files_dir(rig->agent.files));
  assert_int_equal(file_mkdir_p(path, 0700, &err), 0);

  send_sync(rig, "n2", 1000, true);
  wait_until_saved(rig);
  send_sync(rig, "n2", 2000, false);
  wait_until_saved(rig);
  assert_int_equal(copy_notes_permit_write(rig->notes, COPY, &err), -1);
  assert_int_equal(err.code, ERR_IO);

  assert_int_equal(file_remove_tree(path), 0);
  send_sync(rig, "n2", 2000, false);
  wait_until_saved(rig);
  assert_int_equal(copy_notes_permit_write(rig->notes, COPY, &err), 0);
}

static void test_the_note_of_a_missing_copy_is_deleted_after_a_whole_list(void **state) {
  struct rig *rig = *state;
  Node__VolumeTasks nothing = NODE__VOLUME_TASKS__INIT;
  AUTO_PB Node__VolumeTasks *orders = pb_new(&node__volume_tasks__descriptor);
  add_sync(orders, COPY, "n2", 1000, true);
  add_sync(orders, "-1-3-shop.other", "n2", 1000, true);
  copy_notes_follow(rig->notes, orders);

  for (int listed = 0; listed < 2; listed++) {
    PB_SET(rig->agent.node.storage, listed, listed);
    copy_notes_follow(rig->notes, &nothing);

    AUTO_PB Model__CopyNote *noted = copy_notes_get(rig->notes, "-1-3-shop.other");
    assert_int_equal(noted == NULL, listed);
    expect_note(rig, "n2", 1000, true);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(test_a_move_does_not_change_the_source_of_an_earlier_sync, setup, teardown),
      cmocka_unit_test_setup_teardown(test_an_older_activation_replaces_only_a_sync_or_a_note_from_the_future, setup, teardown),
      cmocka_unit_test_setup_teardown(test_only_a_task_that_may_change_the_copy_deletes_its_note, setup, teardown),
      cmocka_unit_test_setup_teardown(test_a_complete_copy_is_overwritten_only_after_the_file_has_changed, setup, teardown),
      cmocka_unit_test_setup_teardown(test_a_sync_fails_while_the_file_can_be_neither_replaced_nor_deleted, setup, teardown),
      cmocka_unit_test_setup_teardown(test_the_note_of_a_missing_copy_is_deleted_after_a_whole_list, setup, teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
