#include "orca-apiserver/controllers/maintenance/orca_update.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/packages/package_order.h"
#include "orca-apiserver/controllers/maintenance/node_orders.h"
#include "orca-apiserver/controllers/maintenance/node_reboot.h"

#define WINDOW_MS (UINT64_C(3600) * 1000) /* in which a search may begin */

const char *update_channel(const struct api *api) {
  const Model__ClusterSpec *cluster = api_cache_cluster(&api->cache, NULL);
  return cluster && cluster->update && *PB_STR(cluster->update->channel) ? cluster->update->channel : UPDATE_CHANNEL;
}

static int check_node(const struct api *api, const Model__Node *node, struct err *err) {
  const Model__NodeStatus *status = api_cache_node_status(&api->cache, PB_STR(node->name));
  if (!status || status->state != MODEL__NODE_STATE__NODE_READY)
    return err_set(err, ERR_CONFLICT, "%s is not ready: updates need all nodes, so that one at a time can be missing", node->name);
  if (!*PB_STR(status->packages))
    return err_set(err, ERR_CONFLICT, "orca was not installed as packages on %s, or has a version before updates: update it by hand", node->name);
  if (node->reboot && reboot_under_way(node->reboot->state))
    return err_set(err, ERR_CONFLICT, "%s is being rebooted or updated", node->name);
  return 0;
}

static void put_waiting(const struct api *api, const Model__Node *node, uint64_t mod, const char *version, const char *by, int64_t now_ms,
                        struct storec_txn *txn) {
  Model__Node copy = *node; /* shares its texts */
  Model__NodeReboot r = MODEL__NODE_REBOOT__INIT;
  r.by = PB_BORROW(by);
  r.version = PB_BORROW(version);
  r.channel = PB_BORROW(update_channel(api));
  PB_SET(&r, work, MODEL__NODE_WORK__WORK_ORCA);
  PB_SET(&r, state, MODEL__REBOOT_STATE__REBOOT_WAITING);
  PB_SET(&r, requested_ms, now_ms);
  PB_SET(&r, since_ms, now_ms);
  copy.reboot = &r;
  api_put(txn, API_NODES, node->name, mod, &copy.base);
}

int update_request(struct api *api, const struct api_request *request, const char *version, const char *by, struct storec_txn *txn, struct err *err) {
  size_t wanted = 0;
  int64_t now_ms = api_now_ms(api); /* read once: nodes with the same time belong to the same update */
  struct api_records all = api_records(&api->cache, API_NODES);
  if (!package_version_valid(version))
    return err_set(err, ERR_INVALID, "version: want that of a package, like 0.2.0-1");
  for (const Model__Node *node; (node = api_next(&all));) {
    if (check_node(api, node, err) < 0)
      return -1;
    if (strcmp(api_cache_node_status(&api->cache, node->name)->packages, version) == 0)
      continue;
    wanted++;
    put_waiting(api, node, all.mod, version, by, now_ms, txn);
  }
  if (!wanted)
    return 1;
  api_service_event(api, txn, request, "cluster.updating", "", "", "%zu nodes get version %s of orca, one after the other", wanted, version);
  return 0;
}

/* ---- [update] ---- */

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
  int rc = update_request(api, NULL, PB_STR(version->newest), "[update]", txn, &err);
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
  order_search(api, api->config->name, update_channel(api), on_found, api);
}
