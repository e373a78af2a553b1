#include "orca-apiserver/rest/worker.h"

#include "common/alloc.h"
#include "common/log.h"

void *worker_new(struct api *api, size_t size, const struct worker_ops *ops) {
  struct worker *w = xcalloc(1, size);
  *w = (struct worker){.api = api, .ops = ops, .timer = {.cb = ops->run, .arg = w}, .next = api->workers};
  api->workers = w;
  return w;
}

void worker_run_in(struct worker *w, int64_t ns) {
  if (!w->stopped)
    loop_timer_in(w->api->loop, &w->timer, ns);
}

void worker_run_within(struct worker *w, int64_t ns) {
  if (!loop_timer_is_set(&w->timer) || w->timer.at > loop_now(w->api->loop) + ns)
    worker_run_in(w, ns);
}

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct worker *w = arg;
  int64_t next = err ? w->ops->after_error : w->ops->after_commit;
  w->api->keyring.sealing -= w->sealing;
  w->storing = w->sealing = false;
  if (w->stopped)
    return;
  if (succeeded)
    w->revision = revision;
  if (err && w->ops->not_stored)
    log_warn(w->ops->not_stored, "error", err->msg);
  if (next)
    worker_run_within(w, next);
  if (w->ops->stored)
    w->ops->stored(w, succeeded, err);
}

void worker_commit(struct worker *w, struct storec_txn *txn) {
  w->storing = true;
  api_commit(w->api, txn, on_stored, w);
}

void worker_commit_secrets(struct worker *w, struct storec_txn *txn) {
  w->sealing = true;
  w->api->keyring.sealing++;
  worker_commit(w, txn);
}

void workers_stop(struct api *api) {
  for (struct worker *w = api->workers; w; w = w->next) {
    w->stopped = true;
    loop_timer_cancel(api->loop, &w->timer);
    w->ops->stop(w);
  }
}

void workers_free(struct api *api) {
  for (struct worker *w; (w = api->workers); free(w))
    api->workers = w->next;
}
