/* The secrets of a preview: copies of its project's, or random values where the code is a stranger's. Threads: the loop's. */
#ifndef ORCA_APISERVER_PREVIEW_SECRETS_H
#define ORCA_APISERVER_PREVIEW_SECRETS_H

#include "orca-apiserver/rest/api.h"

/* Adds them to txn. Increment api->keyring.sealing until the transaction has ended. */
int preview_add_secrets(struct api *api, const Model__Preview *preview, struct storec_txn *txn, struct err *err);

#endif
