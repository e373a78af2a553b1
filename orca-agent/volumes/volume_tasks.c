#include "orca-agent/volumes/volume_tasks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/volume_record.h"
#include "common/text_elide.h"
#include "orca-agent/copy_notes/copy_notes.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_list.h"

#define KIND(name) NODE__VOLUME_TASK_KIND__TASK_##name
#define RUNNING_MAX 2u
#define RETRY (30 * NS_PER_SEC)      /* of a task that has failed, and that the masters still want */
#define LOOK_AGAIN (250 * NS_PER_MS) /* for a copy that another container is about to create */

struct task {
  struct volume_context *ctx;
  Node__VolumeTask *order;
  bool wanted, running, ended;
  uint64_t list;    /* its result is reported with this list of copies, which shows what it did */
  int64_t retry_at; /* 0: it has not failed */
  char error[400];
};

struct volume_tasks {
  struct task **list;
  size_t count, size;
  bool whole; /* no part of the desired state is missing */
  struct loop_timer timer;
};

static bool is_permit(const Node__VolumeTask *order) {
  return order->kind == KIND(READ) || order->kind == KIND(WRITE);
}

static bool is_valid(const Node__VolumeTask *order) {
  char project[64], name[VOLUME_NAME_MAX], slot[64];
  return *PB_STR(order->id) && volume_copy_name_valid(PB_STR(order->copy)) && volume_id_parse(PB_STR(order->volume), project, name, slot) &&
         (order->kind != KIND(MIRROR) || (volume_copy_name_valid(PB_STR(order->from)) && strcmp(order->from, order->copy) != 0));
}

/* ---- running them ---- */

static void on_ended(void *arg, const char *error) {
  struct task *t = arg;
  t->running = false;
  if (t->ctx->agent->closing)
    return;
  t->ended = true;
  text_format_elided(t->error, sizeof t->error, "%s", error);
  t->retry_at = *error ? loop_now(t->ctx->agent->loop) + RETRY : 0;
  if (!*error && t->order->kind == KIND(REMOVE))
    image_volumes_forget(t->ctx->image_volumes, t->order->copy);
  t->list = volume_list_refresh(t->ctx);
  if (*error)
    log_warn("volume task failed", "volume", t->order->volume, "copy", t->order->copy, "error", error);
  else if (t->order->kind == KIND(REMOVE))
    log_info("removed a volume copy", "volume", t->order->volume, "copy", t->order->copy);
}

static bool may_begin(const struct volume_tasks *all, const struct task *t) {
  size_t running = 0;
  for (size_t i = 0; i < all->count; i++) {
    const struct task *other = all->list[i];
    if (other->running && strcmp(other->order->copy, t->order->copy) == 0)
      return false;
    running += other->running;
  }
  return running < RUNNING_MAX;
}

static void advance(struct volume_context *ctx, struct task *t) {
  bool due = !t->ended || (t->retry_at && t->retry_at <= loop_now(ctx->agent->loop));
  if (!t->wanted || t->running || is_permit(t->order) || !due || agent_core_uses_copy(ctx->agent->core, t->order->copy))
    return;
  if (t->order->kind == KIND(RELEASE)) {
    t->ended = true;
  } else if (may_begin(ctx->tasks, t) && !(t->order->kind == KIND(REMOVE) && volume_holds_ending(ctx))) {
    t->running = true;
    volume_docker_run(ctx, t->order, on_ended, t);
  }
}

/* ---- their results ---- */

static void publish(struct volume_context *ctx) {
  const struct volume_tasks *all = ctx->tasks;
  Model__NodeVolumes *storage = ctx->agent->node.storage;
  Model__VolumeTaskResult **results = NULL;
  size_t count = 0, size = 0;
  for (size_t i = 0; i < all->count; i++) {
    const struct task *t = all->list[i];
    if (!t->wanted || !t->ended || t->list > volume_list_number(ctx))
      continue;
    Model__VolumeTaskResult *result = ARRAY_PUSH(results, count, size) = pb_new(&model__volume_task_result__descriptor);
    result->id = xstrdup(t->order->id);
    result->error = xstrdup(t->error);
  }
  ctx->agent->report.node_dirty |= count != storage->n_results;
  for (size_t i = 0; i < storage->n_results; i++) {
    ctx->agent->report.node_dirty |= i < count && !pb_equal(&results[i]->base, &storage->results[i]->base);
    pb_free(storage->results[i]);
  }
  free(storage->results);
  storage->results = results;
  storage->n_results = count;
}

static void task_free(struct task *t) {
  pb_free(t->order);
  free(t);
}

static bool awaits_copy(const struct volume_context *ctx, const struct task *t) {
  return t->order->kind == KIND(WRITE) && !volume_list_has(ctx, t->order->copy);
}

void volume_tasks_step(struct volume_context *ctx) {
  struct volume_tasks *all = ctx->tasks;
  int64_t now = loop_now(ctx->agent->loop), next = INT64_MAX;
  size_t kept = 0;
  bool known = all->whole && ctx->agent->core->docker == AGENT_DOCKER_UP && !ctx->agent->closing;
  for (size_t i = 0; i < all->count; i++)
    if (all->list[i]->wanted || all->list[i]->running)
      all->list[kept++] = all->list[i];
    else
      task_free(all->list[i]);
  all->count = kept;
  for (size_t i = 0; known && i < all->count; i++) {
    struct task *t = all->list[i];
    advance(ctx, t);
    int64_t at = awaits_copy(ctx, t) ? now + LOOK_AGAIN : t->retry_at > now ? t->retry_at : INT64_MAX;
    next = at < next ? at : next;
  }
  if (next != INT64_MAX && !loop_timer_is_set(&all->timer))
    loop_timer_at(ctx->agent->loop, &all->timer, next < now + NS_PER_SEC ? next : now + NS_PER_SEC);
  publish(ctx);
}

static void on_timer(void *arg) {
  volume_list_refresh(arg); /* its answer brings the next step */
}

/* ---- what the masters want ---- */

static void want(struct volume_context *ctx, const Node__VolumeTask *order) {
  struct volume_tasks *all = ctx->tasks;
  for (size_t i = 0; i < all->count; i++)
    if (strcmp(all->list[i]->order->id, order->id) == 0) {
      all->list[i]->wanted = true;
      return;
    }
  struct task *t = ARRAY_PUSH(all->list, all->count, all->size) = xmalloc(sizeof *t);
  *t = (struct task){.ctx = ctx, .order = (Node__VolumeTask *)(void *)pb_clone(&order->base), .wanted = true};
}

void volume_tasks_follow(struct volume_context *ctx, const Node__DesiredState *desired) {
  struct volume_tasks *all = ctx->tasks;
  const Node__VolumeTasks *orders = desired->volume_tasks;
  all->whole = !PB_GET(desired, more, false);
  for (size_t i = 0; orders && i < all->count; i++)
    all->list[i]->wanted = false;
  for (size_t i = 0; orders && i < orders->n_tasks; i++)
    if (is_valid(orders->tasks[i]))
      want(ctx, orders->tasks[i]);
    else
      log_warn("rejected a message from the master", "error", "invalid volume task");
  copy_notes_follow(ctx->copy_notes, orders);
  image_volumes_follow(ctx->image_volumes, orders);
  volume_holds_follow(ctx);
  volume_tasks_step(ctx);
}

const Node__VolumeTask *volume_tasks_permit(const struct volume_context *ctx, const char *copy, bool write) {
  for (size_t i = 0; i < ctx->tasks->count; i++) {
    const struct task *t = ctx->tasks->list[i];
    if (t->wanted && t->order->kind == (write ? KIND(WRITE) : KIND(READ)) && strcmp(t->order->copy, copy) == 0)
      return t->order;
  }
  return NULL;
}

const Node__VolumeTask *volume_tasks_next_permit(const struct volume_context *ctx, const char *operation, size_t *at) {
  while (*at < ctx->tasks->count) {
    const struct task *t = ctx->tasks->list[(*at)++];
    if (t->wanted && is_permit(t->order) && strcmp(PB_STR(t->order->operation), operation) == 0)
      return t->order;
  }
  return NULL;
}

const char *volume_tasks_next_removal(const struct volume_context *ctx, size_t *at) {
  while (*at < ctx->tasks->count) {
    const struct task *t = ctx->tasks->list[(*at)++];
    if (t->wanted && t->order->kind == KIND(REMOVE) && (!t->ended || t->retry_at))
      return t->order->copy;
  }
  return NULL;
}

void volume_tasks_open(struct volume_context *ctx) {
  ctx->tasks = xcalloc(1, sizeof *ctx->tasks);
  ctx->tasks->timer = (struct loop_timer){.cb = on_timer, .arg = ctx};
}

void volume_tasks_close(struct volume_context *ctx) {
  struct volume_tasks *all = ctx->tasks;
  if (!all)
    return;
  loop_timer_cancel(ctx->agent->loop, &all->timer);
  for (size_t i = 0; i < all->count; i++)
    task_free(all->list[i]);
  free(all->list);
  free(all);
}
