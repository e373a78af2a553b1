#include "orca-apiserver/controllers/maintenance/orca_update.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/controllers/maintenance/node_reboot.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/gateway/version_search.h"
#include "orca-apiserver/state/node_maintenance.h"

#define WINDOW_MS (UINT64_C(3600) * 1000) /* in which a search may begin */

/* A version that a node did not work with is installed again only by hand. */
static bool has_failed(const struct api *api, const char *version) {
  struct api_records all = api_records(&api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&all));) {
    const Model__NodeReboot *last = node->reboot;
    if (last && last->state == MODEL__REBOOT_STATE__REBOOT_FAILED && strcmp(PB_STR(last->version), version) == 0)
      return true;
  }
  return false;
}

static void on_found(void *arg, const Node__Version *version, const struct err *why) {
  struct api *api = arg;
  struct err err;
  if (!version) {
    log_warn("[update] found no version", "error", why->msg);
    return;
  }
  if (!PB_GET(version, newer, false) || has_failed(api, PB_STR(version->newest)))
    return;
  struct storec_txn *txn = storec_txn_new();
  int rc = update_request(&api->writer, NULL, PB_STR(version->newest), "[update]", txn, &err);
  if (rc < 0)
    log_warn("[update] was not begun", "version", PB_STR(version->newest), "error", err.msg);
  if (rc == 0)
    api_commit(api, txn, api_ignore_commit, NULL);
  else
    storec_txn_free(txn);
}

void update_automatically(struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  const char *schedule = cluster && cluster->update ? PB_STR(cluster->update->window) : "";
  int64_t window = reboot_window(schedule, WINDOW_MS, api_now_ms(api));
  if (!window || api->update_searched_ms >= window)
    return;
  api->update_searched_ms = api_now_ms(api);
  version_search(api->gateway ? gateway_agent(api->gateway, api->config->name) : NULL, api->config->name, update_channel(&api->cache), on_found, api);
}
