/* The services and jobs of a project, with the revisions that they run and the dependencies between them.
 * Threads: the loop's. Records are borrowed from the cache. */
#ifndef ORCA_APISERVER_CHECKPOINTS_WORKLOADS_H
#define ORCA_APISERVER_CHECKPOINTS_WORKLOADS_H

#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/records.h"

struct workload {
  const char *name;
  const Model__Service *service; /* either this */
  const Model__Job *job;         /* or this */
  uint64_t mod;                  /* of that record */
  const Model__Revision *wanted;
  const Model__Revision *running; /* NULL: no revision has run on the current data */
  enum checkpoint_gate gate;
  bool changes; /* its wanted revision starts when the gate opens */

  /* Set by workloads_link(), for both revisions: */
  struct api_smap volumes; /* names of the volumes that it mounts */
  struct api_smap needs;   /* name → struct workload: itself and its transitive dependencies */
  struct api_smap outside; /* descriptions of its dependencies outside the project */
};

struct workloads {
  const struct api_cache *cache;
  const char *project; /* borrowed */
  struct workload *list;
  size_t count;
};

struct workloads workloads_of_project(const struct api_cache *cache, const char *project);
/* Finds the dependencies. It decrypts secrets to search them for hostnames. */
void workloads_link(struct workloads *all, const struct keyring *ring);
void workloads_fini(struct workloads *all);
struct workload *workloads_find(const struct workloads *all, const char *name); /* NULL: none */

bool workload_is_task(const struct workload *workload);
bool workload_is_database(const struct workload *workload);
bool workload_is_stopped(const struct workload *workload);
bool workload_takes_checkpoints(const struct workload *workload);
/* Returns whether it mounts one of the checkpoint's volumes. */
bool workload_holds(const struct workload *workload, const Model__Checkpoint *checkpoint);
/* Returns whether it or one of its dependencies does. */
bool workload_is_client(const struct workload *workload, const Model__Checkpoint *checkpoint);

/* Appends its present state to a list in a record, with the wanted revision as the target. Returns the entry. */
Model__CheckpointMember *workload_record(const struct workloads *all, const struct workload *workload, Model__CheckpointMember ***list,
                                         size_t *count);
/* Returns whether it has not been deployed, restarted or recreated since that entry was recorded. workload may be NULL. */
bool workload_is_unchanged(const struct workload *workload, const Model__CheckpointMember *entry);
void workload_put_job(const struct workload *workload, const Model__Job *changed, struct storec_txn *txn);
/* A paused service stays stopped. */
void workload_set_stopped(const struct workload *workload, bool stopped, int64_t now_ms, struct storec_txn *txn);

#endif
