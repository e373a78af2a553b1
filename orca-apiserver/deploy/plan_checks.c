#include "orca-apiserver/deploy/plan_checks.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/daemon_ports.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/rules/spec_options.h"
#include "orca-apiserver/access/domains.h"
#include "orca-apiserver/deploy/checks/database_conflicts.h"
#include "orca-apiserver/deploy/checks/image_volume_checks.h"
#include "orca-apiserver/deploy/checks/major_versions.h"
#include "orca-apiserver/deploy/checks/member_checks.h"
#include "orca-apiserver/deploy/network_limits.h"
#include "orca-apiserver/deploy/checks/role_checks.h"
#include "orca-apiserver/deploy/previews/preview_files.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/records.h"

static bool sees(void *arg, const char *project) {
  const struct scope *scope = arg;
  return api_auth_sees(scope->cache, scope->who, project);
}

/* The deployed spec of this service or job; NULL: none. */
static const Model__ServiceSpec *deployed(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Service *s = spec->job ? NULL : api_cache_service(cache, spec->project, spec->name, NULL);
  const Model__Job *j = spec->job ? api_cache_job(cache, spec->project, spec->name, NULL) : NULL;
  const Model__Revision *r = s || j ? api_cache_revision(cache, spec->project, spec->name, s ? s->revision : j->revision) : NULL;
  return r ? r->spec : NULL;
}

static void add_reference(void *arg, const struct spec_value *value) {
  if (value->reaches == REACH_SERVICE)
    api_smap_slot(arg, value->text);
}

/* Other projects' ports and names are in use, but errors don't name the owner. named: the set's references, which scope_check() has allowed. */
static Model__ServiceSpec *as_seen(const struct scope *scope, const struct api_smap *named, Model__ServiceSpec *spec, Model__ServiceSpec *copy) {
  static char project[] = "another project", name[] = "a service";
  char reference[130];
  snprintf(reference, sizeof reference, "%s/%s", spec->project, spec->name);
  if (api_auth_sees(scope->cache, scope->who, spec->project) || api_smap_has(named, reference))
    return spec;
  *copy = *spec;
  copy->project = project;
  copy->name = name;
  copy->n_depends_on = copy->n_starts_after = 0;
  copy->anchor = copy->inherit = NULL;
  return copy;
}

static void check_domains(struct scope *scope, const Model__ClusterSpec *cluster, struct spec_faults *faults) {
  const struct api_cache *cache = scope->cache;
  const struct spec_set *set = scope->set;
  for (size_t i = 0; i < set->service_count; i++) {
    const char *domain = api_domain_of_others(cache, set->services[i], sees, scope);
    char path[64], why[API_DOMAIN_WHY];
    snprintf(path, sizeof path, "services[%zu].domains", i);
    if (domain)
      spec_fault_add(faults, "", 0, 0, path, API_DOMAIN_OF_OTHERS, domain);
    else if (!api_domains_are_allowed(cache, cluster, set->services[i], why))
      spec_fault_add(faults, "", 0, 0, path, "%s", why);
  }
}

/* Setting [cluster] domain takes no name away from a service. others: those that stay as they are. */
static void check_api_domain(const struct spec_set *set, Model__ServiceSpec *const *others, size_t count, struct spec_faults *faults) {
  for (size_t i = 0; set->cluster && i < count; i++) {
    const char *domain = api_domain_of_api(set->cluster, others[i]);
    if (domain)
      spec_fault_add(faults, "", 0, 0, "cluster.domain", "the API domain %s is already used by service %s/%s: change that service's domain", domain,
                     others[i]->project, others[i]->name);
  }
}

static bool had_volume(const Model__ServiceSpec *before, const Model__Volume *v) {
  for (size_t i = 0; before && i < before->n_volumes; i++)
    if (pb_equal(&before->volumes[i]->base, &v->base))
      return true;
  return false;
}

/* Without allow_volume_drivers, only `local` is allowed, and volumes that a service had before the key existed. With it, the policy check decides. */
static void check_volume_drivers(const struct api_cache *cache, const struct spec_set *set, const Model__ClusterSpec *cluster,
                                 struct spec_faults *faults) {
  if (cluster && cluster->policy && cluster->policy->n_allow_volume_drivers)
    return;
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *s = set->services[i];
    for (size_t k = 0; k < s->n_volumes; k++) {
      const char *driver = spec_volume_driver(s->volumes[k]);
      char path[64];
      if (strcmp(driver, "local") == 0 || had_volume(deployed(cache, s), s->volumes[k]))
        continue;
      snprintf(path, sizeof path, "services[%zu].volumes", i);
      spec_fault_add(faults, "", 0, 0, path, SPEC_VOLUME_REFUSED "; add to [policy] in cluster.toml: allow_volume_drivers = [\"local\", \"%s\"]",
                     driver, PB_STR(s->volumes[k]->source), driver);
    }
  }
}

static void check_ports(const struct spec_set *set, const struct node_config *node, const Model__ClusterSpec *cluster, struct spec_faults *faults) {
  for (size_t i = 0; i < set->service_count; i++) {
    const char *key;
    char path[64];
    struct err err;
    if (daemon_ports_check_proxied(node, cluster, set->services[i], &err) < 0)
      key = set->services[i]->has_node_port ? "node_port" : "node_ports";
    else if (daemon_ports_check(node, cluster, set->services[i], &key, &err) == 0)
      continue;
    snprintf(path, sizeof path, "services[%zu].%s", i, key);
    spec_fault_add(faults, "", 0, 0, path, "%s", err.msg);
  }
}

/* An agent of an earlier release would run the container without the options that it does not know. */
static void check_options(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  const Model__NodeStatus *node;
  size_t places[2] = {0, 0}; /* in the request's services and jobs */
  while ((node = api_next(&all)) && (!node->version || node->takes_options))
    continue;
  for (size_t i = 0; node && i < set->service_count; i++) {
    bool job = set->services[i]->job != NULL;
    const char *key = spec_first_option(set->services[i]);
    char path[64];
    snprintf(path, sizeof path, "%s[%zu]", job ? "jobs" : "services", places[job]++);
    if (key)
      spec_fault_add(faults, "", 0, 0, path, "node %s runs an earlier release, which does not support `%s`: finish `orcactl update` first",
                     PB_STR(node->name), key);
  }
}

/* Where the proxies would listen for HTTP, against the ports of deployed services. */
static void check_proxy_ports(const struct scope *scope, Model__ServiceSpec *const *others, size_t count, struct spec_faults *faults) {
  const struct spec_set *set = scope->set;
  for (size_t i = 0; set->cluster && i < count; i++) {
    Model__PortMap map;
    for (size_t n = 0; spec_proxied_port(others[i], n, &map); n++) {
      uint32_t first = map.host_port, last = first + PB_GET(&map, count, 1) - 1, http = PB_GET(set->cluster, http_port, 0),
               https = PB_GET(set->cluster, https_port, 0);
      bool has_http = http >= first && http <= last;
      if (daemon_port_is_front(scope->node, api_cache_cluster(scope->cache, NULL), &map)) /* it is the proxies' already */
        continue;
      if (map.protocol == MODEL__PROTOCOL__TCP && (has_http || (https >= first && https <= last)))
        spec_fault_add(faults, "", 0, 0, has_http ? "proxy.http_port" : "proxy.https_port",
                       "%u is the `node_port` of service %s/%s: choose another port", has_http ? http : https, others[i]->project, others[i]->name);
    }
  }
}

static void check_proxy_port_changes(const struct scope *scope, struct spec_faults *faults) {
  const Model__ClusterSpec *before = api_cache_cluster(scope->cache, NULL), *cluster = scope->set->cluster;
  struct err err;
  if (!cluster || !scope->node)
    return;

  if (daemon_ports_check_proxy_change(scope->node, before, cluster, false, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "proxy.http_port", "%s", err.msg);
  if (daemon_ports_check_proxy_change(scope->node, before, cluster, true, &err) < 0)
    spec_fault_add(faults, "", 0, 0, "proxy.https_port", "%s", err.msg);
}

static const Model__ServiceSpec *find_child(Model__ServiceSpec *const *specs, size_t count, const char *project, const char *parent) {
  for (size_t i = 0; i < count; i++)
    if (spec_inherits(specs[i]) && strcmp(specs[i]->inherit, parent) == 0 && strcmp(specs[i]->project, project) == 0)
      return specs[i];
  return NULL;
}

/* others: those that stay as they are. */
static void check_parents(const struct spec_set *set, Model__ServiceSpec *const *others, size_t count, struct spec_faults *faults) {
  for (size_t i = 0; i < set->service_count; i++) {
    const Model__ServiceSpec *spec = set->services[i];
    const Model__ServiceSpec *child = spec_parent_problem(spec) ? find_child(others, count, spec->project, spec->name) : NULL;
    if (child)
      spec_fault_add(faults, "", 0, 0, "services", "%s/%s %s, but %s inherits from it: change or remove %s in the same deploy", spec->project,
                     spec->name, spec_parent_problem(spec), child->name, child->name);
  }
}

void plan_check_pruned_parent(const Model__Service *pruned, Model__ServiceSpec *const *staying, size_t count, struct spec_faults *faults) {
  const Model__ServiceSpec *child = find_child(staying, count, pruned->project, pruned->name);
  if (child)
    spec_fault_add(faults, "", 0, 0, "services", "%s/%s cannot be removed, because %s inherits from it: change or remove %s first", pruned->project,
                   pruned->name, child->name, child->name);
}

void plan_check_set(struct scope *scope, Model__ServiceSpec *const *staying, size_t others, const struct api_plan_options *o,
                    struct spec_faults *faults) {
  const struct api_cache *cache = scope->cache;
  const struct spec_set *set = scope->set;
  struct api_smap named = {0};
  for (size_t i = 0; i < set->service_count; i++)
    spec_walk(set->services[i], add_reference, &named);
  Model__ServiceSpec **list = xcalloc(others, sizeof(Model__ServiceSpec *)), *copies = xcalloc(others, sizeof *copies);
  api_members_check_deploy(cache, set, staying, others, faults); /* its messages name nothing of other projects */
  for (size_t i = 0; i < others; i++)
    list[i] = as_seen(scope, &named, staying[i], &copies[i]);
  const Model__ClusterSpec *cluster = set->cluster ? set->cluster : api_cache_cluster(cache, NULL);
  spec_check_set(set, list, others, cluster, faults);
  check_parents(set, staying, others, faults);
  check_ports(set, o->node, cluster, faults);
  api_roles_check_deploy(cache, set, o->node && o->node->local_dns, faults);
  feature_levels_check_deploy(cache, set, faults);
  check_proxy_ports(scope, list, others, faults);
  check_proxy_port_changes(scope, faults);
  check_options(cache, set, faults);
  major_versions_check_set(cache, set, faults);
  image_volumes_check_deploy(cache, set, faults);
  api_network_check_count(cache, set, faults);
  api_network_check_egress(cache, set, faults);
  check_volume_drivers(cache, set, cluster, faults);
  check_domains(scope, cluster, faults);
  check_api_domain(set, list, others, faults);
  api_smap_clear(&named, NULL);
  free(copies);
  free(list);
}

/* A branch can add mounts after the data was masked. */
static void check_preview_mounts(const Model__Preview *preview, const Model__ServiceSpec *spec, const char *prefix, struct spec_faults *faults) {
  struct err err;
  if (!preview || !preview->data || preview_check_host_paths(spec, &err) == 0)
    return;

  char place[64];
  snprintf(place, sizeof place, "%smounts", prefix);
  spec_fault_add(faults, "", 0, 0, place, "%s", err.msg);
}

/* A preview's end deletes everything in it, so nothing else may get there. */
void plan_check_scope(const struct scope *scope, const struct api_plan_options *o, struct spec_faults *faults) {
  for (size_t i = 0; i < scope->set->service_count; i++) {
    const Model__ServiceSpec *spec = scope->set->services[i];
    const Model__Preview *preview = api_record(scope->cache, API_PREVIEWS, spec->project, NULL);
    char place[48];
    int len = snprintf(place, sizeof place, "services[%zu].", i);
    bool lacks_data = preview && preview->data && !preview->data->ready;
    if (!preview == !o->by_preview && !lacks_data) {
      scope_check(scope, spec, place, faults);
      check_preview_mounts(preview, spec, place, faults);
      continue;
    }
    snprintf(place + len, sizeof place - (size_t)len, "project");
    if (preview)
      spec_fault_add(faults, "", 0, 0, place,
                     "%s is a preview of %s: choose another project name, or remove the preview with `orcactl preview rm %s`", spec->project,
                     PB_STR(preview->from), spec->project);
    else
      spec_fault_add(faults, "", 0, 0, place, "%s is no longer a preview", spec->project);
  }
}

void plan_check_databases(const struct api_cache *cache, const struct api_plan *plan, struct spec_faults *faults) {
  struct database_change *changes = xcalloc(plan->count + 1, sizeof *changes);
  size_t count = 0;
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    const Model__ServiceSpec *spec = item->revision ? item->revision->spec : api_service_spec(cache, item->service);
    if (!item->is_job && item->change != API_CHANGE_NONE)
      changes[count++] = (struct database_change){item->project, item->name, item->service, spec};
  }

  database_conflicts_check(cache, changes, count, faults);
  free(changes);
}
