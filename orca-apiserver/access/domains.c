#include "orca-apiserver/access/domains.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/state/records.h"

static bool has_domain(const Model__ServiceSpec *spec, const struct spec_domain *domain) {
  for (size_t i = 0; spec && i < spec->n_domains; i++)
    if (spec_domain_is(domain, spec->domains[i]))
      return true;
  return false;
}

/* Whether the spec receives requests for the domain, also through a wildcard. An exact name takes precedence over a wildcard, so adding a wildcard
 * takes nothing from a service with an exact name. */
static bool serves_domain(const Model__ServiceSpec *spec, const struct spec_domain *domain) {
  for (size_t i = 0; spec && i < spec->n_domains; i++)
    if (spec_domain_is_below(domain, spec->domains[i]))
      return true;
  return has_domain(spec, domain);
}

/* Whether the new spec has no additional path of the domain. */
static bool keeps(const Model__ServiceSpec *now, const Model__ServiceSpec *spec, const struct spec_domain *domain) {
  if (!has_domain(now, domain) || (now->n_routes && !spec->n_routes))
    return false;
  for (size_t i = 0; now->n_routes && i < spec->n_routes; i++)
    if (!names_contain(now->routes, now->n_routes, spec->routes[i]))
      return false;
  return true;
}

/* The spec to which a failed rollout returns. */
static const Model__ServiceSpec *stable_spec(const struct api_cache *cache, const Model__Service *s) {
  const Model__Rollout *rollout = api_cache_rollout(cache, s->project, s->name);
  return rollout ? api_spec(cache, s->project, s->name, PB_GET(rollout, stable_revision, 0)) : NULL;
}

/* A preview's domain is one of its project with a name in front. A wildcard of others that has the project's below it loses nothing more by that. */
static bool is_below_origin(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *domain, const Model__ServiceSpec *theirs) {
  const char *origin = api_project_origin(cache, spec->project), *dot = strchr(domain + (*domain == '*' ? 2 : 0), '.');
  struct spec_domain base, whole;
  if (!theirs || !dot || strcmp(origin, spec->project) == 0)
    return false;
  spec_domain_forms(dot + 1, &base);
  spec_domain_forms(domain, &whole);
  if (has_domain(theirs, &whole) || !has_domain(api_service_spec(cache, api_cache_service(cache, origin, spec->name, NULL)), &base))
    return false;
  for (size_t i = 0; i < theirs->n_domains; i++)
    if (spec_domain_is_below(&whole, theirs->domains[i]) && !spec_domain_is_below(&base, theirs->domains[i]))
      return false;
  return true;
}

const char *api_domain_of_others(const struct api_cache *cache, const Model__ServiceSpec *spec, bool (*sees)(void *arg, const char *project),
                                 void *arg) {
  struct api_records all = api_records(cache, API_SERVICES);
  const Model__ServiceSpec *now = api_service_spec(cache, api_cache_service(cache, spec->project, spec->name, NULL));
  for (const Model__Service *other; sees && spec->n_domains && (other = api_next(&all));) {
    if (strcmp(other->project, spec->project) == 0 || sees(arg, other->project))
      continue;
    const Model__ServiceSpec *theirs = api_service_spec(cache, other), *stable = stable_spec(cache, other);
    for (size_t k = 0; k < spec->n_domains; k++) {
      struct spec_domain domain;
      spec_domain_forms(spec->domains[k], &domain);
      bool taken = (serves_domain(theirs, &domain) && !is_below_origin(cache, spec, spec->domains[k], theirs)) ||
                   (serves_domain(stable, &domain) && !is_below_origin(cache, spec, spec->domains[k], stable));
      if (taken && !keeps(now, spec, &domain))
        return spec->domains[k];
    }
  }
  return NULL;
}

static bool covers(const Model__ProjectDecl *project, const struct spec_domain *domain) {
  for (size_t i = 0; i < project->n_domains; i++)
    if (spec_domain_is(domain, project->domains[i]) || spec_domain_is_below(domain, project->domains[i]))
      return true;
  return false;
}

/* The project whose list decides about the domain: the service's own, else one that has it. NULL: none. */
static const Model__ProjectDecl *deciding(const Model__ClusterSpec *cluster, const char *project, const struct spec_domain *domain) {
  const Model__ProjectDecl *found = NULL;
  for (size_t i = 0; cluster && i < cluster->n_projects; i++) {
    const Model__ProjectDecl *one = cluster->projects[i];
    if (one->n_domains && strcmp(PB_STR(one->name), project) == 0)
      return one;
    if (covers(one, domain))
      found = one;
  }
  return found;
}

bool api_domain_is_reserved(const Model__ClusterSpec *cluster, const char *name, bool (*sees)(void *arg, const char *project), void *arg) {
  struct spec_domain domain;
  bool of_others = false;
  spec_domain_forms(name, &domain);
  for (size_t i = 0; cluster && i < cluster->n_projects; i++) {
    if (!covers(cluster->projects[i], &domain))
      continue;
    if (sees(arg, PB_STR(cluster->projects[i]->name)))
      return false;
    of_others = true;
  }
  return of_others;
}

const char *api_domain_of_api(const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec) {
  char name[SPEC_DOMAIN_MAX];
  for (size_t i = 0; spec_api_domain(cluster, name) && i < spec->n_domains; i++) {
    struct spec_domain domain;
    spec_domain_forms(spec->domains[i], &domain);
    if (spec_domain_is(&domain, name))
      return spec->domains[i];
  }
  return NULL;
}

bool api_domains_are_allowed(const struct api_cache *cache, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec,
                             char why[API_DOMAIN_WHY]) {
  const char *of_api = api_domain_of_api(cluster, spec), *owner = api_project_origin(cache, PB_STR(spec->project));
  if (of_api) {
    snprintf(why, API_DOMAIN_WHY, "%.200s is reserved for the API by [cluster] domain in cluster.toml: choose another domain", of_api);
    return false;
  }
  for (size_t i = 0; i < spec->n_domains; i++) {
    struct spec_domain domain;
    spec_domain_forms(spec->domains[i], &domain);
    const Model__ProjectDecl *project = deciding(cluster, owner, &domain);
    bool own = project && strcmp(PB_STR(project->name), owner) == 0;
    if (!project || (own && covers(project, &domain)))
      continue;
    if (own)
      snprintf(why, API_DOMAIN_WHY, "%.200s is not an allowed domain for [[project]] %.63s in cluster.toml", spec->domains[i], project->name);
    else
      snprintf(why, API_DOMAIN_WHY, "%.200s is reserved for project %.63s by [[project]] in cluster.toml", spec->domains[i], PB_STR(project->name));
    return false;
  }
  return true;
}

int api_domains_free(const struct api_cache *cache, const Model__ServiceSpec *spec, bool (*sees)(void *arg, const char *project), void *arg,
                     struct err *err) {
  const char *domain = api_domain_of_others(cache, spec, sees, arg), *path;
  char why[API_DOMAIN_WHY];
  if (!api_domains_are_allowed(cache, api_cache_cluster(cache, NULL), spec, why))
    return err_set(err, ERR_CONFLICT, "domains: %s", why);
  if (domain)
    return err_set(err, ERR_CONFLICT, "domains: " API_DOMAIN_OF_OTHERS, domain);
  struct api_records all = api_records(cache, API_SERVICES);
  for (const Model__Service *other; spec->n_domains && (other = api_next(&all));) {
    const Model__ServiceSpec *theirs = api_service_spec(cache, other);
    bool same = strcmp(other->project, spec->project) == 0 && strcmp(other->name, spec->name) == 0;
    if (same || other->leaving || !theirs || !spec_shares_route(spec, theirs, &domain, &path))
      continue;
    if (sees && !sees(arg, other->project))
      return err_set(err, ERR_CONFLICT, "domains: %s%s now belongs to another project", domain, path);
    return err_set(err, ERR_CONFLICT, "domains: %s%s now belongs to %s/%s", domain, path, other->project, other->name);
  }
  return 0;
}
