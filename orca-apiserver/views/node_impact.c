#include "orca-apiserver/views/node_impact.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/postgres_version.h"
#include "common/spec/roles.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/views/standby_view.h"
#include "orca-apiserver/views/volume_view.h"

#define EVERYTHING INT64_MAX
#define WAL_ARCHIVED_WITHIN_MS 60000
#define NOTE_MAX ((size_t)1 << 20)
#define UNTIL_BACK "until the node is back"

struct impact {
  const char *kind, *away;
  int64_t loses_ms; /* the age of what is left; EVERYTHING: nothing is, or nobody can tell */
  char loses[400], command[FAILOVER_COMMAND_MAX];
};

struct question {
  const struct api_cache *cache;
  const char *node;
  int64_t now_ms;
  bool quorum;                  /* without the node */
  const Node__Planned *planned; /* NULL: not known */
};

struct presence {
  size_t here, elsewhere; /* instances on the node; ready ones on others */
  size_t wanted;          /* instances that should run, on any node */
  bool has_role;          /* one on the node has the role with the service's name */
};

/* Without a list of voters, every master and witness is assumed to vote. */
static bool can_vote(const struct api_cache *cache, const char *name) {
  if (!cache->voters.count)
    return true;

  return voter_is_listed(&cache->voters, name) && !voter_is_down(cache, name);
}

static bool keeps_quorum(const struct api_cache *cache, const char *node) {
  struct api_records masters = api_records(cache, API_MASTERS);
  struct api_records witnesses = api_records(cache, API_WITNESSES);
  size_t masters_left = 0, witnesses_left = 0;
  if (!api_record(cache, API_MASTERS, node, NULL))
    return true;

  for (const Model__Master *master; (master = api_next(&masters));) {
    const char *name = PB_STR(master->name);
    masters_left += strcmp(name, node) != 0 && !node_is_gone(cache, name) && can_vote(cache, name);
  }
  for (const Model__Witness *witness; (witness = api_next(&witnesses));)
    witnesses_left += can_vote(cache, PB_STR(witness->name));

  size_t voters = cache->voters.count ? cache->voters.count : masters.count + witnesses.count;
  return masters_left && 2 * (masters_left + witnesses_left) > voters;
}

static struct presence presence_of(const struct question *q, const Model__Service *service) {
  struct presence p = {0};
  struct api_records all = api_records_of(q->cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(q->cache, instance);
    bool here = strcmp(PB_STR(instance->node), q->node) == 0;
    if (instance->job || instance->completed || instance->desired != MODEL__DESIRED__DESIRED_RUN)
      continue;
    p.wanted++;
    p.here += here;
    p.elsewhere += !here && status && status->ready && !node_is_gone(q->cache, instance->node);
    p.has_role |= here && status && names_contain(status->roles, status->n_roles, service->name);
  }
  return p;
}

/* ---- data ---- */

static const Model__Backup *surviving_backup(const struct question *q, const Model__VolumeRecord *record) {
  const Model__Backup *newest = NULL;
  struct api_records all = api_records_of_project(q->cache, API_BACKUPS, record->project);
  for (const Model__Backup *b; (b = api_next(&all));)
    if (volume_is_in_backup(q->cache, record, b) && backup_outlives_node(b, q->node) && backup_is_newer(b, newest))
      newest = b;
  return newest;
}

static struct impact impact_on_volume(const struct question *q, const Model__VolumeRecord *record) {
  char id[VOLUME_ID_MAX], age[24], backup_name[BACKUP_ID_MAX];
  const Model__VolumeCopy *standby = volume_standby(record);
  const Model__Backup *backup = surviving_backup(q, record), *local = volume_last_backup(q->cache, record);
  struct impact i = {"unprotected", UNTIL_BACK, EVERYTHING, "", ""};
  volume_record_id(id, record);
  if (standby && strcmp(PB_STR(standby->node), q->node) != 0 && !node_is_gone(q->cache, standby->node)) {
    i = (struct impact){"standby", "until a failover", q->now_ms - standby->moment_ms, "", ""};
    snprintf(i.loses, sizeof i.loses, "the last %s of %s", standby_age_text(i.loses_ms, age), id);
    standby_failover_command(q->cache, record, i.command);
  } else if (backup) {
    i = (struct impact){"backup", "until a restore", q->now_ms - backup->requested_ms, "", ""};
    backup_id(backup, backup_name);
    snprintf(i.loses, sizeof i.loses, "the last %s of %s", standby_age_text(i.loses_ms, age), id);
    snprintf(i.command, sizeof i.command, "orcactl backup restore %s", backup_name);
  } else if (local) {
    snprintf(i.loses, sizeof i.loses, "all of %s; the last %s if its backup directory is on another server", id,
             standby_age_text(q->now_ms - local->requested_ms, age));
  } else {
    snprintf(i.loses, sizeof i.loses, "all of %s", id);
  }
  i.loses_ms = i.loses_ms < 0 ? 0 : i.loses_ms;
  return i;
}

/* Of the volume that is worst off. false: the service has no data on the node. */
static bool impact_on_data(const struct question *q, const Model__ServiceSpec *spec, const char *project, struct impact *ret) {
  struct api_records all = volumes_of_project(q->cache, project);
  bool any = false;
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    if (!volume_exists(record) || strcmp(volume_home(record), q->node) != 0 || !spec_uses_volume(spec, record->name))
      continue;
    struct impact one = impact_on_volume(q, record);
    if (!any || one.loses_ms > ret->loses_ms)
      *ret = one;
    any = true;
  }
  return any;
}

/* ---- services ---- */

static struct impact impact_on_members(const struct question *q, const Model__ServiceSpec *spec, struct presence p) {
  if (postgres_has_members(spec) && p.elsewhere < 2)
    return (struct impact){"members", "until two members are ready", EVERYTHING, "commits stored only on this member and the unavailable members",
                           ""};
  if (postgres_has_members(spec))
    return (struct impact){"members",
                           !p.has_role ? "no: the primary is unaffected"
                           : q->quorum ? "up to 30 seconds"
                                       : "until the masters are back",
                           0, "no acknowledged commits", ""};
  const char *away = spec_own_role(spec) && p.has_role ? "until another member takes over its role" : "no: other members are available";
  return (struct impact){"members", away, EVERYTHING, "data not yet replicated to other members", ""};
}

static void note_own_backups(const struct question *q, const Model__Service *service, const Model__ServiceSpec *spec, struct impact *i) {
  char age[24];
  struct backup_summary backups;
  backup_summary(q->cache, service->project, service->name, &backups);
  if (!backups.complete || !backups.complete->by_command)
    return;
  *i = (struct impact){"backup", "until a restore", q->now_ms - backups.complete->requested_ms, "", ""};
  snprintf(i->loses, sizeof i->loses, "the last %s, if its backup command saves to another server", standby_age_text(i->loses_ms, age));
  if (!postgres_has_members(spec))
    return;
  i->loses_ms = i->loses_ms < WAL_ARCHIVED_WITHIN_MS ? i->loses_ms : WAL_ARCHIVED_WITHIN_MS;
  snprintf(i->loses, sizeof i->loses, "about the last minute, if its archive is working and on another server");
  snprintf(i->command, sizeof i->command, "orcactl db restore %.63s/%.63s --to latest", service->project, service->name);
}

static void note_only_image_copy(const struct question *q, const Model__Service *service, bool has_data, struct impact *i) {
  struct api_records instances = api_records_of(q->cache, API_INSTANCES, service->project, service->name);
  bool depends = false;
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->desired == MODEL__DESIRED__DESIRED_RUN)
      depends |= revision_images_depend_on(q->cache, api_cache_revision(q->cache, service->project, service->name, instance->revision), q->node);
  if (!depends)
    return;

  size_t used = has_data ? strlen(i->loses) : 0;
  snprintf(i->loses + used, sizeof i->loses - used, "%sthe only copy of its image", has_data ? ", and " : "");
  if (!has_data)
    i->away = "until its image is built or pushed again";
}

/* The scheduler knows about capacity and constraints. Without its complete plan, a replacement is assumed. */
static bool gets_replacement(const struct question *q, const Model__Service *service) {
  char prefix[INSTANCE_ID_MAX];
  int len = snprintf(prefix, sizeof prefix, "%.63s/%.63s.", service->project, service->name);
  if (!q->planned)
    return true;

  for (size_t i = 0; i < q->planned->n_steps; i++) {
    const Node__PlanStep *step = q->planned->steps[i];
    const char *what = PB_STR(step->what);
    bool starts = strcmp(what, "create") == 0 || strcmp(what, "move") == 0;
    if (strcmp(what, "more") == 0 || (starts && strncmp(PB_STR(step->instance), prefix, (size_t)len) == 0))
      return true;
  }
  return false;
}

static bool is_pinned(const Model__ServiceSpec *spec) {
  return spec->placement && *PB_STR(spec->placement->node);
}

/* For a service without data whose only ready instances are on the node. */
static const char *stateless_downtime(const struct question *q, const Model__Service *service, const Model__ServiceSpec *spec) {
  Model__PortMap port;
  if (is_pinned(spec) || q->cache->tables[API_NODES].count == 1)
    return UNTIL_BACK;
  if (!q->quorum)
    return "until the masters are back";
  if (!gets_replacement(q, service))
    return UNTIL_BACK;
  if (spec_node_port(spec, 0, &port))
    return "seconds, but its host ports move to another node's IP address";
  return "seconds, if another node has capacity";
}

static struct impact impact_on(const struct question *q, const Model__Service *service, const Model__ServiceSpec *spec) {
  struct presence p = presence_of(q, service);
  struct impact i = {p.here ? "stateless" : "unaffected", "no", 0, "nothing", ""};
  bool has_data = impact_on_data(q, spec, service->project, &i), pinned = is_pinned(spec);
  if (spec->identity && p.elsewhere && (has_data || p.here))
    return impact_on_members(q, spec, p);
  if (has_data && i.loses_ms == EVERYTHING && spec->backup && spec->backup->n_command)
    note_own_backups(q, service, spec, &i);
  if (p.here && p.elsewhere)
    i.away = "no: other replicas are available";
  else if (p.here && !has_data)
    i.away = stateless_downtime(q, service, spec);
  else if (p.wanted && !p.here && !p.elsewhere && !has_data)
    i.away = "already unavailable";
  if (p.here && !p.elsewhere && !pinned && q->cache->tables[API_NODES].count > 1)
    note_only_image_copy(q, service, has_data, &i);
  return i;
}

/* ---- notes: each sentence starts with a space ---- */

static bool has_other_holder(const struct question *q, const Model__SharedAddress *address) {
  struct api_records nodes = api_records(q->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    bool eligible = !address->n_nodes || names_contain(address->nodes, address->n_nodes, node->name);
    if (eligible && strcmp(node->name, q->node) != 0 && !node_is_gone(q->cache, node->name))
      return true;
  }
  return false;
}

static void note_floating_ips(const struct question *q, struct buf *note) {
  const Model__ClusterSpec *cluster = api_cache_cluster(q->cache, NULL);
  const Model__NodeStatus *status = api_cache_node_status(q->cache, q->node);

  for (size_t i = 0; cluster && status && i < cluster->n_addresses; i++) {
    const Model__SharedAddress *address = cluster->addresses[i];
    if (!names_contain(status->shared_addresses, status->n_shared_addresses, PB_STR(address->ip)))
      continue;

    const char *outcome = has_other_holder(q, address) ? "moves to another node within seconds" : "is unreachable " UNTIL_BACK;
    buf_printf(note, " The floating IP %s %s.", address->ip, outcome);
  }
}

static void note_jobs(const struct question *q, bool (*sees)(void *arg, const char *project), void *arg, struct buf *note) {
  struct api_records jobs = api_records(q->cache, API_JOBS);
  for (const Model__Job *job; (job = api_next(&jobs));) {
    const Model__ServiceSpec *spec = api_spec(q->cache, job->project, job->name, job->revision);
    struct impact i;
    if (!spec || job->task || !sees(arg, PB_STR(job->project)))
      continue;

    if (impact_on_data(q, spec, job->project, &i))
      buf_printf(note, " Job %s/%s cannot run %s, and may lose %s.", job->project, job->name, i.away, i.loses);
    else if (is_pinned(spec) && strcmp(spec->placement->node, q->node) == 0)
      buf_printf(note, " Job %s/%s cannot run " UNTIL_BACK ".", job->project, job->name);
  }
}

void node_impact_json(const struct api_cache *cache, const char *node, const Node__Planned *planned, int64_t now_ms,
                      bool (*sees)(void *arg, const char *project), void *arg, struct api_json *json) {
  const struct question q = {cache, node, now_ms, keeps_quorum(cache, node), planned};
  struct api_records all = api_records(cache, API_SERVICES);
  api_json_array(json, "impact");
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (!spec || !sees(arg, PB_STR(service->project)))
      continue;
    struct impact i = impact_on(&q, service, spec);
    api_json_object(json, NULL);
    api_json_id(json, "service", service->project, service->name);
    api_json_str(json, "kind", i.kind);
    api_json_str(json, "away", i.away);
    api_json_str(json, "loses", i.loses);
    if (i.loses_ms == EVERYTHING)
      api_json_null(json, "loses_ms");
    else
      api_json_i64(json, "loses_ms", i.loses_ms);
    api_json_str(json, "command", i.command);
    api_json_object_end(json);
  }
  api_json_array_end(json);

  AUTO_BUF struct buf note = BUF_INIT(NOTE_MAX);
  if (!q.quorum)
    buf_add_str(&note, " Without this node, the masters lose quorum. Instances on other nodes keep running, but nothing is replaced, failed over "
                       "or restored until the node returns or the cluster is recovered. The planned steps are not carried out without quorum.");
  note_floating_ips(&q, &note);
  note_jobs(&q, sees, arg, &note);
  api_json_str(json, "impact_note", buf_str(&note) + (note.len > 0));
}
