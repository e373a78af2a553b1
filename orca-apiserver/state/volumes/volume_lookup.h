/* Finds records of volumes in the cache, their users, and what nodes say of their copies. Results are borrowed from the cache.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUME_LOOKUP_H
#define ORCA_APISERVER_STATE_VOLUME_LOOKUP_H

#include "common/spec/members.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/state/records.h"

#define VOLUME_UNUSED_MS (INT64_C(7) * 86400000) /* a volume outlives its last user at least for as long as `orcactl undo` brings that back */

/* slot "": the volume itself. NULL: there is no record; one that is there may be of a removed volume: see volume_exists(). mod may be NULL. */
const Model__VolumeRecord *volume_get(const struct api_cache *cache, const char *project, const char *name, const char *slot, uint64_t *mod);
struct api_records volumes_of_project(const struct api_cache *cache, const char *project);
struct api_records volume_slots(const struct api_cache *cache, const char *project, const char *name);
/* The record that a member uses, or an instance that has a node. NULL: that volume does not exist yet. */
const Model__VolumeRecord *volume_of_member(const struct api_cache *cache, const char *project, const char *name, uint32_t member);
const Model__VolumeRecord *volume_of_instance(const struct api_cache *cache, const Model__Instance *instance, const char *name);
/* The member whose slot this is, or would be; 0: it is a node's, whose name may be a number too. */
uint32_t volume_slot_member(const struct api_cache *cache, const char *project, const char *name, const char *slot);
/* The spec that the instance runs: its revision's. NULL: that is gone. */
const Model__ServiceSpec *instance_spec(const struct api_cache *cache, const Model__Instance *instance);

/* Iterates over the services, then the jobs, of a project with their current specs. */
struct spec_walk {
  struct api_records services, jobs;
  const struct api_cache *cache;
  const char *name;
  const Model__Service *service; /* NULL: it is a job */
};
struct spec_walk specs_of_project(const struct api_cache *cache, const char *project);
const Model__ServiceSpec *next_spec(struct spec_walk *walk); /* NULL at the end */
/* How the first service or job that uses the named volume defines it. NULL: none uses it. */
const Model__Volume *volume_definition(const struct api_cache *cache, const char *project, const char *name);
/* Returns the host path with this name that a service or job mounts for writing, or NULL. */
const char *volume_host_path(const struct api_cache *cache, const char *project, const char *name);
/* How the first service or job with a seed for the named volume defines it. NULL: none has one. */
const Model__Volume *volume_with_seed(const struct api_cache *cache, const char *project, const char *name);
/* Whether the volume is new, and waits for the files that orcactl sends. */
bool volume_awaits_seed(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Why the changes of its seed were left out. NULL: they were not. */
const char *volume_seed_conflict_of(const struct api_cache *cache, const Model__VolumeRecord *record);

const char *volume_first_user(const struct api_cache *cache, const Model__VolumeRecord *record); /* a service or job; "": none has it */
/* Iterates over the instances that have a node and use the volume, or the new copy of its operation there. */
struct api_records volume_instances(const struct api_cache *cache, const Model__VolumeRecord *record);
const Model__Instance *next_volume_instance(const struct api_cache *cache, const Model__VolumeRecord *record, struct api_records *instances);

/* What the node has reported of a copy. NULL: it does not have it, or has not said so. */
const Model__FoundCopy *node_found_copy(const struct api_cache *cache, const char *node, const char *copy);
/* Whether the copy is on that node, or was created or last activated there before the disk joined under another name. */
bool copy_was_on_node(const Model__VolumeCopy *copy, const Model__FoundCopy *found, const char *node);
/* NULL: the node has not ended that task. Else its error, "" after a success. */
const char *node_task_result(const struct api_cache *cache, const char *node, const char *task);
/* Whether the node's agent, or any master, is of a release that knows no records of volumes, and so only copies with the plain name. */
bool node_has_earlier_release(const struct api_cache *cache, const char *node);
/* True for one node, for nodes with loopback addresses, and when one is "", which stands for all. */
bool nodes_may_share_docker(const struct api_cache *cache, const char *a, const char *b);
/* Whether the node is registered and connected, and its Docker answers. */
bool node_can_work(const struct api_cache *cache, const char *node);
/* Whether no daemon of the node answers, none ever has, or it was removed. */
bool node_is_gone(const struct api_cache *cache, const char *node);
/* Fails if the instance is on a node that is gone, so that nothing can confirm its stop. */
int instance_check_reachable(const struct api_cache *cache, const Model__Instance *instance, struct err *err);
/* Whether the volume's data can be used now: a copy counts, and is on a node that is not gone. */
bool volume_is_reachable(const struct api_cache *cache, const Model__VolumeRecord *record);
/* Whether it was a node's own, for replicas = "per-node", and that node was removed. */
bool volume_has_outlived_node(const struct api_cache *cache, const Model__VolumeRecord *record);

/* Whether the cluster was restored and is still held. Agents get no desired state then, and nothing is scheduled. */
bool cluster_is_held(const struct api_cache *cache);

#endif
