#include "orca-apiserver/access/registries.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

void registry_id(const char *project, const char *host, char out[KEY_MAX]) {
  snprintf(out, KEY_MAX, "%.64s/%.*s", *project ? project : "_", REGISTRY_HOST_MAX - 1, host);
}

const Model__Registry *registry_get(const struct api_cache *cache, const char *project, const char *host, uint64_t *mod) {
  char id[KEY_MAX];
  registry_id(project, host, id);
  return api_record(cache, API_REGISTRIES, id, mod);
}

const Model__Registry *registry_for(const struct api_cache *cache, const char *project, const char *host) {
  const Model__Registry *own = registry_get(cache, api_sandbox_origin(cache, project), host, NULL);
  return own ? own : registry_get(cache, "", host, NULL);
}

int64_t registry_lifetime_ms(const char *host, const char *username) {
  static const struct {
    const char *host, *username;
    int64_t hours;
  } temporary[] = {
      {"*.dkr.ecr*.amazonaws.com*", "AWS", 12}, {"*.dkr-ecr*.on.aws", "AWS", 12},    {"public.ecr.aws", "AWS", 12},
      {"*.pkg.dev", "oauth2accesstoken", 1},    {"*gcr.io", "oauth2accesstoken", 1}, {"*.azurecr.io", "00000000-0000-0000-0000-000000000000", 3},
  };

  for (size_t i = 0; i < sizeof temporary / sizeof *temporary; i++)
    if (strcmp(temporary[i].username, username) == 0 && fnmatch(temporary[i].host, host, 0) == 0)
      return temporary[i].hours * 3600 * 1000;
  return 0;
}

int registry_password(const struct api_cache *cache, const struct keyring *ring, const Model__Registry *registry, struct buf *to, struct err *err) {
  char id[KEY_MAX];
  registry_id(PB_STR(registry->project), PB_STR(registry->host), id);
  return secrets_open_internal(cache, ring, SECRETS_OF_REGISTRIES, id, to, err);
}
