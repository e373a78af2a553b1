/* What all requests that start an operation share. Threads: the loop's. */
#ifndef ORCA_APISERVER_HANDLERS_OPERATIONS_OPERATION_START_H
#define ORCA_APISERVER_HANDLERS_OPERATIONS_OPERATION_START_H

#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/operations/operation.h"

/* Fills in the new operation from the request's body, which is NULL for a route without one. If the same work is already running, it sets
 * *ret_running instead, and the request attaches to that operation. It is called again after a conflict. */
typedef int operation_plan_fn(struct api_request *request, const json_t *body, Model__Operation *operation, const Model__Operation **ret_running,
                              struct err *err);

/* Stores the operation, and responds with it (202). */
void operation_start(struct api_request *request, const char *kind, operation_plan_fn *plan);
void operation_reply_started(struct api_request *request, const char *id); /* only that response */
/* Adds an operation to the transaction of a request that has another response. */
int operation_store_new(struct api_request *request, Model__Operation *operation, struct storec_txn *txn, struct err *err);
/* Fails if a master of an earlier release would not continue the operation. */
int operations_check_supported(const struct api_cache *cache, struct err *err);
/* Fails with a message that names the running operation, if the request may see it. */
int operation_conflict(const struct api_request *request, const Model__Operation *running, const char *subject, struct err *err);
/* Fails unless the body is an object without other keys. keys ends with NULL. */
int operation_check_keys(const json_t *body, const char *const *keys, struct err *err);

#endif
