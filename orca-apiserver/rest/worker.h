/* What the apiserver does by itself, such as backups and alerts: a timer, and one transaction at a time. Threads: the loop's. */
#ifndef ORCA_APISERVER_WORKER_H
#define ORCA_APISERVER_WORKER_H

#include "orca-apiserver/rest/api.h"

/* The callbacks get the owner's struct, whose first field is the struct worker. None is called after `stop`. */
struct worker_ops {
  void (*run)(void *arg);
  void (*stored)(void *arg, bool succeeded, const struct err *err); /* a transaction has ended; may be NULL */
  void (*stop)(void *arg);                                          /* releases what the owner's struct points to */
  const char *not_stored;                                           /* the warning when the store fails; NULL: none */
  /* The longest time from the end of a transaction to the next run, in ns; 0: the timer stays. A conflict is no error: the next run sees the
   * changed record. */
  int64_t after_commit, after_error;
};

struct worker {
  struct api *api;
  const struct worker_ops *ops;
  struct loop_timer timer;
  uint64_t revision; /* of the last transaction that succeeded */
  bool storing, sealing, stopped;
  struct worker *next;
};

/* Returns the owner's struct of this size, zeroed after its first field. workers_free() frees it. */
void *worker_new(struct api *api, size_t size, const struct worker_ops *ops);
void worker_run_in(struct worker *worker, int64_t ns);
void worker_run_within(struct worker *worker, int64_t ns); /* keeps an earlier time */
void worker_commit(struct worker *worker, struct storec_txn *txn);
void worker_commit_secrets(struct worker *worker, struct storec_txn *txn); /* the master key is not rotated until it has ended */

void workers_stop(struct api *api); /* the newest first */
void workers_free(struct api *api); /* after the store's client has ended all transactions */

#endif
