#include "orca-apiserver/access/backup_keys.h"

#include "orca-apiserver/access/secrets.h"

bool backup_has_cluster_key(const struct api_cache *cache) {
  return secrets_get(cache, BACKUP_SECRETS, BACKUP_CLUSTER_KEY, NULL) != NULL;
}
