#include "orca-apiserver/controllers/backups/backup_runs.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/list.h"
#include "common/spec/engines/engine_hook.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/calls.h"

#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define MINUTE_MS INT64_C(60000)
#define PAUSE_MIN_MS 100
#define PAUSE_MAX_MS 2000
#define INTERRUPTED_PAUSE_MS 3000 /* an agent notices a lost connection in this time, and ends its restic */
#define INTERRUPTIONS_MAX 10u

static int64_t now_of(const struct backup_run *run) {
  return controller_now_ms(run->all->controller->ctx);
}

struct backup_run *backup_run_get(struct backup_runs *all, Node__BackupWork kind, const char *project, const char *service, uint64_t number,
                                  int64_t requested_ms) {
  struct backup_run *run = all->list;
  while (run && !(run->kind == kind && run->number == number && run->requested_ms == requested_ms &&
                  (kind == WORK(SCAN) || (strcmp(run->project, project) == 0 && strcmp(run->service, service) == 0))))
    run = run->next;
  if (run)
    return run;
  run = xcalloc(1, sizeof *run);
  *run = (struct backup_run){.all = all, .next = all->list, .kind = kind, .number = number, .requested_ms = requested_ms};
  snprintf(run->project, sizeof run->project, "%s", project);
  snprintf(run->service, sizeof run->service, "%s", service);
  all->list = run;
  return run;
}

void backup_run_reset(struct backup_run *run) {
  if (run->call)
    bus_call_cancel(run->call);
  pb_free(run->result);
  pb_free(run->task);
  free(run->command);
  run->command = NULL;
  run->call = NULL;
  run->result = NULL;
  run->task = NULL;
  run->ended = false;
  run->error[0] = run->step[0] = 0;
  run->percent = 0;
}

void backup_run_free(struct backup_run *run) {
  engine_checks_free(run->checks);
  backup_run_reset(run);
  LIST_UNLINK(run->all->list, run);
  free(run);
}

/* ---- waiting ---- */

void backup_run_end(struct backup_run *run, const char *error) {
  run->ended = true;
  run->waits_since_ms = run->not_before_ms = 0;
  api_message_copy(run->error, sizeof run->error, error);
  controller_run_within(run->all->controller, 0);
}

/* People wait for a scan, and a service may be stopped while its restore waits. */
static int64_t wait_limit_ms(const struct backup_run *run) {
  return (run->kind == WORK(SCAN) ? 1 : run->kind == WORK(RESTORE) && run->node[0] ? 10 : 60) * MINUTE_MS;
}

void backup_run_wait(struct backup_run *run, const char *fmt, ...) {
  char why[600], text[620];
  int64_t now = now_of(run);
  va_list list;
  va_start(list, fmt);
  text_vformat_elided(why, sizeof why, fmt, list);
  va_end(list);
  if (!run->waits_since_ms || run->waits_since_ms > now)
    run->waits_since_ms = now;
  int64_t waited = now - run->waits_since_ms, pause = PAUSE_MIN_MS + waited / 4;
  if (waited > wait_limit_ms(run) || run->interruptions > INTERRUPTIONS_MAX) {
    backup_run_end(run, why);
    return;
  }
  text_format_elided(text, sizeof text, "waiting: %s", why);
  api_message_copy(run->step, sizeof run->step, text);
  controller_run_within(run->all->controller, (pause < PAUSE_MAX_MS ? pause : PAUSE_MAX_MS) * NS_PER_MS);
}

static bool is_paused(const struct backup_run *run) {
  int64_t left = run->not_before_ms - now_of(run);
  if (left <= 0 || left > INTERRUPTED_PAUSE_MS) /* or the clock was set back */
    return false;
  controller_run_within(run->all->controller, left * NS_PER_MS);
  return true;
}

static bool is_production_restore(const struct backup_run *run) {
  return run->kind == WORK(RESTORE) && !project_is_sandbox(run->project);
}

/* A verification can take hours, and can be started again at any time. */
static bool is_in_the_way(struct backup_run *other, const struct backup_run *run, const char *node) {
  const struct api_cache *cache = run->all->controller->ctx->cache;
  bool same_node = strcmp(other->node, node) == 0 && !other->by_command && !run->by_command;
  bool same_repository =
      strcmp(other->service, run->service) == 0 && strcmp(api_sandbox_origin(cache, other->project), api_sandbox_origin(cache, run->project)) == 0;
  bool verifies = other->kind == WORK(VERIFY) || project_is_sandbox(other->project);

  if (same_node && other->call && verifies && is_production_restore(run))
    backup_run_reset(other);
  if (same_node && (other->call || (is_production_restore(other) && !is_production_restore(run))))
    return true;

  if (same_node && is_production_restore(other) && other->interrupted && !run->interrupted) /* the node may still be running it */
    return true;

  bool active = other->call || other->ended || (other->interrupted && is_paused(other));
  return same_repository && active && (other->kind == WORK(BACKUP) || run->kind == WORK(BACKUP) || run->by_command);
}

bool backup_run_may_call(struct backup_run *run, const char *node) {
  const struct controller_context *ctx = run->all->controller->ctx;
  snprintf(run->node, sizeof run->node, "%s", node);
  if (is_paused(run))
    return false;
  if (!ctx->nodes->agent(ctx->host, node)) {
    backup_run_wait(run, "node %s is not connected", node);
    return false;
  }
  if (node_has_earlier_release(ctx->cache, node)) {
    backup_run_wait(run, "node %s or a master runs an earlier release: finish `orcactl update`", node);
    return false;
  }
  for (struct backup_run *other = run->all->list; other; other = other->next)
    if (other != run && is_in_the_way(other, run, node)) {
      /* The other task may belong to a project that the reader cannot see. */
      snprintf(run->step, sizeof run->step, "waiting: another backup, restore or verification is running on %s", other->node);
      run->waits_since_ms = 0;
      return false;
    }
  return true;
}

/* ---- the call ---- */

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct backup_run *run = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  if (item && item->body_case == NODE__ITEM__BODY_BACKUP) {
    api_message_copy(run->step, sizeof run->step, PB_STR(item->backup->step));
    run->percent = PB_GET(item->backup, percent, 0);
    run->waits_since_ms = 0;
    if (item->backup->resumed && run->interruptions)
      run->interruptions--;
    if (item->backup->result && !run->result) {
      run->result = item->backup->result;
      item->backup->result = NULL;
    }
  }
  pb_free(item);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct backup_run *run = arg;
  (void)body;
  (void)len;
  run->call = NULL;
  backup_run_end(run, run->result ? PB_STR(run->result->error) : "the agent returned no result");
}

/* After ERR_BUSY, and after ERR_UNSUPPORTED of an earlier release's agent, nothing has begun. */
void backup_run_on_failed(void *arg, const struct err *why) {
  struct backup_run *run = arg;
  char text[600];
  run->call = NULL;
  if (run->result) {
    on_done(run, NULL, 0);
    return;
  }
  text_format_elided(text, sizeof text, "node %s: %s", run->node, why->msg);
  run->interrupted = why->code == ERR_UNAVAILABLE;
  if (why->code != ERR_BUSY && why->code != ERR_UNSUPPORTED && !run->interrupted) {
    backup_run_end(run, text);
    return;
  }
  int64_t waited = run->waits_since_ms ? now_of(run) - run->waits_since_ms : 0, pause = PAUSE_MIN_MS + waited / 4;
  run->interruptions += run->interrupted;
  run->may_load = !run->interrupted;
  run->not_before_ms = now_of(run) + (run->interrupted ? INTERRUPTED_PAUSE_MS : pause < PAUSE_MAX_MS ? pause : PAUSE_MAX_MS);
  backup_run_wait(run, "%s", text);
}

/* What the result is checked against. */
static Node__BackupTask *outline_of(Node__BackupTask *task) {
  Node__BackupTask *outline = pb_new(&node__backup_task__descriptor);
  outline->path = xstrdup(task->path);
  outline->label = task->label ? (Node__BackupSnapshot *)(void *)pb_clone(&task->label->base) : NULL;
  outline->repositories = xcalloc(task->n_repositories, sizeof *outline->repositories);
  for (size_t i = 0; i < task->n_repositories; i++) {
    outline->repositories[outline->n_repositories++] = pb_new(&node__backup_repository__descriptor);
    outline->repositories[i]->target = xstrdup(task->repositories[i]->target);
  }
  return outline;
}

void backup_run_call(struct backup_run *run, const struct backup_order *order) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = backup_run_on_failed, .item = on_item};
  const struct controller_context *ctx = run->all->controller->ctx;
  struct err err;
  char waiting[sizeof run->step];
  memcpy(waiting, run->step, sizeof waiting);
  backup_run_reset(run);
  memcpy(run->step, waiting, sizeof waiting); /* until the node takes the task */
  run->work = order->work;
  run->interrupted = run->may_load = false;
  snprintf(run->operation, sizeof run->operation, "%s", order->group ? PB_STR(order->group->operation->id) : "");
  Node__BackupTask *task = backup_task(ctx->cache, ctx->keyring, order, &err);
  if (!task || (order->work == WORK(SCAN) && !task->n_repositories)) {
    backup_run_end(run, task ? "" : err.msg);
  } else {
    run->task = outline_of(task);
    run->has_verify_hook = task->rules && task->rules->n_verify_hook && !ENGINE_HOOK(task->rules, verify_hook).title;
    run->call = bus_call(ctx->nodes->agent(ctx->host, order->node), NODE_CALL(BACKUP_TASK, backup_task, task), 0, &ops, run);
  }
  backup_task_free(task);
}
