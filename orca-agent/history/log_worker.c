#include "orca-agent/history/log_worker.h"

#include <assert.h>

#include "common/alloc.h"

static void on_finished(void *arg);

static void post_result(struct log_worker *worker, int result) {
  worker->result = result;
  if (loop_post(worker->loop, on_finished, worker) < 0)
    out_of_memory();
}

static void *run_job(void *arg) {
  struct log_worker *worker = arg;
  post_result(worker, worker->running->run(&worker->store, worker->running->arg, &worker->error));
  return NULL;
}

static void start_next(struct log_worker *worker) {
  if (worker->running || !worker->queue)
    return;

  worker->running = worker->queue;
  worker->queue = worker->running->next;
  worker->store.settings = worker->settings;
  worker->store.now_ns = loop_wall(worker->loop);

  int why = pthread_create(&worker->thread, NULL, run_job, worker);
  worker->has_thread = why == 0;
  if (why != 0)
    post_result(worker, err_errno(&worker->error, why, "failed to start a thread"));
}

static void join_thread(struct log_worker *worker) {
  if (worker->has_thread)
    pthread_join(worker->thread, NULL);
  worker->has_thread = false;
  worker->running = NULL;
}

static void on_finished(void *arg) {
  struct log_worker *worker = arg;
  struct log_job *job = worker->running;
  join_thread(worker);

  const struct err error = worker->error; /* `done` may start the next job */
  job->busy = false;
  job->done(job->arg, worker->result < 0 ? &error : NULL);
  start_next(worker);
}

void log_worker_submit(struct log_worker *worker, struct log_job *job) {
  assert(!job->busy);
  job->busy = true;

  struct log_job **last = &worker->queue;
  while (*last && (!job->urgent || (*last)->urgent))
    last = &(*last)->next;
  job->next = *last;
  *last = job;
  start_next(worker);
}

void log_worker_stop(struct log_worker *worker) {
  join_thread(worker);
  loop_post_cancel(worker->loop, on_finished, worker);
  worker->queue = NULL;
}
