/* What an application repository changes when it replaces existing services, or when its file is switched. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_REPLACED_SERVICES_H
#define ORCA_APISERVER_DEPLOY_EDITS_REPLACED_SERVICES_H

#include <jansson.h>

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* A domain that moves from a deployed service into the link's settings. */
struct kept_domain {
  char service[64]; /* "": none */
  char domain[256];
  uint32_t port; /* 0: the file has one */
};

bool replaced_service(const struct api_cache *cache, const Model__RepositoryLink *link, const char *name);

/* Gives one replaced service its current domain, if neither the file nor the link has one for it. merged: the specs of `set` with their edits. */
void replaced_services_keep_domain(const struct api_cache *cache, const Model__RepositoryLink *link, const struct spec_set *set,
                                   Model__ServiceSpec *const *merged, struct kept_domain *ret);
void kept_domain_add_note(const struct kept_domain *kept, const char *project, json_t *notes);
void kept_domain_store(const struct kept_domain *kept, Model__RepositoryLink *link);

/* Returns an array with a text for each service that loses or changes settings, without their values. merged ends with NULL. The caller decrefs it.
 */
json_t *replaced_services_changes(const struct api_cache *cache, const Model__RepositoryLink *link, Model__ServiceSpec *const *merged);
/* Likewise for each volume that would start empty, because the file has another name for it. */
json_t *replaced_services_renamed_volumes(const struct api_cache *cache, const Model__RepositoryLink *link, Model__ServiceSpec **merged);

#endif
