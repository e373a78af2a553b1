/* Rehearses the plan of a deploy, and checks a deploy against its rehearsal. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_REHEARSAL_H
#define ORCA_APISERVER_DEPLOY_REQUEST_DEPLOY_REHEARSAL_H

#include "orca-apiserver/deploy/request/deploy_request.h"

/* Adds the operation and its sandboxes, and sets d->operation. Returns 1 if the plan starts nothing that needs a rehearsal. */
int deploy_rehearsal_put(struct deploy_request *d, const struct api_plan *plan, struct storec_txn *txn, struct err *err);

/* These two do nothing without ?rehearsal=ID. */

/* Fails unless that rehearsal has passed with exactly this plan. ERR_CONFLICT: another rehearsal may help. */
int deploy_rehearsal_check(const struct deploy_request *d, const struct api_plan *plan, struct err *err);
/* Call it after adding the item to the transaction. */
void deploy_rehearsal_pin(const struct deploy_request *d, const struct api_plan_item *item, struct storec_txn *txn);

#endif
