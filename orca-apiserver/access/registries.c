#include "orca-apiserver/access/registries.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/records.h"

bool registry_host(const char *text, char out[REGISTRY_HOST_MAX]) {
  const char *scheme = strstr(text, "://");
  char host[REGISTRY_HOST_MAX], image[REGISTRY_HOST_MAX + 8];
  struct image_ref ref;
  text = scheme ? scheme + 3 : text;
  size_t len = strcspn(text, "/");
  if (!len || len >= sizeof host)
    return false;
  snprintf(host, sizeof host, "%.*s", (int)len, text);
  if (strcmp(host, "index.docker.io") == 0 || strcmp(host, "registry-1.docker.io") == 0) /* as logins and Docker's own requests call it */
    snprintf(host, sizeof host, "docker.io");
  snprintf(image, sizeof image, "%s/x/y", host);
  if (image_ref_parse(image, &ref) < 0 || strcmp(ref.registry, host) != 0) /* a name without a dot or port is no host in an image's name */
    return false;
  memcpy(out, host, sizeof host);
  return true;
}

void registry_id(const char *project, const char *host, char out[KEY_MAX]) {
  snprintf(out, KEY_MAX, "%.64s/%.*s", *project ? project : "_", REGISTRY_HOST_MAX - 1, host);
}

const Model__Registry *registry_get(const struct api_cache *cache, const char *project, const char *host, uint64_t *mod) {
  char id[KEY_MAX];
  registry_id(project, host, id);
  return api_record(cache, API_REGISTRIES, id, mod);
}

const Model__Registry *registry_for(const struct api_cache *cache, const char *project, const char *host) {
  const Model__Registry *own = registry_get(cache, project, host, NULL);
  return own ? own : registry_get(cache, "", host, NULL);
}

int registry_password(const struct api_cache *cache, const struct keyring *ring, const Model__Registry *registry, struct buf *to, struct err *err) {
  char id[KEY_MAX];
  registry_id(PB_STR(registry->project), PB_STR(registry->host), id);
  return secrets_open_internal(cache, ring, SECRETS_OF_REGISTRIES, id, to, err);
}
