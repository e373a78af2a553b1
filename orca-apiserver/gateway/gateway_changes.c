#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "common/mutant.h"
#include "common/spec/node_faults.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/rule_secrets.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/access/site_certs.h"
#include "orca-apiserver/gateway/gateway_internal.h"
#include "orca-apiserver/gateway/node_links.h"
#include "orca-apiserver/gateway/route_rules.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/further_names.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/volumes/volume_orders.h"
#include "orca-apiserver/state/wanted_replicas.h"

/* ---- changes of the cache ---- */

static void mark_instance(struct gateway *g, const Model__Instance *instance, const char *id) {
  if (instance)
    gw_peers_mark(&g->peers, PB_STR(instance->node), id);
}

static void mark_service(struct gateway *g, const char *project, const char *name) {
  char id[INSTANCE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  api_smap_slot(&g->changes.dirty_services, id);
  g->changes.revision = g->api->cache.latest;
}

static void mark_settings(struct gateway *g) {
  g->changes.settings = true;
  g->changes.revision = g->api->cache.latest;
}

static void mark_services(struct gateway *g) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&g->api->cache, API_SERVICES, &count);
  for (size_t i = 0; i < count; i++)
    mark_service(g, PB_STR(API_MSG(&all[i], Model__Service)->project), PB_STR(API_MSG(&all[i], Model__Service)->name));
}

/* Their routes depend on the project's [service.preview] auth, and on Project.preview_data. */
static void mark_previews(struct gateway *g, const char *project) {
  struct api_records previews = api_records(&g->api->cache, API_PREVIEWS);
  for (const Model__Preview *preview; (preview = api_next(&previews));) {
    if (strcmp(PB_STR(preview->from), project) != 0)
      continue;

    struct api_records services = api_records_of_project(&g->api->cache, API_SERVICES, PB_STR(preview->name));
    for (const Model__Service *service; (service = api_next(&services));)
      mark_service(g, PB_STR(service->project), PB_STR(service->name));
  }
}

static void mark_handover(struct gateway *g, const Model__Handover *handover) {
  api_smap_slot(&g->changes.dirty_services, PB_STR(handover->from));
  api_smap_slot(&g->changes.dirty_services, PB_STR(handover->to));
}

static void mark_handovers(struct gateway *g, const Model__Handovers *all) {
  for (size_t i = 0; all && i < all->n_list; i++)
    mark_handover(g, all->list[i]);
  g->changes.revision = g->api->cache.latest;
}

/* Who has a route that changes hands depends on both services, and both routes have to change in one version of the table. */
static void mark_other_parties(struct gateway *g) {
  const Model__Handovers *all = stored_handovers(&g->api->cache, NULL);
  for (size_t i = 0; i < all->n_list; i++)
    if (api_smap_has(&g->changes.dirty_services, PB_STR(all->list[i]->from)) || api_smap_has(&g->changes.dirty_services, PB_STR(all->list[i]->to)))
      mark_handover(g, all->list[i]);
}

static void instance_changed(struct gateway *g, const Model__Instance *old, const Model__Instance *now) {
  const Model__Instance *any = now ? now : old;
  assert(any);
  char id[INSTANCE_ID_MAX];
  instance_id(id, PB_STR(any->project), PB_STR(any->service), any->number);
  mark_instance(g, old, id);
  mark_instance(g, now, id);
  mark_service(g, PB_STR(any->project), PB_STR(any->service));
  if (now && *PB_STR(now->node))
    gw_network_indexes_add(&g->networks, now);
  if (now && now->desired == MODEL__DESIRED__DESIRED_DRAIN) {
    api_smap_slot(&g->changes.draining, id);
    g->changes.check_drains = g->changes.drains = true;
  } else {
    api_smap_take(&g->changes.draining, id);
  }
  if (!now)
    api_stats_remove_instance(&g->api->stats, PB_STR(any->project), PB_STR(any->service), any->number);
}

/* An assignment consists of the instance, its revision and the image that the revision was resolved to. */
static void revision_changed(struct gateway *g, const char *key, const char *prefix) {
  char project[64], name[64], id[INSTANCE_ID_MAX];
  unsigned long long number;
  if (sscanf(key + strlen(prefix), "%63[^/]/%63[^/]/%llu", project, name, &number) != 3)
    return;
  mark_service(g, project, name);
  mark_previews(g, project);
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(&g->api->cache, API_INSTANCES, project, name, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Instance *instance = API_MSG(&list[i], Model__Instance);
    if (instance->revision != number)
      continue;
    instance_id(id, project, name, instance->number);
    mark_instance(g, instance, id);
  }
}

/* Tells the consumers' agents the new version; instances are not restarted. A record that was only encrypted again is no change. */
static void secret_changed(struct gateway *g, const Model__Secret *old, const Model__Secret *now) {
  const Model__Secret *any = now ? now : old;
  if (!*PB_STR(any->name) || (old && now && old->version == now->version))
    return;
  size_t count;
  const struct api_smap_entry *all = api_cache_all(&g->api->cache, API_INSTANCES, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Instance *instance = API_MSG(&all[i], Model__Instance);
    if (*PB_STR(any->project) && strcmp(any->project, PB_STR(instance->project)) != 0)
      continue;
    const Model__Revision *revision = api_cache_revision(&g->api->cache, PB_STR(instance->project), PB_STR(instance->service), instance->revision);
    if (!revision || !revision->spec || !secrets_uses(revision->spec, any->name))
      continue;
    char id[INSTANCE_ID_MAX];
    instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
    mark_instance(g, instance, id);
  }
}

static void mark_volume_task(void *arg, const char *node, const Node__VolumeTask *task) {
  (void)task;
  gw_peers_mark_volume_tasks(&((struct gateway *)arg)->peers, node);
}

static void mark_volume_users(struct gateway *g, struct api_records instances, const char *volume) {
  char id[INSTANCE_ID_MAX];
  for (const Model__Instance *instance; (instance = api_next(&instances));) {
    const Model__ServiceSpec *spec = instance_spec(&g->api->cache, instance);
    bool is_user = volume ? spec_uses_volume(spec, volume) : spec && spec->n_volumes;
    if (!is_user)
      continue;
    instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
    mark_instance(g, instance, id);
  }
}

/* Assignments say which copy an instance gets. */
static void volume_changed(struct gateway *g, const Model__VolumeRecord *old, const Model__VolumeRecord *now) {
  const Model__VolumeRecord *any = now ? now : old;
  if (old)
    volume_each_task(&g->api->cache, old, mark_volume_task, g);
  if (now)
    volume_each_task(&g->api->cache, now, mark_volume_task, g);
  for (size_t i = 0; now && i < now->n_copies; i++)
    if (image_volume_is_anonymous(PB_STR(now->copies[i]->name)) || volume_copy_is_noted(now, now->copies[i]))
      gw_peers_mark_volume_tasks(&g->peers, PB_STR(now->copies[i]->node));
  if (any)
    mark_volume_users(g, volume_instances(&g->api->cache, any), PB_STR(any->name));
}

/* Its successor may be waiting for it: see image_volume_has_older_user(). */
static void instance_left_node(struct gateway *g, const Model__Instance *instance) {
  const struct api_cache *cache = &g->api->cache;
  struct api_records all = volumes_of_project(cache, PB_STR(instance->project));
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (volume_current(record) && image_volume_is_anonymous(PB_STR(volume_current(record)->name)))
      mark_volume_users(g, api_records_of(cache, API_INSTANCES, instance->project, PB_STR(instance->service)), record->name);
}

/* Whether the same daemons may connect. */
static bool same_keys(const Model__Node *old, const Model__Node *now) {
  if (!old || !now || old->n_keys != now->n_keys)
    return false;
  for (size_t i = 0; i < old->n_keys; i++)
    if (!pb_equal(&old->keys[i]->base, &now->keys[i]->base))
      return false;
  return true;
}

/* Nodes without a place in the private network are not in what agents are told of it. */
static bool is_in_overlay(const void *of) {
  return of && PB_GET((const Model__Node *)of, index, 0);
}

/* Another master's conversation with a node's daemons has begun, ended or got further. */
static void link_changed(struct gateway *g, const char *key, const Model__NodeLink *old, const Model__NodeLink *now) {
  char node[64], master[64];
  if (sscanf(key, KEY_NODE_LINKS "%63[^/]/%63s", node, master) != 2)
    return;
  if (strcmp(master, g->api->config->name) == 0) {
    gw_links_stored(&g->links, node, now);
    return;
  }
  g->changes.check_drains = true;
  if (g->changes.draining.count)
    gw_links_changed(&g->links, node); /* whether the other master has to be told what the proxy acknowledges */
  bool agent_left = old && PB_GET(old, agent, false) && !(now && PB_GET(now, agent, false));
  bool proxy_left = old && PB_GET(old, proxy, false) && !(now && PB_GET(now, proxy, false));
  if ((agent_left || proxy_left) && !gw_peers_have(&g->peers, GW_AGENT, node))
    gw_schedule_check(g, gw_node_timeouts_start(&g->lost, node));
}

static bool rules_concern_sites(const ProtobufCMessage *revision) {
  return revision && rule_concerns_sites(((const Model__Revision *)(const void *)revision)->spec);
}

/* of: a NodeStatus, or NULL. */
static const char *wireguard_key(const void *of) {
  return of ? PB_STR(((const Model__NodeStatus *)of)->wireguard_key) : "";
}

static uint32_t overlay_mtu(const void *of) {
  return of ? ((const Model__NodeStatus *)of)->overlay_mtu : 0;
}

/* A master that can't reach a node takes it for lost while the only other one that can is the node's own. */
static void correct_status(struct gateway *g, const Model__NodeStatus *status) {
  Node__StatusReport nothing_new = NODE__STATUS_REPORT__INIT; /* but that its agent is connected */
  if (status && status->state != MODEL__NODE_STATE__NODE_READY && gw_links_may_take_reports(&g->links) &&
      gw_peers_reports(&g->peers, PB_STR(status->name)))
    api_report_batch_add(&g->round, PB_STR(status->name), &nothing_new, api_now_ms(g->api));
}

/* Resynchronizes an agent that reports to this master when another master writes its instance's status: either may have a stale report. */
static void check_writer(struct gateway *g, const char *key, const Model__InstanceStatus *status) {
  const char *node = PB_STR(status->node);
  if (g->api->cache.tables[API_MASTERS].count < 2 || !gw_peers_reports(&g->peers, node) ||
      pb_equal(&status->base, api_smap_get(&g->round.in_flight, key)))
    return;
  gw_peers_restart_reports(&g->peers, node);
  gw_links_changed(&g->links, node);
}

static void follow_suspicion(struct gateway *g, const Model__NodeStatus *old, const Model__NodeStatus *now) {
  if (!now)
    return;
  gw_suspects_recheck(&g->suspects, PB_STR(now->name)); /* this master may reach what another one does not */
  bool was_absent = now->last_absence_ms != (old ? old->last_absence_ms : 0);
  if (old && PB_GET(now, suspected, false) == PB_GET(old, suspected, false) && node_machine_is_lost(now) == node_machine_is_lost(old) && !was_absent)
    return;
  const struct api_smap *found = api_cache_with(&g->api->cache, API_INSTANCES, PB_STR(now->name));
  for (size_t i = 0; i < found->count; i++) {
    const Model__Instance *instance = API_MSG(&found->list[i], Model__Instance);
    const Model__ServiceSpec *spec = instance_spec(&g->api->cache, instance);
    char id[INSTANCE_ID_MAX];
    mark_service(g, PB_STR(instance->project), PB_STR(instance->service));
    if (!was_absent || !spec || !spec->n_roles)
      continue;
    instance_id(id, PB_STR(instance->project), PB_STR(instance->service), instance->number);
    mark_instance(g, instance, id);
    g->changes.notify_peers = true;
  }
}

static bool changes_addresses(const Model__ClusterSpec *old, const Model__ClusterSpec *now) {
  return !old || !now || old->has_service_addresses != now->has_service_addresses || old->service_addresses != now->service_addresses ||
         strcmp(PB_STR(old->overlay_subnet), PB_STR(now->overlay_subnet)) != 0;
}

void gateway_changed(struct gateway *g, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  const ProtobufCMessage *any = now ? now : old;
  switch (kind) {
  case API_INSTANCES:
    instance_changed(g, (const Model__Instance *)(const void *)old, (const Model__Instance *)(const void *)now);
    if (old && !now)
      instance_left_node(g, (const void *)old);
    break;
  case API_PROJECTS:
    mark_previews(g, PB_STR(((const Model__Project *)(const void *)any)->name));
    break;
  case API_INSTANCE_STATUS: {
    const Model__InstanceStatus *s = (const Model__InstanceStatus *)(const void *)any;
    if (now)
      check_writer(g, key, s);
    if (!MUTANT(OLD_ROUTES))
      mark_service(g, PB_STR(s->project), PB_STR(s->service));
    g->changes.check_drains = true;
    break;
  }
  case API_SERVICES: {
    const Model__Service *s = (const Model__Service *)(const void *)any;
    mark_service(g, PB_STR(s->project), PB_STR(s->name));
    mark_previews(g, PB_STR(s->project));
    const Model__Revision *r = api_cache_revision(&g->api->cache, PB_STR(s->project), PB_STR(s->name), s->revision);
    char project[64], name[64];
    if (service_replicas_mode((const void *)old) != service_replicas_mode((const void *)now)) /* per-node instances have other volumes */
      mark_volume_users(g, api_records_of(&g->api->cache, API_INSTANCES, PB_STR(s->project), PB_STR(s->name)), NULL);
    if (r && route_asked_service(r->spec, project, name))
      mark_service(g, project, name);
    if (r && rule_concerns_sites(r->spec)) /* it may be another revision now */
      g->api->sites.version = site_version(&g->api->cache);
    break;
  }
  case API_ROLLOUTS: {
    const Model__Rollout *r = (const Model__Rollout *)(const void *)any;
    mark_service(g, PB_STR(r->project), PB_STR(r->service));
    break;
  }
  case API_HANDOVERS:
    mark_handovers(g, (const void *)old);
    mark_handovers(g, (const void *)now);
    break;
  case API_REVISIONS:
  case API_REVISION_STATUS:
    revision_changed(g, key, api_kind_prefix(kind));
    if (kind == API_REVISIONS && (rules_concern_sites(old) || rules_concern_sites(now)))
      g->api->sites.version = site_version(&g->api->cache);
    break;
  case API_CLUSTER:
    if (changes_addresses((const void *)old, (const void *)now))
      mark_services(g);
    mark_settings(g);
    gw_schedule_check(g, loop_now(g->api->loop)); /* node_ttl may have changed */
    gw_peers_mark_cluster(&g->peers);
    gw_peers_mark_overlay(&g->peers);
    break;
  case API_NODES:
    if (!same_keys((const Model__Node *)(const void *)old, (const Model__Node *)(const void *)now)) {
      node_keys_follow(&g->keys, (const Model__Node *)(const void *)old, (const Model__Node *)(const void *)now);
      if (g->listener && old) /* a new key takes nothing from others */
        bus_listener_recheck(g->listener);
    }
    gw_peers_follow_node(&g->peers, (const void *)old, (const void *)now);
    mark_settings(g);
    if (is_in_overlay(old) || is_in_overlay(now))
      gw_peers_mark_overlay(&g->peers);
    break;
  case API_VOLUMES:
    volume_changed(g, (const void *)old, (const void *)now);
    break;
  case API_STORAGE: /* the end of a hold */
    break;
  case API_MASTERS:
    mark_settings(g);
    gw_peers_mark_overlay(&g->peers);
    break;
  case API_NODE_LINKS:
    link_changed(g, key, (const Model__NodeLink *)(const void *)old, (const Model__NodeLink *)(const void *)now);
    return;
  case API_NETWORKS:
    mark_services(g); /* their routes say the network */
    mark_settings(g);
    gw_peers_mark_overlay(&g->peers);
    break;
  case API_ADDRESSES: {
    char service[KEY_MAX];
    address_owner(key + strlen(KEY_ADDRESSES), service);
    api_smap_slot(&g->changes.dirty_services, service);
    g->changes.revision = g->api->cache.latest;
    break;
  }
  case API_ADDRESS_POOL: /* the first one may turn them on */
    break;
  case API_CERTIFICATES:
    if (!site_cert_concerns_proxies((const Model__Certificate *)(const void *)old, (const Model__Certificate *)(const void *)now))
      return;
    g->api->sites.version = site_version(&g->api->cache);
    break;
  case API_SECRETS:
    secret_changed(g, (const Model__Secret *)(const void *)old, (const Model__Secret *)(const void *)now);
    g->api->sites.version = site_version(&g->api->cache); /* a rule may name it */
    break;
  case API_NODE_STATUS:
    correct_status(g, (const Model__NodeStatus *)(const void *)now);
    follow_suspicion(g, (const void *)old, (const void *)now);
    gw_schedule_check(g, gw_node_timeouts_follow_status(&g->lost, (const void *)old, (const void *)now));
    /* Draining does not wait for the proxy of a lost machine. */
    g->changes.check_drains |= g->changes.draining.count != 0;
    if (strcmp(wireguard_key(old), wireguard_key(now)) == 0 && overlay_mtu(old) == overlay_mtu(now))
      return;
    gw_peers_mark_overlay(&g->peers);
    break;
  case API_TOKENS:
  case API_WITNESSES:
  case API_WEBHOOKS:
  case API_GIT:
  case API_REGISTRIES:
  case API_AUDIT:
  case API_BACKUPS:
  case API_BACKUP_TARGETS:
  case API_BACKUP_SCAN:
  case API_BUILDS:
  case API_IMAGES:
  case API_IMAGE_COPIES:
  case API_OPERATIONS:
  case API_COMMANDS:
  case API_CHECKPOINTS:
  case API_PREVIEWS:
  case API_REPOSITORIES:
  case API_ALERTS:
  case API_NOTICES:
  case API_HEARTBEAT:
  case API_QUEUES:
  case API_TRIGGERS:
  case API_REMOVED:
  case API_DEPLOYS:
  case API_LEADER:
  case API_WANTED:
  case API_USERS_CHANGED:
  case API_HISTORY_APISERVER:
  case API_HISTORY_SCHEDULER:
  case API_FILES:
  case API_JOBS: /* agents receive only their instances */
  case API_JOB_STATE:
  case API_JOB_RUNS:
  case API_KIND_COUNT:
    return;
  }
  g->changes.notify_peers = true;
}

/* ---- end of a loop round ---- */

static void update_routes(struct gateway *g) {
  bool changed = g->changes.settings;
  route_table_begin(&g->table, g->changes.revision);
  if (g->changes.settings)
    route_table_settings_changed(&g->table);
  mark_other_parties(g);
  for (size_t i = 0; i < g->changes.dirty_services.count; i++) {
    char project[64], name[64];
    const char *id = g->changes.dirty_services.list[i].key, *slash = strchr(id, '/');
    if (!slash || slash - id >= 64 || strlen(slash + 1) >= 64)
      continue;
    snprintf(project, sizeof project, "%.*s", (int)(slash - id), id);
    snprintf(name, sizeof name, "%s", slash + 1);
    changed |= route_table_update(&g->table, &g->api->cache, project, name);
  }
  api_smap_clear(&g->changes.dirty_services, NULL);
  bool several_masters = g->api->cache.tables[API_MASTERS].count > 1;
  if (several_masters) /* proxies may have acknowledged this revision before it was here: then no acknowledgement wakes who waits for it */
    api_wake_streams(g->api);
  /* Another master derives its routes in other steps: it waits for acknowledgements of revisions that have changed nothing here. */
  if (!changed && (g->changes.drains || several_masters)) {
    route_table_advance(&g->table);
    changed = true;
  }
  g->changes.settings = g->changes.drains = false;
  g->changes.check_drains |= changed;
  g->changes.notify_peers |= changed;
}

static void finish_drains(struct gateway *g) {
  int64_t now = loop_now(g->api->loop);
  for (size_t i = 0; i < g->changes.draining.count; i++) {
    char project[64], service[64];
    uint64_t number;
    int64_t again;
    if (!instance_id_parse(g->changes.draining.list[i].key, project, service, &number))
      continue;
    const Model__Instance *instance = api_cache_instance(&g->api->cache, project, service, number);
    /* The master that the node's agent reports to writes all of the instance's status. */
    if (!instance || (!gw_peers_reports(&g->peers, PB_STR(instance->node)) &&
                      node_links_reports_elsewhere(&g->api->cache, g->api->config->name, PB_STR(instance->node))))
      continue;
    if (!route_table_drained(&g->table, &g->api->cache, g->api->config->name, instance, now, &again))
      gw_schedule_check(g, again);
    else
      api_report_batch_add_drained(&g->round, instance);
  }
}

void gw_changes_mark_drains(struct gateway *g) {
  g->changes.check_drains = true;
}

void gw_changes_end_round(struct gateway *g) {
  struct gw_changes *changes = &g->changes;
  if (changes->dirty_services.count || changes->settings)
    update_routes(g);
  if (changes->check_drains && !gw_reports_in_flight(&g->reports)) {
    changes->check_drains = false;
    finish_drains(g);
  }
  if (changes->notify_peers || g->peers.behind) {
    changes->notify_peers = false;
    gw_peers_send_updates(&g->peers);
  }
  gw_links_set_drains(&g->links, changes->draining.count);
}

/* ---- life cycle ---- */

void gw_changes_mark_all(struct gateway *g) {
  const struct api_cache *cache = &g->api->cache;
  size_t count;
  mark_services(g);
  const struct api_smap_entry *all = api_cache_all(cache, API_INSTANCES, &count);
  for (size_t i = 0; i < count; i++)
    instance_changed(g, NULL, API_MSG(&all[i], Model__Instance));
  update_routes(g);
}

void gw_changes_fini(struct gw_changes *changes) {
  api_smap_clear(&changes->dirty_services, NULL);
  api_smap_clear(&changes->draining, NULL);
}
