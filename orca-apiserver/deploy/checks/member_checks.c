#include "orca-apiserver/deploy/checks/member_checks.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/postgres_version.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/spec_networks.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define SHARED MODEL__VOLUME_STORAGE__STORAGE_SHARED

/* A service that has lost a node can still be deployed as it is. */
static int check_count(const struct api_cache *cache, const Model__Service *old, uint32_t members, struct err *err) {
  size_t nodes = api_records(cache, API_NODES).count;
  if (members > MEMBERS_MAX)
    return err_set(err, ERR_UNPROCESSABLE, "a service can have at most %u members", MEMBERS_MAX);
  if (members <= nodes || members == 1 || (spec_has_members(api_service_spec(cache, old)) && members <= old->replicas))
    return 0;
  return err_set(err, ERR_UNPROCESSABLE,
                 "%u members need %u nodes, but the cluster has %zu: add servers with `orcactl token create --join`, or reduce the replica count",
                 members, members, nodes);
}

/* ---- names ---- */

static const char *name_at(const Model__ServiceSpec *spec, size_t at) {
  if (at < spec->n_aliases)
    return spec->aliases[at];
  return at == spec->n_aliases ? PB_STR(spec->name) : at == spec->n_aliases + 1 ? spec_options(spec)->hostname : NULL;
}

/* Names of other projects are hidden by the project's own, and have the project in them on the internal network. */
static bool share_names(const Model__ServiceSpec *a, const Model__ServiceSpec *b, const Model__ClusterSpec *cluster) {
  struct spec_networks of_a, of_b;
  spec_networks(a, cluster, &of_a);
  spec_networks(b, cluster, &of_b);
  if (strcmp(a->project, b->project) == 0)
    return spec_networks_meet(&of_a, &of_b);
  for (size_t i = 0; i < of_a.count; i++)
    for (size_t k = 0; k < of_b.count; k++)
      if (strcmp(of_a.names[i], of_b.names[k]) == 0 && network_bond_of(of_a.names[i]) == NETWORKS_SHARED)
        return true;
  return false;
}

static int check_names(const Model__ServiceSpec *spec, uint32_t members, const Model__ServiceSpec *other, const Model__ClusterSpec *cluster,
                       struct err *err) {
  const char *name;
  for (size_t at = 0; !other->job && (name = name_at(other, at)); at++) {
    uint32_t member = member_of_name(spec->name, name);
    if (!member || member > members || !share_names(spec, other, cluster))
      continue;
    if (strcmp(spec->project, other->project) != 0)
      return err_set(err, ERR_UNPROCESSABLE,
                     "hostname %s is used by both a member and a service in different projects on the same network: rename your service", name);
    return err_set(err, ERR_UNPROCESSABLE, "hostname %s is used by both member %u of %s and service %s: rename one of them", name, member, spec->name,
                   other->name);
  }
  return 0;
}

/* ---- volumes ---- */

static bool has_slots(const Model__ServiceSpec *spec, const Model__Volume *volume) {
  return spec->identity && spec_volume_storage(volume) != SHARED;
}

static int check_users(const Model__ServiceSpec *spec, const Model__ServiceSpec *other, struct err *err) {
  for (size_t i = 0; i < spec->n_volumes && strcmp(spec->project, other->project) == 0; i++) {
    const Model__Volume *same = api_spec_volume(other, spec->volumes[i]->source);
    if (same && has_slots(spec, spec->volumes[i]) && !has_slots(other, same))
      return err_set(err, ERR_UNPROCESSABLE,
                     "each member of %s has its own volume %s, so %s cannot share it: use a different volume for one of the services", spec->name,
                     same->source, other->name);
  }
  return 0;
}

static int check_data(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Volume *volume, struct err *err) {
  char id[VOLUME_ID_MAX], why[VOLUME_TEXT];
  const Model__VolumeRecord *itself = volume_get(cache, spec->project, volume->source, "", NULL), *of_node = NULL;
  struct api_records slots = volume_slots(cache, spec->project, volume->source);
  bool of_members = false, of_first = false, wants_slots = has_slots(spec, volume);
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));) {
    of_members |= volume_exists(slot) && slot->member;
    of_first |= volume_exists(slot) && slot->member == 1;
    of_node = volume_exists(slot) && !slot->member ? slot : of_node;
  }
  bool has_single = volume_exists(itself), has_plain = has_single || of_node;
  if (wants_slots ? !has_plain || of_first : has_plain || !of_members)
    return 0;
  volume_id(id, spec->project, volume->source, "");
  if (wants_slots && !has_single)
    return err_set(err, ERR_UNPROCESSABLE,
                   "%s is a per-node volume, so members would start with empty volumes: stop its service, then assign one to member 1 with `orcactl "
                   "volume rename %s@%s %s@1`",
                   id, id, of_node->slot, id);
  volume_why_other_kind(id, wants_slots, why);
  return err_set(err, ERR_UNPROCESSABLE, "%s; or use another volume", why);
}

/* ---- a deploy ---- */

static int check_release(const struct api_cache *cache, const Model__ServiceSpec *spec, struct err *err) {
  struct api_records all = api_records(cache, API_NODE_STATUS);
  for (const Model__NodeStatus *node; (spec->identity || (spec->backup && spec->backup->n_command)) && (node = api_next(&all));)
    if (node->version && !node->takes_members)
      return err_set(err, ERR_UNPROCESSABLE, "node %s runs an earlier release, which does not support `%s`: finish `orcactl update` first",
                     PB_STR(node->name), spec->identity ? "identity" : "backup.command");
  return 0;
}

struct deploy {
  const struct api_cache *cache;
  const struct spec_set *set;
  Model__ServiceSpec *const *others;
  size_t count; /* of both together: the set's come first */
};

static const Model__ServiceSpec *spec_at(const struct deploy *d, size_t at) {
  return at < d->set->service_count ? d->set->services[at] : d->others[at - d->set->service_count];
}

static uint32_t members_at(const struct deploy *d, size_t at) {
  const Model__ServiceSpec *spec = spec_at(d, at);
  const Model__Service *old = api_cache_service(d->cache, spec->project, spec->name, NULL);
  return at >= d->set->service_count && old ? old->replicas : wanted_replicas(d->cache, spec, old);
}

static bool is_pruned(const struct deploy *d, const Model__Service *service) {
  for (size_t at = 0; at < d->count; at++)
    if (strcmp(spec_at(d, at)->project, service->project) == 0 && strcmp(spec_at(d, at)->name, service->name) == 0)
      return false;
  return true;
}

static bool takes_volume_of(const Model__ServiceSpec *spec, const Model__ServiceSpec *former) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (!spec->volumes[i]->shared && spec_uses_volume(former, spec->volumes[i]->source))
      return true;
  return false;
}

/* The old name is removed at once, so the checkpoint would fail without a primary, and leave the database down. */
static int check_rename(const struct deploy *d, const Model__ServiceSpec *spec, struct err *err) {
  if (!postgres_runs_patroni(spec) || api_cache_service(d->cache, spec->project, spec->name, NULL))
    return 0;

  bool takes_checkpoint = false;
  for (size_t at = 0; at < d->count; at++)
    takes_checkpoint |= strcmp(spec_at(d, at)->project, spec->project) == 0 && spec_takes_checkpoints(spec_at(d, at));

  struct api_records all = api_records_of_project(d->cache, API_SERVICES, spec->project);
  for (const Model__Service *former; takes_checkpoint && (former = api_next(&all));)
    if (takes_volume_of(spec, api_service_spec(d->cache, former)) && is_pruned(d, former))
      return err_set(err, ERR_UNPROCESSABLE,
                     "%s would take over the data of %s, which no checkpoint can copy during a rename: keep the name, or set checkpoint = false in "
                     "the whole project",
                     spec->name, former->name);
  return 0;
}

static void add_fault(const struct deploy *d, size_t at, const char *key, const struct err *err, struct spec_faults *faults) {
  char path[64];
  size_t place = 0;
  bool job = d->set->services[at]->job != NULL;
  for (size_t i = 0; i < at; i++)
    place += (d->set->services[i]->job != NULL) == job;
  snprintf(path, sizeof path, "%s[%zu]%s", job ? "jobs" : "services", place, key);
  spec_fault_add(faults, "", 0, 0, path, "%s", err->msg);
}

static void check_pairs(const struct deploy *d, size_t at, struct spec_faults *faults) {
  const Model__ClusterSpec *cluster = d->set->cluster ? d->set->cluster : api_cache_cluster(d->cache, NULL);
  uint32_t members = members_at(d, at);
  size_t sent = d->set->service_count;
  struct err err;
  for (size_t other = 0; other < (at < sent ? d->count : sent); other++) {
    if (check_names(spec_at(d, at), members, spec_at(d, other), cluster, &err) < 0)
      add_fault(d, at < sent ? at : other, ".name", &err, faults);
    if (check_users(spec_at(d, at), spec_at(d, other), &err) < 0)
      add_fault(d, at < sent ? at : other, ".volumes", &err, faults);
  }
}

void api_members_check_deploy(const struct api_cache *cache, const struct spec_set *set, Model__ServiceSpec *const *others, size_t other_count,
                              struct spec_faults *faults) {
  const struct deploy d = {cache, set, others, set->service_count + other_count};
  struct err err;
  size_t before = faults->count;
  for (size_t at = 0; at < d.count; at++)
    if (spec_at(&d, at)->identity)
      check_pairs(&d, at, faults);
  bool go_together = faults->count == before;
  for (size_t at = 0; at < set->service_count; at++) {
    const Model__ServiceSpec *spec = set->services[at];
    if (check_release(cache, spec, &err) < 0)
      add_fault(&d, at, "", &err, faults);
    if (check_rename(&d, spec, &err) < 0)
      add_fault(&d, at, ".name", &err, faults);
    if (spec->identity && check_count(cache, api_cache_service(cache, spec->project, spec->name, NULL), members_at(&d, at), &err) < 0)
      add_fault(&d, at, ".replicas", &err, faults);
    for (size_t i = 0; go_together && i < spec->n_volumes; i++)
      if (api_spec_volume(spec, spec->volumes[i]->source) == spec->volumes[i] && check_data(cache, spec, spec->volumes[i], &err) < 0)
        add_fault(&d, at, ".volumes", &err, faults);
  }
}

int api_members_check_scale(const struct api_cache *cache, const Model__Service *service, uint32_t replicas, struct err *err) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  struct api_records all = api_records(cache, API_SERVICES);
  if (!spec_has_members(spec) || replicas <= service->replicas)
    return 0;
  if (replicas > 1 && spec->placement && *PB_STR(spec->placement->node))
    return err_set(err, ERR_UNPROCESSABLE, "[service.placement] specifies a single node, but each member needs its own node");
  for (const Model__Service *other; (other = api_next(&all));)
    if (api_service_spec(cache, other) && check_names(spec, replicas, api_service_spec(cache, other), api_cache_cluster(cache, NULL), err) < 0)
      return -1;
  return check_count(cache, service, replicas, err);
}
