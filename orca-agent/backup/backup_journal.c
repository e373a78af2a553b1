#include "orca-agent/backup/backup_journal.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/file.h"

#define SIZE_MAX_BYTES ((size_t)8 << 20)

static void journal_path(const char *state_dir, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/agent/backup-task", state_dir);
}

int backup_journal_write(const char *state_dir, const Node__BackupTask *task, struct err *err) {
  char path[PATH_MAX];
  struct buf packed = BUF_INIT(SIZE_MAX_BYTES);
  journal_path(state_dir, path);
  if (!task)
    return unlink(path) == 0 || errno == ENOENT ? 0 : err_errno(err, errno, "%s", path);
  int rc = pb_pack(&task->base, &packed) < 0 ? err_set(err, ERR_TOO_LARGE, "%s: the task is too large", path)
                                             : file_write(path, packed.data, packed.len, 0600, err);
  buf_free(&packed);
  return rc;
}

int backup_journal_read(const char *state_dir, Node__BackupTask **ret, struct err *err) {
  char path[PATH_MAX];
  struct buf packed = BUF_INIT(SIZE_MAX_BYTES);
  journal_path(state_dir, path);
  int rc = file_read(path, 0, &packed, err);
  *ret = rc == 0 ? (Node__BackupTask *)(void *)pb_unpack(&node__backup_task__descriptor, packed.data, packed.len, err) : NULL;
  buf_free(&packed);
  if (rc < 0)
    return err->sys_errno == ENOENT ? 0 : -1;
  return *ret ? 0 : err_context(err, "%s", path);
}
