/* Raft's messages as the protobuf that members exchange (proto/raft.proto). Threads: pure functions. */
#ifndef ORCA_STORE_PEERS_WIRE_H
#define ORCA_STORE_PEERS_WIRE_H

#include "common/err.h"
#include "orca-store/raft/raft.h"
#include "proto/raft.pb-c.h"

/* An outgoing message with room for what it points to. Everything is borrowed from the raft_msg, and valid as long as this struct is. */
struct wire_message {
  Raft__Message message;
  union {
    Raft__Vote vote;
    Raft__VoteReply vote_reply;
    Raft__Append append;
    Raft__AppendReply append_reply;
    Raft__SnapshotReply snapshot_reply;
    Raft__TimeoutNow timeout_now;
  } body;
  Raft__Entry *entries, **list;
};

/* msg->entries must be there for its n_entries. RAFT_MSG_SNAPSHOT has no message of its own: the body stays unset. */
void wire_from_msg(struct wire_message *to, const struct raft_msg *msg, const uint8_t *cluster_id, size_t cluster_id_len);
void wire_free(struct wire_message *w);

/* Reads a peer's message. *ret_entries is the caller's to free() and points into `message`. ERR_INVALID: no known body. What the numbers say is
 * checked by the core. */
int wire_to_msg(const Raft__Message *message, struct raft_msg *ret, struct raft_entry **ret_entries, struct err *err);

#endif
