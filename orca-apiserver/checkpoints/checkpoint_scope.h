/* Decides which deploys need a checkpoint, and what it contains. All workloads must be linked. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_SCOPE_H
#define ORCA_APISERVER_CHECKPOINTS_CHECKPOINT_SCOPE_H

#include "orca-apiserver/checkpoints/workloads.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"
#include "orca-apiserver/state/volumes/volume_snapshot.h"

/* Returns whether the workload takes checkpoints, and a waiting revision belongs to its deploy. */
bool checkpoint_is_due(const struct workloads *all, const struct workload *workload);
/* Returns whether the workload is a database whose wanted revision cannot migrate the data of `before`, which may be NULL. */
bool checkpoint_keeps_database_version(const struct workload *workload, const Model__Revision *before);
/* Returns whether the deploy only changes settings of databases. It migrates no data and may be a repair, so a failed checkpoint does not stop it. */
bool checkpoint_is_optional(const struct workloads *all);

/* Fills in a new checkpoint for the owner. It has no members if there is no data to protect. ERR_BUSY: a retry may succeed. */
int checkpoint_scope(const struct workloads *all, const struct workload *owner, Model__Checkpoint *checkpoint,
                     struct volume_snapshot_sources *sources, struct err *err);

/* Sets `follows` in a new checkpoint if an unsuccessful deploy may have changed its volumes. */
void checkpoint_link_failed_deploy(const struct workloads *all, Model__Checkpoint *checkpoint);
/* Adds descriptions of the workload's data that the checkpoint lacks to the keys of `ret`. */
void checkpoint_find_uncovered(const struct workloads *all, const struct workload *workload, const Model__Checkpoint *checkpoint,
                               struct api_smap *ret);

#endif
