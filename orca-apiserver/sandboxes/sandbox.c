#include "orca-apiserver/sandboxes/sandbox.h"

#include <assert.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/spec/engines/backup_rules.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define LIFETIME_MS (INT64_C(24) * 3600 * 1000)
#define DISK_PERCENT_MAX 95u
#define DISK_PERCENT_PLANNED 90u
#define DUMP_GROWTH 3u /* the dump, the loaded tables with their indexes, and the write-ahead log */
#define ID_LEN 10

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

bool sandbox_is_on(const struct api_cache *cache, const char *node) {
  struct api_records all = api_records_of_sandboxes(cache, API_PROJECTS);

  for (const Model__Project *other; (other = api_next(&all));)
    if (other->sandbox && !node_is_gone(cache, other->sandbox->node) && nodes_may_share_docker(cache, PB_STR(other->sandbox->node), node))
      return true;
  return false;
}

static int check_disk_space(const Model__NodeStatus *node, const struct sandbox_plan *plan, struct err *err) {
  uint64_t needed = 0;
  for (const struct sandbox_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
    if (!entry->backup)
      continue;

    bool is_dump = restore_rules_of(entry->revision->spec, entry->backup).load != RESTORE_FILES;
    needed += entry->backup->size * (is_dump ? DUMP_GROWTH : 1);
  }

  if (node->docker_disk_size && node->disk_percent + needed * 100 / node->docker_disk_size >= DISK_PERCENT_PLANNED)
    return err_set(err, ERR_NO_SPACE, "a sandbox needs about %llu MiB, which would fill more than %u%% of the disk on node %s",
                   (unsigned long long)(needed >> 20) + 1, DISK_PERCENT_PLANNED, node->name);
  return 0;
}

/* The copy runs exactly the image that production has resolved. It is stopped until its turn. */
static void put_service(const struct api_cache *cache, const Model__Revision *original, Model__ServiceSpec *spec, int64_t now_ms,
                        struct storec_txn *txn) {
  char key[KEY_MAX], hash[65];
  spec_hash(spec, hash);

  Model__Revision revision = *original;
  revision.project = spec->project;
  revision.spec = spec;
  revision.spec_hash = hash;
  PB_SET(&revision, number, 1);
  PB_SET(&revision, force_pull, false);
  key_numbered(key, KEY_REVISIONS, spec->project, spec->name, 1);
  api_put_at(txn, key, 0, &revision.base);

  const Model__RevisionStatus *resolved = api_cache_revision_status(cache, original->project, original->name, original->number);
  key_numbered(key, KEY_REVISION_STATUS, spec->project, spec->name, 1);
  if (resolved)
    api_put_at(txn, key, 0, &resolved->base);

  Model__Service service = MODEL__SERVICE__INIT;
  service.project = spec->project;
  service.name = spec->name;
  PB_SET(&service, revision, 1);
  PB_SET(&service, last_revision, 1);
  PB_SET(&service, replicas, 1);
  PB_SET(&service, spec_replicas, 1);
  PB_SET(&service, stopped, true);
  PB_SET(&service, created_ms, now_ms);
  PB_SET(&service, updated_ms, now_ms);
  api_put_service(txn, 0, &service);
}

int sandbox_create(struct record_writer *writer, const struct sandbox_plan *plan, const char *owner, const char *node, struct storec_txn *txn,
                   char ret_name[64], struct err *err) {
  assert(plan->count && !sandbox_is_on(writer->cache, node));
  const struct api_cache *cache = writer->cache;
  int64_t now_ms = writer_now_ms(writer);

  const char *outdated = feature_level_blocker(cache, FEATURE_LEVEL_RECOVERY);
  if (outdated)
    return err_set(err, ERR_CONFLICT, "node %s runs an earlier release: finish `orcactl update`", outdated);
  if (sandbox_check_node(cache, node, err) < 0)
    return -1;
  if (check_disk_space(api_cache_node_status(cache, node), plan, err) < 0)
    return -1;

  char id[ID_LEN + 1];
  if (crypto_random_id(id, ID_LEN, err) < 0)
    return -1;
  snprintf(ret_name, 64, SANDBOX_PREFIX "%s", id);

  AUTO_PB Model__Sandbox *sandbox = pb_new(&model__sandbox__descriptor);
  sandbox->origin = xstrdup(plan->entries[0].service->project);
  sandbox->owner = xstrdup(owner);
  sandbox->node = xstrdup(node);
  sandbox->services = xcalloc(plan->count, sizeof *sandbox->services);
  PB_SET(sandbox, since_ms, now_ms);
  PB_SET(sandbox, deadline_ms, now_ms + LIFETIME_MS);

  char limitation[SANDBOX_LIMITATION_MAX];
  memcpy(limitation, plan->limitation, sizeof limitation);
  for (const struct sandbox_entry *entry = plan->entries; entry < plan->entries + plan->count; entry++) {
    AUTO_PB Model__ServiceSpec *spec = sandbox_spec(entry->revision->spec, ret_name, node, limitation);
    put_service(cache, entry->revision, spec, now_ms, txn);

    Model__SandboxService *listed = sandbox->services[sandbox->n_services++] = pb_new(&model__sandbox_service__descriptor);
    listed->name = xstrdup(spec->name);
    if (entry->backup)
      PB_SET(listed, backup, entry->backup->number);
  }
  api_set_text(&sandbox->limitation, *limitation ? limitation : NULL);

  Model__Project project = MODEL__PROJECT__INIT;
  project.name = ret_name;
  PB_SET(&project, created_ms, now_ms);
  sandbox_put(cache, &project, sandbox, txn);
  writer_serialize_spec_change(writer, txn); /* no deploy may delete the stored files of these revisions meanwhile */
  return 0;
}
