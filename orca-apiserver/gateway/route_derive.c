#include "orca-apiserver/gateway/route_derive.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/overlay/local_network.h"
#include "common/spec/node_faults.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/gateway/route_rules.h"
#include "orca-apiserver/state/further_names.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/role_holders.h"
#include "orca-apiserver/state/service_address.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/team/team_policy.h"

static char **copy_texts(char **from, size_t count) {
  char **to = xcalloc(count + 1, sizeof(char *));
  for (size_t i = 0; i < count; i++)
    to[i] = xstrdup(from[i]);
  return to;
}

static char **ascii_domains(const Model__ServiceSpec *spec) {
  char **to = xcalloc(spec->n_domains + 1, sizeof(char *));
  for (size_t i = 0; i < spec->n_domains; i++) {
    char ascii[SPEC_DOMAIN_MAX];
    to[i] = xstrdup(spec_domain_ascii(spec->domains[i], ascii) ? ascii : spec->domains[i]);
  }
  return to;
}

static Model__Endpoint *endpoint(const Model__Instance *instance, const Model__InstanceStatus *status, uint32_t port) {
  Model__Endpoint *e = pb_new(&model__endpoint__descriptor);
  char id[INSTANCE_ID_MAX];
  instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  e->instance = xstrdup(id);
  e->address = xstrdup(status->address);
  e->node = xstrdup(PB_STR(instance->node));
  if (*PB_STR(status->address6))
    e->address6 = xstrdup(status->address6);
  if (instance->replica)
    PB_SET(e, replica, instance->replica);
  PB_SET(e, port, port);
  PB_SET(e, revision, PB_GET(instance, revision, 0));
  return e;
}

/* The share of the revision that is a canary now, which *ret_revision tells; 0: there is none. */
static uint32_t canary_weight(const struct api_cache *cache, const Model__Service *service, uint64_t *ret_revision) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  *ret_revision = rollout ? PB_GET(rollout, revision, 0) : 0;
  return rollout ? PB_GET(rollout, canary_weight, 0) : 0;
}

/* A service without `port` may have `node_ports`, each with its own target: any valid one does for its endpoints. */
static uint32_t endpoint_port(const Model__ServiceSpec *spec, const Node__Route *route) {
  if (spec->port || !route->n_node_ports)
    return spec->port;

  assert(route->node_ports[0]);
  return route->node_ports[0]->container_port;
}

static void add_endpoints(const struct api_cache *cache, const Model__Service *service, Node__Route *route) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCES, service->project, service->name, &count);
  route->endpoints = xcalloc(count + 1, sizeof(Model__Endpoint *));
  route->n_endpoints = 0;
  uint64_t canary;
  uint32_t weight = canary_weight(cache, service, &canary);
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  uint64_t idle = rollout ? PB_GET(rollout, idle_revision, 0) : 0;
  if (weight)
    PB_SET(route, canary_weight, weight);
  for (size_t i = 0; i < count; i++) {
    const Model__Instance *instance = API_MSG(&list[i], Model__Instance);
    const Model__InstanceStatus *status;
    const Model__Revision *revision = api_cache_revision(cache, service->project, service->name, instance->revision);
    if (!revision || !revision->spec || ((route->n_domains || route->has_node_port) && !revision->spec->port) ||
        !instance_is_endpoint(cache, instance, &status))
      continue;
    if (idle && instance->revision == idle)
      continue;
    Model__Endpoint *e = endpoint(instance, status, endpoint_port(revision->spec, route));
    if (weight && instance->revision == canary)
      PB_SET(e, canary, 1);
    route->endpoints[route->n_endpoints++] = e;
  }
}

static bool is_unreachable(const struct api_cache *cache, const char *node) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  return status && (PB_GET(status, suspected, false) || node_machine_is_lost(status));
}

/* Where a container has its own names in /etc/hosts, only names_before_ready and Compose services need them. */
static void add_starting(const struct api_cache *cache, const Model__ServiceSpec *spec, bool local_dns, Node__Route *route) {
  struct api_records all = api_records_of(cache, API_INSTANCES, route->project, route->service);
  size_t size = 0;
  if (PB_GET(spec, names_before_ready, false))
    PB_SET(route, names_before_ready, true);
  if (!spec->compose && !local_dns && route->address && !(route->names_before_ready && !route->n_endpoints))
    return;
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!instance->job && !instance->loading && instance->desired == MODEL__DESIRED__DESIRED_RUN && status && !status->ready &&
        status->phase == MODEL__PHASE__PHASE_RUNNING && *PB_STR(status->address) && !is_unreachable(cache, PB_STR(instance->node)))
      ARRAY_PUSH(route->starting, route->n_starting, size) =
          endpoint(instance, status, spec->port || !route->n_node_ports ? spec->port : route->node_ports[0]->container_port);
  }
}

static bool lists_instance(Model__Endpoint *const *endpoints, size_t count, const char *instance) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(endpoints[i]->instance, instance) == 0)
      return true;
  return false;
}

static bool held_role(const Node__Route *before, const char *role, const Model__Instance *instance) {
  char id[INSTANCE_ID_MAX];
  instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  if (before->by_role && strcmp(role, before->service) == 0)
    return lists_instance(before->endpoints, before->n_endpoints, id);

  for (size_t i = 0; i < before->n_further_names; i++) {
    const Node__FurtherName *further = before->further_names[i];
    if (further->by_role && strcmp(further->name, role) == 0)
      return lists_instance(further->endpoints, further->n_endpoints, id);
  }
  return false;
}

/* It has the port of its own revision. port: for one without. */
static Model__Endpoint *holder_endpoint(const struct api_cache *cache, const Model__Instance *instance, uint32_t port) {
  const Model__ServiceSpec *spec = api_spec(cache, instance->project, instance->service, instance->revision);
  Model__Endpoint *e = endpoint(instance, api_cache_instance_status(cache, instance), spec && spec->port ? spec->port : port);
  e->has_unreachable = e->unreachable = is_unreachable(cache, e->node);
  return e;
}

static Model__Endpoint **holders_of(const struct api_cache *cache, const Model__Service *service, const Node__Route *before, const char *role,
                                    uint32_t port, size_t *ret_count) {
  struct role_holders all = role_holders_of(cache, service->project, service->name, role);
  Model__Endpoint **list = NULL;
  size_t count = 0, size = 0;
  for (const Model__Instance *instance; (instance = role_holders_next(&all));)
    ARRAY_PUSH(list, count, size) = holder_endpoint(cache, instance, port);

  /* A stalled node is suspected, and then lost. Its holder keeps its clients until the role is probed again, unless another instance claims it or
   * the node stays lost for API_ROLES_UNSURE_MS. An outdated report never adds an endpoint. */
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; all.best == ROLE_NONE && before && (instance = api_next(&instances));) {
    const Model__NodeStatus *node = api_cache_node_status(cache, PB_STR(instance->node));
    if (role_is_reported(instance, api_cache_instance_status(cache, instance), node, role) && held_role(before, role, instance))
      ARRAY_PUSH(list, count, size) = holder_endpoint(cache, instance, port);
  }

  *ret_count = count;
  return list;
}

static Node__FurtherName *derive_further_name(const struct api_cache *cache, const Model__Service *service, const Node__Route *before,
                                              const struct further_name *name, uint32_t port) {
  Node__FurtherName *further = pb_new(&node__further_name__descriptor);
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  size_t size = 0;
  further->name = xstrdup(name->name);
  if (!name->member) {
    PB_SET(further, by_role, true);
    further->endpoints = holders_of(cache, service, before, name->name, port, &further->n_endpoints);
    return further;
  }
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (instance->member == name->member) /* a successor takes the name from one that was given up with its node */
      while (further->n_endpoints)
        pb_free(further->endpoints[--further->n_endpoints]);
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (!further_name_leads_to(name, instance, status))
      continue;
    Model__Endpoint *e = ARRAY_PUSH(further->endpoints, further->n_endpoints, size) = endpoint(instance, status, port);
    e->has_unreachable = e->unreachable = is_unreachable(cache, e->node);
  }
  return further;
}

static void add_further_names(const struct api_cache *cache, const Model__Service *service, const Node__Route *before, uint32_t port, bool local_dns,
                              Node__Route *route) {
  char id[KEY_MAX], address[16];
  struct further_name name;
  size_t size = 0;
  for (struct further_names all = further_names_of(cache, service); further_names_next(&all, &name);) {
    bool is_own = strcmp(name.name, service->name) == 0;
    if (is_own && !route->by_role)
      continue;
    Node__FurtherName *further = ARRAY_PUSH(route->further_names, route->n_further_names, size) =
        derive_further_name(cache, service, before, &name, port);
    further_name_id(service, &name, id);
    if (further_name_address(cache, local_dns, id, address))
      further->address = xstrdup(address);
    if (is_own && further->address && !route->address) /* for its aliases, where other services have no addresses */
      route->address = xstrdup(address);
  }
}

bool route_has_endpoint(const Node__Route *route, const char *instance) {
  return route && lists_instance(route->endpoints, route->n_endpoints, instance);
}

/* Removes the endpoints on suspected and lost nodes, unless there are no others: the suspicion may be wrong. Those that stay are
 * marked, so that agents notice their return and probe their connections. */
static void omit_suspected(const struct api_cache *cache, Node__Route *route) {
  size_t kept = 0;
  for (size_t i = 0; i < route->n_endpoints; i++) {
    Model__Endpoint *e = route->endpoints[i];
    e->has_unreachable = e->unreachable = is_unreachable(cache, e->node);
    if (e->unreachable)
      continue;
    route->endpoints[i] = route->endpoints[kept];
    route->endpoints[kept++] = e;
  }
  while (kept && route->n_endpoints > kept)
    pb_free(route->endpoints[--route->n_endpoints]);
}

/* Names the instances on such nodes, also those that drain or stop: proxies may still wait for their answers. */
static void list_unreachable(const struct api_cache *cache, Node__Route *route) {
  struct api_records all = api_records_of(cache, API_INSTANCES, route->project, route->service);
  char id[INSTANCE_ID_MAX];
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (instance->job || !is_unreachable(cache, PB_STR(instance->node)))
      continue;
    instance_id(id, route->project, route->service, instance->number);
    if (route_has_endpoint(route, id))
      continue;
    route->unreachable = xreallocarray(route->unreachable, route->n_unreachable + 1, sizeof *route->unreachable);
    route->unreachable[route->n_unreachable++] = xstrdup(id);
  }
}

static void add_replaced(Node__Route *route, const char *address) {
  for (size_t i = 0; i < route->n_replaced; i++)
    if (strcmp(route->replaced[i], address) == 0)
      return;

  route->replaced = xreallocarray(route->replaced, route->n_replaced + 1, sizeof *route->replaced);
  route->replaced[route->n_replaced++] = xstrdup(address);
}

/* A suspected node, or one whose instances the scheduler still waits for, keeps its connections. */
static void list_replaced(const struct api_cache *cache, const Node__Route *before, Node__Route *route) {
  struct api_records all = api_records_of(cache, API_INSTANCES, route->project, route->service);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    if (instance->job || instance->desired != MODEL__DESIRED__DESIRED_STOP || !instance_is_lost(cache, instance))
      continue;

    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (status && *PB_STR(status->address))
      add_replaced(route, status->address);
  }

  /* The instances of a removed node lose their records before they have successors. */
  for (size_t i = 0; before && i < before->n_endpoints; i++)
    if (!api_cache_node(cache, PB_STR(before->endpoints[i]->node), NULL))
      add_replaced(route, PB_STR(before->endpoints[i]->address));
  for (size_t i = 0; before && !before->n_endpoints && i < before->n_replaced; i++)
    add_replaced(route, before->replaced[i]);
}

/* Whether an instance that is wanted may be expected to become ready soon. */
static bool is_starting(const struct api_cache *cache, const Model__Instance *instance, const Model__InstanceStatus *status) {
  if (!*PB_STR(instance->node))
    return !*PB_STR(instance->reason); /* else it says why no node takes it */
  return !is_unreachable(cache, instance->node) && (!status || (status->phase <= MODEL__PHASE__PHASE_RUNNING && !status->restarts));
}

/* A replacement begins when the last ready instance is told to leave, and lasts until another one is ready or all successors have failed. That takes
 * the route before this one: the records alone don't tell a successor from an instance that has stopped being ready. */
static void set_replacement(const struct api_cache *cache, const Model__Service *service, const Model__ServiceSpec *spec, const Node__Route *before,
                            Node__Route *route) {
  bool ready_leaves = false, leaves = false, drains = false, wanted = false, starts = false;
  if (service->stopped || !service->replicas)
    return;
  struct api_records all = api_records_of(cache, API_INSTANCES, route->project, route->service);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (instance->job)
      continue;
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN) {
      wanted = true;
      starts |= is_starting(cache, instance, status);
    } else if (!is_unreachable(cache, PB_STR(instance->node))) {
      leaves = true;
      drains |= instance->desired == MODEL__DESIRED__DESIRED_DRAIN;
      ready_leaves |= status && status->ready;
    }
  }
  if (!route->n_endpoints && (ready_leaves || (before && before->replacing && (leaves || starts || !wanted))))
    PB_SET(route, replacing, true);
  if (drains && (route->replacing || spec_binds_node_resource(spec) || (spec->deploy && spec->deploy->strategy == MODEL__DEPLOY_STRATEGY__RECREATE)))
    PB_SET(route, stop_first, true);
}

/* Counters of each revision are wanted each second during a rollout, and always where their number decides. */
static void set_scaling(const struct api_cache *cache, const Model__Service *service, Node__Route *route) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  const Model__ScaleRules *rules = service->scale;
  bool rolling = rollout && (PB_GET(rollout, state, 0) == MODEL__ROLLOUT_STATE__ROLLOUT_PROGRESSING ||
                             PB_GET(rollout, state, 0) == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK);
  if (rolling || (rules && (rules->has_rps || rules->has_latency_ms || PB_GET(rules, wake, false))))
    PB_SET(route, watched, true);
  if (rules && PB_GET(rules, wake, false) && !service->stopped)
    PB_SET(route, wake, true);
  if (rules && rules->has_overload_status)
    PB_SET(route, overload_status, rules->overload_status);
}

/* The index of the service's network; 0: it has none, since nodes have loopback addresses, or it is on the host's. */
static uint32_t network_index(const struct api_cache *cache, const Model__ServiceSpec *spec, bool local_dns) {
  char name[SPEC_NETWORK_MAX];
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_NETWORKS, &count);
  spec_network_name(spec, api_cache_cluster(cache, NULL), name);
  if (local_dns && *name)
    return local_network_number(name);
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(API_MSG(&all[i], Model__Network)->name), name) == 0)
      return PB_GET(API_MSG(&all[i], Model__Network), index, 0);
  return 0;
}

/* Whether a rule of another service names it. */
static bool is_asked(struct route_asked *asked, const struct api_cache *cache, const char *project, const char *name) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", project, name);
  if (!asked->known)
    route_asked_services(cache, &asked->services);
  asked->known = true;
  return api_smap_has(&asked->services, id);
}

/* Empties the map. */
static char **take_keys(struct api_smap *map, size_t *ret_count) {
  char **keys = xcalloc(map->count + 1, sizeof *keys);
  for (*ret_count = 0; *ret_count < map->count; ++*ret_count)
    keys[*ret_count] = xstrdup(map->list[*ret_count].key);
  api_smap_clear(map, NULL);
  return keys;
}

/* False: the routes are not the same paths on each domain, and r stays. */
static bool replace_domains(Node__Route *r, const struct api_smap_entry *routes, size_t count) {
  struct api_smap domains = {0}, paths = {0};
  for (size_t i = 0; i < count; i++) {
    char *domain = xstrndup(routes[i].key, strcspn(routes[i].key, "/"));
    api_smap_slot(&domains, domain);
    api_smap_slot(&paths, routes[i].key + strlen(domain));
    free(domain);
  }
  bool is_product = domains.count * paths.count == count;
  if (is_product) {
    free_strings(r->domains, r->n_domains);
    free_strings(r->paths, r->n_paths);
    r->domains = take_keys(&domains, &r->n_domains);
    r->paths = take_keys(&paths, &r->n_paths);
  }
  api_smap_clear(&domains, NULL);
  api_smap_clear(&paths, NULL);
  return is_product;
}

/* Proxies of earlier releases know no `claims`, so these are used only where the domains have different paths. */
static void follow_handovers(const struct api_cache *cache, const Model__Service *service, Node__Route *r) {
  struct api_smap routes = {0};
  service_add_routes(cache, service, &routes);
  if (!replace_domains(r, routes.list, routes.count)) {
    if (!r->n_domains)
      replace_domains(r, routes.list, 1);
    r->claims = take_keys(&routes, &r->n_claims);
  }
  api_smap_clear(&routes, NULL);
}

static void set_compose_rules(const Model__Service *service, const Model__ServiceSpec *spec, bool in_overlay, Node__Route *route) {
  route->compose = (void *)pb_clone(&spec->compose->base);
  PB_SET(route, replicas, service->replicas);

  /* A server trusts the PROXY protocol by the proxy's address. A sandboxed runtime has its own IP stack, which may reject the option. */
  bool needs_plain_connection = (spec->proxy && spec->proxy->proxy_protocol) || spec_options(spec)->oci_runtime;
  if (in_overlay && !needs_plain_connection && PB_GET(spec->compose, preserve_client_ip, true))
    PB_SET(route, preserve_client_ip, true);
}

Node__Route *route_derive(const struct api_cache *cache, const char *project, const char *name, const Node__Route *before, bool local_dns,
                          struct route_asked *asked) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__ServiceSpec *spec = service ? routed_spec(cache, service) : NULL;
  uint32_t network = spec ? network_index(cache, spec, local_dns) : 0;
  bool serves_http = spec && spec->n_domains && spec->port;
  uint32_t node_port = spec && spec->port ? PB_GET(spec, node_port, 0) : 0;
  bool changes_hands = spec && service_in_handover(cache, service);
  if (!spec || (!serves_http && !changes_hands && !node_port && !spec->n_node_ports && !network && !is_asked(asked, cache, project, name)))
    return NULL;
  char *default_paths[] = {PB_BORROW("/*")};
  Node__Route *r = pb_new(&node__route__descriptor);
  r->project = xstrdup(project);
  r->service = xstrdup(name);
  if (serves_http) {
    r->domains = ascii_domains(spec);
    r->n_domains = spec->n_domains;
  }
  if (network)
    PB_SET(r, network, network);
  char address[16];
  if (network && service_address(cache, local_dns, project, name, address))
    r->address = xstrdup(address);
  if (node_port)
    PB_SET(r, node_port, node_port);
  r->node_ports = xcalloc(spec->n_node_ports + 1, sizeof *r->node_ports);
  for (size_t i = 0; i < spec->n_node_ports; i++)
    r->node_ports[r->n_node_ports++] = (Model__PortMap *)(void *)pb_clone(&spec->node_ports[i]->base);
  r->aliases = copy_texts(spec->aliases, spec->n_aliases);
  r->n_aliases = spec->n_aliases;
  if (spec_options(spec)->hostname) /* Docker tells it to containers of the same node; copy_texts() leaves room for one */
    r->aliases[r->n_aliases++] = xstrdup(spec->options->hostname);
  size_t paths = spec->n_routes ? spec->n_routes : 1;
  r->paths = copy_texts(spec->n_routes ? spec->routes : default_paths, paths);
  for (; r->n_paths < paths; r->n_paths++)
    spec_unescape_text(r->paths[r->n_paths]);
  if (changes_hands) {
    follow_handovers(cache, service, r);
    serves_http = r->n_domains != 0;
  }
  PB_SET(r, strip_prefix, spec->strip_prefix);
  r->rules = spec->proxy ? (Model__ProxyRules *)(void *)pb_clone(&spec->proxy->base) : NULL;
  if (r->rules)
    spec_unescape_rules(r->rules);
  if (serves_http && team_protects(cache, spec))
    team_auth_turn_on(&r->rules);
  if (service_follows_role(cache, service)) {
    PB_SET(r, by_role, true);
    r->endpoints =
        holders_of(cache, service, before, name, spec->port || !r->n_node_ports ? spec->port : r->node_ports[0]->container_port, &r->n_endpoints);
  } else {
    add_endpoints(cache, service, r);
    omit_suspected(cache, r);
  }
  if (spec->compose)
    set_compose_rules(service, spec, network && !local_dns, r);
  if ((network || spec->compose) && !r->by_role)
    add_starting(cache, spec, local_dns, r);
  if (network)
    add_further_names(cache, service, before, spec->port, local_dns, r);
  if (serves_http || node_port || r->n_node_ports)
    list_unreachable(cache, r);
  if (r->address || r->n_further_names)
    list_replaced(cache, before, r);
  if (!r->by_role && (serves_http || node_port || r->n_node_ports || r->address))
    set_replacement(cache, service, spec, before, r);
  if (serves_http)
    set_scaling(cache, service, r);
  return r;
}
