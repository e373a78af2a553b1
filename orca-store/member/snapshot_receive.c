/* Receives a snapshot from the leader, chunk by chunk, and puts it in the place of this member's log and map. */
#include "orca-store/member/store_int.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "orca-store/member/mark.h"

#define INSTALLING "installing" /* in the store's folder, from before the snapshot is there until the log follows it */

static void answer(struct store *s, uint64_t to, uint64_t next_offset) {
  Raft__Message message = RAFT__MESSAGE__INIT;
  Raft__SnapshotReply reply = RAFT__SNAPSHOT_REPLY__INIT;
  PB_SET(&reply, ok, true);
  PB_SET(&reply, next_offset, next_offset);
  PB_SET(&message, to, to);
  PB_SET(&message, term, raft_term(s->raft));
  message.body_case = RAFT__MESSAGE__BODY_SNAPSHOT_REPLY;
  message.snapshot_reply = &reply;
  s->ops->send_wire(s->arg, &message);
}

static void stop_receiving(struct store *s) {
  struct store_receiving *r = &s->snapshots.receiving;
  if (r->fd >= 0) {
    disk_posix()->close(disk_posix(), r->fd);
    unlink(r->path);
  }
  r->fd = -1;
}

static int take_meta(struct store *s, const Raft__SnapshotChunk *c, struct snapshot_meta *ret, struct err *err) {
  uint8_t members[RAFT_MEMBERS_BYTES];
  struct snapshot_meta meta = {.raft = {.index = PB_GET(c, index, 0), .term = PB_GET(c, term, 0)},
                               .revision = PB_GET(c, revision, 0),
                               .data_format = PB_GET(c, data_format, 0),
                               .size = PB_GET(c, size, 0)};
  if (!c->members || c->sha256.len != sizeof meta.sha256 || !meta.raft.index || !meta.size)
    return err_set(err, ERR_INVALID, "incomplete snapshot chunk");
  if (meta.data_format > KV_FORMAT)
    return err_set(err, ERR_UNSUPPORTED, "the leader's snapshot has format %u, but this orca-store supports up to %u: upgrade it", meta.data_format,
                   KV_FORMAT);
  size_t len = protobuf_c_message_get_packed_size(&c->members->base);
  if (len > sizeof members)
    return err_set(err, ERR_INVALID, "the snapshot has too many members");
  protobuf_c_message_pack(&c->members->base, members);
  memcpy(meta.sha256, c->sha256.data, sizeof meta.sha256);
  memcpy(meta.cluster_id, s->cluster_id, sizeof meta.cluster_id);
  if (raft_members_decode(members, len, &meta.raft.members, err) < 0)
    return -1;
  *ret = meta;
  return 0;
}

static int begin(struct store *s, const struct snapshot_meta *meta, struct err *err) {
  struct store_receiving *r = &s->snapshots.receiving;
  stop_receiving(s);
  if (snapshot_begin(disk_posix(), s->snap_dir, r->path, err) < 0)
    return -1;
  r->fd = disk_posix()->open(disk_posix(), r->path, DISK_CREATE_NEW);
  if (r->fd < 0)
    return err_errno(err, -r->fd, "%s", r->path);
  r->meta = *meta;
  r->have = 0;
  return 0;
}

static int write_chunk(struct store *s, const Raft__SnapshotChunk *c, struct err *err) {
  struct store_receiving *r = &s->snapshots.receiving;
  if (PB_GET(c, offset, 0) != r->have || c->data.len > r->meta.size - r->have)
    return 0; /* the answer says where to go on */
  int rc = disk_write_at(disk_posix(), r->fd, c->data.data, c->data.len, (int64_t)r->have);
  if (rc < 0)
    return err_errno(err, -rc, "%s", r->path);
  r->have += c->data.len;
  return 0;
}

static void reject(struct store *s, const struct err *err) {
  stop_receiving(s);
  s->ops->note(s->arg, "failed to install the leader's snapshot", err->msg);
}

static bool is_arriving(const struct store_receiving *r, const struct snapshot_meta *meta) {
  return r->fd >= 0 && r->meta.raft.index == meta->raft.index && memcmp(r->meta.sha256, meta->sha256, sizeof meta->sha256) == 0;
}

/* The Raft core tells the leader that it has these entries, which ends the transfer. */
static void decline(struct store *s, const struct raft_msg *msg, const struct snapshot_meta *meta) {
  assert(meta->raft.index <= raft_commit(s->raft));
  struct raft_event ev = {.type = RAFT_EV_INSTALL, .msg = msg, .snapshot = &meta->raft};
  store_step(s, &ev);
}

void snapshot_receive(struct store *s, const struct raft_msg *msg, const Raft__SnapshotChunk *chunk) {
  struct store_receiving *r = &s->snapshots.receiving;
  struct snapshot_meta meta;
  struct err err;
  if (raft_leader(s->raft) != msg->from || raft_term(s->raft) != msg->term || s->snapshots.runs)
    return; /* of an old leader; or a snapshot is being written, and the sender tries again */

  if (take_meta(s, chunk, &meta, &err) < 0) {
    reject(s, &err);
    return;
  }

  /* Duplicates of the last chunk arrive after the installation. */
  if (meta.raft.index <= raft_commit(s->raft)) {
    decline(s, msg, &meta);
    return;
  }

  if ((!is_arriving(r, &meta) && begin(s, &meta, &err) < 0) || write_chunk(s, chunk, &err) < 0) {
    reject(s, &err);
    return;
  }

  /* The term must be durable before the snapshot is: see raft.h. */
  if (r->have < r->meta.size || s->messages.synced < dlog_ticket(s->log)) {
    if (r->have == r->meta.size)
      r->have -= chunk->data.len; /* sent again */
    answer(s, msg->from, r->have);
    return;
  }
  char text[32];
  int n = snprintf(text, sizeof text, "%llu\n", (unsigned long long)meta.raft.index);
  disk_posix()->close(disk_posix(), r->fd);
  r->fd = -1;
  r->from = msg->from;
  r->term = msg->term;
  if (mark_put_file(s->dir, INSTALLING, text, (size_t)n, &err) < 0 || store_snapshots_take(s, r->path, &r->meta, &err) < 0)
    s->ops->note(s->arg, "failed to install the leader's snapshot", err.msg);
}

static int follow(struct store *s, const struct snapshot_meta *meta, struct err *err) {
  syncer_stop(s->step.syncer);
  s->step.syncer = NULL;
  if (dlog_reset(s->log, meta->raft.index, meta->raft.term, err) < 0 || store_replace_map(s, err) < 0)
    return -1;
  s->step.commit = meta->raft.index;
  s->messages.synced = dlog_ticket(s->log);
  return store_step_resume(s, err);
}

void snapshot_received(struct store *s) {
  struct store_receiving *r = &s->snapshots.receiving;
  struct raft_msg msg = {.type = RAFT_MSG_SNAPSHOT, .from = r->from, .to = s->self.id, .term = r->term};
  struct raft_event ev = {.type = RAFT_EV_INSTALL, .msg = &msg, .snapshot = &r->meta.raft};
  struct err err;
  store_step_core(s, &ev);
  bool install = s->step.actions.install;
  if (install && follow(s, &r->meta, &err) < 0) {
    store_fatal(s, &err);
    return;
  }

  /* The core ignores a snapshot if the term changed during its verification. A snapshot that is ahead of the log would fail the next start. */
  bool is_ignored = raft_commit(s->raft) < r->meta.raft.index;
  if (is_ignored && snapshot_remove(disk_posix(), s->snap_dir, &r->meta, &err) < 0) {
    store_fatal(s, &err);
    return;
  }

  snapshot_installed(s->dir);
  if (install) {
    s->snapshots.newest = r->meta.raft.index;
    s->snapshots.before = 0;
    s->ops->note(s->arg, "the leader's snapshot has replaced this member's state", "");
  }
  store_step_act(s);
  if (install && !s->stopping)
    s->ops->changed(s->arg, true);
}

bool snapshot_is_installing(const char *dir) {
  char path[SNAPSHOT_PATH_MAX + 16];
  snprintf(path, sizeof path, "%s/" INSTALLING, dir);
  return access(path, F_OK) == 0;
}

void snapshot_installed(const char *dir) {
  char path[SNAPSHOT_PATH_MAX + 16];
  snprintf(path, sizeof path, "%s/" INSTALLING, dir);
  unlink(path); /* if it stays, the next start finds a log that follows the snapshot already */
}

void snapshot_receive_stop(struct store *s) {
  stop_receiving(s);
}
