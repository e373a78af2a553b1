#include "orca-apiserver/controllers/replication/copy_plan.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/architecture.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define DISK_PERCENT_MAX 90u

/* A worker learns nothing about the images of projects that it may not run. */
static bool may_have(const struct api_cache *cache, const Model__Node *node, const char *project, const char *id) {
  if (!node || node_takes_project(node, project) || api_record(cache, API_MASTERS, node->name, NULL))
    return true;

  const Model__ImageCopies *copies = image_copies_get(cache, id);
  return copies && image_is_in_docker_of(copies, node->name);
}

void copy_plan_observed(const struct api_cache *cache, const struct kept_images *kept, const Model__Node *node, struct api_smap *ids) {
  for (size_t i = 0; i < kept->count; i++)
    if (may_have(cache, node, kept->list[i].revision->project, kept->list[i].id))
      api_smap_slot(ids, kept->list[i].id);

  struct api_records pushed = api_records(cache, API_IMAGES);
  for (const Model__PushedImage *image; (image = api_next(&pushed));)
    if (may_have(cache, node, image->project, PB_STR(image->id)))
      api_smap_slot(ids, PB_STR(image->id));
}

/* Lower is better: a node that could run the image comes first, then the emptiest disk. */
static unsigned cost_of(const Model__Node *node, const Model__NodeStatus *status, const Model__ImageCopies *copies) {
  unsigned cost = status->disk_percent;
  if (node->drain)
    cost += 100;
  if (!architecture_fits(architecture_hosts_of_one(PB_STR(copies->architecture)), status))
    cost += 200;
  return cost;
}

const char *copy_plan_target(const struct api_cache *cache, const struct kept_image *image, const struct api_smap *failed) {
  if (!image_source(cache, image->copies, ""))
    return NULL;

  const char *best = NULL;
  unsigned best_cost = 0, holders = 0;
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    if (!node_can_work(cache, node->name) || !node_takes_project(node, image->revision->project))
      continue;
    if (names_contain(image->copies->nodes, image->copies->n_nodes, node->name)) {
      holders++;
      continue;
    }

    const Model__NodeStatus *status = api_cache_node_status(cache, node->name);
    if (image->copies->n_converted_on && !status->containerd_store) /* it would convert the image too */
      continue;

    AUTO_FREE char *pair = xasprintf("%s %s", image->id, node->name);
    if (status->disk_percent >= DISK_PERCENT_MAX || api_smap_has(failed, pair) || !node_has_feature_level(cache, node->name, FEATURE_LEVEL_RECOVERY))
      continue;

    unsigned cost = cost_of(node, status, image->copies);
    if (!best || cost < best_cost) {
      best = node->name;
      best_cost = cost;
    }
  }
  return holders < IMAGE_COPIES_WANTED ? best : NULL;
}
