#include "orca-apiserver/state/route_claims.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/spec.h"

char *service_id(char out[SERVICE_ID_MAX], const char *project, const char *name) {
  snprintf(out, SERVICE_ID_MAX, "%.63s/%.63s", PB_STR(project), PB_STR(name));
  return out;
}

const Model__Service *service_by_id(const struct api_cache *cache, const char *id) {
  return api_record(cache, API_SERVICES, PB_STR(id), NULL);
}

bool instance_is_endpoint(const struct api_cache *cache, const Model__Instance *instance, const Model__InstanceStatus **ret) {
  const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
  *ret = status;
  bool wanted = instance->desired == MODEL__DESIRED__DESIRED_RUN || (MUTANT(ROUTE_DRAINING) && instance->desired == MODEL__DESIRED__DESIRED_DRAIN);
  return !instance->job && !instance->loading && wanted && status && status->ready && *PB_STR(status->address);
}

const Model__ServiceSpec *routed_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  uint64_t number = service->revision;
  uint64_t stable = rollout ? rollout->stable_revision : 0;
  if (stable && stable != number) {
    bool turned_back = rollout->revision == number && rollout->generation == service->generation &&
                       (rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK);
    bool any_new = false;
    struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
    for (const Model__Instance *instance; !any_new && (instance = api_next(&all));) {
      const Model__InstanceStatus *status;
      any_new = instance->revision == number && instance_is_endpoint(cache, instance, &status);
    }
    bool not_switched = PB_GET(rollout, idle_revision, 0) == number; /* blue-green */
    if (turned_back || !any_new || not_switched)
      number = stable;
  }
  const Model__ServiceSpec *spec = api_spec(cache, service->project, service->name, number);
  return spec ? spec : api_service_spec(cache, service);
}

const Model__ServiceSpec *completed_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout ? api_spec(cache, service->project, service->name, rollout->stable_revision) : NULL;
}

/* ---- the routes of a spec ---- */

static size_t path_count(const Model__ServiceSpec *spec) {
  return spec->n_routes ? spec->n_routes : 1;
}

/* The caller frees it. */
static char *path_at(const Model__ServiceSpec *spec, size_t n) {
  char *path = xstrdup(spec->n_routes ? spec->routes[n] : "/*");
  spec_unescape_text(path);
  return path;
}

static const char *domain_at(const Model__ServiceSpec *spec, size_t n, char ascii[SPEC_DOMAIN_MAX]) {
  return spec_domain_ascii(spec->domains[n], ascii) ? ascii : spec->domains[n];
}

void spec_add_routes(const Model__ServiceSpec *spec, struct api_smap *routes) {
  for (size_t i = 0; spec && spec->port && i < spec->n_domains; i++) {
    char ascii[SPEC_DOMAIN_MAX];
    const char *domain = domain_at(spec, i, ascii);
    for (size_t k = 0; k < path_count(spec); k++) {
      char *path = path_at(spec, k), *route = xasprintf("%s%s", domain, path);
      api_smap_slot(routes, route);
      free(route);
      free(path);
    }
  }
}

bool spec_has_route(const Model__ServiceSpec *spec, const char *route) {
  size_t len = strcspn(route, "/");
  bool has_domain = false, has_path = false;
  for (size_t i = 0; spec && spec->port && i < spec->n_domains && !has_domain; i++) {
    char ascii[SPEC_DOMAIN_MAX];
    const char *domain = domain_at(spec, i, ascii);
    has_domain = strlen(domain) == len && memcmp(domain, route, len) == 0;
  }
  for (size_t i = 0; has_domain && i < path_count(spec) && !has_path; i++) {
    char *path = path_at(spec, i);
    has_path = strcmp(path, route + len) == 0;
    free(path);
  }
  return has_path;
}

/* ---- routes that overlap ---- */

static bool path_covers(const char *wide, const char *path) {
  size_t len = strlen(wide);
  if (len < 2 || wide[len - 1] != '*')
    return strcmp(wide, path) == 0;
  return strncmp(wide, path, len - 1) == 0 || (wide[len - 2] == '/' && strlen(path) == len - 2 && strncmp(wide, path, len - 2) == 0);
}

bool route_covers(const char *wide, const char *route) {
  size_t wide_len = strcspn(wide, "/"), len = strcspn(route, "/");
  if (wide_len == len && memcmp(wide, route, len) == 0)
    return path_covers(wide + len, route + len);
  return *wide == '*' && len >= wide_len && memcmp(wide + 1, route + len - (wide_len - 1), wide_len - 1) == 0;
}

/* ---- the routes of a service ---- */

bool service_serves(const struct api_cache *cache, const Model__Service *service, const char *route) {
  if (!service)
    return false;
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status;
    if (!instance_is_endpoint(cache, instance, &status) || (rollout && rollout->idle_revision == instance->revision))
      continue;
    const Model__ServiceSpec *spec = api_spec(cache, service->project, service->name, instance->revision);
    if (spec && spec->port && (!route || spec_has_route(spec, route)))
      return true;
  }
  return false;
}

const Model__Handovers *stored_handovers(const struct api_cache *cache, uint64_t *mod) {
  static const Model__Handovers none = MODEL__HANDOVERS__INIT;
  const Model__Handovers *stored = api_record_at(cache, API_HANDOVERS, KEY_HANDOVERS, mod);
  return stored ? stored : &none;
}

bool service_in_handover(const struct api_cache *cache, const Model__Service *service) {
  const Model__Handovers *all = stored_handovers(cache, NULL);
  char id[SERVICE_ID_MAX];
  if (all->n_list)
    service_id(id, service->project, service->name);
  for (size_t i = 0; i < all->n_list; i++)
    if (strcmp(PB_STR(all->list[i]->from), id) == 0 || strcmp(PB_STR(all->list[i]->to), id) == 0)
      return true;
  return false;
}

/* A former service without an endpoint, such as one that has crashed, does not keep a route from a receiver that has one. */
static bool stays_with_former(const struct api_cache *cache, const Model__Handover *h) {
  const Model__Service *from = service_by_id(cache, h->from);
  return !h->done && from && (service_serves(cache, from, NULL) || !service_serves(cache, service_by_id(cache, h->to), PB_STR(h->route)));
}

static bool wants_route(const struct api_cache *cache, const Model__Service *service, const char *route) {
  return service && spec_has_route(api_service_spec(cache, service), route);
}

void service_add_routes(const struct api_cache *cache, const Model__Service *service, struct api_smap *routes) {
  const Model__Handovers *all = stored_handovers(cache, NULL);
  struct api_smap without = {0};
  char id[SERVICE_ID_MAX];
  service_id(id, service->project, service->name);
  spec_add_routes(routed_spec(cache, service), routes);
  for (size_t i = 0; i < all->n_list; i++) {
    const Model__Handover *h = all->list[i];
    const char *route = PB_STR(h->route), *former = PB_STR(h->former_route);
    bool gives = strcmp(PB_STR(h->from), id) == 0, gets = strcmp(PB_STR(h->to), id) == 0;
    if (!gives && !gets)
      continue;
    bool stays = (gives && gets) || stays_with_former(cache, h);
    bool has_left = !stays && strcmp(route, former) == 0 && (!h->done || wants_route(cache, service_by_id(cache, h->to), route));
    if (gives && stays)
      api_smap_slot(routes, former);
    else if (gives ? has_left : stays && route_covers(former, route))
      api_smap_slot(&without, route);
    else if (gets && !h->done && service_serves(cache, service, route))
      api_smap_slot(routes, route);
  }
  for (size_t i = 0; i < without.count; i++)
    api_smap_take(routes, without.list[i].key);
  api_smap_clear(&without, NULL);
}
