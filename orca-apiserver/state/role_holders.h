/* Which instances of a service have a role. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_ROLE_HOLDERS_H
#define ORCA_APISERVER_STATE_ROLE_HOLDERS_H

#include "common/spec/roles.h"
#include "orca-apiserver/state/records.h"

struct role_holders {
  const struct api_cache *cache;
  const char *role;
  enum role_claim best; /* ROLE_NONE: nobody has it */
  struct api_records instances;
};
/* role is borrowed for as long as the result is used. */
struct role_holders role_holders_of(const struct api_cache *cache, const char *project, const char *service, const char *role);
const Model__Instance *role_holders_next(struct role_holders *all); /* by number; NULL: there are no more */
bool instance_has_role(const struct api_cache *cache, const Model__Instance *instance, const char *role);

/* Whether the service's own names and routes follow the role with its name. When that role is new, they wait until the instances that are not probed
 * for it have been replaced. */
bool service_follows_role(const struct api_cache *cache, const Model__Service *service);

#endif
