#include "orca-scheduler/place/database_placement.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/data_directory.h"
#include "common/text_elide.h"
#include "orca-scheduler/node_loss.h"

struct claim {
  const struct sched_state *state;
  const struct sched_service *service;
  const struct sched_revision *revision;
  const struct sched_instance *holder; /* the new instance must use its node; NULL: any node */
  char *why;                           /* ROLLOUT_TEXT bytes */
  bool only_lost_nodes;                /* servers on other nodes are ignored */
};

/* The service's users may have no access to another project. */
static const char *name_for(const struct claim *claim, const struct sched_instance *other) {
  return strcmp(other->service->project, claim->service->project) == 0 ? other->service->id : "another project";
}

static bool is_own_replica(const struct claim *claim, const struct sched_instance *other) {
  return other->service == claim->service && !other->record->job && !claim->revision->spec->job;
}

/* A fenced instance starts again when its node returns, unless it is stopped. The transaction that places its replacement stops it. */
static bool is_fenced(const struct claim *claim, const struct sched_instance *other) {
  if (!other->was_lost || other->counted_as->spec->on_partition != MODEL__ON_PARTITION__ON_PARTITION_STOP)
    return false;
  return other->record->desired == MODEL__DESIRED__DESIRED_STOP || is_own_replica(claim, other);
}

static bool may_run(const struct claim *claim, const struct sched_instance *other) {
  if (!other->counted || !other->counted->record || other->record->completed || is_fenced(claim, other))
    return false;

  const Model__InstanceStatus *status = sched_instance_status(other);
  return !(other->record->job && status && status->phase == MODEL__PHASE__PHASE_EXITED);
}

/* Only earlier releases accepted several replicas on shared storage. Each may have a subdirectory, or a host path may differ on each node. */
static bool is_directory_per_replica(const struct claim *claim, const struct data_use *own) {
  const Model__Service *record = claim->service->record;
  if (!record || own->is_of_sidecar)
    return false;
  return record->replicas > 1 || record->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;
}

static bool shares_directory(const struct sched_instance *other, const struct data_use *own) {
  struct data_use use;
  for (size_t at = 0; data_directory_next(other->counted_as->spec, &at, &use);) {
    AUTO_FREE char *id = use.id;
    if ((own->is_shared || use.is_shared) && strcmp(id, own->id) == 0)
      return true;
  }
  return false;
}

static bool wait_for_stop(struct claim *claim, const struct sched_instance *other) {
  text_format_elided(claim->why, ROLLOUT_TEXT, "waiting for %s to stop on %s: it may use the same data directory", name_for(claim, other),
                     other->record->node);
  return false;
}

/* Returns false if the new instance must wait. */
static bool follow(struct claim *claim, const struct sched_instance *other) {
  const char *node = other->counted->name;
  if (node_is_lost(other->counted)) {
    text_format_elided(claim->why, ROLLOUT_TEXT,
                       "%s may still use the same data directory on unreachable node %s: power the node off, then run `orcactl node rm %s`",
                       name_for(claim, other), node, node);
    return false;
  }
  if (claim->only_lost_nodes)
    return true;
  if (other->record->desired != MODEL__DESIRED__DESIRED_RUN || (claim->holder && claim->holder->counted != other->counted))
    return wait_for_stop(claim, other);

  claim->holder = other;
  return true;
}

static bool follow_users(struct claim *claim, const struct data_use *own) {
  const struct sched_volume *directory = sched_volumes_find_directory(&claim->state->volumes, own->id);

  for (size_t i = 0; directory && i < directory->user_count; i++) {
    const struct sched_service *user = directory->users[i];

    for (size_t k = 0; k < user->instance_count; k++) {
      const struct sched_instance *other = user->instances[k];
      if (!may_run(claim, other) || (is_own_replica(claim, other) && is_directory_per_replica(claim, own)))
        continue;
      if (shares_directory(other, own) && !follow(claim, other))
        return false;
    }
  }
  return true;
}

/* A new leader has no spec of a deleted service, so any of its instances may be a server. One on a lost node would block the project's databases
 * indefinitely, and does not count. */
static bool outlasts_deleted(struct claim *claim) {
  for (size_t i = 0; i < claim->state->count; i++) {
    const struct sched_service *service = claim->state->list[i];
    if (!service->follows_all || strcmp(service->project, claim->service->project) != 0)
      continue;

    for (size_t k = 0; k < service->instance_count; k++) {
      const struct sched_instance *other = service->instances[k];
      if (!other->record || other->counted || (service->record && !other->orphan))
        continue;

      const struct place_node *node = place_node_find(&claim->state->nodes, PB_STR(other->record->node));
      if (node && !node_is_lost(node))
        return wait_for_stop(claim, other);
    }
  }
  return true;
}

static void allow_only_holder(struct placement_constraints *constraints, const struct claim *claim) {
  const struct place_node *node = claim->holder->counted;
  const bool *before = constraints->request.has_volumes;
  bool *allowed = xcalloc(claim->state->nodes.count, sizeof *allowed);
  allowed[node->index] = !before || before[node->index];

  free(constraints->has_volumes);
  constraints->request.has_volumes = constraints->has_volumes = allowed;
  constraints->request.volume = constraints->volume;
  text_format_elided(constraints->volume, PLACE_TEXT, "%s uses the same data directory on %s", name_for(claim, claim->holder), node->name);
}

bool database_constrain(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                        const struct sched_revision *revision, char why[ROLLOUT_TEXT]) {
  struct claim claim = {.state = state, .service = service, .revision = revision};
  struct data_use own;
  claim.why = why;

  for (size_t at = 0; data_directory_next(revision->spec, &at, &own);) {
    bool may_start = follow_users(&claim, &own) && (!own.is_shared || outlasts_deleted(&claim));
    free(own.id);
    if (!may_start)
      return false;

    constraints->has_database |= own.is_shared || claim.holder;
  }

  if (claim.holder)
    allow_only_holder(constraints, &claim);
  return true;
}

bool database_awaits_lost_node(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision,
                               char why[ROLLOUT_TEXT]) {
  struct claim claim = {.state = state, .service = service, .revision = revision, .only_lost_nodes = true};
  struct data_use own;
  claim.why = why;

  for (size_t at = 0; data_directory_next(revision->spec, &at, &own);) {
    AUTO_FREE char *id = own.id;
    if (!follow_users(&claim, &own))
      return true;
  }
  return false;
}
