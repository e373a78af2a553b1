/* What the records of volumes want of an agent: which copy each instance gets, and the node's tasks (node.proto).
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_VOLUME_ORDERS_H
#define ORCA_APISERVER_STATE_VOLUME_ORDERS_H

#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "proto/node.pb-c.h"

/* Sets the assignment's `volumes`. Free each with pb_free(), and the list with free(). */
void volume_bindings(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec, Node__Assignment *assignment);

/* Called for each task of a record. The task is borrowed. */
typedef void volume_task_fn(void *arg, const char *node, const Node__VolumeTask *task);
void volume_each_task(const struct api_cache *cache, const Model__VolumeRecord *record, volume_task_fn *each, void *arg);
/* Returns whether the tasks of the copy's node include a note for it. */
bool volume_copy_is_noted(const Model__VolumeRecord *record, const Model__VolumeCopy *copy);
/* All tasks of a node. The caller frees them with pb_free(). */
Node__VolumeTasks *volume_tasks_of_node(const struct api_cache *cache, const char *node);

#endif
