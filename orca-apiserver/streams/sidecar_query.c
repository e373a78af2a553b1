#include "orca-apiserver/streams/sidecar_query.h"

#include <string.h>

#include "common/bus/pb.h"

int sidecar_query(const struct api_request *r, const char *project, const char *service, const char **ret, struct err *err) {
  const char *name = api_request_query(r, "container");
  struct buf known = BUF_INIT(512);
  size_t count;
  *ret = name && *name ? name : NULL;
  if (!*ret)
    return 0;
  const struct api_smap_entry *all = api_cache_of_service(&r->api->cache, API_INSTANCES, project, service, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__ServiceSpec *spec = api_spec(&r->api->cache, project, service, API_MSG(&all[i], Model__Instance)->revision);
    for (size_t k = 0; spec && k < spec->n_containers; k++) {
      if (strcmp(PB_STR(spec->containers[k]->name), name) == 0) {
        buf_free(&known);
        return 0;
      }
      if (i + 1 == count)
        buf_printf(&known, "%s%s", known.len ? ", " : "", PB_STR(spec->containers[k]->name));
    }
  }
  err_set(err, ERR_NOT_FOUND, "%s/%s has no additional container named %.64s%s%.300s", project, service, name, known.len ? "; available: " : "",
          known.len ? buf_str(&known) : "");
  buf_free(&known);
  return -1;
}
