#include "orca-apiserver/gateway/masters_message.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/gateway/cluster_ca.h"
#include "orca-apiserver/access/key_change.h"

void api_masters_free(Node__Masters *masters) {
  if (!masters)
    return;
  for (size_t i = 0; i < masters->n_masters; i++)
    free(masters->masters[i]);
  free(masters->masters);
  free(masters);
}

Node__Masters *api_masters_build(const struct api_cache *cache) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_MASTERS, &count);
  Node__Masters *masters = pb_new(&node__masters__descriptor);
  masters->masters = xcalloc(count + 1, sizeof(Node__MasterAddress *));
  for (size_t i = 0; i < count; i++) {
    const Model__Master *master = API_MSG(&all[i], Model__Master);
    Node__MasterAddress *one = pb_new(&node__master_address__descriptor);
    one->name = master->name;
    one->address = master->address;
    one->gateway_key = master->gateway_key;
    char *next = key_change_next(api_cache_node(cache, PB_STR(master->name), NULL), KEY_OF_APISERVER);
    one->next_gateway_key = next && strcmp(next, PB_STR(master->gateway_key)) != 0 ? next : NULL;
    masters->masters[masters->n_masters++] = one;
  }
  masters->ca_sha256 = PB_BORROW(cluster_ca_replacement(cache));
  return masters;
}
