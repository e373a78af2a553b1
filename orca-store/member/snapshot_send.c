/* Sends the newest snapshot to members that are too far behind for the log: one chunk at a time, each on the answer to the one before. */
#include "common/alloc.h"
#include "orca-store/member/store_int.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"

#define CHUNK ((size_t)1 << 20)
#define FIRST_TIMEOUT_NS (500 * NS_PER_MS)
#define MAX_TIMEOUT_NS (16 * NS_PER_SEC)
#define MAX_STALL_NS (30 * NS_PER_SEC) /* then the Raft core decides whether to start again */

struct snapshot_sending {
  struct store *s;
  uint64_t to;
  int fd;
  struct snapshot_meta meta;
  uint64_t offset;
  int64_t timeout_ns;  /* for a chunk's response. It never shrinks: on a slow link, each duplicate delays all later chunks */
  int64_t progress_at; /* when the offset last changed */
  bool chunk_sent;     /* the one at the offset */
  struct loop_timer again;
  struct snapshot_sending *next;
};

static void end(struct snapshot_sending *sending) {
  struct store *s = sending->s;
  struct snapshot_sending **at = &s->snapshots.sending;
  while (*at != sending)
    at = &(*at)->next;
  *at = sending->next;
  loop_timer_cancel(s->loop, &sending->again);
  if (sending->fd >= 0)
    disk_posix()->close(disk_posix(), sending->fd);
  free(sending);
}

/* Ends the transfer. The Raft core then probes the member, and requests another snapshot if the member is still behind the log. */
static void finish(struct snapshot_sending *sending) {
  struct store *s = sending->s;
  struct raft_event ev = {.type = RAFT_EV_SNAPSHOT_SENT, .peer = sending->to, .ok = false};
  end(sending);
  store_step(s, &ev);
}

static int send_chunk(struct snapshot_sending *sending) {
  struct store *s = sending->s;
  struct snapshot_meta *meta = &sending->meta;
  uint8_t *data = xmalloc(CHUNK), members[RAFT_MEMBERS_BYTES];
  struct err err;
  ssize_t n = disk_read_at(disk_posix(), sending->fd, data, CHUNK, (int64_t)sending->offset);
  size_t len = raft_members_encode(&meta->raft.members, members, sizeof members);
  Raft__Members *list = (Raft__Members *)pb_unpack(&raft__members__descriptor, members, len, &err);
  if (n > 0 && list) {
    Raft__Message message = RAFT__MESSAGE__INIT;
    Raft__SnapshotChunk chunk = RAFT__SNAPSHOT_CHUNK__INIT;
    PB_SET(&chunk, index, meta->raft.index);
    PB_SET(&chunk, term, meta->raft.term);
    chunk.members = list;
    PB_SET(&chunk, size, meta->size);
    chunk.has_sha256 = chunk.has_data = 1;
    chunk.sha256 = (ProtobufCBinaryData){sizeof meta->sha256, meta->sha256};
    PB_SET(&chunk, data_format, meta->data_format);
    PB_SET(&chunk, revision, meta->revision);
    PB_SET(&chunk, offset, sending->offset);
    chunk.data = (ProtobufCBinaryData){(size_t)n, data};
    PB_SET(&message, to, sending->to);
    PB_SET(&message, term, raft_term(s->raft));
    message.body_case = RAFT__MESSAGE__BODY_SNAPSHOT;
    message.snapshot = &chunk;
    s->ops->send_wire(s->arg, &message);
  }
  int rc = n > 0 && list ? 0 : -1;
  if (list)
    protobuf_c_message_free_unpacked(&list->base, NULL);
  free(data);
  return rc;
}

static void on_again(void *arg) {
  struct snapshot_sending *sending = arg;
  struct store *s = sending->s;
  if (!store_is_leader(s)) {
    end(sending);
    return;
  }

  if (loop_now(s->loop) - sending->progress_at > MAX_STALL_NS || sending->fd < 0 || send_chunk(sending) < 0) {
    finish(sending);
    return;
  }

  if (sending->chunk_sent && sending->timeout_ns < MAX_TIMEOUT_NS)
    sending->timeout_ns *= 2;
  sending->chunk_sent = true;
  loop_timer_in(s->loop, &sending->again, sending->timeout_ns);
}

void snapshot_send(struct store *s, uint64_t to) {
  char path[SNAPSHOT_PATH_MAX];
  struct err err;
  for (struct snapshot_sending *other = s->snapshots.sending; other; other = other->next)
    if (other->to == to)
      return;
  struct snapshot_sending *sending = xcalloc(1, sizeof *sending);
  *sending = (struct snapshot_sending){
      .s = s, .to = to, .fd = -1, .timeout_ns = FIRST_TIMEOUT_NS, .progress_at = loop_now(s->loop), .next = s->snapshots.sending};
  sending->again = (struct loop_timer){.cb = on_again, .arg = sending};
  s->snapshots.sending = sending;
  int have = snapshot_newest(disk_posix(), s->snap_dir, s->cluster_id, false, &sending->meta, path, NULL, NULL, &err);
  if (have > 0)
    sending->fd = disk_posix()->open(disk_posix(), path, DISK_READ);
  if (sending->fd >= 0)
    s->ops->note(s->arg, "a member is too far behind to catch up from the log", "sending it a snapshot");
  /* From the loop: the core is in the middle of a step. */
  store_set_timer(s, &sending->again, loop_now(s->loop));
}

bool snapshot_send_answer(struct store *s, const Raft__Message *message) {
  uint64_t from = PB_GET(message, from, 0);
  const Raft__SnapshotReply *reply = message->snapshot_reply;
  for (struct snapshot_sending *sending = s->snapshots.sending; sending; sending = sending->next) {
    if (sending->to != from || PB_GET(message, term, 0) != raft_term(s->raft))
      continue;

    if (!PB_GET(reply, ok, false) || !reply->has_next_offset) {
      bool is_of_earlier_snapshot = PB_GET(reply, ok, false) && PB_GET(reply, match, 0) < sending->meta.raft.index;
      if (!is_of_earlier_snapshot)
        finish(sending);
      return false;
    }

    /* The response to a duplicate. Sending the chunk again would duplicate every later chunk too. */
    if (reply->next_offset == sending->offset)
      return true;

    sending->offset = reply->next_offset;
    sending->progress_at = loop_now(s->loop);
    sending->chunk_sent = false;
    store_set_timer(s, &sending->again, loop_now(s->loop));
    return true;
  }
  return PB_GET(reply, ok, false) && reply->has_next_offset;
}

void snapshot_send_stop(struct store *s) {
  while (s->snapshots.sending)
    end(s->snapshots.sending);
}
