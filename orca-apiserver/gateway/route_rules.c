#include "orca-apiserver/gateway/route_rules.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/team_auth.h"

bool route_asked_service(const Model__ServiceSpec *spec, char project[64], char name[64]) {
  const char *url = spec ? PB_STR(forward_auth_url(spec->proxy)) : "";
  if (strncmp(url, "http://", 7) != 0)
    return false;
  const char *host = url + 7;
  size_t len = strcspn(host, ":/"), first = strcspn(host, ".:/");
  if (!len || first >= 64 || len - first > 64)
    return false;
  snprintf(name, 64, "%.*s", (int)first, host);
  snprintf(project, 64, "%.*s", first < len ? (int)(len - first - 1) : 63, first < len ? host + first + 1 : PB_STR(spec->project));
  return true;
}

void route_asked_services(const struct api_cache *cache, struct api_smap *ret) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_SERVICES, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Service *s = API_MSG(&all[i], Model__Service);
    const Model__Revision *r = api_cache_revision(cache, PB_STR(s->project), PB_STR(s->name), s->revision);
    char project[64], name[64], id[130];
    if (!r || !route_asked_service(r->spec, project, name))
      continue;
    snprintf(id, sizeof id, "%s/%s", project, name);
    api_smap_slot(ret, id);
  }
}
