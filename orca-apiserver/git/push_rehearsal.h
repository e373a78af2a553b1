/* Rehearses the deploy of a Git push, and waits for the result. Threads: the loop's. */
#ifndef ORCA_APISERVER_GIT_PUSH_REHEARSAL_H
#define ORCA_APISERVER_GIT_PUSH_REHEARSAL_H

#include "orca-apiserver/controllers/controller.h"

#define PUSH_SUPERSEDED "not deployed: the branch moved during the rehearsal"
#define PUSH_HEAD_UNKNOWN "the rehearsal passed, but the branch could not be checked for a newer commit"

/* Called once. After a success, `error` is NULL, and `parameter` is for the deploy: "rehearsal=ID". status: an HTTP status. The callback may free
 * the rehearsal. */
typedef void push_rehearsal_fn(void *arg, const char *parameter, int status, const char *error);

/* Whether a service in the deploy's body or in the cluster has `rehearse = true`. project: NULL for all. */
bool push_may_need_rehearsal(const struct api_cache *cache, const json_t *body, const char *project);

/* Returns false if the callback's parameter says that there was nothing to rehearse. */
bool push_was_rehearsed(const char *parameter);

/* request: that of the deploy. Its path and `done` are replaced. */
struct push_rehearsal *push_rehearsal_start(const struct controller_context *ctx, struct controller_request request, push_rehearsal_fn *done,
                                            struct err *err);
void push_rehearsal_free(struct push_rehearsal *rehearsal); /* the operation continues, but deploys nothing. Accepts NULL */

#endif
