/* How the members of a service with `identity` stand. Results are borrowed from the cache. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_MEMBERS_H
#define ORCA_APISERVER_STATE_MEMBERS_H

#include "common/spec/members.h"
#include "orca-apiserver/state/records.h"

uint32_t members_wanted(const struct api_cache *cache, const Model__Service *service); /* also while it is stopped; 0: it has no `identity` */
const Model__Instance *member_instance(const struct api_cache *cache, const Model__Service *service, uint32_t member); /* its newest; NULL: none */
bool member_is_ready(const struct api_cache *cache, const Model__Service *service,
                     uint32_t member); /* on a node that answers, and not about to end */
/* The lowest member but this one that is ready, or the lowest that is not. 0: there is none. */
uint32_t member_find_other(const struct api_cache *cache, const Model__Service *service, uint32_t member, bool ready);
/* Whether `orcactl member replace` has given it up. */
bool member_instance_is_replaced(const struct api_cache *cache, const Model__Instance *instance);

/* The service of an instance that a drain stops only while its other members are ready. NULL: it is no such instance. */
const Model__Service *member_has_peers(const struct api_cache *cache, const Model__Instance *instance);

#endif
