/* Connections between the members of the store (proto/raft.proto).
 *
 * Every member connects to every other one and listens to its messages, so that each pair has two connections, one for each direction. Who may
 * connect is known by the CURVE keys in the membership, where a member has two while its key is replaced. A store that waits to be added knows no
 * members yet: it accepts the masters of its node.toml.
 *
 * Messages may be lost (the peer is not connected, or has no room): the core repeats them. Threads: the loop's. */
#ifndef ORCA_STORE_PEERS_PEERS_H
#define ORCA_STORE_PEERS_PEERS_H

#include "common/bus/bus.h"
#include "common/err.h"
#include "common/loop.h"
#include "orca-store/raft/raft.h"
#include "proto/raft.pb-c.h"

struct peers;

struct peers_ops {
  /* wire: the same message, for what raft_msg has no room for (chunks of snapshots). */
  void (*message)(void *arg, const struct raft_msg *msg, const Raft__Message *wire);
  /* A client's call that another member has forwarded to this one, as if it had come from a client. */
  void (*forwarded)(void *arg, struct bus_call *call, const char *role, const uint8_t *body, size_t len);
};

struct peers_options {
  struct bus *bus;
  struct loop *loop;
  const uint8_t *cluster_id; /* copied, like all below */
  size_t cluster_id_len;
  uint64_t id;
  const char *key;      /* this store's own public key */
  const char *endpoint; /* where it listens, once there are other members */
  uint16_t port;        /* of the others */
  const struct peers_ops *ops;
  void *arg;
};

struct peers *peers_new(const struct peers_options *options, struct err *err);
void peers_free(struct peers *p);

/* Connects to the other members and stops talking to those that left. Listens from the first other member on. A membership without keys (of a
 * cluster that never had a second member) changes nothing. index: of its entry. Members that another one has told of, by a later entry, stay. */
int peers_follow(struct peers *p, const struct raft_members *members, uint64_t index, struct err *err);

/* msg->entries must be there. A RAFT_MSG_SNAPSHOT is not for here. */
void peers_send(struct peers *p, const struct raft_msg *msg);
void peers_send_wire(struct peers *p, Raft__Message *message); /* to, term and body are set */

/* Forwards a client's call to this member. NULL: it is not connected. */
struct bus_call *peers_forward(struct peers *p, uint64_t to, const char *role, const uint8_t *body, size_t len, int64_t timeout_ns,
                               const struct bus_call_ops *ops, void *arg);
bool peers_is_connected(const struct peers *p, uint64_t id); /* both ways */

#endif
