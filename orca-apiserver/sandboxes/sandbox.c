#include "orca-apiserver/sandboxes/sandbox.h"

#include <assert.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/rollout/awaited_server.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "orca-apiserver/sandboxes/sandbox_networks.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/pushed_images.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define LIFETIME_MS (INT64_C(24) * 3600 * 1000)
#define DISK_PERCENT_MAX 95u
#define DISK_PERCENT_PLANNED 90u
#define DUMP_GROWTH 3u    /* the dump, the loaded tables with their indexes, and the write-ahead log */
#define REWRITE_GROWTH 2u /* a second copy of the tables, and a dump or log of them */
#define ID_LEN 10
#define AWAITS_TURN "another sandbox is " /* starts Sandbox.waiting */

const Model__Project *sandbox_get(const struct api_cache *cache, const char *name) {
  const Model__Project *project = api_record(cache, API_PROJECTS, name, NULL);
  return project && project->sandbox ? project : NULL;
}

void sandbox_put(const struct api_cache *cache, const Model__Project *project, const Model__Sandbox *changed, struct storec_txn *txn) {
  assert(project_is_sandbox(project->name));

  uint64_t mod;
  api_record(cache, API_PROJECTS, project->name, &mod);

  Model__Project record = *project;
  record.sandbox = PB_BORROW(changed);
  api_put(txn, API_PROJECTS, project->name, mod, &record.base);
}

void sandbox_release(const struct api_cache *cache, const Model__Project *project, struct storec_txn *txn) {
  if (project->sandbox->phase == MODEL__SANDBOX_PHASE__SANDBOX_REMOVING)
    return;

  Model__Sandbox changed = *project->sandbox;
  PB_SET(&changed, phase, MODEL__SANDBOX_PHASE__SANDBOX_REMOVING);
  sandbox_put(cache, project, &changed, txn);
}

int sandbox_check_node(const struct api_cache *cache, const char *node, struct err *err) {
  const Model__Node *record = api_cache_node(cache, node, NULL);
  const Model__NodeStatus *status = api_cache_node_status(cache, node);

  if (!record || !status)
    return err_set(err, ERR_CONFLICT, "node %s was removed", node);
  if (record->drain)
    return err_set(err, ERR_CONFLICT, "node %s is being drained", node);
  if (status->disk_percent >= DISK_PERCENT_MAX)
    return err_set(err, ERR_CONFLICT, "the disk on node %s is %u%% full", node, status->disk_percent);
  return 0;
}

int sandbox_check_not_stopped(const struct api_cache *cache, const char *name, struct err *err) {
  struct api_records all = api_records_of_project(cache, API_INSTANCES, name);

  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (status && status->phase == MODEL__PHASE__PHASE_WAITING && strncmp(PB_STR(status->reason), SANDBOX_STOPPED, strlen(SANDBOX_STOPPED)) == 0)
      return err_set(err, ERR_CONFLICT, "on node %s, %s", PB_STR(instance->node), status->reason);
  }
  return 0;
}

const char *sandbox_node_of(const Model__Sandbox *sandbox, const Model__SandboxService *entry) {
  return entry->node ? entry->node : PB_STR(sandbox->node);
}

const Model__ServiceSpec *sandbox_spec_of(const struct api_cache *cache, const char *sandbox, const char *name) {
  return api_spec(cache, sandbox, name, SANDBOX_REVISION);
}

static bool needs_node(const struct api_cache *cache, const Model__Sandbox *sandbox, const char *node) {
  for (size_t i = 0; i < sandbox->n_services; i++) {
    const char *own = sandbox_node_of(sandbox, sandbox->services[i]);
    if (!node_is_gone(cache, own) && nodes_may_share_docker(cache, own, node))
      return true;
  }
  return false;
}

bool sandbox_is_due(const struct api_cache *cache, const Model__Project *project) {
  const Model__Operation *owner = api_record(cache, API_OPERATIONS, PB_STR(project->sandbox->operation), NULL);
  const Model__RehearsalWork *work = owner ? owner->rehearsal : NULL;
  return !work || (work->finished < work->n_sandboxes && strcmp(work->sandboxes[work->finished], project->name) == 0);
}

/* A sandbox that waits for its own project's deploy or volumes lets others pass. */
static bool is_ahead(const struct api_cache *cache, const Model__Project *other, const Model__Project *own) {
  const char *waiting = other->sandbox->waiting;
  if (!sandbox_is_due(cache, other) || (waiting && strncmp(waiting, AWAITS_TURN, strlen(AWAITS_TURN)) != 0))
    return false;

  if (!own)
    return true;
  if (other->created_ms != own->created_ms)
    return other->created_ms < own->created_ms;
  return strcmp(other->name, own->name) < 0;
}

int sandbox_check_turn(const struct api_cache *cache, const Model__Project *own, const char *node, struct err *err) {
  struct api_records all = api_records_of_sandboxes(cache, API_PROJECTS);
  bool is_behind = false;

  for (const Model__Project *other; (other = api_next(&all));) {
    if (!other->sandbox || !needs_node(cache, other->sandbox, node))
      continue;
    if (other->sandbox->phase != MODEL__SANDBOX_PHASE__SANDBOX_QUEUED)
      return err_set(err, ERR_BUSY, AWAITS_TURN "running on %s", node);
    is_behind |= is_ahead(cache, other, own);
  }
  return is_behind ? err_set(err, ERR_BUSY, AWAITS_TURN "ahead in the queue for %s", node) : 0;
}

static int check_disk_space(const Model__NodeStatus *node, const struct sandbox_plan *plan, struct err *err) {
  uint64_t needed = 0;
  for (const struct sandbox_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
    if (!entry->backup || (entry->node && strcmp(entry->node, node->name) != 0))
      continue;

    bool is_dump = restore_rules_of(entry->revision->spec, entry->backup).load != RESTORE_FILES;
    needed += entry->backup->size * (is_dump ? DUMP_GROWTH : 1);
    needed += entry->is_rewritten ? entry->backup->size * REWRITE_GROWTH : 0;
  }

  if (node->docker_disk_size && node->disk_percent + needed * 100 / node->docker_disk_size >= DISK_PERCENT_PLANNED)
    return err_set(err, ERR_NO_SPACE, "a sandbox needs about %llu MiB, which would fill more than %u%% of the disk on node %s",
                   (unsigned long long)(needed >> 20) + 1, DISK_PERCENT_PLANNED, node->name);
  return 0;
}

static int check_plan(const struct api_cache *cache, const struct sandbox_plan *plan, const char *default_node, enum feature_level level,
                      struct err *err) {
  const char *outdated = feature_level_blocker(cache, level);
  if (outdated)
    return err_set(err, ERR_CONFLICT, "node %s runs an earlier release: finish `orcactl update`", outdated);

  for (const struct sandbox_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
    const char *node = entry->node ? entry->node : default_node;
    if (entry->from_snapshot) /* its node is known when the snapshot begins */
      continue;
    if (sandbox_check_node(cache, node, err) < 0 || check_disk_space(api_cache_node_status(cache, node), plan, err) < 0)
      return -1;
  }
  return 0;
}

/* The copy runs exactly the images that production has resolved. A new revision resolves its own, as it would in a deploy. */
static void put_images(const struct api_cache *cache, const Model__Revision *original, const char *sandbox, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, sandbox, original->name, SANDBOX_REVISION);

  bool is_stored = api_cache_revision(cache, original->project, original->name, original->number) != NULL;
  const Model__RevisionStatus *own = is_stored ? api_cache_revision_status(cache, original->project, original->name, original->number) : NULL;
  const Model__RevisionStatus *parent = process_resolved_image(cache, original);
  if (own) {
    api_put_at(txn, key, 0, &own->base);
  } else if (original->n_pushed) {
    pushed_images_put_status(original, key, txn);
  } else if (parent) {
    Model__RevisionStatus inherited = *parent; /* shares its parts */
    inherited.n_containers = 0;
    api_put_at(txn, key, 0, &inherited.base);
  }
}

static void put_revision(const Model__Revision *original, Model__ServiceSpec *spec, bool changed, struct storec_txn *txn) {
  char key[KEY_MAX], hash[65];
  spec_hash(spec, hash);

  Model__Revision revision = *original;
  revision.project = spec->project;
  revision.spec = spec;
  revision.spec_hash = hash;
  PB_SET(&revision, number, SANDBOX_REVISION);
  PB_SET(&revision, force_pull, changed && original->force_pull);
  key_numbered(key, KEY_REVISIONS, spec->project, spec->name, SANDBOX_REVISION);
  api_put_at(txn, key, 0, &revision.base);
}

/* It is stopped until its turn. */
static void put_service(const Model__ServiceSpec *spec, int64_t now_ms, struct storec_txn *txn) {
  Model__Service service = MODEL__SERVICE__INIT;
  service.project = spec->project;
  service.name = spec->name;
  PB_SET(&service, revision, SANDBOX_REVISION);
  PB_SET(&service, last_revision, SANDBOX_REVISION);
  PB_SET(&service, generation, 1);
  PB_SET(&service, replicas, 1);
  PB_SET(&service, spec_replicas, 1);
  PB_SET(&service, stopped, true);
  PB_SET(&service, created_ms, now_ms);
  PB_SET(&service, updated_ms, now_ms);
  api_put_service(txn, 0, &service);
}

/* No run is requested until its turn. */
static void put_job(const Model__ServiceSpec *spec, int64_t now_ms, struct storec_txn *txn) {
  Model__Job job = MODEL__JOB__INIT;
  job.project = spec->project;
  job.name = spec->name;
  PB_SET(&job, revision, SANDBOX_REVISION);
  PB_SET(&job, last_revision, SANDBOX_REVISION);
  PB_SET(&job, created_ms, now_ms);
  PB_SET(&job, updated_ms, now_ms);

  char key[KEY_MAX];
  key_service(key, KEY_JOBS, spec->project, spec->name);
  api_put_at(txn, key, 0, &job.base);
}

static const Model__SandboxService *list_entry(Model__Sandbox *sandbox, const struct sandbox_entry *entry) {
  Model__SandboxService *listed = sandbox->services[sandbox->n_services++] = pb_new(&model__sandbox_service__descriptor);
  listed->name = xstrdup(entry->revision->name);
  api_set_text(&listed->node, entry->node);
  PB_SET(listed, from_snapshot, entry->from_snapshot);
  PB_SET(listed, job, entry->revision->spec->job != NULL);
  PB_SET(listed, changed, entry->changed);
  if (!entry->backup)
    return listed;

  PB_SET(listed, backup, entry->backup->number);
  if (!sandbox->data_ms || entry->backup->requested_ms < sandbox->data_ms)
    PB_SET(sandbox, data_ms, entry->backup->requested_ms);
  return listed;
}

/* A deploy does not repeat a release command that has succeeded. */
static bool was_released(const struct api_cache *cache, const Model__Revision *revision) {
  if (!api_cache_revision(cache, revision->project, revision->name, revision->number))
    return false;

  const Model__Rollout *rollout = api_cache_rollout(cache, revision->project, revision->name);
  const Model__JobRun *run = api_last_run(cache, revision->project, revision->name, true);
  return (rollout && rollout->stable_revision == revision->number) ||
         (run && run->revision == revision->number && run->state == MODEL__RUN_STATE__RUN_SUCCEEDED);
}

static bool has_changes(const struct sandbox_plan *plan) {
  for (size_t i = 0; i < plan->count; i++)
    if (plan->entries[i].changed)
      return true;
  return false;
}

/* A copy keeps only the dependencies that make another service a server, which must not exit. Those start earlier in any case. */
static void keep_awaited_servers(const struct sandbox_plan *plan, const struct sandbox_entry *entry, Model__ServiceSpec *copy) {
  size_t capacity = copy->n_depends_on;

  for (const struct sandbox_entry *earlier = plan->entries; earlier < entry; earlier++) {
    const Model__ServiceSpec *spec = earlier->revision->spec;
    if (!spec->job && !spec_is_server(spec) && spec_is_awaited_as_server(spec, entry->revision->spec))
      ARRAY_PUSH(copy->depends_on, copy->n_depends_on, capacity) = xstrdup(spec->name);
  }
}

/* sandbox has its owner, node and phase. */
static int put_new(struct record_writer *writer, const struct sandbox_plan *plan, Model__Sandbox *sandbox, struct storec_txn *txn, char ret_name[64],
                   struct err *err) {
  int64_t now_ms = writer_now_ms(writer);
  char id[ID_LEN + 1];
  if (crypto_random_id(id, ID_LEN, err) < 0)
    return -1;
  snprintf(ret_name, 64, SANDBOX_PREFIX "%s", id);

  sandbox->origin = xstrdup(plan->entries[0].revision->project);
  sandbox->services = xcalloc(plan->count, sizeof *sandbox->services);
  PB_SET(sandbox, since_ms, now_ms);
  PB_SET(sandbox, deadline_ms, now_ms + LIFETIME_MS);

  bool copies_networks = has_changes(plan) && sandbox_separates_services(writer->cache, plan);
  char limitation[SANDBOX_LIMITATION_MAX];
  memcpy(limitation, plan->limitation, sizeof limitation);
  for (const struct sandbox_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
    const char *node = sandbox_node_of(sandbox, list_entry(sandbox, entry));
    AUTO_PB Model__ServiceSpec *spec = sandbox_spec(entry->revision->spec, ret_name, entry->from_snapshot ? NULL : node, limitation);
    if (copies_networks)
      sandbox_copy_networks(writer->cache, entry->revision->spec, spec);
    if (has_changes(plan)) {
      sandbox_spec_add_deploy_steps(spec, entry->revision->spec, entry->changed);
      keep_awaited_servers(plan, entry, spec);
    }
    if (was_released(writer->cache, entry->revision))
      pb_free(TAKE(spec->release));

    put_revision(entry->revision, spec, entry->changed, txn);
    put_images(writer->cache, entry->revision, ret_name, txn);
    if (spec->job)
      put_job(spec, now_ms, txn);
    else
      put_service(spec, now_ms, txn);
  }
  api_set_text(&sandbox->limitation, *limitation ? limitation : NULL);

  Model__Project project = MODEL__PROJECT__INIT;
  project.name = ret_name;
  PB_SET(&project, created_ms, now_ms);
  sandbox_put(writer->cache, &project, sandbox, txn);
  return 0;
}

int sandbox_create(struct record_writer *writer, const struct sandbox_plan *plan, const char *owner, const char *node, struct storec_txn *txn,
                   char ret_name[64], struct err *err) {
  assert(plan->count && sandbox_check_turn(writer->cache, NULL, node, err) == 0);
  if (check_plan(writer->cache, plan, node, FEATURE_LEVEL_RECOVERY, err) < 0)
    return -1;

  AUTO_PB Model__Sandbox *sandbox = pb_new(&model__sandbox__descriptor);
  sandbox->owner = xstrdup(owner);
  sandbox->node = xstrdup(node);
  if (put_new(writer, plan, sandbox, txn, ret_name, err) < 0)
    return -1;

  writer_serialize_spec_change(writer, txn); /* no deploy may delete the stored files of these revisions meanwhile */
  return 0;
}

int sandbox_enqueue(struct record_writer *writer, const struct sandbox_plan *plan, const char *operation, struct storec_txn *txn, char ret_name[64],
                    struct err *err) {
  assert(plan->count && plan->entries[0].node);
  if (check_plan(writer->cache, plan, plan->entries[0].node, FEATURE_LEVEL_CHECKPOINTS, err) < 0)
    return -1;

  AUTO_PB Model__Sandbox *sandbox = pb_new(&model__sandbox__descriptor);
  sandbox->owner = xasprintf(SANDBOX_OPERATION_OWNER "%s", operation);
  sandbox->operation = xstrdup(operation);
  sandbox->node = xstrdup(plan->entries[0].node);
  PB_SET(sandbox, phase, MODEL__SANDBOX_PHASE__SANDBOX_QUEUED);
  return put_new(writer, plan, sandbox, txn, ret_name, err);
}
