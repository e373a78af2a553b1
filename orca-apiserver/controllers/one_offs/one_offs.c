/* Deletes the tasks of one-off containers that have ended or never started. An attached client's API server normally does so at once; this covers a
 * client that never attached and an API server that has failed. Threads: the loop's. */
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/one_offs/task_limits.h"

#define AFTER_CHANGE NS_PER_SEC
#define INTERVAL_MS 60000 /* the wall clock may be set */
#define DELETES_MAX 32u   /* in one transaction */

static void run(void *arg) {
  struct controller *controller = arg;
  const struct controller_context *ctx = controller->ctx;
  if (controller->storing || !ctx->store->is_connected(ctx->host) || !controller_leads(ctx))
    return;

  struct storec_txn *txn = storec_txn_new();
  struct api_records jobs = api_records(ctx->cache, API_JOBS);
  int64_t now_ms = controller_now_ms(ctx), next_ms = INT64_MAX;
  size_t deletes = 0;
  for (const Model__Job *job; deletes < DELETES_MAX && (job = api_next(&jobs));) {
    int64_t expires_ms = one_off_expires_ms(ctx->cache, job);
    if (expires_ms <= now_ms) {
      api_job_purge(ctx->cache, job->project, job->name, jobs.mod, txn);
      deletes++;
    } else if (expires_ms < next_ms) {
      next_ms = expires_ms;
    }
  }

  if (next_ms != INT64_MAX)
    controller_run_in(controller, (next_ms - now_ms < INTERVAL_MS ? next_ms - now_ms : INTERVAL_MS) * NS_PER_MS);
  if (deletes)
    controller_commit(controller, txn);
  else
    storec_txn_free(txn);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_JOBS || kind == API_JOB_RUNS || kind == API_LEADER)
    controller_run_within(arg, AFTER_CHANGE);
}

static void on_synced(void *arg) {
  controller_run_within(arg, AFTER_CHANGE);
}

const struct controller_ops one_offs_controller = {
    .size = sizeof(struct controller),
    .run = run,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to delete finished one-off containers",
    .after_commit = AFTER_CHANGE,
    .after_error = 5 * AFTER_CHANGE,
};
