#include "orca-apiserver/state/node_maintenance.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/packages/apt_source.h"
#include "common/packages/version_order.h"

bool reboot_under_way(Model__RebootState state) {
  return state != MODEL__REBOOT_STATE__REBOOT_DONE && state != MODEL__REBOOT_STATE__REBOOT_FAILED;
}

int reboot_check_node(const struct api_cache *cache, const char *name, struct err *err) {
  const Model__Node *node = api_cache_node(cache, name, NULL);
  if (!node)
    return err_set(err, ERR_NOT_FOUND, "node not found: %s", name);
  if (strncmp(PB_STR(node->address), "127.", 4) == 0 || strcmp(PB_STR(node->address), "::1") == 0)
    return err_set(err, ERR_CONFLICT, "cannot reboot %s: its address is %s, so other nodes may share its server", name, node->address);
  return 0;
}

/* Returns whether orca itself is restarting the node or its daemons. */
static bool is_restarting(const struct api_cache *cache, const char *name) {
  const Model__Node *node = api_cache_node(cache, name, NULL);
  if (!node || !node->reboot)
    return false;

  return node->reboot->state == MODEL__REBOOT_STATE__REBOOT_REBOOTING || node->reboot->state == MODEL__REBOOT_STATE__REBOOT_INSTALLING;
}

int reboot_check_quorum(const struct api_cache *cache, const char *name, struct err *err) {
  const struct store_voter *needed = voter_needed_without(&cache->voters, name);
  if (!needed || !voter_is_down(cache, needed->name))
    return 0;
  if (is_restarting(cache, needed->name) && !voter_is_lost(&cache->voters, needed->name))
    return 0;

  return err_set(err, ERR_CONFLICT,
                 "restarting %s would lose quorum, because the store on %s is disconnected: start it, or run `orcactl master rm %s`, then retry",
                 name, needed->name, needed->name);
}

void reboot_request(const struct record_writer *writer, const char *name, const char *by, Model__NodeWork work, struct storec_txn *txn) {
  uint64_t mod;
  Model__Node node = *api_cache_node(writer->cache, name, &mod); /* shares its texts */
  Model__NodeReboot reboot = MODEL__NODE_REBOOT__INIT;
  reboot.by = PB_BORROW(by);
  PB_SET(&reboot, work, work);
  PB_SET(&reboot, requested_ms, writer_now_ms(writer));
  PB_SET(&reboot, since_ms, writer_now_ms(writer));
  PB_SET(&reboot, was_drained, PB_GET(&node, drain, false));
  PB_SET(&node, drain, true);
  node.reboot = &reboot;
  api_put(txn, API_NODES, name, mod, &node.base);
}

/* ---- another version of orca ---- */

const char *update_channel(const struct api_cache *cache, char out[PACKAGE_CHANNEL_MAX]) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  if (cluster && cluster->update && *PB_STR(cluster->update->channel)) {
    snprintf(out, PACKAGE_CHANNEL_MAX, "%s", cluster->update->channel);
    return out;
  }

  char source[APT_SOURCE_MAX];
  apt_source_read(source);
  apt_source_channel(source, out);
  return out;
}

static int check_node(const struct api_cache *cache, const Model__Node *node, struct err *err) {
  const Model__NodeStatus *status = api_cache_node_status(cache, PB_STR(node->name));
  if (!status || status->state != MODEL__NODE_STATE__NODE_READY)
    return err_set(err, ERR_CONFLICT, "%s is not ready: a rolling update requires all nodes to be ready", node->name);
  if (!*PB_STR(status->packages))
    return err_set(err, ERR_CONFLICT, "orca on %s was not installed from packages, or is too old to update itself: update it manually", node->name);
  if (node->reboot && reboot_under_way(node->reboot->state))
    return err_set(err, ERR_CONFLICT, "%s is being rebooted or updated", node->name);
  return 0;
}

static void put_waiting(const Model__Node *node, uint64_t mod, const struct update_options *options, const char *channel, int64_t now_ms,
                        struct storec_txn *txn) {
  Model__Node copy = *node; /* shares its texts */
  Model__NodeReboot r = MODEL__NODE_REBOOT__INIT;
  r.by = PB_BORROW(options->by);
  r.version = PB_BORROW(options->version);
  r.channel = PB_BORROW(channel);
  PB_SET(&r, work, MODEL__NODE_WORK__WORK_ORCA);
  PB_SET(&r, state, MODEL__REBOOT_STATE__REBOOT_WAITING);
  PB_SET(&r, requested_ms, now_ms);
  PB_SET(&r, since_ms, now_ms);
  copy.reboot = &r;
  api_put(txn, API_NODES, node->name, mod, &copy.base);
}

int update_request(struct record_writer *writer, const struct update_options *options, struct storec_txn *txn, struct err *err) {
  size_t wanted = 0;
  int64_t now_ms = writer_now_ms(writer); /* read once: nodes with the same time belong to the same update */
  struct api_records all = api_records(writer->cache, API_NODES);
  char channel[PACKAGE_CHANNEL_MAX];
  if (!package_version_valid(options->version))
    return err_set(err, ERR_INVALID, "version: expected a package version, such as 0.2.0-1");

  /* First, because starting a node that is down also restores its vote. */
  struct api_records nodes = api_records(writer->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    if (check_node(writer->cache, node, err) < 0)
      return -1;

  update_channel(writer->cache, channel);
  for (const Model__Node *node; (node = api_next(&all));) {
    if (!version_needs_update(api_cache_node_status(writer->cache, node->name)->packages, options->version, options->may_downgrade))
      continue;
    if (reboot_check_quorum(writer->cache, node->name, err) < 0)
      return -1;

    wanted++;
    put_waiting(node, all.mod, options, channel, now_ms, txn);
  }
  if (!wanted)
    return 1;

  writer_service_event(writer, txn, options->actor, "cluster.updating", "", "", "updating %zu nodes to orca %s, one at a time", wanted,
                       options->version);
  return 0;
}
