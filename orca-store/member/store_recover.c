/* Restores the state at the start: opens the log, opens or rebuilds the map, and initializes the Raft core. */
#include "orca-store/member/store_int.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "orca-store/member/mark.h"
#include "orca-store/member/member_id.h"
#include "orca-store/member/membership.h"

static int copy_file(const char *from, const char *to, struct err *err) {
  int in = open(from, O_RDONLY | O_CLOEXEC);
  if (in < 0)
    return err_errno(err, errno, "%s", from);
  int out = open(to, O_CREAT | O_WRONLY | O_TRUNC | O_CLOEXEC, 0600);
  if (out < 0) {
    int e = errno;
    close(in);
    return err_errno(err, e, "%s", to);
  }
  ssize_t n;
  while ((n = copy_file_range(in, NULL, out, NULL, (size_t)1 << 30, 0)) > 0)
    ;
  if (n < 0 && (errno == EXDEV || errno == EINVAL || errno == ENOSYS || errno == EOPNOTSUPP)) {
    char chunk[65536];
    ssize_t m = 0;
    while (m >= 0 && (n = read(in, chunk, sizeof chunk)) > 0)
      for (ssize_t put = 0; put < n && (m = write(out, chunk + put, (size_t)(n - put))) >= 0; put += m)
        ;
    if (m < 0)
      n = -1;
  }
  int e = n < 0 ? errno : 0;
  close(in);
  if (close(out) < 0 && !e)
    e = errno;
  return e ? err_errno(err, e, "%s", to) : 0;
}

static void on_skipped_snapshot(void *arg, const char *file, const char *text) {
  struct store *s = arg;
  char line[512];
  snprintf(line, sizeof line, "%.200s: %.280s", file, text);
  s->ops->note(s->arg, "skipped a corrupt snapshot", line);
}

/* Rebuilds the map from the newest valid snapshot, or from the log alone if that is complete and begins at `first`. */
static int rebuild(struct store *s, uint64_t first, bool verify, struct err *err) {
  kv_close(s->kv);
  s->kv = NULL;
  struct snapshot_meta meta;
  char path[SNAPSHOT_PATH_MAX], data[SNAPSHOT_PATH_MAX + 16];
  int have = snapshot_newest(disk_posix(), s->snap_dir, s->cluster_id, verify, &meta, path, on_skipped_snapshot, s, err);
  if (have < 0 && (err->code != ERR_CORRUPT || first > 1))
    return -1;
  uint64_t base = have > 0 ? meta.raft.index : 0;
  if (first > base + 1)
    return err_set(err, ERR_CORRUPT,
                   "the log in %s begins at entry %" PRIu64 ", but the newest intact snapshot ends at %" PRIu64 ": the entries in between are lost",
                   s->log_dir, first, base);
  if (kv_discard(s->kv_dir, err) < 0)
    return -1;
  if (have > 0) {
    if (mkdir(s->kv_dir, 0700) < 0 && errno != EEXIST)
      return err_errno(err, errno, "%s", s->kv_dir);
    snprintf(data, sizeof data, "%s/data.mdb", s->kv_dir);
    if (copy_file(path, data, err) < 0)
      return -1;
  }
  struct kv_options options = {.map_size = s->map_size};
  s->kv = kv_open(s->kv_dir, &options, err);
  if (!s->kv)
    return -1;
  if (have > 0 && kv_state(s->kv)->applied_index != base)
    return err_set(err, ERR_CORRUPT, "snapshot %s holds entries up to %" PRIu64 ", not %" PRIu64, path, kv_state(s->kv)->applied_index, base);
  return 0;
}

static const char *discard_map(enum mark_trust trust) {
  switch (trust) {
  case MARK_NEW:
    return "the startup marker is missing";
  case MARK_REBOOTED:
    return "the server did not shut down cleanly";
  case MARK_CRASHED:
    return "the previous process crashed";
  case MARK_UNREADABLE:
    return "the startup marker is unreadable";
  case MARK_TRUSTED:
    break;
  }
  return NULL;
}

static int open_state(struct store *s, const struct dlog_found *found, struct err *err) {
  const char *why = discard_map(mark_read(s->dir));
  /* The map changes from here on: record that, so that a start after a power failure rebuilds it. */
  if (mark_write(s->dir, false, err) < 0)
    return -1;
  char text[600];
  if (!why) {
    struct kv_options options = {.map_size = s->map_size};
    s->kv = kv_open(s->kv_dir, &options, err);
    if (!s->kv && err->code != ERR_CORRUPT)
      return -1;
    if (!s->kv) {
      snprintf(text, sizeof text, "%s", err->msg);
      why = text;
    } else if (kv_state(s->kv)->applied_index + 1 < found->first) {
      why = "the map is older than the first log entry";
    }
  }
  if (why && found->last)
    s->ops->note(s->arg, "rebuilding the state from snapshot and log", why);
  if (why && rebuild(s, found->first, true, err) < 0)
    return -1;
  uint64_t last = found->last >= found->first ? found->last : found->base_index, applied = kv_state(s->kv)->applied_index;
  if (applied > last)
    return err_set(err, ERR_CORRUPT, "the log in %s ends at entry %" PRIu64 ", but entries up to %" PRIu64 " had been applied: the log is truncated",
                   s->log_dir, last, applied);
  return 0;
}

static int open_raft(struct store *s, const struct dlog_found *found, struct err *err) {
  struct raft_options options = {.id = s->self.id, .hard = found->hard, .applied = kv_state(s->kv)->applied_index};
  struct snapshot_meta meta;
  char path[SNAPSHOT_PATH_MAX];
  if (crypto_random(&options.seed, sizeof options.seed, err) < 0)
    return -1;
  int have = snapshot_newest(disk_posix(), s->snap_dir, s->cluster_id, false, &meta, path, on_skipped_snapshot, s, err);
  if (have < 0 && (err->code != ERR_CORRUPT || found->first > 1))
    return -1;
  options.snapshot.members = (struct raft_members){.n = 1, .m = {{.id = MEMBERSHIP_FOUNDER, .voter = true}}};
  if (s->self.id == MEMBERSHIP_FOUNDER)
    memcpy(options.snapshot.members.m[0].address, s->self.address, RAFT_ADDRESS_MAX);
  /* One that is ahead of the map is of no use: the log behind the map's own entry is needed. The map is at or behind it only after it was rebuilt
   * from an older one. */
  if (have > 0 && meta.raft.index <= options.applied) {
    options.snapshot = meta.raft;
    s->snapshots.newest = meta.raft.index;
  } else if (have > 0 && found->first > 1) {
    return err_set(err, ERR_CORRUPT, "the newest snapshot ends at entry %" PRIu64 ", the state at %" PRIu64, meta.raft.index, options.applied);
  }
  s->raft = raft_new(&options, err);
  if (!s->raft)
    return -1;
  for (uint64_t i = options.snapshot.index + 1; i <= found->last; i++) {
    struct raft_entry entry;
    buf_reset(&s->scratch);
    if (dlog_read(s->log, i, &entry, &s->scratch, err) < 0)
      return -1;
    entry.data = s->scratch.data;
    if (raft_restore(s->raft, &entry, err) < 0)
      return -1;
    store_snapshots_logged(s, entry.len);
  }
  return 0;
}

/* The snapshot thread has just verified the file. Hashing it again would block the event loop for seconds. */
int store_replace_map(struct store *s, struct err *err) {
  return rebuild(s, dlog_first(s->log), false, err);
}

/* A leader's snapshot arrived, and the process ended before the log followed it. */
static int complete_install(struct store *s, struct dlog_found *found, struct err *err) {
  struct snapshot_meta meta;
  char path[SNAPSHOT_PATH_MAX];
  int have = snapshot_newest(disk_posix(), s->snap_dir, s->cluster_id, true, &meta, path, on_skipped_snapshot, s, err);
  if (have < 0)
    return -1;
  if (have > 0 && dlog_follow_snapshot(s->log, meta.raft.index, meta.raft.term, err) < 0)
    return -1;
  found->first = dlog_first(s->log);
  found->last = dlog_last(s->log);
  if (found->last < found->first)
    found->base_index = found->first - 1;
  snapshot_installed(s->dir);
  return 0;
}

int store_recover(struct store *s, bool joins, struct err *err) {
  struct dlog_found found;
  struct dlog_options options = {.dir = s->log_dir};
  memcpy(options.cluster_id, s->cluster_id, sizeof options.cluster_id);
  struct stat st;
  if (member_id_load(s->dir, stat(s->log_dir, &st) < 0 && joins, s->self.key, &s->self.id, err) < 0)
    return -1;
  if (dlog_open(&s->log, &options, &found, err) < 0)
    return -1;
  if (found.torn)
    s->ops->note(s->arg, "discarded an incomplete write at the end of the log", found.torn_text);
  if (snapshot_is_installing(s->dir) && complete_install(s, &found, err) < 0)
    return -1;
  return open_state(s, &found, err) < 0 || open_raft(s, &found, err) < 0 ? -1 : 0;
}
