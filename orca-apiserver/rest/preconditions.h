/* ETag and If-Match for services and jobs (RFC 9110, 13.1.1). A tag is "PROJECT/NAME:HASH", and covers the declared configuration and the creation
 * time. Status, autoscaling and new builds of a repository do not change it, so they never invalidate an edit. Threads: the loop's. */
#ifndef ORCA_APISERVER_PRECONDITIONS_H
#define ORCA_APISERVER_PRECONDITIONS_H

#include "orca-apiserver/rest/api.h"

/* Returns the current tag, which the caller frees, or NULL if there is no such service or job. */
char *preconditions_tag(const struct api_cache *cache, const char *project, const char *name);
/* Adds the ETag header and the `etag` field to a response. The service or job must exist. */
void preconditions_add_etag(struct api_request *request, const char *project, const char *name, struct api_json *json);

bool preconditions_supported(const struct api_route *route);

/* Returns false after answering the request if its If-Match is invalid or does not hold. With txn, also makes the commit depend on the records that
 * were compared. */
bool preconditions_check(struct api_request *request, struct storec_txn *txn);

#endif
