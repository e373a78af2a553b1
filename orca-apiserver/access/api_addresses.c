#include "orca-apiserver/access/api_addresses.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/socket_address.h"
#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

#define TEXT 96u

struct addresses {
  char **list, *room;
  size_t count, size;
};

static void add(struct addresses *a, const char *host, const char *port) {
  char text[TEXT];
  int n = snprintf(text, sizeof text, strchr(host, ':') ? "[%s]:%s" : "%s:%s", host, port);
  if (!*host || n < 0 || (size_t)n >= sizeof text || a->count == a->size)
    return;
  for (size_t i = 0; i < a->count; i++)
    if (strcmp(a->list[i], text) == 0)
      return;
  a->list[a->count] = memcpy(a->room + a->count * TEXT, text, (size_t)n + 1);
  a->count++;
}

static bool is_or_was_master(const struct api_smap_entry *masters, size_t count, const char *host) {
  for (size_t i = 0; i < count; i++) {
    const Model__Master *master = API_MSG(&masters[i], Model__Master);
    if (strcmp(PB_STR(master->address), host) == 0 || strcmp(PB_STR(master->public_address), host) == 0 ||
        names_contain(master->api_hosts, master->n_api_hosts, host))
      return true;
  }
  return false;
}

void api_addresses_remember(const struct api_cache *cache, Model__Master *master) {
  const Model__ClusterSpec *cluster = api_settings(cache);
  size_t masters;
  const struct api_smap_entry *all = api_cache_all(cache, API_MASTERS, &masters);
  if (masters < 2 && !master->n_api_hosts) /* the only master is never removed */
    return;
  while (master->n_api_hosts)
    free(master->api_hosts[--master->n_api_hosts]);
  master->api_hosts = xreallocarray(master->api_hosts, cluster->n_api_listen + 1, sizeof *master->api_hosts);
  for (size_t i = 0; i < cluster->n_api_listen; i++) {
    char host[64];
    if (spec_listen_host(cluster->api_listen[i], host, sizeof host) && is_or_was_master(all, masters, host))
      master->api_hosts[master->n_api_hosts++] = xstrdup(host);
  }
}

void api_addresses_move(Model__Master *master, const char *address) {
  const char *old = PB_STR(master->address);
  if (strcmp(old, address) != 0 && socket_address_is_for_others(old) && !names_contain(master->api_hosts, master->n_api_hosts, old)) {
    master->api_hosts = xreallocarray(master->api_hosts, master->n_api_hosts + 1, sizeof *master->api_hosts);
    master->api_hosts[master->n_api_hosts++] = xstrdup(old); /* api_addresses_remember() drops it unless [api] listen names it */
  }
  api_set_text(&master->address, address);
}

char **api_addresses(const struct api_cache *cache, size_t *ret_count) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  size_t masters;
  const struct api_smap_entry *all = api_cache_all(cache, API_MASTERS, &masters);
  size_t size = cluster && PB_GET(cluster, api_tls, false) ? cluster->n_api_listen * (2 * masters + 1) : 0;
  char *block = xcalloc(size + 1, sizeof(char *) + TEXT);
  struct addresses a = {.list = (char **)(void *)block, .room = block + (size + 1) * sizeof(char *), .size = size};
  for (size_t i = 0; size && i < cluster->n_api_listen; i++) {
    char host[64];
    const char *text = cluster->api_listen[i], *port = strrchr(text, ':');
    if (spec_listen_is_loopback(text) || !port || !spec_listen_host(text, host, sizeof host))
      continue;
    add(&a, host, port + 1);
    for (size_t k = 0; k < masters && is_or_was_master(all, masters, host); k++) {
      add(&a, PB_STR(API_MSG(&all[k], Model__Master)->address), port + 1);
      add(&a, PB_STR(API_MSG(&all[k], Model__Master)->public_address), port + 1);
    }
  }
  *ret_count = a.count;
  return a.list;
}

/* Appends the URLs of those open addresses that have this host. Returns the new length, which is `size` or more if they don't fit. */
static size_t add_urls(char *const *open, size_t count, const char *address, char *out, size_t used, size_t size) {
  for (size_t k = 0; k < count; k++) {
    char host[64];
    if (spec_listen_host(open[k], host, sizeof host) && strcmp(host, address) == 0 && used < size)
      used += (size_t)snprintf(out + used, size - used, "%shttps://%s", used ? " " : "", open[k]);
  }
  return used;
}

void api_master_urls(const struct api_cache *cache, uint16_t local_port, char *out, size_t size) {
  size_t count, used = 0;
  struct api_records all = api_records(cache, API_MASTERS);
  *out = 0;
  char **open = all.count > 1 ? api_addresses(cache, &count) : NULL;
  struct api_records first = all; /* public addresses first: from outside, each private one costs a timeout */
  for (const Model__Master *master; open && (master = api_next(&first));)
    used = add_urls(open, count, PB_STR(master->public_address), out, used, size);
  for (const Model__Master *master; open && (master = api_next(&all));) {
    const char *address = PB_STR(master->address);
    bool local = strcmp(node_api_address(address), address) == 0;
    if (local && used < size)
      used += (size_t)snprintf(out + used, size - used, "%shttp://%s:%u", used ? " " : "", address, local_port);
    if (!local)
      used = add_urls(open, count, address, out, used, size);
  }
  if (used >= size)
    *out = 0;
  free(open);
}
