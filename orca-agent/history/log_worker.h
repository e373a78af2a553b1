/* Runs jobs on the log store in order, on a thread that exists only while a job runs. Threads: the loop's, except for `run`. */
#ifndef ORCA_AGENT_HISTORY_LOG_WORKER_H
#define ORCA_AGENT_HISTORY_LOG_WORKER_H

#include <pthread.h>

#include "common/loop.h"
#include "orca-agent/history/log_store.h"

struct log_job {
  int (*run)(struct log_store *store, void *arg, struct err *err); /* on the worker's thread */
  void (*done)(void *arg, const struct err *why);                  /* why: NULL on success. May free or resubmit the job */
  void *arg;
  bool urgent; /* runs before the queued jobs that are not */
  bool busy;   /* queued or running: the loop must not touch the data that `run` uses */
  struct log_job *next;
};

struct log_worker { /* the owner sets `loop`, `settings` and `store.root`, and zeroes the rest */
  struct loop *loop;
  struct log_settings settings; /* for the next job */
  struct log_store store;
  struct log_job *running, *queue;
  pthread_t thread;
  bool has_thread;
  int result;
  struct err error;
};

/* Never calls back before it returns. */
void log_worker_submit(struct log_worker *worker, struct log_job *job);
/* Waits for the running job, and drops the others. Calls no `done`. */
void log_worker_stop(struct log_worker *worker);

#endif
