#include "orca-agent/volumes/volume_list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/volumes/prune_guard.h"
#include "orca-agent/volumes/volume_copy.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_seed.h"
#include "orca-agent/volumes/volume_tasks.h"

#define COPIES_MAX 4096u
#define IMAGE_REPORT_MAX ((size_t)128 << 10)
#define AGAIN NS_PER_SEC /* after a list has failed */

struct volume_list {
  uint64_t begun, arrived; /* numbers of lists */
  bool asking, again;
  struct loop_timer retry;
};

static int by_name(const void *a, const void *b) {
  return strcmp((*(Model__FoundCopy *const *)a)->name, (*(Model__FoundCopy *const *)b)->name);
}

/* NULL: it is no copy of a service's volume, or only half of one. */
static Model__FoundCopy *read_copy(const struct agent *a, const json_t *volume) {
  char id[VOLUME_ID_MAX], project[64], name[VOLUME_NAME_MAX], slot[64];
  const json_t *labels = json_object_get(volume, "Labels");
  const char *copy = volume_docker_copy(&a->core, json_text(volume, "Name")), *node = json_text(labels, AGENT_LABEL_NODE);
  volume_id(id, json_text(labels, AGENT_LABEL_PROJECT), json_text(labels, AGENT_LABEL_VOLUME), json_text(labels, AGENT_LABEL_SLOT));
  if (!copy || strcmp(json_text(labels, AGENT_LABEL_CLUSTER), a->core.cluster_id) != 0 || !spec_name_valid(node) ||
      !volume_id_parse(id, project, name, slot) || volume_copy_is_partial(a, json_text(volume, "Name")))
    return NULL;
  Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(copy);
  found->volume = xstrdup(id);
  found->made_by = strcmp(node, a->core.node) != 0 ? xstrdup(node) : NULL;
  found->has_in_use = found->in_use = agent_core_uses_copy(&a->core, copy);
  volume_seed_read_notes(a, json_text(volume, "Name"), found);
  return found;
}

static Model__FoundCopy *read_image_volume(const struct agent *a, const Model__ImageVolume *volume) {
  Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(volume->name);
  found->volume = xstrdup(volume->adopted_as);
  found->has_in_use = found->in_use = agent_core_uses_copy(&a->core, volume->name);
  found->image = volume->adopted_as ? NULL : (void *)pb_clone(&volume->base);
  return found;
}

/* Image volumes must not crowd the copies of named volumes out of the report. budget: the bytes left for those in use, and for retired ones. */
static Model__FoundCopy *read_any(const struct agent *a, const json_t *volume, size_t budget[2]) {
  const Model__ImageVolume *image = image_volumes_find(a->image_volumes, json_text(volume, "Name"));
  if (!image)
    return read_copy(a, volume);
  if (!image->written)
    return NULL;

  size_t size = image->adopted_as ? 0 : protobuf_c_message_get_packed_size(&image->base);
  if (size > budget[image->retired_ms != 0])
    return NULL;
  budget[image->retired_ms != 0] -= size;
  return read_image_volume(a, image);
}

static void set_plain_names(Model__NodeStatus *status) {
  char project[64], name[VOLUME_NAME_MAX], slot[64], plain[VOLUME_COPY_MAX];
  free_strings(status->volumes, status->n_volumes);
  status->volumes = xcalloc(status->storage->n_copies + 1, sizeof(char *));
  status->n_volumes = 0;
  for (size_t i = 0; i < status->storage->n_copies; i++) {
    const Model__FoundCopy *found = status->storage->copies[i];
    if (found->made_by || !volume_id_parse(PB_STR(found->volume), project, name, slot))
      continue;
    volume_plain_copy(plain, project, name);
    if (strcmp(plain, found->name) == 0)
      status->volumes[status->n_volumes++] = xasprintf("%s/%s", project, name);
  }
}

static void set_copies(struct agent *a, const json_t *answer) {
  Model__NodeVolumes *old = a->node.storage, *now = pb_new(&model__node_volumes__descriptor);
  const json_t *volumes = json_object_get(answer, "Volumes");
  size_t size = 0, budget[2] = {IMAGE_REPORT_MAX, IMAGE_REPORT_MAX};
  json_each(volume, volumes) {
    Model__FoundCopy *found = now->n_copies < COPIES_MAX ? read_any(a, volume, budget) : NULL;
    if (found)
      ARRAY_PUSH(now->copies, now->n_copies, size) = found;
  }
  if (now->n_copies)
    qsort(now->copies, now->n_copies, sizeof(Model__FoundCopy *), by_name);
  /* Docker warns of a driver that does not answer, and leaves out its volumes. */
  PB_SET(now, listed, json_is_object(answer) && now->n_copies < COPIES_MAX && !json_array_size(json_object_get(answer, "Warnings")));
  PB_SET(now, seeds, true);
  PB_SET(now, rsync, access(COPY_RSYNC, X_OK) == 0);
  now->results = old->results;
  now->n_results = old->n_results;
  a->report.node_dirty |= !pb_equal(&old->base, &now->base);
  old->results = NULL;
  old->n_results = 0;
  pb_free(old);
  a->node.storage = now;
  set_plain_names(&a->node);
}

static void on_list(void *arg, const struct docker_reply *reply) {
  struct agent *a = arg;
  struct volume_list *list = a->volume_list;
  list->asking = false;
  if (a->closing)
    return;
  if (reply->code == ERR_NONE) {
    list->arrived = list->begun;
    set_copies(a, reply->json);
    prune_guard_follow(a->prune_guard, json_object_get(reply->json, "Volumes"));
    volume_tasks_step(a);
  }
  if (reply->code == ERR_NONE && list->again)
    volume_list_refresh(a);
  else if (reply->code != ERR_NONE)
    loop_timer_in(a->loop, &list->retry, AGAIN);
}

uint64_t volume_list_refresh(struct agent *a) {
  struct volume_list *list = a->volume_list;
  list->again = list->asking;
  if (list->asking || a->closing)
    return list->begun + 1;
  list->asking = true;
  loop_timer_cancel(a->loop, &list->retry);
  volume_docker_list(a, on_list, a);
  return ++list->begun;
}

static void on_retry(void *arg) {
  struct agent *a = arg;
  if (a->core.docker != AGENT_DOCKER_DOWN) /* else the list of containers brings the next one */
    volume_list_refresh(a);
}

uint64_t volume_list_number(const struct agent *a) {
  return a->volume_list->arrived;
}

void volume_list_follow_containers(struct agent *a) {
  for (size_t i = 0; i < a->node.storage->n_copies; i++) {
    Model__FoundCopy *found = a->node.storage->copies[i];
    bool used = agent_core_uses_copy(&a->core, found->name);
    a->report.node_dirty |= used != (bool)found->in_use;
    found->has_in_use = found->in_use = used;
  }
}

bool volume_list_has(const struct agent *a, const char *copy) {
  for (size_t i = 0; i < a->node.storage->n_copies; i++)
    if (strcmp(a->node.storage->copies[i]->name, copy) == 0)
      return true;
  return false;
}

void volume_list_open(struct agent *a) {
  a->volume_list = xcalloc(1, sizeof *a->volume_list);
  a->volume_list->retry = (struct loop_timer){.cb = on_retry, .arg = a};
  a->node.storage = pb_new(&model__node_volumes__descriptor);
  PB_SET(a->node.storage, seeds, true);
  PB_SET(a->node.storage, rsync, access(COPY_RSYNC, X_OK) == 0);
}

void volume_list_close(struct agent *a) {
  if (!a->volume_list)
    return;
  loop_timer_cancel(a->loop, &a->volume_list->retry);
  free(a->volume_list);
  pb_free(a->node.storage);
  free_strings(a->node.volumes, a->node.n_volumes);
}
