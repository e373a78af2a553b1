/* Writes a deploy in one transaction, or a very large one in several. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_TRANSACTION_H
#define ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_TRANSACTION_H

#include "orca-apiserver/rest/api.h"

/* The api_write.build of a struct deploy_request. */
int deploy_transaction_build(struct api_write *w, struct storec_txn *txn, struct err *err);
/* The same for POST /rehearsals. It changes nothing in production. */
int deploy_transaction_rehearse(struct api_write *w, struct storec_txn *txn, struct err *err);

#endif
