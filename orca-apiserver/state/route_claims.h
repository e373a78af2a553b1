/* Which service the proxies send a domain and path to. A route is the text DOMAIN/PATH, with the domain in ASCII.
 *
 * A service has the routes of its routed revision, apart from those that change hands (handovers.h). Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_ROUTE_CLAIMS_H
#define ORCA_APISERVER_ROUTE_CLAIMS_H

#include "orca-apiserver/state/records.h"

#define SERVICE_ID_MAX 130 /* PROJECT/NAME */

char *service_id(char out[SERVICE_ID_MAX], const char *project, const char *name);
const Model__Service *service_by_id(const struct api_cache *cache, const char *id); /* NULL: there is none */

/* Whether the proxies may send requests to the instance. *ret gets its status, or NULL. */
bool instance_is_endpoint(const struct api_cache *cache, const Model__Instance *instance, const Model__InstanceStatus **ret);

/* The revision whose domains and paths are routed. During a rollout that is the last good one until the first new instance is ready, so that new
 * paths always have an instance. NULL: its record is missing. */
const Model__ServiceSpec *routed_spec(const struct api_cache *cache, const Model__Service *service);
/* That of the last rollout that has completed; NULL: none. */
const Model__ServiceSpec *completed_spec(const struct api_cache *cache, const Model__Service *service);

/* These take NULL for a spec without routes. */
void spec_add_routes(const Model__ServiceSpec *spec, struct api_smap *routes);
bool spec_has_route(const Model__ServiceSpec *spec, const char *route);

/* Whether `route` is `wide`, or takes requests from it. A name takes all its paths from a wildcard. */
bool route_covers(const char *wide, const char *route);

/* Whether the service has an endpoint for HTTP; unless route is NULL, one of a revision with that route. False for NULL. */
bool service_serves(const struct api_cache *cache, const Model__Service *service, const char *route);

const Model__Handovers *stored_handovers(const struct api_cache *cache, uint64_t *mod); /* never NULL */
bool service_in_handover(const struct api_cache *cache, const Model__Service *service);
/* Adds the routes that lead to the service now. */
void service_add_routes(const struct api_cache *cache, const Model__Service *service, struct api_smap *routes);

#endif
