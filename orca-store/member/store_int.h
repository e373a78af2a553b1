/* The state of a member and the functions shared by the files of this folder. Private to them.
 *
 * One round of the loop goes through them in this order: store_intake.c → store_step.c (core and log) → store_apply.c (map, answers). Independent of
 * that are store_leader.c, store_snapshots.c and, at the start, store_recover.c. A struct below that is marked with a file's name is changed only by
 * that file. */
#ifndef ORCA_STORE_MEMBER_STORE_INT_H
#define ORCA_STORE_MEMBER_STORE_INT_H

#include <pthread.h>

#include "common/buf.h"
#include "orca-store/member/lease.h"
#include "orca-store/log/log.h"
#include "orca-store/member/proposals.h"
#include "orca-store/member/reads.h"
#include "orca-store/log/snapshot.h"
#include "orca-store/member/store.h"
#include "orca-store/log/syncer.h"

#define STORE_BATCH_BYTES ((size_t)16 << 20) /* of proposals, in one write to the log or one transaction of the map */
#define STORE_HISTORY_SAMPLES 10u

struct store_job { /* a task of the snapshot thread */
  enum { JOB_COPY, JOB_COPY_OUT, JOB_COMMIT, JOB_TAKE } kind;
  char path[SNAPSHOT_PATH_MAX];
  struct snapshot_meta meta;
  bool whole_log; /* see store_copy() */
  bool failed;
  struct err err;
  store_copy_fn *done;
  void *arg;
};

struct store_held { /* a message that waits for a sync */
  struct raft_msg msg;
  uint64_t ticket; /* of the log */
};
struct store_outgoing {
  struct store_held *held;
  size_t n_held, cap_held;
  uint64_t synced; /* ticket */
  /* Entries [first, first + n_entries), read from the log for a message. first 0: none. */
  uint64_t first, n_entries;
  struct raft_entry *entries;
  size_t cap_entries;
  struct buf data;
};

struct store_receiving { /* the leader's snapshot */
  int fd;                /* -1: none arrives */
  char path[SNAPSHOT_PATH_MAX];
  struct snapshot_meta meta;
  uint64_t have;       /* bytes */
  uint64_t from, term; /* who sent it, when it is complete */
};
struct snapshot_sending;

struct store {
  struct loop *loop;
  const struct store_ops *ops;
  void *arg;
  char *dir, *node;
  char log_dir[SNAPSHOT_PATH_MAX], kv_dir[SNAPSHOT_PATH_MAX], snap_dir[SNAPSHOT_PATH_MAX];
  uint8_t cluster_id[DLOG_CLUSTER_ID];
  size_t map_size;
  struct raft_member self; /* as its record in the membership should be */

  struct dlog *log;
  struct raft *raft;
  struct kv *kv;
  struct proposals proposals;
  struct reads reads;
  bool serving, stopping;
  char fault[256];    /* the last error for lack of space; "" when there is none */
  struct buf scratch; /* an entry's payload, read from the log */

  struct loop_hook hook; /* store_intake.c */

  struct { /* store_step.c */
    struct raft_actions actions;
    struct syncer *syncer;
    struct loop_timer tick;
    uint64_t commit; /* entries up to here may be applied */
  } step;

  struct store_outgoing messages; /* store_messages.c */

  struct { /* store_members.c */
    struct loop_timer promote, step_down;
    int64_t next_step_down; /* not before this time */
  } members;

  struct { /* store_apply.c */
    size_t batch_limit;
    struct loop_timer space_timer; /* running while the map has no space */
  } apply;

  struct { /* store_leader.c */
    struct lease_clock *leases;
    struct loop_timer lease_timer, history_timer;
    uint64_t samples[STORE_HISTORY_SAMPLES]; /* revisions, one a minute */
    size_t n_samples;
    bool compacting;
  } leader;

  struct { /* store_snapshots.c */
    uint64_t each_entries, each_bytes;
    uint64_t newest_size;    /* bytes; 0 until this process has made one */
    uint64_t newest, before; /* index of the newest (store_recover.c sets it first) and of the one before it */
    uint64_t bytes;          /* written to the log since then */
    int64_t not_before;
    struct store_job job;
    pthread_t worker;
    bool runs;                        /* the worker has the job */
    struct snapshot_sending *sending; /* snapshot_send.c */
    struct store_receiving receiving; /* snapshot_receive.c */
  } snapshots;
};

/* store.c */
void store_fatal(struct store *s, const struct err *err);
/* Records an error for lack of space, and puts the master's name into it; ignores others. ERR_NONE: there is space again. */
void store_note_fault(struct store *s, struct err *err);
void store_set_timer(struct store *s, struct loop_timer *timer, int64_t at); /* INT64_MAX: never */

/* store_recover.c: restores log, map and core. When it fails, the caller closes those already opened. */
int store_recover(struct store *s, bool joins, struct err *err);

/* store_intake.c */
void store_intake_init(struct store *s);
void store_intake_fini(struct store *s); /* refuses unanswered requests */

/* store_step.c */
void store_step_init(struct store *s);
void store_step_fini(struct store *s);
int store_step_start(struct store *s, struct err *err);  /* starts the syncing thread and runs the core's first step */
void store_step_stop(struct store *s);                   /* ends the syncing thread */
int store_step_resume(struct store *s, struct err *err); /* starts it again */
/* The two halves of a step, for callers with work in between. */
void store_step_core(struct store *s, const struct raft_event *ev);
void store_step_act(struct store *s);
void store_step(struct store *s, const struct raft_event *ev);

/* store_recover.c: a map made anew from the newest snapshot, which the log follows already. */
int store_replace_map(struct store *s, struct err *err);

/* snapshot_send.c: to members that are too far behind for the log */
void snapshot_send(struct store *s, uint64_t to);
bool snapshot_send_answer(struct store *s, const Raft__Message *message); /* true: it asked for the next chunk, the core need not know */
void snapshot_send_stop(struct store *s);

/* snapshot_receive.c: from the leader. After a crash in between, the next start completes it. */
void snapshot_receive(struct store *s, const struct raft_msg *msg, const Raft__SnapshotChunk *chunk);
void snapshot_received(struct store *s); /* it is whole and durable */
void snapshot_receive_stop(struct store *s);
bool snapshot_is_installing(const char *dir);
void snapshot_installed(const char *dir);

/* snapshot_replay.c: replaces the copy of the map at path with one that includes the whole log. Blocks the loop. */
int snapshot_replay(struct store *s, const char *path, struct err *err);

/* store_messages.c */
void store_messages_send(struct store *s); /* those of the last step; call it after the step's write */
void store_messages_synced(struct store *s, uint64_t ticket);
void store_messages_fini(struct store *s);

/* store_members.c */
void store_members_hand_over(struct store *s); /* a leader whose disk is full lets another voter lead */
void store_members_init(struct store *s);
void store_members_fini(struct store *s);
void store_members_changed(struct store *s); /* call it when the membership or this member's role has changed */

/* store_apply.c */
void store_apply_init(struct store *s);
void store_apply_fini(struct store *s);
void store_check_serving(struct store *s);
/* Applies one batch of committed entries; the next round of the loop goes on, so that heartbeats are sent in between. */
void store_apply(struct store *s);
bool store_apply_pending(const struct store *s);
/* Applies the rest of the log, committed or not, to a copy of the map. */
int store_apply_whole_log(struct store *s, struct kv *copy, struct err *err);
bool store_trim(struct store *s); /* deletes some compacted history. Returns true when there may be more */

/* store_leader.c */
void store_leader_init(struct store *s);
void store_leader_fini(struct store *s);
void store_leader_changed(struct store *s); /* call it after this member's role has changed */
void store_leader_applied(struct store *s, const struct kv_result *r);
void store_leader_plan_history(struct store *s);

/* store_snapshots.c */
void store_snapshots_init(struct store *s, uint64_t each_entries, uint64_t each_bytes); /* 0: the default */
void store_snapshots_stop(struct store *s);                                             /* waits for the thread */
void store_snapshots_logged(struct store *s, size_t bytes);                             /* counts bytes written to the log */
void store_snapshots_check(struct store *s);                                            /* starts a snapshot if one is due */
/* Checks the file at path against meta's hash and makes it the newest snapshot; then calls snapshot_received(). */
int store_snapshots_take(struct store *s, const char *path, const struct snapshot_meta *meta, struct err *err);

#endif
