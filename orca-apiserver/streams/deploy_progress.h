/* The answer to a deploy with ?wait: the event "plan", "progress" whenever a service changes, and "done" when all have settled or can't go on.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_PROGRESS_H
#define ORCA_APISERVER_DEPLOY_PROGRESS_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/request.h"

/* Call it when the deploy of `set` is in the cache. Takes plan: the fields of the first event, as JSON. */
void deploy_progress_reply(struct api_request *request, const struct spec_set *set, struct buf plan);

#endif
