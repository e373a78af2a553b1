#include "orca-apiserver/controllers/controller.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"

int64_t controller_now_ms(const struct controller_context *ctx) {
  return loop_wall(ctx->loop) / NS_PER_MS;
}

int64_t controller_monotonic_ms(const struct controller_context *ctx) {
  return loop_now(ctx->loop) / NS_PER_MS;
}

bool controller_leads(const struct controller_context *ctx) {
  const Model__Leader *leader = api_record_at(ctx->cache, API_LEADER, KEY_SCHEDULER_LEADER, NULL);
  return leader && strcmp(PB_STR(leader->node), ctx->config->name) == 0;
}

void controller_run_in(struct controller *c, int64_t ns) {
  if (!c->stopped)
    loop_timer_in(c->ctx->loop, &c->timer, ns);
}

void controller_run_within(struct controller *c, int64_t ns) {
  if (!loop_timer_is_set(&c->timer) || c->timer.at > loop_now(c->ctx->loop) + ns)
    controller_run_in(c, ns);
}

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct controller *c = arg;
  int64_t next = err ? c->ops->after_error : c->ops->after_commit;
  c->ctx->keyring->sealing -= c->sealing;
  c->storing = c->sealing = false;
  if (c->stopped)
    return;
  if (succeeded)
    c->revision = revision;
  if (err && c->ops->not_stored)
    log_warn(c->ops->not_stored, "error", err->msg);
  if (next)
    controller_run_within(c, next);
  if (c->ops->stored)
    c->ops->stored(c, succeeded, err);
}

void controller_commit(struct controller *c, struct storec_txn *txn) {
  c->storing = true;
  c->ctx->store->commit(c->ctx->host, txn, on_stored, c);
}

void controller_commit_secrets(struct controller *c, struct storec_txn *txn) {
  c->sealing = true;
  c->ctx->keyring->sealing++;
  controller_commit(c, txn);
}
