#include "orca-store/peers/wire.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"

static void add_entries(struct wire_message *w, const struct raft_msg *m) {
  if (m->n_entries == 0)
    return;
  w->entries = xcalloc(m->n_entries, sizeof *w->entries);
  w->list = xcalloc(m->n_entries, sizeof(Raft__Entry *));
  for (size_t i = 0; i < m->n_entries; i++) {
    const struct raft_entry *e = &m->entries[i];
    Raft__Entry *to = w->list[i] = &w->entries[i];
    raft__entry__init(to);
    PB_SET(to, term, e->term);
    PB_SET(to, type, (Raft__EntryType)e->type);
    if (e->len) {
      to->has_data = 1;
      to->data = (ProtobufCBinaryData){e->len, (uint8_t *)(uintptr_t)e->data};
    }
  }
  w->body.append.n_entries = m->n_entries;
  w->body.append.entries = w->list;
}

void wire_from_msg(struct wire_message *w, const struct raft_msg *m, const uint8_t *cluster_id, size_t cluster_id_len) {
  *w = (struct wire_message){.message = RAFT__MESSAGE__INIT};
  Raft__Message *to = &w->message;
  to->has_cluster_id = 1;
  to->cluster_id = (ProtobufCBinaryData){cluster_id_len, (uint8_t *)(uintptr_t)cluster_id};
  PB_SET(to, from, m->from);
  PB_SET(to, to, m->to);
  PB_SET(to, term, m->term);
  switch (m->type) {
  case RAFT_MSG_VOTE:
    raft__vote__init(&w->body.vote);
    PB_SET(&w->body.vote, pre, m->pre);
    PB_SET(&w->body.vote, transfer, m->transfer);
    PB_SET(&w->body.vote, last_index, m->index);
    PB_SET(&w->body.vote, last_term, m->index_term);
    to->body_case = RAFT__MESSAGE__BODY_VOTE;
    to->vote = &w->body.vote;
    return;
  case RAFT_MSG_VOTE_REPLY:
    raft__vote_reply__init(&w->body.vote_reply);
    PB_SET(&w->body.vote_reply, pre, m->pre);
    PB_SET(&w->body.vote_reply, granted, m->ok);
    to->body_case = RAFT__MESSAGE__BODY_VOTE_REPLY;
    to->vote_reply = &w->body.vote_reply;
    return;
  case RAFT_MSG_APPEND:
    raft__append__init(&w->body.append);
    PB_SET(&w->body.append, prev_index, m->index);
    PB_SET(&w->body.append, prev_term, m->index_term);
    PB_SET(&w->body.append, commit, m->commit);
    PB_SET(&w->body.append, read_seq, m->read_seq);
    to->body_case = RAFT__MESSAGE__BODY_APPEND;
    to->append = &w->body.append;
    add_entries(w, m);
    break;
  case RAFT_MSG_APPEND_REPLY:
    raft__append_reply__init(&w->body.append_reply);
    PB_SET(&w->body.append_reply, ok, m->ok);
    PB_SET(&w->body.append_reply, match, m->match);
    PB_SET(&w->body.append_reply, prev_index, m->index);
    PB_SET(&w->body.append_reply, hint_term, m->index_term);
    PB_SET(&w->body.append_reply, read_seq, m->read_seq);
    to->body_case = RAFT__MESSAGE__BODY_APPEND_REPLY;
    to->append_reply = &w->body.append_reply;
    return;
  case RAFT_MSG_SNAPSHOT:
    return;
  case RAFT_MSG_SNAPSHOT_REPLY:
    raft__snapshot_reply__init(&w->body.snapshot_reply);
    PB_SET(&w->body.snapshot_reply, ok, m->ok);
    PB_SET(&w->body.snapshot_reply, match, m->match);
    to->body_case = RAFT__MESSAGE__BODY_SNAPSHOT_REPLY;
    to->snapshot_reply = &w->body.snapshot_reply;
    return;
  case RAFT_MSG_TIMEOUT_NOW:
    raft__timeout_now__init(&w->body.timeout_now);
    to->body_case = RAFT__MESSAGE__BODY_TIMEOUT_NOW;
    to->timeout_now = &w->body.timeout_now;
    return;
  }
}

void wire_free(struct wire_message *w) {
  free(w->entries);
  free(w->list);
  w->entries = NULL;
  w->list = NULL;
}

static void take_append(const Raft__Append *a, struct raft_msg *m, struct raft_entry **ret_entries) {
  m->type = RAFT_MSG_APPEND;
  m->index = PB_GET(a, prev_index, 0);
  m->index_term = PB_GET(a, prev_term, 0);
  m->commit = PB_GET(a, commit, 0);
  m->read_seq = PB_GET(a, read_seq, 0);
  if (a->n_entries == 0)
    return;
  struct raft_entry *entries = xcalloc(a->n_entries, sizeof *entries);
  for (size_t i = 0; i < a->n_entries; i++) {
    const Raft__Entry *e = a->entries[i];
    entries[i] = (struct raft_entry){.index = m->index + 1 + i,
                                     .term = PB_GET(e, term, 0),
                                     .type = (enum raft_entry_type)PB_GET(e, type, RAFT__ENTRY_TYPE__NONE),
                                     .data = e->data.data,
                                     .len = e->has_data ? e->data.len : 0};
  }
  m->n_entries = a->n_entries;
  m->entries = *ret_entries = entries;
}

int wire_to_msg(const Raft__Message *message, struct raft_msg *m, struct raft_entry **ret_entries, struct err *err) {
  *ret_entries = NULL;
  *m = (struct raft_msg){.from = PB_GET(message, from, 0), .to = PB_GET(message, to, 0), .term = PB_GET(message, term, 0)};
  switch (message->body_case) {
  case RAFT__MESSAGE__BODY_VOTE:
    m->type = RAFT_MSG_VOTE;
    m->pre = PB_GET(message->vote, pre, false);
    m->transfer = PB_GET(message->vote, transfer, false);
    m->index = PB_GET(message->vote, last_index, 0);
    m->index_term = PB_GET(message->vote, last_term, 0);
    return 0;
  case RAFT__MESSAGE__BODY_VOTE_REPLY:
    m->type = RAFT_MSG_VOTE_REPLY;
    m->pre = PB_GET(message->vote_reply, pre, false);
    m->ok = PB_GET(message->vote_reply, granted, false);
    return 0;
  case RAFT__MESSAGE__BODY_APPEND:
    take_append(message->append, m, ret_entries);
    return 0;
  case RAFT__MESSAGE__BODY_APPEND_REPLY:
    m->type = RAFT_MSG_APPEND_REPLY;
    m->ok = PB_GET(message->append_reply, ok, false);
    m->match = PB_GET(message->append_reply, match, 0);
    m->index = PB_GET(message->append_reply, prev_index, 0);
    m->index_term = PB_GET(message->append_reply, hint_term, 0);
    m->read_seq = PB_GET(message->append_reply, read_seq, 0);
    return 0;
  case RAFT__MESSAGE__BODY_SNAPSHOT:
    m->type = RAFT_MSG_SNAPSHOT;
    m->index = PB_GET(message->snapshot, index, 0);
    m->index_term = PB_GET(message->snapshot, term, 0);
    return 0;
  case RAFT__MESSAGE__BODY_SNAPSHOT_REPLY:
    m->type = RAFT_MSG_SNAPSHOT_REPLY;
    m->ok = PB_GET(message->snapshot_reply, ok, false);
    m->match = PB_GET(message->snapshot_reply, match, 0);
    return 0;
  case RAFT__MESSAGE__BODY_TIMEOUT_NOW:
    m->type = RAFT_MSG_TIMEOUT_NOW;
    return 0;
  case RAFT__MESSAGE__BODY_MEMBERSHIP:
  case RAFT__MESSAGE__BODY__NOT_SET:
  case _RAFT__MESSAGE__BODY__CASE_IS_INT_SIZE:
    break;
  }
  return err_set(err, ERR_INVALID, "unsupported message type");
}
