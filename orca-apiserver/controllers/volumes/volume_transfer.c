#include "orca-apiserver/controllers/volumes/volume_transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/volumes/transfer_steps.h"
#include "orca-apiserver/controllers/volumes/volume_end.h"

#define OPEN_EVERY (50 * NS_PER_MS)
#define OPEN_LIMIT (30 * NS_PER_SEC) /* for both agents to learn of it from the masters that they report to */
#define LARGE (64u << 20)            /* bytes that take longer to compare than to skip */
#define ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})

struct volume_transfer {
  const struct controller_context *ctx;
  struct transfer_status status;
  struct transfer_course course;
  char *operation;
  struct volume_end source, target;
  enum transfer_step step;
  bool started;
  int64_t open_until, step_began, pause_began;
  struct loop_timer timer;
  void (*changed)(void *arg);
  void *arg;
};

static void fail(struct volume_transfer *t, const char *why) {
  if (!t->status.error[0])
    text_format_elided(t->status.error, sizeof t->status.error, "%s", why);
}

/* ---- the programs on both nodes ---- */

static void run(struct volume_transfer *t, struct volume_end *end, const char *const *argv) {
  struct err err;
  if (!t->status.error[0] && volume_end_run(end, argv, end->to != NULL, &err) < 0)
    fail(t, err.msg);
}

static void run_round(struct volume_transfer *t, const char *kind) {
  t->source.to = &t->target;
  t->target.to = &t->source;
  t->status.moment_ms = controller_now_ms(t->ctx);
  run(t, &t->target, ARGV(COPY_TOOL, "receive", COPY_VOLUMES));
  run(t, &t->source, ARGV(COPY_TOOL, "send", COPY_VOLUMES, kind, t->course.mark));
}

static void run_on_both(struct volume_transfer *t, const char *const *argv) {
  run(t, &t->source, argv);
  run(t, &t->target, argv);
}

static void open_ends(struct volume_transfer *t) {
  struct err err;
  if ((!t->source.holder && volume_end_open(&t->source, &err) < 0) || (!t->target.holder && volume_end_open(&t->target, &err) < 0))
    fail(t, err.msg);
}

static void begin(struct volume_transfer *t) {
  struct err err;
  t->started = true;
  t->step_began = loop_now(t->ctx->loop);
  t->source.to = t->target.to = NULL;
  t->source.digests = t->target.digests = t->step == STEP_COMPARE;
  switch (t->step) {
  case STEP_OPEN:
    open_ends(t);
    break;
  case STEP_MEASURE:
    run_on_both(t, ARGV(COPY_TOOL, "measure", COPY_VOLUMES));
    break;
  case STEP_PREFILL:
    run(t, &t->target, ARGV(COPY_TOOL, "prefill", COPY_VOLUMES, COPY_BASIS));
    break;
  case STEP_LIVE:
    run_round(t, COPY_LIVE);
    break;
  case STEP_PAUSE:
  case STEP_RESUME:
    if (volume_end_pause(&t->source, t->step == STEP_RESUME, &err) < 0)
      fail(t, err.msg);
    break;
  case STEP_LAST:
    run_round(t, t->course.pass && !t->course.hooks ? COPY_PAUSED : COPY_LAST);
    break;
  case STEP_READ_AHEAD:
  case STEP_COMPARE:
    run_on_both(t, ARGV(COPY_TOOL, t->step == STEP_COMPARE ? "sums" : "read-ahead", COPY_VOLUMES, COPY_SUMS));
    break;
  case STEP_FLUSH:
  case STEP_SYNC:
    run(t, &t->target, ARGV(COPY_TOOL, "sync", COPY_VOLUMES));
    break;
  case STEP_WAIT:
  case STEP_OVER:
    break;
  }
}

/* ---- their results ---- */

static void check_exit(struct volume_transfer *t, const struct volume_end *end, const char *what) {
  char why[500];
  text_format_elided(why, sizeof why, "%s on node %s: exit code %d: %s", what, end->node, end->exit_code, end->errors);
  if (!transfer_accepts_exit(&t->course, t->step, end->exit_code))
    fail(t, why);
}

static void check_room(struct volume_transfer *t) {
  char why[200], *rest;
  uint64_t size = t->status.size = strtoull(buf_str(&t->source.text), NULL, 10), there = strtoull(buf_str(&t->target.text), &rest, 10);
  uint64_t room = strtoull(rest, NULL, 10);
  check_exit(t, &t->source, "measuring the volumes");
  check_exit(t, &t->target, "checking free disk space");
  snprintf(why, sizeof why, "not enough disk space: %" PRIu64 " MiB required, but %s has %" PRIu64 " MiB free", size >> 20, t->target.node,
           room >> 20);
  t->status.no_room = !t->status.error[0] && room + there < size + size / 20;
  if (t->status.no_room)
    fail(t, why);
}

static void check_round(struct volume_transfer *t) {
  struct volume_end *a = &t->source, *b = &t->target;
  bool reports = t->step == STEP_LIVE || (t->course.pass && !t->course.hooks), reported = reports && transfer_take_report(&t->course, a->errors);
  t->status.copied += a->bytes + b->bytes;
  t->status.no_room = strstr(a->errors, "No space left") || strstr(b->errors, "No space left");
  /* When one side fails, so does the other. The sender's rsync prints the errors of both. */
  if (t->status.no_room) {
    char why[120];
    snprintf(why, sizeof why, "not enough disk space: the disk on %s is full", b->node);
    fail(t, why);
  }
  check_exit(t, a, "copying the volumes");
  check_exit(t, b, "writing the volumes");
  if (reports && !reported)
    fail(t, "the source node did not report the result of its copy pass");
  t->course.still &= !a->exit_code && !b->exit_code;
}

/* The programs of the step have ended. */
static void check_result(struct volume_transfer *t) {
  struct volume_end *a = &t->source, *b = &t->target;
  int64_t now = loop_now(t->ctx->loop);
  switch (t->step) {
  case STEP_MEASURE:
    check_room(t);
    t->course.read_ahead = t->status.size > LARGE;
    break;
  case STEP_PREFILL:
    t->status.no_room = strstr(b->errors, "No space left") && b->exit_code;
    check_exit(t, b, "copying from an earlier copy");
    break;
  case STEP_LIVE:
    check_round(t);
    t->course.rounds++;
    t->course.before_ns = t->course.round_ns;
    t->course.round_ns = now - t->step_began;
    break;
  case STEP_READ_AHEAD:
    check_exit(t, a, "reading the volumes");
    check_exit(t, b, "reading the volumes");
    t->course.read_ahead = false;
    break;
  case STEP_PAUSE:
    t->pause_began = now;
    break;
  case STEP_LAST:
    check_round(t);
    t->status.pause_ms = (uint64_t)((now - t->pause_began) / NS_PER_MS);
    break;
  case STEP_RESUME: /* the node's own reason for an early end comes first */
    if (!t->course.still && !t->course.hooks)
      fail(t, "files changed while the containers were paused: a container was started, or another process is writing to the volumes");
    break;
  case STEP_COMPARE:
    check_exit(t, a, "comparing the volumes");
    check_exit(t, b, "comparing the volumes");
    if (a->lines != b->lines || memcmp(a->digest, b->digest, sizeof a->digest) != 0)
      fail(t, "the copy does not match the source");
    break;
  case STEP_FLUSH:
  case STEP_SYNC:
    check_exit(t, b, "flushing the volumes to disk");
    snprintf(t->status.mark, sizeof t->status.mark, "%s", t->course.mark);
    break;
  case STEP_OPEN:
  case STEP_WAIT:
  case STEP_OVER:
    break;
  }
}

/* ---- one step after the other ---- */

static bool has_ended(struct volume_transfer *t) {
  const struct volume_end *a = &t->source, *b = &t->target;
  if (t->step == STEP_OPEN && (!a->holder || !b->holder)) {
    if (loop_now(t->ctx->loop) > t->open_until)
      fail(t, "a node did not acknowledge the transfer");
    t->started = false;
    loop_timer_in(t->ctx->loop, &t->timer, OPEN_EVERY);
  }
  if (t->step == STEP_OPEN)
    return a->ready && b->ready;
  /* A write to stdin completes before the next program starts. */
  return t->step != STEP_WAIT && t->step != STEP_OVER && !a->running && !b->running && !a->input && !b->input && !a->pause;
}

static enum transfer_state state_of(const struct volume_transfer *t) {
  if (t->status.error[0])
    return TRANSFER_FAILED;
  return t->step <= STEP_MEASURE ? TRANSFER_MEASURING
         : t->step < STEP_WAIT   ? TRANSFER_COPYING
         : t->step == STEP_WAIT  ? TRANSFER_COPIED
         : t->step < STEP_OVER   ? TRANSFER_FINISHING
                                 : TRANSFER_DONE;
}

static void go_on(void *arg) {
  struct volume_transfer *t = arg;
  enum transfer_state before = t->status.state;
  const char *broken = t->source.failure[0] ? t->source.failure : t->target.failure;
  if (*broken && t->step != STEP_OVER)
    fail(t, broken);
  while (!t->status.error[0]) {
    if (!t->started)
      begin(t);
    if (t->status.error[0] || !has_ended(t))
      break;
    check_result(t);
    t->step = transfer_next_step(&t->course, t->step);
    t->started = false;
  }
  t->status.state = state_of(t);
  if (t->status.state == TRANSFER_FAILED) { /* a pause must not wait until the failure is stored */
    volume_end_fini(&t->source);
    volume_end_fini(&t->target);
  }
  if (t->status.state != before)
    t->changed(t->arg);
}

static void on_end_changed(void *arg) {
  struct volume_transfer *t = arg;
  if (!loop_timer_is_set(&t->timer))
    loop_timer_in(t->ctx->loop, &t->timer, 0);
}

static struct volume_transfer *start(const struct controller_context *ctx, const char *id, const char *from, const char *to,
                                     void (*changed)(void *arg), void *arg) {
  struct volume_transfer *t = xcalloc(1, sizeof *t);
  *t = (struct volume_transfer){.ctx = ctx,
                                .course = {.mark = COPY_NO_MARK},
                                .operation = xstrdup(id),
                                .open_until = loop_now(ctx->loop) + OPEN_LIMIT,
                                .timer = {.cb = go_on, .arg = t},
                                .changed = changed,
                                .arg = arg};
  volume_end_init(&t->source, ctx, from, t->operation, on_end_changed, t);
  volume_end_init(&t->target, ctx, to, t->operation, on_end_changed, t);
  loop_timer_in(ctx->loop, &t->timer, 0);
  return t;
}

struct volume_transfer *volume_transfer_start(const struct controller_context *ctx, const struct volume_group *group, void (*changed)(void *arg),
                                              void *arg) {
  return start(ctx, PB_STR(group->operation->id), volume_home(group->records[0]), PB_STR(group->operation->node), changed, arg);
}

struct volume_transfer *volume_transfer_start_pass(const struct controller_context *ctx, const struct transfer_pass *pass, void (*changed)(void *arg),
                                                   void *arg) {
  struct volume_transfer *t = start(ctx, pass->id, pass->from, pass->to, changed, arg);
  t->course.pass = true;
  t->course.hooks = pass->hooks;
  if (pass->mark)
    snprintf(t->course.mark, sizeof t->course.mark, "%s", pass->mark);
  return t;
}

void volume_transfer_repeat(struct volume_transfer *t) {
  t->course.rounds = 0;
  t->course.read_ahead = t->status.size > LARGE;
  t->step = STEP_LIVE;
  t->started = false;
  t->status.state = TRANSFER_COPYING;
  loop_timer_in(t->ctx->loop, &t->timer, 0);
}

void volume_transfer_finish(struct volume_transfer *t) {
  t->step = transfer_next_step(&t->course, STEP_WAIT);
  t->started = false;
  t->status.state = TRANSFER_FINISHING;
  loop_timer_in(t->ctx->loop, &t->timer, 0);
}

const struct transfer_status *volume_transfer_status(const struct volume_transfer *t) {
  return &t->status;
}

void volume_transfer_free(struct volume_transfer *t) {
  if (!t)
    return;
  loop_timer_cancel(t->ctx->loop, &t->timer);
  volume_end_fini(&t->source);
  volume_end_fini(&t->target);
  free(t->operation);
  free(t);
}
