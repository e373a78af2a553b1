#include "orca-apiserver/gateway/network_indexes.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/overlay/overlay.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/records.h"

#define RETRY_AFTER (200 * NS_PER_MS)

static void network_key(char out[KEY_MAX], uint32_t index) {
  snprintf(out, KEY_MAX, KEY_NETWORKS "%010u", index);
}

/* "": the host's, or its revision is not known. */
static void network_of(const struct api_cache *cache, const Model__Instance *instance, char out[SPEC_NETWORK_MAX]) {
  const Model__Revision *revision = api_cache_revision(cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
  out[0] = 0;
  if (revision && revision->spec)
    spec_network_name(revision->spec, api_cache_cluster(cache, NULL), out);
}

bool api_network_has_index(const struct api_cache *cache, const char *name) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_NETWORKS, &count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(API_MSG(&all[i], Model__Network)->name), name) == 0)
      return true;
  return false;
}

static bool is_used(const struct api_cache *cache, const char *name) {
  size_t count;
  char other[SPEC_NETWORK_MAX];
  const struct api_smap_entry *all = api_cache_all(cache, API_INSTANCES, &count);
  for (size_t i = 0; i < count; i++) {
    network_of(cache, API_MSG(&all[i], Model__Instance), other);
    if (strcmp(other, name) == 0)
      return true;
  }
  return false;
}

uint32_t api_network_free_index(const struct api_cache *cache, uint64_t *ret_mod) {
  char key[KEY_MAX];
  *ret_mod = 0;
  for (uint32_t i = 1; i < OVERLAY_NETWORKS; i++) {
    network_key(key, i);
    if (!api_cache_object(cache, API_NETWORKS, key))
      return i;
  }
  for (uint32_t i = 1; i < OVERLAY_NETWORKS; i++) {
    network_key(key, i);
    const struct api_object *object = api_cache_object(cache, API_NETWORKS, key);
    if (is_used(cache, PB_STR(((const Model__Network *)(const void *)object->msg)->name)))
      continue;
    *ret_mod = object->mod;
    return i;
  }
  return 0;
}

size_t api_network_free_indexes(const struct api_cache *cache, size_t enough) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_NETWORKS, &count);
  size_t left = count < OVERLAY_NETWORKS ? OVERLAY_NETWORKS - 1 - count : 0;
  for (size_t i = 0; i < count && left < enough; i++)
    left += !is_used(cache, PB_STR(API_MSG(&all[i], Model__Network)->name));
  return left;
}

/* ---- storing ---- */

static void retry(void *arg) {
  ((struct gw_network_indexes *)arg)->in_flight = false; /* the loop's round ends with the next try */
}

static void on_stored(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct gw_network_indexes *indexes = arg;
  (void)succeeded; /* an index that another apiserver was first to take is chosen anew */
  if (!err) {
    api_wait_for_revision(indexes->api, revision, NS_PER_SEC, retry, indexes);
    return;
  }
  log_warn("could not store the index of a network yet", "why", err->msg);
  loop_timer_in(indexes->api->loop, &indexes->again, RETRY_AFTER);
}

static bool store_index(struct gw_network_indexes *indexes, Model__Network network) {
  struct api *api = indexes->api;
  uint64_t mod;
  uint32_t index = api_network_free_index(&api->cache, &mod);
  struct storec_txn *txn = index ? storec_txn_new() : NULL;
  if (!txn) {
    log_error("network limit reached: containers on this network are unreachable from other nodes", "network", network.name, "most",
              log_u64(OVERLAY_NETWORKS - 1));
    return false;
  }
  char key[KEY_MAX];
  PB_SET(&network, index, index);
  PB_SET(&network, created_ms, api_now_ms(api));
  network_key(key, index);
  storec_if_mod_revision(txn, key, mod);
  storec_put_message(txn, key, &network.base, 0);
  indexes->in_flight = true;
  api->commit(api->commit_arg, txn, on_stored, indexes);
  return true;
}

/* ---- what the gateway calls ---- */

void gw_network_indexes_init(struct gw_network_indexes *indexes, struct api *api) {
  *indexes = (struct gw_network_indexes){.api = api, .again = {.cb = retry, .arg = indexes}};
}

void gw_network_indexes_fini(struct gw_network_indexes *indexes) {
  if (indexes->api)
    loop_timer_cancel(indexes->api->loop, &indexes->again);
  api_smap_clear(&indexes->missing, pb_free);
}

void gw_network_indexes_add(struct gw_network_indexes *indexes, const Model__Instance *instance) {
  const struct api_cache *cache = &indexes->api->cache;
  const Model__Node *node = api_cache_node(cache, PB_STR(instance->node), NULL);
  char name[SPEC_NETWORK_MAX];
  if (!node || (!PB_GET(node, index, 0) && !indexes->api->config->local_dns)) /* there the records tell proxies what sets consist of */
    return;
  network_of(cache, instance, name);
  if (*name && !api_network_has_index(cache, name) && !api_smap_has(&indexes->missing, name))
    *api_smap_slot(&indexes->missing, name) =
        spec_network_record(api_spec(cache, instance->project, instance->service, instance->revision), api_cache_cluster(cache, NULL));
}

void gw_network_indexes_end_round(struct gw_network_indexes *indexes) {
  while (indexes->api->store_connected && !indexes->in_flight && indexes->missing.count) {
    const Model__Network *network = indexes->missing.list[0].value;
    if (api_network_has_index(&indexes->api->cache, network->name) || !store_index(indexes, *network))
      pb_free(api_smap_take(&indexes->missing, network->name));
  }
}
