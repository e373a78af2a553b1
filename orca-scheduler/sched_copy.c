#include "orca-scheduler/sched_copy.h"

#include "common/bus/pb.h"
#include "common/spec/ids.h"

static void copy_nodes(struct sched_state *to, const struct sched_state *from, int64_t now) {
  char key[KEY_MAX];
  for (size_t i = 0; i < from->nodes.count; i++) {
    const struct place_node *node = from->nodes.nodes[i];
    key_named(key, KEY_NODES, node->name);
    if (node->record)
      sched_state_set(to, key, node->record, now);
    key_named(key, KEY_NODE_STATUS, node->name);
    if (node->status)
      sched_state_set(to, key, node->status, now);
  }
}

static void copy_instance(struct sched_state *to, const struct sched_service *service, const struct sched_instance *from, int64_t now) {
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCES, service->project, service->name, from->number);
  if (from->record)
    sched_state_set(to, key, from->record, now);
  key_numbered(key, KEY_INSTANCE_STATUS, service->project, service->name, from->number);
  if (from->status)
    sched_state_set(to, key, from->status, now);
  struct sched_instance *copy = sched_service_instance(sched_state_service(to, service->id), from->number);
  /* What this scheduler has seen with its own clock. */
  copy->ready_since_ms = from->ready_since_ms;
  copy->first_ready_ms = from->first_ready_ms;
  copy->was_available = from->was_available;
  copy->orphan = from->orphan;
}

static void copy_service(struct sched_state *to, const struct sched_service *from, int64_t now) {
  char key[KEY_MAX];
  for (size_t i = 0; i < from->revision_count; i++) {
    key_numbered(key, KEY_REVISIONS, from->project, from->name, from->revisions[i]->number);
    sched_state_set(to, key, from->revisions[i]->record, now);
  }
  key_service(key, KEY_SERVICES, from->project, from->name);
  if (from->record)
    sched_state_set(to, key, from->record, now);
  key_service(key, KEY_ROLLOUTS, from->project, from->name);
  if (from->rollout)
    sched_state_set(to, key, from->rollout, now);
  for (size_t i = 0; i < from->instance_count; i++)
    copy_instance(to, from, from->instances[i], now);
  struct sched_service *copy = sched_state_service(to, from->id);
  if (!copy)
    return;
  copy->pending = from->pending;
  copy->rollout_is_old = from->rollout_is_old;
  copy->wake_ms = from->wake_ms;
  for (size_t i = 0; i < from->revision_count; i++) {
    key_numbered(key, KEY_REVISIONS, from->project, from->name, from->revisions[i]->number);
    if (from->revisions[i]->gone)
      sched_state_set(to, key, NULL, now);
  }
}

void sched_state_copy(struct sched_state *to, const struct sched_state *from, int64_t now_ms) {
  copy_nodes(to, from, now_ms);
  for (size_t i = 0; i < from->count; i++)
    copy_service(to, from->list[i], now_ms);
  to->synced = true;
}
