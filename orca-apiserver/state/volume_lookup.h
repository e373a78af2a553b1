/* Finds records of volumes in the cache, their users, and what nodes say of their copies. Results are borrowed from the cache.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUME_LOOKUP_H
#define ORCA_APISERVER_STATE_VOLUME_LOOKUP_H

#include "common/spec/volume_record.h"
#include "orca-apiserver/state/records.h"

/* slot "": the volume itself. NULL: there is no record; one that is there may be of a removed volume: see volume_exists(). mod may be NULL. */
const Model__VolumeRecord *volume_get(const struct api_cache *cache, const char *project, const char *name, const char *slot, uint64_t *mod);
struct api_records volumes_of_project(const struct api_cache *cache, const char *project);
struct api_records volume_slots(const struct api_cache *cache, const char *project, const char *name);
/* The record that an instance of the service or job uses on the node. NULL: that volume does not exist yet. */
const Model__VolumeRecord *volume_on_node(const struct api_cache *cache, const char *project, const char *service, const char *name,
                                          const char *node);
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

/* What the node has reported of a copy. NULL: it does not have it, or has not said so. */
const Model__FoundCopy *node_found_copy(const struct api_cache *cache, const char *node, const char *copy);
/* Whether the node is registered and connected, and its Docker answers. */
bool node_can_work(const struct api_cache *cache, const char *node);
/* Whether no daemon of the node answers, or it was removed. */
bool node_is_gone(const struct api_cache *cache, const char *node);
/* Whether the volume's data can be used now: a copy counts, and is on a node that is not gone. */
bool volume_is_reachable(const struct api_cache *cache, const Model__VolumeRecord *record);

/* Whether the cluster was restored and is still held. Agents get no desired state then, and nothing is scheduled. */
bool cluster_is_held(const struct api_cache *cache);

#endif
