/* Completes a copy of the map from the log, for a member without quorum.
 *
 * The commit index is not stored. A map that was rebuilt after a power failure therefore stays at its last snapshot until a leader exists, although
 * the log has acknowledged writes. Uncommitted entries are applied too, because only a leader can identify them. */
#include "orca-store/member/store_int.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"

static int move_into(const char *dir, const char *path, struct err *err) {
  if (mkdir(dir, 0700) < 0 && errno != EEXIST)
    return err_errno(err, errno, "%s", dir);

  char *data = xasprintf("%s/data.mdb", dir);
  int rc = rename(path, data) < 0 ? err_errno(err, errno, "%s", data) : 0;
  free(data);
  return rc;
}

static int replay_in(struct store *s, const char *dir, const char *path, struct err *err) {
  if (move_into(dir, path, err) < 0)
    return -1;

  struct kv *copy = kv_open(dir, &(struct kv_options){.map_size = s->map_size}, err);
  if (!copy)
    return -1;

  int rc = store_apply_whole_log(s, copy, err);
  if (rc == 0)
    rc = kv_copy(copy, path, err);
  kv_close(copy);
  return rc;
}

int snapshot_replay(struct store *s, const char *path, struct err *err) {
  char *dir = xasprintf("%s/replay", s->dir);
  int rc = replay_in(s, dir, path, err);

  struct err cleanup;
  if (kv_discard(dir, &cleanup) < 0)
    s->ops->note(s->arg, "failed to remove a temporary copy of the state", cleanup.msg);
  else
    rmdir(dir); /* an empty directory that remains is reused */

  free(dir);
  return rc;
}
