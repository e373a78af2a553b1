#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/records.h"

static bool is_manual_rollback(const Model__Deploy *deploy) {
  const char *by = PB_STR(deploy->by);
  return strcmp(PB_STR(deploy->kind), "rollback") == 0 && strcmp(by, AUTOMATIC_ROLLBACK_ACTOR) != 0 && strcmp(by, REMEDIATION_ACTOR) != 0;
}

/* A deploy of a service also replaces the processes that inherit from it. */
static bool is_deployed_with(const struct api_cache *cache, const Model__DeployedService *entry, const char *name) {
  if (!name || strcmp(PB_STR(entry->name), name) == 0)
    return true;

  const Model__ServiceSpec *spec = api_deployed_spec(cache, entry->project, PB_STR(entry->name));
  return *name && spec && strcmp(PB_STR(spec->inherit), name) == 0;
}

static bool has_rollback_deploy(const struct api_cache *cache, const char *project, const char *name, int64_t since_ms) {
  struct api_records all = api_records(cache, API_DEPLOYS);

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    if (deploy->started_ms <= since_ms || !is_manual_rollback(deploy))
      continue;

    for (size_t i = 0; i < deploy->n_services; i++)
      if (strcmp(PB_STR(deploy->services[i]->project), project) == 0 && is_deployed_with(cache, deploy->services[i], name))
        return true;
  }
  return false;
}

/* The deploy record of a data rollback lists only the services that it starts. */
static bool has_undo_checkpoint(const struct api_cache *cache, const char *project, int64_t since_ms) {
  struct api_records all = api_records_of_project(cache, API_CHECKPOINTS, project);

  for (const Model__Checkpoint *checkpoint; (checkpoint = api_next(&all));)
    if (checkpoint_kind(checkpoint) == CHECKPOINT_UNDO && checkpoint->created_ms > since_ms)
      return true;
  return false;
}

/* A deploy before the switch would fail the data rollback. After the switch, the user may delete the undo checkpoint. */
static bool has_rollback_operation(const struct api_cache *cache, const char *project, int64_t since_ms) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *operation; (operation = api_next(&all));) {
    bool takes_effect = operation->data_rollback && (operation->state == OPERATION(RUNNING) || operation->irreversible);
    if (takes_effect && operation->created_ms > since_ms && strcmp(operation_project(operation), project) == 0)
      return true;
  }
  return false;
}

bool manual_rollback_since(const struct api_cache *cache, const char *project, const char *name, int64_t since_ms) {
  return has_rollback_deploy(cache, project, name, since_ms) || has_undo_checkpoint(cache, project, since_ms) ||
         has_rollback_operation(cache, project, since_ms);
}
