/* What a rollback with data would do, and whether it may. Threads: the loop's; valid while the cache does not change. */
#ifndef ORCA_APISERVER_CHECKPOINTS_ROLLBACK_PLAN_H
#define ORCA_APISERVER_CHECKPOINTS_ROLLBACK_PLAN_H

#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/checkpoints/workloads.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

struct rollback_item {
  const struct workload *workload;
  const Model__CheckpointMember *member; /* NULL: it became a client after the checkpoint */
  uint64_t revision;                     /* that it returns to; 0: none matches the data */
  const Model__ServiceSpec *missing;     /* a deleted service that this revision needs, or NULL */
  const Model__VolumeRecord *renamed;    /* a volume whose former name keeps the checkpoint's revision from starting, or NULL */
  bool starts;
  bool resumes;            /* it starts although it was stopped before the rollback */
  bool is_recreated;       /* it replaces a deleted dependency, and keeps its current revision */
  bool is_possible_client; /* it may name a restored database in its image or a volume, so it is restarted, but not rolled back */
};

struct rollback_plan {
  const Model__Checkpoint *checkpoint;
  struct workloads all;
  struct rollback_item *items; /* everything that is stopped, except tasks */
  size_t count;
  bool has_started;
  bool has_database;                /* among the restored data */
  struct api_smap uncovered, notes; /* the keys are texts for people; set by rollback_plan_check() */
};

/* Returns the service's checkpoint with this ID, or for NULL the one from before its last deploy and any failed attempts at it. NULL: err. */
const Model__Checkpoint *rollback_choose_checkpoint(const struct api_cache *cache, const Model__Service *service, const char *id, struct err *err);

/* work: the running rollback's state, or NULL before it starts. */
struct rollback_plan rollback_plan_new(const struct api_cache *cache, const struct keyring *ring, const Model__Checkpoint *checkpoint,
                                       const Model__DataRollbackWork *work);
void rollback_plan_fini(struct rollback_plan *plan);
/* Checks everything but the volumes. */
int rollback_plan_check(struct rollback_plan *plan, struct record_writer *writer, const struct keyring *ring, const struct api_principal *who,
                        struct err *err);
/* Replaces the members of `work` with the present state of the items, in the same order. */
void rollback_plan_record(const struct rollback_plan *plan, Model__DataRollbackWork *work);

/* Returns whether the workload is a one-off container that must stop before the switch. */
bool rollback_plan_stops_task(const struct rollback_plan *plan, const struct workload *workload);
/* Returns an instance that must stop but whose node cannot stop it now, preferring one on an unreachable node. NULL: there is none. */
const Model__Instance *rollback_plan_unstoppable(const struct rollback_plan *plan);

/* Returns the spec with which the item starts on restored volumes, or NULL if it is not such a service. */
const Model__ServiceSpec *rollback_plan_restored_holder(const struct rollback_plan *plan, const struct rollback_item *item);

#endif
