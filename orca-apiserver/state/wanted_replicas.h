/* How many instances a service should have when its file says "per-node" or "auto": what a deploy begins with.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_WANTED_REPLICAS_H
#define ORCA_APISERVER_WANTED_REPLICAS_H

#include "orca-apiserver/state/cache.h"

Model__ReplicasMode service_replicas_mode(const Model__Service *service); /* of the last deploy; NULL: fixed */

/* The nodes that may run the service; lost: also those that don't answer. Resources in use don't count: an instance that doesn't fit stays pending,
 * with the reason. */
uint32_t eligible_nodes(const struct api_cache *cache, const Model__ServiceSpec *spec, bool lost);

/* Where the images of a service or job run, as in architecture.h. */
uint32_t service_architectures(const struct api_cache *cache, const char *project, const char *name);
/* The revision's spec with the numbers and rules that the service has since. Borrows from both. */
Model__ServiceSpec spec_as_scaled(const Model__ServiceSpec *spec, const Model__Service *service);
/* The same as a file would declare it: without counts that orca computes, or a default that was omitted. service: NULL for a job. */
Model__ServiceSpec spec_with_declared_replicas(const Model__ServiceSpec *spec, const Model__Service *service);

/* old: the service as it is; NULL: it is new. */
uint32_t wanted_replicas(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old);

/* Whether the deploy of the spec changes how many instances there are, or the rules for that. */
bool replicas_change(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old);
/* Stores both in the service. */
void set_replicas(const struct api_cache *cache, const Model__ServiceSpec *spec, const Model__Service *old, Model__Service *service);

bool node_has_labels(const Model__Node *node, Model__Pair *const *labels, size_t count);
bool node_takes_project(const Model__Node *node, const char *project);
/* A rollout without instances would complete unseen, so a sleeping service gets one. */
void wake_for_rollout(Model__Service *service);

#endif
