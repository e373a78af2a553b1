/* What is wrong with a node that is connected, for status, doctor and alerts. Threads: pure functions. */
#ifndef ORCA_APISERVER_STATE_NODE_HEALTH_H
#define ORCA_APISERVER_STATE_NODE_HEALTH_H

#include "orca-apiserver/state/cache.h"

struct node_problem {
  const char *check;  /* "docker", or a name from the table in node_health.c */
  char text[400];     /* continues "node NAME: " */
  const char *remedy; /* borrowed from the cache */
};
#define NODE_PROBLEMS_MAX 10

/* Returns how many there are, causes before their effects. All broken paths are one problem. status may be NULL. */
size_t node_problems(const struct api_cache *cache, const Model__NodeStatus *status, struct node_problem ret[NODE_PROBLEMS_MAX]);
/* Whether it gets instances only if no other node fits, or none at all. */
bool node_is_degraded(const struct api_cache *cache, const Model__NodeStatus *status);

/* Whether nothing is known of the instance any more: no daemon of its node is connected. */
bool instance_is_lost(const struct api_cache *cache, const Model__Instance *instance);
/* Why a lost instance is not ready, and what it waits for. */
void instance_lost_reason(const struct api_cache *cache, const Model__Instance *instance, char *out, size_t size);

#endif
