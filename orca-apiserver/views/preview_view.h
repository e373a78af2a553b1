/* How a preview stands, for its commit, `orcactl env` and the API. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_PREVIEW_VIEW_H
#define ORCA_APISERVER_PREVIEW_VIEW_H

#include "common/spec/node_config.h"
#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/stats.h"

struct preview_state {
  const char *word; /* pending, success or failure: static text */
  char text[300];   /* "runs", "shop-pr-7/web: …" */
  char url[400];    /* its first address; "": none */

  const char *unreachable_node; /* that delays its masking or removal, or NULL; borrowed from the cache */
};
void preview_state(const struct api_cache *cache, const struct api_stats *stats, const struct node_config *config, const Model__Preview *preview,
                   struct preview_state *ret);
void preview_json(const struct api_cache *cache, const struct api_stats *stats, const struct node_config *config, const Model__Preview *preview,
                  struct api_json *json); /* an object's fields */

#endif
