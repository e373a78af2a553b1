#include "orca-apiserver/handlers/access/token_revocation.h"

#include <string.h>

#include "orca-apiserver/access/tokens.h"

int token_revoke(struct api_request *r, const Model__Token *token, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &r->api->cache;
  api_audit_target(r, api_token_only_project(token), "token %s", token->name);
  if (api_token_delete(cache, token, txn, err) < 0)
    return -1;

  bool is_logout = strcmp(token->id, r->who.token_id) == 0;
  if (!is_logout)
    api_token_cancel_invitations(cache, token->owner ? token->owner : token->name, txn);
  if (api_role_from_text(token->role) != API_ROLE_NODE)
    writer_serialize_user_change(&r->api->writer, txn);

  api_service_event(r->api, txn, r, "token.removed", api_token_only_project(token), "", "token %s", token->name);
  return 0;
}
