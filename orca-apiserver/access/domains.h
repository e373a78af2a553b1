/* Ownership of domains. Several services may share a domain with different paths. But a service on another project's domain receives its visitors'
 * cookies and can show content in its name, so this needs permission to deploy both projects. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_DOMAINS_H
#define ORCA_APISERVER_DOMAINS_H

#include <stdbool.h>

#include "common/err.h"
#include "orca-apiserver/state/cache.h"

#define API_DOMAIN_WHY 400

/* Returns a domain of `spec` that belongs to a project which the caller can't see; NULL: none. A service keeps the domains and paths that it already
 * has. A NULL `sees` sees all projects. During a rollout, the service owns the domains of both revisions, since it may roll back. */
const char *api_domain_of_others(const struct api_cache *cache, const Model__ServiceSpec *spec, bool (*sees)(void *arg, const char *project),
                                 void *arg);
#define API_DOMAIN_OF_OTHERS "%s belongs to another project: routing its paths requires a token for both projects"

/* Whether [[project]] gives the name only to projects that the caller can't see. cluster may be NULL. */
bool api_domain_is_reserved(const Model__ClusterSpec *cluster, const char *name, bool (*sees)(void *arg, const char *project), void *arg);

/* Returns the domain of `spec` that is the API's own, orca.DOMAIN; NULL: none. cluster may be NULL. */
const char *api_domain_of_api(const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec);
/* Whether cluster.toml lets the service have its domains: [[project]], and [cluster] domain, whose orca.DOMAIN is the API's. Else why says which one
 * it may not. cluster may be NULL. */
bool api_domains_are_allowed(const struct api_cache *cache, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec,
                             char why[API_DOMAIN_WHY]);
/* Checks a rollback: its domains may belong to another service now. 0, or -1 and ERR_CONFLICT. */
int api_domains_free(const struct api_cache *cache, const Model__ServiceSpec *spec, bool (*sees)(void *arg, const char *project), void *arg,
                     struct err *err);

#endif
