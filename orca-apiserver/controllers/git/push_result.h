/* Interprets the response to the deploy of an infra commit. Threads: pure functions. */
#ifndef ORCA_APISERVER_CONTROLLERS_GIT_PUSH_RESULT_H
#define ORCA_APISERVER_CONTROLLERS_GIT_PUSH_RESULT_H

#include <jansson.h>

#include "orca-apiserver/state/records.h"

/* "shop/api: not ready in time", of the first service that failed. */
void push_explain_failure(int status, const json_t *answer, char out[400]);
/* A commit does not count as deployed while a service that it leaves alone has failed with the revision of an earlier one. */
bool push_has_earlier_failure(const struct api_cache *cache, const json_t *hashes, char out[400]);
/* The next push must deploy a process group again that was rolled back, even if its files stay the same. */
bool push_has_returned_service(const json_t *answer);

#endif
