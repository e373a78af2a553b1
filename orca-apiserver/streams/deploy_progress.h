/* The answer to ?wait for a deploy: the event "progress" whenever a service changes, and "done" with the result of the deploy's record.
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_PROGRESS_H
#define ORCA_APISERVER_DEPLOY_PROGRESS_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/request.h"

/* Begins with the event "plan". Call it when the deploy of `set` is in the cache. id: of its record; "": it has changed nothing and has none, and
 * the services that have not settled are judged by the same rules. Takes plan: the fields of the first event, as JSON. */
void deploy_progress_reply(struct api_request *request, const struct spec_set *set, const char *id, struct buf plan);
/* For an earlier deploy, also one that has ended. */
void deploy_progress_resume(struct api_request *request, const Model__Deploy *deploy);

#endif
