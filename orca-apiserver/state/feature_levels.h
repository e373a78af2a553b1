/* Compares the feature levels that nodes report with what a feature needs. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_STATE_FEATURE_LEVELS_H
#define ORCA_APISERVER_STATE_FEATURE_LEVELS_H

#include "common/spec/feature_level.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

bool node_has_feature_level(const struct api_cache *cache, const char *node, enum feature_level level);
bool all_nodes_have_feature_level(const struct api_cache *cache, enum feature_level level); /* reachable or not */

/* Returns the name of a reachable node below the level, or NULL. Unreachable nodes do not count, so that they cannot block a recovery. */
const char *feature_level_blocker(const struct api_cache *cache, enum feature_level level);

/* Returns whether every reachable master has the level, so that new kinds of records can be written. */
bool masters_have_feature_level(const struct api_cache *cache, enum feature_level level);

/* Adds a fault for each spec with a key that some node, reachable or not, would ignore. */
void feature_levels_check_deploy(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);

#endif
