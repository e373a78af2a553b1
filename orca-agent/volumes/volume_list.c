#include "orca-agent/volumes/volume_list.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/copy_notes/copy_notes.h"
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

/* Returns whether the data is in Docker's own directory. Any driver option except `size` may mount other storage. */
static bool is_local(const json_t *volume) {
  const json_t *options = json_object_get(volume, "Options");
  size_t limits = json_object_get(options, "size") != NULL;
  return strcmp(json_text(volume, "Driver"), "local") == 0 && json_object_size(options) == limits;
}

/* NULL: it is no copy of a service's volume, or only half of one. */
static Model__FoundCopy *read_copy(const struct volume_context *ctx, const json_t *volume) {
  char id[VOLUME_ID_MAX], project[64], name[VOLUME_NAME_MAX], slot[64];
  const json_t *labels = json_object_get(volume, "Labels");
  const char *copy = volume_docker_copy(ctx->agent->core, json_text(volume, "Name")), *node = json_text(labels, AGENT_LABEL_NODE);
  volume_id(id, json_text(labels, AGENT_LABEL_PROJECT), json_text(labels, AGENT_LABEL_VOLUME), json_text(labels, AGENT_LABEL_SLOT));
  if (!copy || strcmp(json_text(labels, AGENT_LABEL_CLUSTER), ctx->agent->core->cluster_id) != 0 || !spec_name_valid(node) ||
      !volume_id_parse(id, project, name, slot) || volume_copy_is_partial(ctx, json_text(volume, "Name")))
    return NULL;
  Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(copy);
  found->volume = xstrdup(id);
  found->made_by = strcmp(node, ctx->agent->core->node) != 0 ? xstrdup(node) : NULL;
  found->has_in_use = found->in_use = agent_core_uses_copy(ctx->agent->core, copy);
  found->has_local = found->local = is_local(volume);
  found->note = copy_notes_get(ctx->copy_notes, copy);
  volume_seed_read_notes(ctx, json_text(volume, "Name"), found);
  return found;
}

static Model__FoundCopy *read_image_volume(const struct volume_context *ctx, const Model__ImageVolume *volume) {
  Model__FoundCopy *found = pb_new(&model__found_copy__descriptor);
  found->name = xstrdup(volume->name);
  found->volume = xstrdup(volume->adopted_as);
  found->has_in_use = found->in_use = agent_core_uses_copy(ctx->agent->core, volume->name);
  found->image = volume->adopted_as ? NULL : (void *)pb_clone(&volume->base);
  return found;
}

/* Image volumes must not crowd the copies of named volumes out of the report. budget: the bytes left for those in use, and for retired ones. */
static Model__FoundCopy *read_any(const struct volume_context *ctx, const json_t *volume, size_t budget[2]) {
  const Model__ImageVolume *image = image_volumes_find(ctx->image_volumes, json_text(volume, "Name"));
  if (!image)
    return read_copy(ctx, volume);
  if (!image->written)
    return NULL;

  size_t size = image->adopted_as ? 0 : protobuf_c_message_get_packed_size(&image->base);
  if (size > budget[image->retired_ms != 0])
    return NULL;
  budget[image->retired_ms != 0] -= size;
  return read_image_volume(ctx, image);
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

static void set_copies(struct volume_context *ctx, const json_t *answer) {
  Model__NodeVolumes *old = ctx->agent->node.storage, *now = pb_new(&model__node_volumes__descriptor);
  const json_t *volumes = json_object_get(answer, "Volumes");
  size_t size = 0, budget[2] = {IMAGE_REPORT_MAX, IMAGE_REPORT_MAX};
  json_each(volume, volumes) {
    Model__FoundCopy *found = now->n_copies < COPIES_MAX ? read_any(ctx, volume, budget) : NULL;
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
  ctx->agent->report.node_dirty |= !pb_equal(&old->base, &now->base);
  old->results = NULL;
  old->n_results = 0;
  pb_free(old);
  ctx->agent->node.storage = now;
  set_plain_names(&ctx->agent->node);
}

static void on_list(void *arg, const struct docker_reply *reply) {
  struct volume_context *ctx = arg;
  struct volume_list *list = ctx->list;
  list->asking = false;
  if (ctx->agent->closing)
    return;
  if (reply->code == ERR_NONE) {
    list->arrived = list->begun;
    set_copies(ctx, reply->json);
    prune_guard_follow(ctx->prune_guard, json_object_get(reply->json, "Volumes"));
    volume_tasks_step(ctx);
  }
  if (reply->code == ERR_NONE && list->again)
    volume_list_refresh(ctx);
  else if (reply->code != ERR_NONE)
    loop_timer_in(ctx->agent->loop, &list->retry, AGAIN);
}

uint64_t volume_list_refresh(struct volume_context *ctx) {
  struct volume_list *list = ctx->list;
  list->again = list->asking;
  if (list->asking || ctx->agent->closing)
    return list->begun + 1;
  list->asking = true;
  loop_timer_cancel(ctx->agent->loop, &list->retry);
  volume_docker_list(ctx, on_list, ctx);
  return ++list->begun;
}

static void on_retry(void *arg) {
  struct volume_context *ctx = arg;
  if (ctx->agent->core->docker != AGENT_DOCKER_DOWN) /* else the list of containers brings the next one */
    volume_list_refresh(ctx);
}

uint64_t volume_list_number(const struct volume_context *ctx) {
  return ctx->list->arrived;
}

void volume_list_follow_containers(struct volume_context *ctx) {
  for (size_t i = 0; i < ctx->agent->node.storage->n_copies; i++) {
    Model__FoundCopy *found = ctx->agent->node.storage->copies[i];
    bool used = agent_core_uses_copy(ctx->agent->core, found->name);
    ctx->agent->report.node_dirty |= used != (bool)found->in_use;
    found->has_in_use = found->in_use = used;
    if (used && found->note && !found->note->activated)
      copy_notes_delete(ctx->copy_notes, found->name);
  }
}

bool volume_list_has(const struct volume_context *ctx, const char *copy) {
  for (size_t i = 0; i < ctx->agent->node.storage->n_copies; i++)
    if (strcmp(ctx->agent->node.storage->copies[i]->name, copy) == 0)
      return true;
  return false;
}

void volume_list_open(struct volume_context *ctx) {
  ctx->list = xcalloc(1, sizeof *ctx->list);
  ctx->list->retry = (struct loop_timer){.cb = on_retry, .arg = ctx};
  ctx->agent->node.storage = pb_new(&model__node_volumes__descriptor);
  PB_SET(ctx->agent->node.storage, seeds, true);
  PB_SET(ctx->agent->node.storage, rsync, access(COPY_RSYNC, X_OK) == 0);
}

void volume_list_close(struct volume_context *ctx) {
  if (!ctx->list)
    return;
  loop_timer_cancel(ctx->agent->loop, &ctx->list->retry);
  free(ctx->list);
  pb_free(ctx->agent->node.storage);
  free_strings(ctx->agent->node.volumes, ctx->agent->node.n_volumes);
}
