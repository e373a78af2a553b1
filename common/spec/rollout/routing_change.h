/* Revisions that differ only in routing share their containers. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_ROLLOUT_ROUTING_CHANGE_H
#define ORCA_COMMON_SPEC_ROLLOUT_ROUTING_CHANGE_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

/* Like spec_same_revision(), but ignores domains, routes and certificates. */
bool spec_same_containers(const Model__ServiceSpec *a, const Model__ServiceSpec *b);
/* Links a new revision to the containers and images of `running`. */
void revision_share_containers(Model__Revision *revision, const Model__Revision *running);
/* Returns the number of the first revision with these containers. */
uint64_t revision_of_containers(const Model__Revision *revision);

#endif
