#include "orca-apiserver/controllers/volumes/snapshot_run.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/volume_tool_words.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/volumes/snapshot_flush.h"
#include "orca-apiserver/controllers/volumes/volume_end.h"

#define ATTEMPTS_MAX 4u
#define OPEN_LIMIT (90 * NS_PER_SEC) /* for an agent to connect and start the container */
#define OPEN_POLL (50 * NS_PER_MS)
#define RETRY_DELAY NS_PER_SEC /* doubles with each attempt */

enum step { STEP_OPEN, STEP_COPY, STEP_FLUSH, STEP_PAUSE, STEP_FINISH, STEP_RESUME, STEP_SEAL };

struct snapshot_run {
  const struct controller_context *ctx;
  char *project, *id;
  uint64_t max_pause_ms;
  bool for_rollback;
  void (*ended)(void *arg);
  void *arg;

  enum step step;
  unsigned failures;
  bool lacked_space, has_flushed;
  int64_t open_until, paused_at;
  struct loop_timer timer;
  struct snapshot_flush flush;
  struct volume_snapshot_status status;
  char error[500];
  uint64_t database_bytes[VOLUME_GROUP_MAX]; /* for each of `ends` */

  size_t count;
  struct volume_end ends[]; /* one for each node */
};

static void on_end_changed(void *arg) {
  struct snapshot_run *run = arg;
  if (!loop_timer_is_set(&run->timer))
    loop_timer_in(run->ctx->loop, &run->timer, 0);
}

static void close_ends(struct snapshot_run *run) {
  snapshot_flush_reset(&run->flush);
  for (size_t i = 0; i < run->count; i++)
    volume_end_fini(&run->ends[i]);
}

static void begin_attempt(struct snapshot_run *run, int64_t delay) {
  for (size_t i = 0; i < run->count; i++) {
    struct volume_end *end = &run->ends[i];
    char node[sizeof end->node];
    memcpy(node, end->node, sizeof node);

    volume_end_init(end, run->ctx, node, run->id, on_end_changed, run);
    end->max_pause_ms = run->max_pause_ms;
    end->free_space = run->lacked_space;
  }

  run->step = STEP_OPEN;
  run->has_flushed = false;
  run->open_until = loop_now(run->ctx->loop) + OPEN_LIMIT;
  loop_timer_in(run->ctx->loop, &run->timer, delay);
}

/* ---- steps. Only an error with ERR_BUSY leads to another attempt ---- */

static int start_on_node(const struct snapshot_run *run, struct volume_end *end, struct err *err) {
  if (run->step == STEP_PAUSE || run->step == STEP_RESUME)
    return volume_end_pause(end, run->step == STEP_RESUME, err);

  const char *work = run->step == STEP_COPY ? "copy-to-disk" : "finish";
  if (run->step == STEP_SEAL)
    work = run->for_rollback ? "seal-for-rollback" : "seal";
  return volume_end_run(end, (const char *const[]){"/orca-agent", "snapshot", work, SNAPSHOT_SOURCES, SNAPSHOT_COPIES, NULL}, false, err);
}

static int begin_step(struct snapshot_run *run, enum step step, struct err *err) {
  run->step = step;
  for (size_t i = 0; i < run->count; i++) {
    struct err cause;
    run->ends[i].exit_code = SNAPSHOT_TOOL_OK;
    if (start_on_node(run, &run->ends[i], &cause) < 0)
      return err_set(err, ERR_BUSY, "%s", cause.msg);
  }
  return 0;
}

static int open_ends(struct snapshot_run *run, struct err *err) {
  bool ready = true;
  for (size_t i = 0; i < run->count; i++) {
    struct volume_end *end = &run->ends[i];
    if (end->ready)
      continue;

    ready = false;
    bool connected = end->holder || volume_end_open(end, err) == 0;
    if (loop_now(run->ctx->loop) > run->open_until)
      return err_set(err, ERR_TIMEOUT, "node %s %s: see `orcactl status`", end->node, connected ? "did not start the snapshot" : "is not connected");
  }
  if (ready)
    return begin_step(run, STEP_COPY, err);

  loop_timer_in(run->ctx->loop, &run->timer, OPEN_POLL);
  return 0;
}

static int too_slow(const struct snapshot_run *run, struct err *err) {
  return err_set(err, ERR_TIMEOUT, "the snapshot needs a pause of more than %g s: raise `max_pause` in [service.backup]",
                 (double)run->max_pause_ms / 1000);
}

static uint64_t paused_ms(const struct snapshot_run *run) {
  return (uint64_t)((loop_now(run->ctx->loop) - run->paused_at) / NS_PER_MS);
}

static int check_end(struct snapshot_run *run, const struct volume_end *end, struct err *err) {
  bool passed =
      end->exit_code == SNAPSHOT_TOOL_OK || ((run->step == STEP_COPY || run->step == STEP_FLUSH) && end->exit_code == SNAPSHOT_TOOL_CHANGED);
  if (!*end->failure && (end->running || passed))
    return 0;

  if (end->pause_expired || (run->step == STEP_FINISH && end->exit_code == SNAPSHOT_TOOL_CHANGED && paused_ms(run) >= run->max_pause_ms))
    return too_slow(run, err);
  if (*end->failure)
    return err_set(err, ERR_BUSY, "%s", end->failure);
  if (end->exit_code == SNAPSHOT_TOOL_CHANGED)
    return err_set(err, ERR_BUSY, "node %s: another process wrote to the volumes while the services were paused: stop that process", end->node);

  run->lacked_space |= end->exit_code == SNAPSHOT_TOOL_NO_SPACE;
  return err_set(err, end->exit_code == SNAPSHOT_TOOL_UNSUPPORTED ? ERR_UNSUPPORTED : ERR_BUSY, "node %s: %s", end->node,
                 *end->errors ? end->errors : "the snapshot process was killed");
}

static int end_live_copy(struct snapshot_run *run, struct err *err) {
  struct snapshot_estimate estimate = {0};
  run->status.bytes = 0;
  for (size_t i = 0; i < run->count; i++) {
    estimate = snapshot_estimate_parse(buf_str(&run->ends[i].text));
    run->status.bytes += estimate.bytes;
    run->database_bytes[i] = estimate.database_bytes;
    if (run->ends[i].exit_code == SNAPSHOT_TOOL_CHANGED && estimate.pause_ms > run->max_pause_ms)
      return too_slow(run, err);
  }

  /* Several nodes may have been idle at different times. */
  if (run->count > 1 || run->ends[0].exit_code != SNAPSHOT_TOOL_OK)
    return begin_step(run, STEP_PAUSE, err);

  run->status.moment_ms = writer_now_ms(run->ctx->writer) - (int64_t)MIN(estimate.pass_ms, INT32_MAX);
  return begin_step(run, STEP_SEAL, err);
}

/* The flush follows the long first copy, so that little is written after it. A second copy takes the saved files before the pause. */
static int flush_databases(struct snapshot_run *run, struct err *err) {
  run->step = STEP_FLUSH;
  int rc = snapshot_flush_advance(&run->flush, err);
  if (rc <= 0)
    return rc;

  run->has_flushed = true;
  return run->flush.started.count ? begin_step(run, STEP_COPY, err) : end_live_copy(run, err);
}

static int advance(struct snapshot_run *run, struct err *err) {
  bool waiting = false;
  for (size_t i = 0; i < run->count; i++) {
    if (check_end(run, &run->ends[i], err) < 0)
      return -1;
    waiting |= run->ends[i].running || run->ends[i].pause;
  }
  if (waiting)
    return 0;

  switch (run->step) {
  case STEP_OPEN:
    return open_ends(run, err);
  case STEP_COPY:
    return run->has_flushed ? end_live_copy(run, err) : flush_databases(run, err);
  case STEP_FLUSH:
    return flush_databases(run, err);
  case STEP_PAUSE:
    run->paused_at = loop_now(run->ctx->loop);
    run->status.moment_ms = writer_now_ms(run->ctx->writer);
    return begin_step(run, STEP_FINISH, err);
  case STEP_FINISH:
    return begin_step(run, STEP_RESUME, err);
  case STEP_RESUME:
    run->status.pause_ms += paused_ms(run);
    return begin_step(run, STEP_SEAL, err);
  case STEP_SEAL: /* The containers stay until the result is stored, which keeps a former leader from writing to the copies. */
    run->status.state = VOLUME_SNAPSHOT_COMPLETE;
    run->ended(run->arg);
    break;
  }
  return 0;
}

static void on_timer(void *arg) {
  struct snapshot_run *run = arg;
  struct err err;
  if (run->status.state != VOLUME_SNAPSHOT_COPYING || advance(run, &err) == 0)
    return;

  close_ends(run);
  if (err.code == ERR_BUSY && ++run->failures < ATTEMPTS_MAX) {
    begin_attempt(run, RETRY_DELAY << (run->failures - 1));
    return;
  }

  text_format_elided(run->error, sizeof run->error, "%s", err.msg);
  run->status = (struct volume_snapshot_status){.state = VOLUME_SNAPSHOT_FAILED, .error = run->error};
  run->ended(run->arg);
}

/* ---- the run ---- */

static void add_node(struct snapshot_run *run, const char *node) {
  for (size_t i = 0; i < run->count; i++)
    if (strcmp(run->ends[i].node, node) == 0)
      return;

  volume_end_init(&run->ends[run->count++], run->ctx, node, run->id, on_end_changed, run);
}

struct snapshot_run *snapshot_run_start(const struct controller_context *ctx, const struct volume_group *group, void (*ended)(void *arg), void *arg) {
  const Model__VolumeCopy *copy = volume_copy(group->records[0], group->operation->copy);
  assert(copy);

  struct snapshot_run *run = xmalloc(sizeof *run + group->count * sizeof *run->ends);
  *run = (struct snapshot_run){.ctx = ctx,
                               .project = xstrdup(group->records[0]->project),
                               .id = xstrdup(PB_STR(group->operation->id)),
                               .max_pause_ms = group->operation->max_pause_ms,
                               .for_rollback = !copy->expires_ms,
                               .ended = ended,
                               .arg = arg,
                               .timer = {.cb = on_timer, .arg = run},
                               .status = {.state = VOLUME_SNAPSHOT_COPYING}};
  run->flush = (struct snapshot_flush){.call = {.ctx = ctx, .ended = on_end_changed, .arg = run}, .project = run->project, .operation = run->id};
  for (size_t i = 0; i < group->count; i++)
    add_node(run, PB_STR(group->records[i]->operation->node));

  begin_attempt(run, 0);
  return run;
}

const struct volume_snapshot_status *snapshot_run_status(const struct snapshot_run *run) {
  return &run->status;
}

uint64_t snapshot_run_database_bytes(const struct snapshot_run *run, const char *node) {
  for (size_t i = 0; i < run->count; i++)
    if (strcmp(run->ends[i].node, node) == 0)
      return run->database_bytes[i];
  return 0;
}

void snapshot_run_free(struct snapshot_run *run) {
  if (!run)
    return;

  loop_timer_cancel(run->ctx->loop, &run->timer);
  close_ends(run);
  free(run->project);
  free(run->id);
  free(run);
}
