/* Finds the service or job that a request names, among those that its token may see.
 * Threads: the loop's. Results are borrowed from the cache. */
#ifndef ORCA_APISERVER_LOOKUP_H
#define ORCA_APISERVER_LOOKUP_H

#include "orca-apiserver/rest/api.h"

/* The service {name}, of ?project= when it is given. NULL: the request has been answered with 404, or with 409 and the projects that have one of this
 * name. With _err the request isn't answered; err says why. mod: the record's revision in the store; may be NULL. */
const Model__Service *api_find_service(struct api_request *request);
const Model__Service *api_find_service_err(struct api_request *request, uint64_t *mod, struct err *err);
/* The same for a job. */
const Model__Job *api_find_job(struct api_request *request);
const Model__Job *api_find_job_err(struct api_request *request, uint64_t *mod, struct err *err);

struct api_subject {
  const Model__Service *service; /* either this */
  const Model__Job *job;         /* or this; the other is NULL */
  const char *project, *name;
};
/* The service {name}, or the job when there is no such service. -1: err; the request isn't answered. */
int api_find_subject(struct api_request *request, struct api_subject *ret, struct err *err);

/* Reads ?project= of secrets and logins; "": the global scope, which needs a token for all projects. False: the request was answered. */
bool api_find_scope(struct api_request *request, char project[64]);

#endif
