#include "orca-apiserver/access/operation_access.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/state/operations/operation.h"

void operation_set_caller(Model__Operation *operation, const struct api_principal *who) {
  const ProtobufCBinaryData hash = {sizeof who->hash, xmemdup(who->hash, sizeof who->hash)};
  operation->token_id = xstrdup(who->token_id);
  PB_SET(operation, token_hash, hash);
}

bool operation_caller(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms, struct api_principal *ret) {
  struct api_principal who = {0};
  if (!*PB_STR(operation->token_id) || operation->token_hash.len != sizeof who.hash)
    return false;

  snprintf(who.token_id, sizeof who.token_id, "%s", operation->token_id);
  memcpy(who.hash, operation->token_hash.data, sizeof who.hash);
  if (!api_auth_renew(cache, now_ms, &who))
    return false;
  if (!api_auth_allows(&who, operation_permission(operation)) || !operation_is_visible(cache, operation, &who))
    return false;

  *ret = who;
  return true;
}

bool operation_is_visible(const struct api_cache *cache, const Model__Operation *operation, const struct api_principal *who) {
  if (operation_is(operation, OPERATION_RESTORE_CLUSTER))
    return api_auth_is_cluster_admin(cache, who);
  if (!operation->n_projects)
    return !api_auth_is_limited(cache, who);

  for (size_t i = 0; i < operation->n_projects; i++)
    if (!api_auth_sees(cache, who, operation->projects[i]))
      return false;
  return true;
}

enum api_permission operation_permission(const Model__Operation *operation) {
  if (operation_is(operation, OPERATION_DB_UPGRADE) || operation_is(operation, OPERATION_DB_RESTORE) || operation_is(operation, OPERATION_BUILD) ||
      operation_is(operation, OPERATION_DEPLOY) || operation_is(operation, OPERATION_REHEARSAL) || operation_is(operation, OPERATION_PREVIEW_DATA))
    return API_PERM_DEPLOY;
  if (operation_is(operation, OPERATION_DB_IMPORT) || operation_is(operation, OPERATION_BACKUP))
    return API_PERM_OPERATE;
  return API_PERM_ADMIN;
}
