/* Messages between members: outgoing ones wait for their sync and get their entries from the log; incoming ones go into the core. */
#include "common/alloc.h"
#include "orca-store/member/store_int.h"

#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- outgoing */

/* Takes an entry from its proposal, which is still in memory, or from the log; then its data is NULL until the buffer does not move any more. */
static int get_entry(struct store *s, uint64_t index, size_t *next, struct raft_entry *ret, struct err *err) {
  const struct proposal *p = proposal_of(&s->proposals.waiting, index, next);
  if (!p || !p->data || p->term != raft_term_at(s->raft, index))
    return dlog_read(s->log, index, ret, &s->messages.data, err);
  *ret = (struct raft_entry){.index = index, .term = p->term, .type = RAFT_ENTRY_DATA, .data = p->data, .len = p->len};
  return 0;
}

/* Gets the entries of an append. Both followers of a leader usually get the same ones: they are read once. */
static const struct raft_entry *read_entries(struct store *s, uint64_t first, uint64_t n) {
  struct store_outgoing *out = &s->messages;
  struct err err;
  if (out->first == first && out->n_entries == n)
    return out->entries;
  out->first = 0;
  out->entries = xgrow(out->entries, &out->cap_entries, n, sizeof *out->entries);
  buf_reset(&out->data);
  size_t next = 0;
  for (uint64_t i = 0; i < n; i++)
    if (get_entry(s, first + i, &next, &out->entries[i], &err) < 0) {
      if (err.code != ERR_MEMORY && err.code != ERR_COMPACTED)
        store_fatal(s, &err);
      return NULL;
    }
  size_t at = 0;
  for (uint64_t i = 0; i < n; i++)
    if (!out->entries[i].data) {
      out->entries[i].data = out->data.data + at;
      at += out->entries[i].len;
    }
  out->first = first;
  out->n_entries = n;
  return out->entries;
}

static void send_now(struct store *s, struct raft_msg *m) {
  if (m->type == RAFT_MSG_SNAPSHOT) {
    snapshot_send(s, m->to);
    return;
  }
  if (m->type == RAFT_MSG_APPEND && m->n_entries && !(m->entries = read_entries(s, m->first, m->n_entries)))
    return; /* the core sends it again */
  s->ops->send(s->arg, m);
}

static void hold(struct store *s, const struct raft_msg *m, uint64_t ticket) {
  struct store_outgoing *out = &s->messages;
  ARRAY_PUSH(out->held, out->n_held, out->cap_held) = (struct store_held){*m, ticket};
}

void store_messages_send(struct store *s) {
  const struct raft_actions *a = &s->step.actions;
  uint64_t ticket = a->n_msgs ? dlog_ticket(s->log) : 0;
  s->messages.first = 0; /* the log may have other entries at these indexes now */
  for (size_t i = 0; i < a->n_msgs && s->ops->send && !s->stopping; i++)
    if (a->msgs[i].after_sync && ticket > s->messages.synced)
      hold(s, &a->msgs[i], ticket);
    else
      send_now(s, &a->msgs[i]);
}

void store_messages_synced(struct store *s, uint64_t ticket) {
  struct store_outgoing *out = &s->messages;
  size_t n = 0;
  out->synced = ticket;
  while (n < out->n_held && out->held[n].ticket <= ticket)
    send_now(s, &out->held[n++].msg);
  out->n_held -= n;
  if (n && out->n_held)
    memmove(out->held, out->held + n, out->n_held * sizeof *out->held);
}

void store_messages_fini(struct store *s) {
  free(s->messages.held);
  free(s->messages.entries);
  buf_free(&s->messages.data);
}

/* ---------------------------------------------------------------- incoming */

void store_receive(struct store *s, const struct raft_msg *msg, const Raft__Message *wire) {
  struct err err;
  size_t bytes = 0;
  if (s->stopping || (msg->type == RAFT_MSG_SNAPSHOT_REPLY && snapshot_send_answer(s, wire)))
    return;
  for (uint64_t i = 0; i < msg->n_entries; i++)
    bytes += msg->entries[i].len;
  if (dlog_reserve(s->log, msg->n_entries, bytes, &err) < 0) {
    if (err.code != ERR_NO_SPACE && err.code != ERR_TOO_LARGE)
      store_fatal(s, &err);
    else
      store_note_fault(s, &err); /* dropped: this member stops acknowledging, the others go on */
    return;
  }
  struct raft_event ev = {.type = RAFT_EV_MESSAGE, .msg = msg};
  store_step(s, &ev);
  if (msg->type == RAFT_MSG_SNAPSHOT && !s->stopping)
    snapshot_receive(s, msg, wire->snapshot);
}
