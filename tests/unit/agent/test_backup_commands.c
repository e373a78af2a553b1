/* What the keeper may ask for in a backup's task, where its secrets go, and which folders are on a disk of their own. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-agent/backup/backup_commands.h"
#include "orca-agent/volumes/mount_table.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name

/* expected NULL: the step is refused. */
static void expect(Node__BackupWork work, bool interrupted, Keeper__StepKind kind, const char *word, const char *expected) {
  Node__BackupTask task = NODE__BACKUP_TASK__INIT;
  Node__BackupRepository r = NODE__BACKUP_REPOSITORY__INIT, *repositories[] = {&r};
  Node__BackupVolume volume = NODE__BACKUP_VOLUME__INIT, *volumes[] = {&volume};
  Keeper__BackupStep step = KEEPER__BACKUP_STEP__INIT;
  char *words[] = {PB_BORROW(word)}, *snapshots[] = {PB_BORROW("aaaaaaaa")};
  struct backup_command command;
  struct buf line = BUF_INIT(1024);
  struct err err;
  r.target = PB_BORROW("https://s3.test/bucket");
  r.secret_key = task.password = PB_BORROW("hidden");
  volume.name = PB_BORROW("data");
  task.work = work;
  task.interrupted = interrupted;
  task.repositories = repositories;
  task.volumes = volumes;
  task.snapshots = snapshots;
  task.n_repositories = task.n_volumes = task.n_snapshots = 1;
  step.kind = kind;
  step.words = words;
  step.n_words = word != NULL;
  assert_int_equal(backup_task_check(&task, &err), 0);
  assert_int_equal(backup_step_check(&task, &step, &err), expected ? 0 : -1);
  if (!expected)
    return;
  backup_command_init(&command, &task, &step);
  for (size_t i = 0; i < command.argc; i++)
    buf_printf(&line, "%s%s", i ? " " : "", command.argv[i]);
  assert_string_equal(buf_str(&line), expected);
  backup_command_fini(&command);
  buf_free(&line);
}

static void test_steps_of_the_task_only(void **state) {
  (void)state;
  expect(WORK(BACKUP), false, STEP(FORGET), "bbbbbbbb", "restic forget --prune --quiet bbbbbbbb");
  expect(WORK(BACKUP), false, STEP(FORGET), "--keep-last=1", NULL);
  expect(WORK(BACKUP), true, STEP(FORGET), "bbbbbbbb", NULL);
  expect(WORK(RESTORE), false, STEP(FORGET), "bbbbbbbb", NULL);
  expect(WORK(RESTORE), false, STEP(RESTORE), "aaaaaaaa",
         "restic restore --verify --no-lock --quiet --target=/restore aaaaaaaa --include=/volumes/data");
  expect(WORK(RESTORE), false, STEP(RESTORE), "bbbbbbbb", NULL);
  expect(WORK(RESTORE), false, STEP(RESTORE), NULL, NULL);
  expect(WORK(RESTORE), false, STEP(SYNC), NULL, "sync --file-system /restore/volumes/data");
  expect(WORK(BACKUP), false, STEP(CLEAR), NULL, NULL);
  expect(WORK(BACKUP), false, STEP(FIND_FILES), "-delete", NULL);
  expect(WORK(BACKUP), false, STEP(FIND_WITNESS), "other/service", NULL);
  expect(WORK(BACKUP), false, STEP(PRE_HOOK), NULL, NULL);
  expect(WORK(BACKUP), false, STEP(COPY_STATE), NULL, NULL);
  expect(WORK(BACKUP), false, (Keeper__StepKind)1000, NULL, NULL);
}

static void test_mounted_folders(void **state) {
  (void)state;
  static const char table[] = "20 1 8:1 / / ro - ext4 /dev/sda1 rw\n"
                              "21 20 0:50 / /mnt/my\\040disk rw - nfs4 far:/backups rw\n"
                              "22 20 8:1 /var/lib/orca /var/lib/orca rw - ext4 /dev/sda1 rw\n"
                              "short\n";
  assert_true(mount_table_is_mounted(table, "/mnt/my disk"));
  assert_true(mount_table_is_mounted(table, "/mnt/my disk/orca"));
  assert_false(mount_table_is_mounted(table, "/mnt/my disks"));
  assert_false(mount_table_is_mounted(table, "/mnt"));
  assert_false(mount_table_is_mounted(table, "/var/lib/orca/backups"));

  assert_true(mount_table_has_mount_below(table, "/mnt"));
  assert_true(mount_table_has_mount_below(table, "/"));
  assert_false(mount_table_has_mount_below(table, "/mnt/my disk"));
  assert_false(mount_table_has_mount_below(table, "/mn"));
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(test_steps_of_the_task_only), cmocka_unit_test(test_mounted_folders)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
