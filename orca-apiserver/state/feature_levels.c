#include "orca-apiserver/state/feature_levels.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec_reach.h"

bool node_has_feature_level(const struct api_cache *cache, const char *node, enum feature_level level) {
  const Model__NodeStatus *status = api_cache_node_status(cache, node);
  return status && status->feature_level >= level;
}

/* A node without a version has never connected. */
static const char *first_below(const struct api_cache *cache, enum feature_level level, bool only_reachable) {
  struct api_records all = api_records(cache, API_NODE_STATUS);

  for (const Model__NodeStatus *node; (node = api_next(&all));) {
    bool reachable = node->state != MODEL__NODE_STATE__NODE_UNREACHABLE || node->machine_answers;
    if (node->version && node->feature_level < level && (reachable || !only_reachable))
      return PB_STR(node->name);
  }
  return NULL;
}

bool all_nodes_have_feature_level(const struct api_cache *cache, enum feature_level level) {
  return !first_below(cache, level, false);
}

const char *feature_level_blocker(const struct api_cache *cache, enum feature_level level) {
  return first_below(cache, level, true);
}

bool masters_have_feature_level(const struct api_cache *cache, enum feature_level level) {
  struct api_records masters = api_records(cache, API_MASTERS);

  for (const Model__Master *master; (master = api_next(&masters));)
    if (api_node_is_ready(cache, master->name) && !node_has_feature_level(cache, master->name, level))
      return false;
  return true;
}

static bool all_masters_have_feature_level(const struct api_cache *cache, enum feature_level level) {
  struct api_records masters = api_records(cache, API_MASTERS);

  for (const Model__Master *master; (master = api_next(&masters));)
    if (!node_has_feature_level(cache, master->name, level))
      return false;
  return true;
}

struct newest_key {
  const struct api_cache *cache;
  enum feature_level level;
  char path[160];
};

static void find_newest_key(void *arg, const struct spec_value *value) {
  struct newest_key *newest = arg;
  if (value->level <= newest->level)
    return;

  /* Templates set this key. Only masters read it, and a snapshot checks the nodes that it needs. */
  if (strcmp(value->path, "deploy.checkpoint") == 0 && all_masters_have_feature_level(newest->cache, value->level))
    return;

  newest->level = value->level;
  snprintf(newest->path, sizeof newest->path, "%s", value->path);
}

void feature_levels_check_deploy(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults) {
  if (!first_below(cache, FEATURE_LEVEL_CURRENT, false))
    return;

  size_t services = 0, jobs = 0;
  for (size_t i = 0; i < set->service_count; i++) {
    char path[64];
    if (set->services[i]->job)
      snprintf(path, sizeof path, "jobs[%zu]", jobs++);
    else
      snprintf(path, sizeof path, "services[%zu]", services++);

    struct newest_key newest = {.cache = cache};
    spec_walk(set->services[i], find_newest_key, &newest);

    const char *node = first_below(cache, newest.level, false);
    if (node)
      spec_fault_add(faults, "", 0, 0, path, "node %s runs an earlier release, which does not support `%s`: finish `orcactl update` first", node,
                     newest.path);
  }
}
