#include "orca-apiserver/controllers/maintenance/orca_update.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/maintenance/node_reboot.h"
#include "orca-apiserver/gateway/version_search.h"
#include "orca-apiserver/state/node_maintenance.h"

#define WINDOW_MS (UINT64_C(3600) * 1000) /* in which a search may begin */

/* A version that a node did not work with is installed again only by hand. */
static bool has_failed(const struct controller_context *ctx, const char *version) {
  struct api_records all = api_records(ctx->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    const Model__NodeReboot *last = node->reboot;
    if (last && last->state == MODEL__REBOOT_STATE__REBOOT_FAILED && strcmp(PB_STR(last->version), version) == 0)
      return true;
  }
  return false;
}

static void on_found(void *arg, const Node__Version *version, const struct err *why) {
  const struct controller_context *ctx = ((struct auto_update *)arg)->ctx;
  struct err err;
  if (!version) {
    log_warn("automatic update found no version", "error", why->msg);
    return;
  }
  if (!PB_GET(version, newer, false) || has_failed(ctx, PB_STR(version->newest)))
    return;
  struct storec_txn *txn = storec_txn_new();
  int rc = update_request(ctx->writer, &(struct update_options){.version = PB_STR(version->newest), .by = "[update]"}, txn, &err);
  if (rc < 0)
    log_warn("failed to start the automatic update", "version", PB_STR(version->newest), "error", err.msg);
  if (rc == 0)
    ctx->store->commit(ctx->host, txn, api_ignore_commit, NULL);
  else
    storec_txn_free(txn);
}

void update_automatically(struct auto_update *update) {
  const struct controller_context *ctx = update->ctx;
  const Model__ClusterSpec *cluster = api_cache_cluster(ctx->cache, NULL);
  const char *schedule = cluster && cluster->update ? PB_STR(cluster->update->window) : "";
  int64_t window = reboot_window(schedule, WINDOW_MS, controller_now_ms(ctx));
  if (!window || update->searched_ms >= window)
    return;

  char channel[PACKAGE_CHANNEL_MAX];
  update->searched_ms = controller_now_ms(ctx);
  version_search(ctx->nodes->agent(ctx->host, ctx->config->name), ctx->config->name, update_channel(ctx->cache, channel), on_found, update);
}
