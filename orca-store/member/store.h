/* One member of the store: joins the Raft core, the log, the key-value map and the snapshots, and answers proposals and reads.
 *
 *   proposals and reads of one loop round → one step of the core → one write to the log → one sync (on a thread; what arrives meanwhile joins
 *   the next) → the core says what is committed → one transaction of the map → answers, watches
 *
 * DIR: log/ (log.h), snapshots/ (snapshot.h), kv/ (kv.h), mark (mark.h). Threads: the loop's thread, one that syncs the log, and at most one that
 * copies and hashes snapshots. Errors: after `fatal` (a failed sync, damage) the process must end without answering further requests. */
#ifndef ORCA_STORE_MEMBER_STORE_H
#define ORCA_STORE_MEMBER_STORE_H

#include "common/err.h"
#include "common/loop.h"
#include "orca-store/kv/kv.h"
#include "orca-store/raft/raft.h"
#include "proto/raft.pb-c.h"

struct store;

struct store_ops {
  void (*serving)(void *arg);                                  /* called once, when the store begins to answer reads and writes */
  void (*changed)(void *arg, bool compacted);                  /* there are new revisions, up to kv_state()->revision */
  void (*fatal)(void *arg, const struct err *why);             /* must not return to the loop */
  void (*note)(void *arg, const char *what, const char *text); /* for the log: what was repaired at the start */
  /* All NULL: a store that stays alone. */
  void (*send)(void *arg, const struct raft_msg *msg);                            /* to another member; entries are borrowed. May lose it */
  void (*send_wire)(void *arg, Raft__Message *message);                           /* the same for chunks of snapshots */
  void (*leader)(void *arg);                                                      /* another member leads, or none */
  void (*members)(void *arg, const struct raft_members *members, uint64_t index); /* who they are now, by the entry at index */
};

struct store_options {
  struct loop *loop;
  const char *dir;        /* STATE_DIR/store */
  const char *cluster_id; /* text */
  const char *node;
  const char *address; /* the address at which others reach this member */
  const char *key;     /* its public key; "" or NULL: a store that stays alone */
  bool joins;          /* an empty folder waits to be added to a cluster, instead of founding one */
  const struct store_ops *ops;
  void *arg;
  size_t map_size;           /* 0: the default */
  uint64_t snapshot_entries; /* applied entries between snapshots; 0: 100,000 */
  uint64_t snapshot_bytes;   /* or bytes of log, and at least the size of the last snapshot; 0: 64 MiB */
};

/* Fails with ERR_CONFLICT when another process uses the folder (the message has its pid), ERR_CORRUPT for damage, ERR_UNSUPPORTED for a newer
 * format. */
struct store *store_open(const struct store_options *options, struct err *err);
/* Stops cleanly: syncs log and map and records that. Unanswered requests fail with ERR_UNAVAILABLE. */
int store_close(struct store *s, struct err *err);

/* call: a packed Store__Call that is a command of the log. done: once, from the loop; result NULL with err, else result->err may hold a refusal.
 * After ERR_UNAVAILABLE it is unknown whether the command was applied. */
typedef void store_done_fn(void *arg, const struct kv_result *result, const struct err *err);
/* weight: kv_txn_weight(); 0 for commands that need no space and are accepted on a full disk. */
void store_propose(struct store *s, const uint8_t *call, size_t len, size_t weight, store_done_fn *done, void *arg);
/* Calls done with err NULL when reads from store_kv() are linearizable; that is only valid within the callback. */
typedef void store_read_fn(void *arg, const struct err *err);
void store_read(struct store *s, store_read_fn *done, void *arg);
struct kv *store_kv(struct store *s);
/* Reports an error of the map; damage is fatal. */
void store_check(struct store *s, const struct err *err);

/* Leases, by the leader's clock. Call these from a store_read() callback. store_keep_alive() returns false when the lease has expired. */
bool store_keep_alive(struct store *s, uint64_t id, uint64_t *ret_ttl_ms);
int64_t store_lease_left_ms(struct store *s, uint64_t id);

/* Copies the map to an unlinked file, on a thread. done gets the descriptor, which it must close, or -1 with err. ERR_BUSY: another copy is
 * running. With whole_log, the copy also includes the log entries that the map lacks, committed or not. */
typedef void store_copy_fn(void *arg, int fd, const struct err *err);
int store_copy(struct store *s, bool whole_log, store_copy_fn *done, void *arg, struct err *err);

/* Messages of other members: the caller has checked who sent them. wire: the same message. */
void store_receive(struct store *s, const struct raft_msg *msg, const Raft__Message *wire);

/* Changes the membership; done is called once it is committed. ERR_BUSY: try again soon. Only the leader can. */
void store_change(struct store *s, const struct raft_change *change, store_done_fn *done, void *arg);
void store_transfer(struct store *s, uint64_t to); /* hands the leadership over; 0: to the most up-to-date voter. It may fail silently */
const struct raft_members *store_members(const struct store *s, uint64_t *ret_index); /* ret_index may be NULL */
bool store_has_members(const struct store *s, uint64_t id);                           /* raft_has_members() */
uint64_t store_id(const struct store *s);
void store_leadership(struct store *s, Store__StatusReply *reply); /* sets only leader, leader_node and term */
uint64_t store_leader(const struct store *s);                      /* 0: none known */

bool store_is_leader(const struct store *s);
/* Whether another member leads, and this one has no room to apply what is committed: its state stays behind. */
bool store_is_stuck(const struct store *s);
void store_status(struct store *s, Store__StatusReply *ret); /* strings are borrowed */

#endif
