/* Creates snapshots of the map when they are due, and copies for clients, on a thread; then truncates the log. */
#include "orca-store/member/store_int.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "orca-store/log/disk.h"

#define SNAPSHOT_ENTRIES UINT64_C(100000)
#define SNAPSHOT_BYTES ((uint64_t)64 << 20)
#define SNAPSHOTS_KEPT 2u

static void job_ended(void *arg);

/* Read index and revision from the copy itself: the map may have changed before the thread started. */
static int copy_for_snapshot(struct store_job *job, struct kv *kv) {
  struct kv_state state;
  if (kv_copy(kv, job->path, &job->err) < 0 || kv_copy_state(job->path, &state, &job->err) < 0)
    return -1;
  job->meta.raft.index = state.applied_index;
  job->meta.raft.term = state.applied_term;
  job->meta.revision = state.revision;
  return 0;
}

static void *work(void *arg) {
  struct store *s = arg;
  struct store_job *job = &s->snapshots.job;
  int rc = -1;
  switch (job->kind) {
  case JOB_COPY:
    rc = copy_for_snapshot(job, s->kv);
    break;
  case JOB_COPY_OUT:
    rc = kv_copy(s->kv, job->path, &job->err);
    break;
  case JOB_COMMIT:
    rc = snapshot_commit(disk_posix(), s->snap_dir, job->path, &job->meta, NULL, &job->err);
    if (rc == 0)
      rc = snapshot_clean(disk_posix(), s->snap_dir, SNAPSHOTS_KEPT, &job->err);
    break;
  case JOB_TAKE:
    rc = snapshot_commit(disk_posix(), s->snap_dir, job->path, &job->meta, s->snapshots.receiving.meta.sha256, &job->err);
    break;
  }
  job->failed = rc < 0;
  loop_post(s->loop, job_ended, s);
  return NULL;
}

static int start_job(struct store *s, struct err *err) {
  int rc = pthread_create(&s->snapshots.worker, NULL, work, s);
  if (rc)
    return err_errno(err, rc, "starting the snapshot thread");
  s->snapshots.runs = true;
  return 0;
}

static void snapshot_failed(struct store *s, const struct err *err) {
  unlink(s->snapshots.job.path);
  s->ops->note(s->arg, "snapshot failed, trying again in 10 s", err->msg);
  s->snapshots.not_before = loop_now(s->loop) + 10 * NS_PER_SEC;
}

static void begin_snapshot(struct store *s) {
  struct err err;
  s->snapshots.job = (struct store_job){.kind = JOB_COPY};
  if (snapshot_begin(disk_posix(), s->snap_dir, s->snapshots.job.path, &err) < 0 || start_job(s, &err) < 0)
    snapshot_failed(s, &err);
  else
    s->snapshots.bytes = 0;
}

void store_snapshots_logged(struct store *s, size_t bytes) {
  s->snapshots.bytes += bytes;
}

void store_snapshots_check(struct store *s) {
  uint64_t applied = kv_state(s->kv)->applied_index;

  /* A new leader may send entries instead of the rest of a snapshot. The partial file would block this member's own snapshots. */
  if (applied >= s->snapshots.receiving.meta.raft.index)
    snapshot_receive_stop(s);

  /* Each snapshot copies the whole state: with a fixed interval, the cost of a write would grow with it. */
  bool log_is_large = s->snapshots.bytes >= s->snapshots.each_bytes && s->snapshots.bytes >= s->snapshots.newest_size;
  if (!s->snapshots.runs && s->snapshots.receiving.fd < 0 && loop_now(s->loop) >= s->snapshots.not_before &&
      (applied - s->snapshots.newest >= s->snapshots.each_entries || log_is_large))
    begin_snapshot(s);
}

static void copied(struct store *s) {
  struct err err;
  const struct raft_members *members = raft_members_at(s->raft, s->snapshots.job.meta.raft.index);
  if (!members) {
    err_set(&err, ERR_INTERNAL, "the members as of entry %" PRIu64 " are not known", s->snapshots.job.meta.raft.index);
    snapshot_failed(s, &err);
    return;
  }
  s->snapshots.job.meta.raft.members = *members;
  memcpy(s->snapshots.job.meta.cluster_id, s->cluster_id, sizeof s->cluster_id);
  s->snapshots.job.meta.data_format = KV_FORMAT;
  s->snapshots.job.kind = JOB_COMMIT;
  if (start_job(s, &err) < 0)
    snapshot_failed(s, &err);
}

/* Keep the log from the second newest snapshot on: if the newest one is damaged, the state can still be rebuilt. */
static void snapshot_made(struct store *s) {
  struct err err;
  s->snapshots.before = s->snapshots.newest;
  s->snapshots.newest = s->snapshots.job.meta.raft.index;
  s->snapshots.newest_size = s->snapshots.job.meta.size;
  char text[96];
  snprintf(text, sizeof text, "entry %" PRIu64 ", revision %" PRIu64 ", %" PRIu64 " bytes", s->snapshots.newest, s->snapshots.job.meta.revision,
           s->snapshots.job.meta.size);
  s->ops->note(s->arg, "snapshot created", text);
  if (s->snapshots.before && dlog_cut(s->log, s->snapshots.before, &err) < 0) {
    if (err.code != ERR_NO_SPACE) {
      store_fatal(s, &err);
      return;
    }
    s->ops->note(s->arg, "failed to compact the log", err.msg);
  }
  struct raft_event ev = {.type = RAFT_EV_COMPACTED, .snapshot = &s->snapshots.job.meta.raft};
  store_step(s, &ev);
}

/* Returns the descriptor of a client's copy, or -1 with the job's error. */
static int open_copy(struct store *s, struct store_job *job) {
  if (job->failed || (job->whole_log && snapshot_replay(s, job->path, &job->err) < 0))
    return -1;

  int fd = open(job->path, O_RDONLY | O_CLOEXEC);
  return fd < 0 ? err_errno(&job->err, errno, "%s", job->path) : fd;
}

static void job_ended(void *arg) {
  struct store *s = arg;
  if (!s->snapshots.runs)
    return;
  pthread_join(s->snapshots.worker, NULL);
  s->snapshots.runs = false;
  struct store_job *job = &s->snapshots.job;
  if (s->stopping)
    return;
  if (job->kind == JOB_COPY_OUT) {
    int fd = open_copy(s, job);
    unlink(job->path);
    job->done(job->arg, fd, fd < 0 ? &job->err : NULL);
  } else if (job->failed) {
    snapshot_failed(s, &job->err);
  } else if (job->kind == JOB_TAKE) {
    snapshot_received(s);
  } else if (job->kind == JOB_COPY) {
    copied(s);
  } else {
    snapshot_made(s);
  }
}

int store_copy(struct store *s, bool whole_log, store_copy_fn *done, void *arg, struct err *err) {
  if (s->snapshots.runs)
    return err_set(err, ERR_BUSY, "a snapshot is in progress: try again");

  snapshot_receive_stop(s); /* it uses the same temporary file; the leader starts again */
  s->snapshots.job = (struct store_job){.kind = JOB_COPY_OUT, .whole_log = whole_log, .done = done, .arg = arg};
  if (snapshot_begin(disk_posix(), s->snap_dir, s->snapshots.job.path, err) < 0)
    return -1;
  return start_job(s, err);
}

int store_snapshots_take(struct store *s, const char *path, const struct snapshot_meta *meta, struct err *err) {
  s->snapshots.job = (struct store_job){.kind = JOB_TAKE, .meta = *meta};
  snprintf(s->snapshots.job.path, sizeof s->snapshots.job.path, "%s", path);
  return start_job(s, err);
}

void store_snapshots_init(struct store *s, uint64_t each_entries, uint64_t each_bytes) {
  s->snapshots.receiving.fd = -1;
  s->snapshots.each_entries = each_entries ? each_entries : SNAPSHOT_ENTRIES;
  s->snapshots.each_bytes = each_bytes ? each_bytes : SNAPSHOT_BYTES;
}

void store_snapshots_stop(struct store *s) {
  snapshot_send_stop(s);
  snapshot_receive_stop(s);
  if (!s->snapshots.runs)
    return;
  pthread_join(s->snapshots.worker, NULL);
  s->snapshots.runs = false;
  loop_post_cancel(s->loop, job_ended, s); /* cancel the posted message: it refers to the store */
  if (s->snapshots.job.kind == JOB_COPY_OUT)
    unlink(s->snapshots.job.path);
}
