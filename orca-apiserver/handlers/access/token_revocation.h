/* Revokes a token for an admin or for its owner. Threads: the loop's. */
#ifndef ORCA_APISERVER_TOKEN_REVOCATION_H
#define ORCA_APISERVER_TOKEN_REVOCATION_H

#include "orca-apiserver/rest/api.h"

int token_revoke(struct api_request *request, const Model__Token *token, struct storec_txn *txn, struct err *err);

#endif
