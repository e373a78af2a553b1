#include "orca-apiserver/gateway/route_table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/mutant.h"
#include "common/spec/node_faults.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/api_addresses.h"
#include "orca-apiserver/gateway/masters_message.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/gateway/overlay_message.h"
#include "orca-apiserver/state/json_out.h"
#include "orca-apiserver/state/node_health.h"
#include "orca-apiserver/state/records.h"

struct held {
  uint64_t changed;
  Node__Route *route; /* NULL: removed at `changed` */
};

static void route_entry_free(void *value) {
  struct held *h = value;
  if (h && h->route)
    node__route__free_unpacked(h->route, NULL);
  free(h);
}

static void proxy_free(void *value) {
  struct api_proxy *p = value;
  if (p)
    api_smap_clear(&p->draining, NULL);
  free(p);
}

void route_table_init(struct route_table *t, uint64_t revision, int64_t now) {
  *t = (struct route_table){
      .first = revision, .version = revision, .next = revision, .settings_version = revision, .forgotten = revision - 1, .began = now};
}

void route_table_fini(struct route_table *t) {
  api_smap_clear(&t->routes, route_entry_free);
  api_smap_clear(&t->proxies, proxy_free);
  api_smap_clear(&t->agents, free);
  api_smap_clear(&t->asked.services, NULL);
}

/* Forgets old removals; a proxy that needs them gets the full table. */
static void forget_removals(struct route_table *t) {
  if (t->removed_count <= API_TOMBSTONES_MAX)
    return;
  size_t kept = 0;
  for (size_t i = 0; i < t->routes.count; i++) {
    struct held *h = t->routes.list[i].value;
    if (h->route) {
      t->routes.list[kept++] = t->routes.list[i];
      continue;
    }
    if (h->changed > t->forgotten)
      t->forgotten = h->changed;
    free(t->routes.list[i].key);
    route_entry_free(h);
  }
  t->routes.count = kept;
  t->removed_count = 0;
}

void route_table_begin(struct route_table *t, uint64_t revision) {
  api_smap_clear(&t->asked.services, NULL);
  t->asked.known = false;
  t->next = revision > t->version ? revision : t->version + 1;
}

void route_table_advance(struct route_table *t) {
  t->version = t->next;
}

bool route_table_update(struct route_table *t, const struct api_cache *cache, const char *project, const char *name) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  struct held *h = api_smap_get(&t->routes, id);
  const Node__Route *old = h ? h->route : NULL;
  Node__Route *route = route_derive(cache, project, name, old, t->local_dns, &t->asked);
  if (old || route ? pb_equal(old ? &old->base : NULL, route ? &route->base : NULL) : true) {
    pb_free(route);
    return false;
  }
  if (h && !h->route)
    t->removed_count--;
  h = api_smap_record(&t->routes, id, sizeof *h);
  t->version = t->next;
  t->with_further_names += (size_t)(route && route->n_further_names) - (size_t)(old && old->n_further_names);
  pb_free(h->route);
  h->route = route;
  h->changed = t->version;
  if (!route) {
    t->removed_count++;
    forget_removals(t);
  }
  return true;
}

const Node__Route *route_table_get(const struct route_table *t, const char *service) {
  const struct held *h = api_smap_get(&t->routes, service);
  return h ? h->route : NULL;
}

uint64_t route_table_changed_at(const struct route_table *t, const char *service) {
  const struct held *h = api_smap_get(&t->routes, service);
  return h ? h->changed : 0;
}

void route_table_settings_changed(struct route_table *t) {
  t->settings_version = t->version = t->next;
}

/* ---- updates for peers ---- */

static bool needs_all(const struct route_table *t, uint64_t since) {
  return since == 0 || since < t->first || since <= t->forgotten;
}

Node__RouteTable *route_table_changes_since(const struct route_table *t, const struct api_cache *cache, uint64_t since) {
  bool full = needs_all(t, since);
  if (!full && since >= t->version)
    return NULL;
  Node__RouteTable *m = pb_new(&node__route_table__descriptor);
  m->routes = xcalloc(t->routes.count + 1, sizeof(Node__Route *));
  m->removed = xcalloc(t->routes.count + 1, sizeof(char *));
  for (size_t i = 0; i < t->routes.count; i++) {
    const struct held *h = t->routes.list[i].value;
    if (h->route && (full || h->changed > since))
      m->routes[m->n_routes++] = h->route;
    else if (!h->route && !full && h->changed > since)
      m->removed[m->n_removed++] = t->routes.list[i].key;
  }
  PB_SET(m, full, full);
  PB_SET(m, version, t->version);
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  if (full || t->settings_version > since) {
    PB_SET(m, settings_changed, !full);
    m->log_level = cluster ? cluster->log_level : NULL;
    m->fallback = cluster ? cluster->proxy_fallback : NULL;
    if (cluster && cluster->has_http_port)
      PB_SET(m, http_port, cluster->http_port);
    PB_SET(m, traces, cluster && *PB_STR(cluster->otlp_endpoint));
    if (cluster && cluster->has_https_port)
      PB_SET(m, https_port, cluster->https_port);
    m->api_listen = allocated(api_addresses(cache, &m->n_api_listen));
    m->n_trusted_proxies = cluster ? cluster->n_trusted_proxies : 0;
    m->trusted_proxies = cluster ? PB_BORROW(cluster->trusted_proxies) : NULL;
    m->overlay = api_overlay_build(cache);
    m->masters = api_masters_build(cache);
    char domain[SPEC_DOMAIN_MAX];
    if (spec_api_domain(cluster, domain))
      m->api_domain = xstrdup(domain);
  }
  return m;
}

void route_table_changes_free(Node__RouteTable *m) {
  if (!m)
    return;
  free(m->routes);
  free(m->removed);
  free(m->api_listen);
  free(m->api_domain);
  api_overlay_free(m->overlay);
  api_masters_free(m->masters);
  free(m);
}

Node__ServiceTargets *route_table_targets_since(const struct route_table *t, struct overlay_range range, uint64_t since) {
  bool full = needs_all(t, since);
  if (!full && (since >= t->version || !range.prefix))
    return NULL;
  Node__ServiceTargets *m = pb_new(&node__service_targets__descriptor);
  size_t services = 0, removed = 0;
  PB_SET(m, full, full);
  PB_SET(m, version, t->version);
  if (!range.prefix)
    return m;
  m->range = xmalloc(20);
  overlay_print(range, m->range);
  for (size_t i = 0; i < t->routes.count; i++) {
    const struct held *h = t->routes.list[i].value;
    bool has_address = h->route && (h->route->address || h->route->n_further_names);
    if (full ? !has_address : h->changed <= since)
      continue;
    if (!has_address) {
      ARRAY_PUSH(m->removed, m->n_removed, removed) = t->routes.list[i].key;
      continue;
    }
    Node__ServiceTarget *target = ARRAY_PUSH(m->services, m->n_services, services) = pb_new(&node__service_target__descriptor);
    target->service = t->routes.list[i].key;
    target->address = h->route->address;
    bool early = h->route->names_before_ready && !h->route->n_endpoints;
    target->endpoints = early ? h->route->starting : h->route->endpoints;
    target->n_endpoints = early ? h->route->n_starting : h->route->n_endpoints;
    PB_SET(target, replacing, h->route->replacing);
    target->has_by_role = target->by_role = h->route->by_role;
    target->replaced = h->route->replaced;
    target->n_replaced = h->route->n_replaced;
    target->further_names = h->route->further_names;
    target->n_further_names = h->route->n_further_names;
  }
  return m;
}

void route_table_targets_free(Node__ServiceTargets *m) {
  for (size_t i = 0; i < m->n_services; i++)
    free(m->services[i]);
  free(m->services);
  free(m->removed);
  free(m->range);
  free(m);
}

/* ---- agents ---- */

void route_table_agent_ack(struct route_table *t, const char *node, uint64_t version) {
  if (version)
    *(uint64_t *)api_smap_record(&t->agents, node, sizeof version) = version;
  else
    free(api_smap_take(&t->agents, node));
}

static bool agents_have(const struct route_table *t, uint64_t version) {
  for (size_t i = 0; i < t->agents.count; i++)
    if (*(const uint64_t *)t->agents.list[i].value < version)
      return false;
  return true;
}

/* ---- proxies ---- */

static struct api_proxy *proxy_of(struct route_table *t, const char *node) {
  struct api_proxy *p = api_smap_record(&t->proxies, node, sizeof *p);
  if (!p->name[0])
    snprintf(p->name, sizeof p->name, "%s", node);
  return p;
}

bool route_table_is_revision(uint64_t version) {
  return version < UINT64_C(1000000000000); /* the clock passed that in 2001 */
}

void route_table_proxy_up(struct route_table *t, const char *node) {
  struct api_proxy *p = proxy_of(t, node);
  p->connected = true;
  p->acked_any = false; /* it may have been restarted: older acknowledgements don't count */
  p->acked = 0;
}

void route_table_proxy_ack(struct route_table *t, const char *node, uint64_t version, char *const *draining, size_t count) {
  struct api_proxy *p = proxy_of(t, node);
  p->acked_any = true;
  p->acked = route_table_is_revision(version) ? version : 0;
  api_smap_clear(&p->draining, NULL);
  for (size_t i = 0; i < count; i++)
    api_smap_slot(&p->draining, draining[i]);
}

bool route_table_proxy_fault(struct route_table *t, const char *node, const char *fault) {
  struct api_proxy *p = proxy_of(t, node);
  char text[sizeof p->fault];
  api_message_copy(text, sizeof text, fault);
  if (strcmp(p->fault, text) == 0)
    return false;
  memcpy(p->fault, text, sizeof text);
  return true;
}

void route_table_proxy_down(struct route_table *t, const char *node, int64_t now) {
  struct api_proxy *p = api_smap_get(&t->proxies, node);
  if (!p)
    return;
  p->connected = false;
  p->lost_at = now;
}

bool route_table_proxy_drains(const struct api_proxy *p, const char *id) {
  return api_smap_has(&p->draining, id);
}

static bool was_ever_routed(const struct api_cache *cache, const Model__Instance *instance) {
  const Model__Revision *revision = api_cache_revision(cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
  return !revision || !revision->spec || revision->spec->n_domains || revision->spec->has_node_port || revision->spec->n_node_ports;
}

static bool is_acknowledged(const struct api_proxy *p, uint64_t version, const char *instance) {
  return MUTANT(DRAINED_UNASKED) || (p->acked_any && p->acked >= version && !route_table_proxy_drains(p, instance));
}

/* Whether draining waits for a proxy that is not connected here. */
static bool is_waited_for(const struct api_cache *cache, const char *master, const struct api_proxy *p, int64_t now) {
  return now - p->lost_at < API_PROXY_GRACE && !node_machine_is_lost(api_cache_node_status(cache, p->name)) &&
         !node_links_proxy_elsewhere(cache, master, p->name, false);
}

bool route_table_drained(const struct route_table *t, const struct api_cache *cache, const char *master, const Model__Instance *instance, int64_t now,
                         int64_t *again) {
  char id[INSTANCE_ID_MAX], service[INSTANCE_ID_MAX], key[KEY_MAX];
  *again = INT64_MAX;
  instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  snprintf(service, sizeof service, "%s/%s", PB_STR(instance->project), PB_STR(instance->service));
  const struct held *h = api_smap_get(&t->routes, service);
  if (h && h->route && !h->route->by_role && route_has_endpoint(h->route, id)) /* a role is handed over only when its holder is told to stop */
    return false;
  if (!h && !was_ever_routed(cache, instance))
    return true;
  key_numbered(key, KEY_INSTANCES, PB_STR(instance->project), PB_STR(instance->service), instance->number);
  const struct api_object *record = api_cache_object(cache, API_INSTANCES, key);
  uint64_t drains_since = record ? record->mod : t->version; /* tables of this version and later don't have it */
  bool all = !(h && h->route && h->route->address) || agents_have(t, drains_since);
  for (size_t i = 0; i < t->proxies.count; i++) {
    const struct api_proxy *p = t->proxies.list[i].value;
    if ((!p->connected && !is_waited_for(cache, master, p, now)) || is_acknowledged(p, drains_since, id))
      continue;
    all = false;
    if (!p->connected && p->lost_at + API_PROXY_GRACE < *again)
      *again = p->lost_at + API_PROXY_GRACE;
  }
  size_t count;
  const struct api_smap_entry *links = api_cache_all(cache, API_NODE_LINKS, &count);
  for (size_t i = 0; i < count && all; i++) {
    const struct node_link link = node_link_read(&links[i]);
    const struct api_proxy *p = api_smap_get(&t->proxies, link.node);
    if (strcmp(link.master, master) != 0 && PB_GET(link.record, proxy, false) && !(p && p->connected))
      all = node_link_has_drained(&link, drains_since, id);
  }
  if (!t->proxies.count && now - t->began < API_PROXY_GRACE) {
    all = false;
    *again = t->began + API_PROXY_GRACE;
  }
  return all;
}
