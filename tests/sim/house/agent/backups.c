/* Replaces what the agent does with Docker and its disk for a backup. Its relay, and the keeper's steps, are the real ones. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-agent/backup/backup_commands.h"
#include "orca-agent/backup/backup_engine.h"
#include "orca-agent/backup/backup_journal.h"
#include "tests/sim/house/agent/volumes.h"
#include "tests/sim/house/disk.h"
#include "tests/sim/house/parts.h"
#include "tests/sim/house/restic.h"
#include "tests/sim/house/time.h"

struct backup_engine_step {
  struct backup_context *ctx;
  const Node__BackupTask *task;
  Keeper__BackupStep *step;
  const struct backup_engine_ops *ops;
  void *arg;
  bool aborted;
  struct loop_timer timer;
  struct backup_engine_step *next;
};
static struct backup_engine_step *steps;

static void step_free(struct backup_engine_step *s) {
  struct backup_engine_step **at = &steps;
  while (*at != s)
    at = &(*at)->next;
  *at = s->next;
  loop_timer_cancel(s->ctx->agent->loop, &s->timer);
  pb_free(s->step);
  free(s);
}

static void on_step_time(void *arg) {
  struct backup_engine_step *s = arg;
  const struct engine *engine = engine_of(s->ctx->agent);
  Keeper__StepEnd end = KEEPER__STEP_END__INIT;
  bool in_container = s->step->kind == KEEPER__STEP_KIND__STEP_START || s->step->kind >= KEEPER__STEP_KIND__STEP_READ_CONFIG;
  const char *name = in_container && s->task->n_volumes ? s->task->volumes[0]->copy : NULL;
  struct engine_volume *copy = name ? house_agent_mount(s->ctx->agent->host, name, backup_task_fills_volumes(s->task)) : NULL;
  json_t *printed = NULL;
  if (s->aborted || !engine->up || (name && !copy) || (engine->faults && sim_chance(1)))
    end.error = PB_BORROW("the simulated Docker fails");
  else
    printed = restic_run(s->task, s->step, copy, loop_wall(s->ctx->agent->loop) / NS_PER_MS, &end);
  if (printed) {
    char *text = json_dumps(printed, JSON_COMPACT), *line = xasprintf("%s\n", text);
    s->ops->output(s->arg, 1, (const uint8_t *)line, strlen(line));
    free(line);
    free(text);
    json_decref(printed);
  }
  s->ops->ended(s->arg, &end);
  step_free(s);
}

struct backup_engine_step *backup_engine_run(struct backup_context *ctx, const Node__BackupTask *task, const Keeper__BackupStep *step,
                                             const char *container, const struct backup_engine_ops *ops, void *arg) {
  struct backup_engine_step *s = xmalloc(sizeof *s);
  (void)container;
  *s = (struct backup_engine_step){.ctx = ctx, .task = task, .ops = ops, .arg = arg, .timer = {.cb = on_step_time, .arg = s}, .next = steps};
  s->step = (Keeper__BackupStep *)(void *)pb_clone(&step->base);
  steps = s;
  loop_timer_in(ctx->agent->loop, &s->timer, sim_delay(10 * NS_PER_MS, 5 * NS_PER_SEC));
  return s;
}

void backup_engine_abort(struct backup_engine_step *s) {
  s->aborted = true;
}

void backup_steps_drop(const struct backup_context *ctx) {
  for (struct backup_engine_step *s = steps, *next; s; s = next) {
    next = s->next;
    if (s->ctx == ctx)
      step_free(s);
  }
}

static void journal_path(const char *state_dir, char out[64]) {
  snprintf(out, 64, "%s/agent/backup-task", state_dir);
}

int backup_journal_write(const char *state_dir, const Node__BackupTask *task, struct err *err) {
  char path[64];
  uint8_t *packed = xmalloc(task ? node__backup_task__get_packed_size(task) + 1 : 1);
  (void)err;
  journal_path(state_dir, path);
  disk_put(path, packed, task ? node__backup_task__pack(task, packed) : 0);
  free(packed);
  return 0;
}

int backup_journal_read(const char *state_dir, Node__BackupTask **ret, struct err *err) {
  char path[64];
  size_t len = 0;
  journal_path(state_dir, path);
  const uint8_t *packed = disk_get(path, &len);
  *ret = len ? (Node__BackupTask *)(void *)pb_unpack(&node__backup_task__descriptor, packed, len, err) : NULL;
  return len && !*ret ? -1 : 0;
}
