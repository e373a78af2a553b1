#include "orca-apiserver/state/handovers.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/team_auth.h"

static bool same(const char *a, const char *b) {
  return strcmp(PB_STR(a), PB_STR(b)) == 0;
}

/* Adds a copy. */
static void add(Model__Handovers *to, const Model__Handover *handover) {
  if (to->n_list == HANDOVERS_MAX)
    return;
  to->list = xreallocarray(to->list, to->n_list + 1, sizeof(Model__Handover *));
  to->list[to->n_list++] = api_copy_or_new(handover, &model__handover__descriptor);
}

/* ---- planning ---- */

struct claim {
  char *route, service[SERVICE_ID_MAX];
  bool is_routed; /* else only a revision that the service may run has it */
};

struct planner {
  const struct api_cache *cache;
  struct api_smap changes; /* PROJECT/NAME → struct service_change */
  struct api_smap claims;  /* "ROUTE PROJECT/NAME" → struct claim, of all services; filled when it is first needed */
  bool has_claims;
  Model__Handovers *result;
};

static void claim_free(void *value) {
  free(((struct claim *)value)->route);
  free(value);
}

static void add_claims(struct planner *p, const Model__Service *service) {
  struct api_smap routed = {0}, all = {0};
  char id[SERVICE_ID_MAX];
  service_add_routes(p->cache, service, &routed);
  spec_add_routes(api_service_spec(p->cache, service), &all);
  spec_add_routes(completed_spec(p->cache, service), &all);
  for (size_t i = 0; i < routed.count; i++)
    api_smap_slot(&all, routed.list[i].key);
  for (size_t i = 0; i < all.count; i++) {
    char *key = xasprintf("%s %s", all.list[i].key, service_id(id, service->project, service->name));
    struct claim *claim = api_smap_record(&p->claims, key, sizeof *claim);
    *claim = (struct claim){.route = xstrdup(all.list[i].key), .is_routed = api_smap_has(&routed, all.list[i].key)};
    memcpy(claim->service, id, sizeof id);
    free(key);
  }
  api_smap_clear(&routed, NULL);
  api_smap_clear(&all, NULL);
}

/* The claims whose routes begin with these two texts. */
static const struct api_smap_entry *claims_with(struct planner *p, const char *first, const char *second, size_t second_len, size_t *count) {
  struct api_records all = api_records(p->cache, API_SERVICES);
  for (const Model__Service *service; !p->has_claims && (service = api_next(&all));)
    add_claims(p, service);
  p->has_claims = true;
  char *prefix = xasprintf("%s%.*s", first, (int)second_len, second);
  const struct api_smap_entry *list = api_smap_prefix(&p->claims, prefix, count);
  free(prefix);
  return list;
}

static const Model__ServiceSpec *wanted_spec(const struct planner *p, const char *id) {
  const struct service_change *change = api_smap_get(&p->changes, PB_STR(id));
  return change ? change->spec : api_service_spec(p->cache, service_by_id(p->cache, id));
}

static void begin(struct planner *p, const char *route, const char *to, const struct claim *former) {
  Model__Handover h = MODEL__HANDOVER__INIT;
  h.route = PB_BORROW(route);
  h.to = PB_BORROW(to);
  h.former_route = former->route;
  h.from = PB_BORROW(former->service);
  if (!former->is_routed)
    PB_SET(&h, done, true);
  add(p->result, &h);
}

/* The claim that gets the route's requests now: the narrowest one. NULL: none. */
static const struct claim *holder_of(struct planner *p, const char *route) {
  const char *end = route + strcspn(route, "/");
  const struct claim *holder = NULL;
  for (const char *from = route; from && !holder; from = memchr(from + 1, '.', (size_t)(end - from))) {
    size_t count;
    const struct api_smap_entry *list = claims_with(p, from == route ? "" : "*", from, (size_t)(end - from) + 1, &count);
    for (size_t i = 0; i < count; i++) {
      const struct claim *claim = list[i].value;
      if (claim->is_routed && route_covers(claim->route, route) && (!holder || route_covers(holder->route, claim->route)))
        holder = claim;
    }
  }
  return holder;
}

/* Whether the service's completed revision lacks the route, or the revision that is being superseded does: that one may still complete. */
static bool may_run_without(const struct api_cache *cache, const Model__Service *service, const char *route) {
  const Model__ServiceSpec *completed = completed_spec(cache, service);
  return (completed && !spec_has_route(completed, route)) || !spec_has_route(api_service_spec(cache, service), route);
}

static void plan_route(struct planner *p, const char *to, const char *route) {
  const struct claim *holder = holder_of(p, route);
  bool is_own = holder && same(holder->service, to);
  /* During its rollout a service has the routes of its completed revision, so it hands a newer one over to itself. */
  if (holder && (!is_own || (same(holder->route, route) && may_run_without(p->cache, service_by_id(p->cache, to), route))))
    begin(p, route, to, holder);
  size_t count;
  const struct api_smap_entry *list = claims_with(p, "", route, *route == '*' ? 0 : strcspn(route, "/") + 1, &count);
  for (size_t i = 0; i < count; i++) {
    const struct claim *claim = list[i].value;
    if (claim == holder || same(claim->service, to) || !route_covers(route, claim->route))
      continue;
    const struct service_change *change = api_smap_get(&p->changes, claim->service);
    bool is_dropped = claim->is_routed && change && !spec_has_route(change->spec, claim->route);
    if (same(claim->route, route) || (is_dropped && !is_own))
      begin(p, route, to, claim);
  }
}

/* to NULL: to any service. */
static bool is_handed_over(const Model__Handovers *all, size_t count, const char *route, const char *to) {
  for (size_t i = 0; i < count; i++)
    if (same(all->list[i]->route, route) && (!to || same(all->list[i]->to, to)))
      return true;
  return false;
}

/* kept: how many handovers of the result are earlier ones. */
static void plan_service(struct planner *p, const char *id, const Model__ServiceSpec *spec, size_t kept) {
  const Model__Service *service = service_by_id(p->cache, id);
  const Model__Handovers *before = stored_handovers(p->cache, NULL);
  struct api_smap wanted = {0}, has = {0};
  spec_add_routes(spec, &wanted);
  if (service && wanted.count)
    service_add_routes(p->cache, service, &has);
  for (size_t i = 0; i < wanted.count; i++) {
    const char *route = wanted.list[i].key;
    bool is_settled = api_smap_has(&has, route) && spec_has_route(completed_spec(p->cache, service), route) &&
                      !is_handed_over(before, before->n_list, route, NULL); /* else those who were to get it still have revisions with it */
    if (!is_settled && !is_handed_over(p->result, kept, route, id))
      plan_route(p, id, route);
  }
  api_smap_clear(&wanted, NULL);
  api_smap_clear(&has, NULL);
}

static bool is_wanted_by_another(const struct planner *p, const Model__Handover *h) {
  for (size_t i = 0; i < p->changes.count; i++)
    if (!same(p->changes.list[i].key, h->to) && spec_has_route(wanted_spec(p, p->changes.list[i].key), PB_STR(h->route)))
      return true;
  return false;
}

static bool loses_access_rule(const Model__ServiceSpec *before, const Model__ServiceSpec *after) {
  static const Model__ProxyRules none = MODEL__PROXY_RULES__INIT;
  const Model__ProxyRules *a = before && before->proxy ? before->proxy : &none, *b = after->proxy ? after->proxy : &none;
  return (a->basic_auth && !b->basic_auth) || (forward_auth_url(a) && !forward_auth_url(b)) || (team_auth_is_on(a) && !team_auth_is_on(b)) ||
         (a->client_ca && !b->client_ca) || (a->n_allow && !b->n_allow);
}

/* A service has one set of rules for all its routes. One that it gives away must not stay with it unprotected. */
static void end_unprotected(struct planner *p) {
  for (size_t i = 0; i < p->result->n_list; i++) {
    Model__Handover *h = p->result->list[i];
    const struct service_change *change = api_smap_get(&p->changes, h->from);
    const Model__Service *from = service_by_id(p->cache, h->from);
    if (from && change && change->spec && !same(h->from, h->to) && !spec_has_route(change->spec, h->former_route) &&
        (loses_access_rule(routed_spec(p->cache, from), change->spec) || loses_access_rule(api_service_spec(p->cache, from), change->spec)))
      PB_SET(h, done, true);
  }
}

Model__Handovers *handovers_after(const struct api_cache *cache, const struct service_change *changes, size_t count) {
  const Model__Handovers *before = stored_handovers(cache, NULL);
  struct planner p = {.cache = cache, .result = pb_new(&model__handovers__descriptor)};
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < count; i++)
    *api_smap_slot(&p.changes, service_id(id, changes[i].project, changes[i].name)) = PB_BORROW(&changes[i]);
  for (size_t i = 0; i < before->n_list; i++) {
    const Model__Handover *h = before->list[i];
    if (spec_has_route(wanted_spec(&p, h->to), PB_STR(h->route)) || (!api_smap_has(&p.changes, PB_STR(h->to)) && !is_wanted_by_another(&p, h)))
      add(p.result, h);
  }
  size_t kept = p.result->n_list;
  for (size_t i = 0; i < count && !MUTANT(NO_HANDOVER); i++)
    plan_service(&p, service_id(id, changes[i].project, changes[i].name), changes[i].spec, kept);
  end_unprotected(&p);
  api_smap_clear(&p.changes, NULL);
  api_smap_clear(&p.claims, claim_free);
  return p.result;
}

/* ---- progress ---- */

/* Until the scheduler has stored a rollout for the wanted revision, it may still complete a superseded one, with any routes. */
static bool is_seen_by_scheduler(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout && rollout->revision == service->revision;
}

/* Whether its rollouts can't take the route from the service any more. */
static bool has_for_good(const struct api_cache *cache, const Model__Service *service, const char *route) {
  return is_seen_by_scheduler(cache, service) && spec_has_route(completed_spec(cache, service), route) &&
         spec_has_route(api_service_spec(cache, service), route);
}

static bool may_claim(const struct api_cache *cache, const Model__Service *service, const char *route) {
  return !is_seen_by_scheduler(cache, service) || spec_has_route(completed_spec(cache, service), route) ||
         spec_has_route(api_service_spec(cache, service), route);
}

static bool has_taken_over(const struct api_cache *cache, const Model__Service *to, const char *route) {
  bool sleeps = !to->replicas && !to->stopped && to->scale && to->scale->wake;
  return has_for_good(cache, to, route) && (sleeps || service_serves(cache, to, route));
}

Model__Handovers *handovers_advanced(const struct api_cache *cache) {
  const Model__Handovers *before = stored_handovers(cache, NULL);
  Model__Handovers *after = pb_new(&model__handovers__descriptor);
  for (size_t i = 0; i < before->n_list; i++) {
    Model__Handover h = *before->list[i]; /* shares its texts */
    const Model__Service *from = service_by_id(cache, h.from), *to = service_by_id(cache, h.to);
    const char *route = PB_STR(h.route), *former = PB_STR(h.former_route);
    if (!from || !to)
      continue;
    bool was_rolled_back = !spec_has_route(api_service_spec(cache, to), route);
    if (was_rolled_back && (h.done || (has_for_good(cache, from, former) && !spec_has_route(completed_spec(cache, to), route))))
      continue;
    if (has_taken_over(cache, to, route))
      PB_SET(&h, done, true);
    if (!h.done || (from != to && same(route, former) && may_claim(cache, from, route)))
      add(after, &h);
  }
  return after;
}

bool handovers_need(const Model__Handovers *handovers, const char *project, const char *name) {
  char id[SERVICE_ID_MAX];
  service_id(id, project, name);
  for (size_t i = 0; i < handovers->n_list; i++)
    if (!handovers->list[i]->done && same(handovers->list[i]->from, id))
      return true;
  return false;
}

bool handovers_put(const struct api_cache *cache, const Model__Handovers *handovers, struct storec_txn *txn) {
  uint64_t mod;
  if (pb_equal(&stored_handovers(cache, &mod)->base, &handovers->base))
    return false;
  api_put_at(txn, KEY_HANDOVERS, mod, handovers->n_list ? &handovers->base : NULL);
  return true;
}
