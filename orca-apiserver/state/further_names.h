/* Further names of a service: each has an address of its own, and leads to some of the instances. A member's name is one, and so is a role.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_FURTHER_NAMES_H
#define ORCA_APISERVER_STATE_FURTHER_NAMES_H

#include "common/spec/members.h"
#include "orca-apiserver/state/records.h"

struct further_name {
  char name[MEMBER_NAME_MAX];
  uint32_t member; /* whose name it is; 0: it is a role */
};

/* Iterates over those that the service has now. */
struct further_names {
  const Model__Service *service;
  uint32_t member, members;
  const Model__ServiceSpec *newest, *stable; /* both have roles while one replaces the other; may be NULL */
  size_t role;
};
struct further_names further_names_of(const struct api_cache *cache, const Model__Service *service);
bool further_names_next(struct further_names *all, struct further_name *ret);

/* Whether new connections to a member's name go to this instance of its service. status: the instance's, or NULL. */
bool further_name_leads_to(const struct further_name *name, const Model__Instance *instance, const Model__InstanceStatus *status);

/* The key of its address below /addresses/: "shop/db/db-2". The role with the service's name has the service's: "shop/db". */
void further_name_id(const Model__Service *service, const struct further_name *name, char out[KEY_MAX]);
/* The service of any key there: "shop/db". */
void address_owner(const char *id, char out[KEY_MAX]);

#endif
