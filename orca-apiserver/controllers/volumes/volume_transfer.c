#include "orca-apiserver/controllers/volumes/volume_transfer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-apiserver/controllers/volumes/volume_end.h"

#define OPEN_EVERY (50 * NS_PER_MS)
#define OPEN_LIMIT (30 * NS_PER_SEC) /* for both agents to learn of the move from the masters that they report to */

enum step {
  OPEN,         /* both agents make their containers */
  MEASURE,      /* how much there is */
  ROOM,         /* whether it fits */
  COPY,         /* everything, while the services run */
  FLUSH,        /* to the disk, so that the last flush has little to do */
  COPY_CHANGES, /* what has changed meanwhile */
  WAIT,         /* for volume_transfer_finish() */
  COPY_REST,
  COMPARE,
  SYNC, /* a power cut after the switch must not take the new copies */
  OVER,
};

struct volume_transfer {
  const struct controller_context *ctx;
  struct transfer_status status;
  char *operation;
  struct api_smap volumes; /* names */
  struct volume_end source, target;
  enum step step;
  bool started;
  int64_t open_until;
  struct loop_timer timer;
  void (*changed)(void *arg);
  void *arg;
};

static void fail(struct volume_transfer *t, const char *why) {
  if (!t->status.error[0])
    snprintf(t->status.error, sizeof t->status.error, "%s", why);
}

/* ---- the programs on both nodes ---- */

static void run(struct volume_transfer *t, struct volume_end *end, const char *const *argv, bool with_input) {
  struct err err;
  if (!t->status.error[0] && volume_end_run(end, argv, with_input, &err) < 0)
    fail(t, err.msg);
}

/* Incremental archives of GNU tar: the first has everything, each further one what has changed since, and what is gone. */
static void copy(struct volume_transfer *t) {
  static const char *const options[] = {"tar",
                                        "--create",
                                        "--file=-",
                                        "--listed-incremental=/tmp/snapshot",
                                        "--no-check-device",
                                        "--sparse",
                                        "--xattrs",
                                        "--numeric-owner",
                                        "--warning=no-file-changed",
                                        "--warning=no-file-removed",
                                        "--warning=no-file-ignored",
                                        "--directory=/volumes",
                                        "--"};
  static const char *const unpack[] = {"tar",
                                       "--extract",
                                       "--file=-",
                                       "--listed-incremental=/dev/null",
                                       "--xattrs",
                                       "--numeric-owner",
                                       "--same-permissions",
                                       "--same-owner",
                                       "--delay-directory-restore",
                                       "--directory=/volumes",
                                       NULL};
  const char *pack[VOLUME_END_WORDS_MAX + 1] = {0};
  size_t count = sizeof options / sizeof *options;
  memcpy(pack, options, sizeof options);
  for (size_t i = 0; i < t->volumes.count && count < VOLUME_END_WORDS_MAX; i++)
    pack[count++] = t->volumes.list[i].key;
  t->source.to = &t->target;
  run(t, &t->target, unpack, true);
  run(t, &t->source, pack, false);
}

static void compare(struct volume_transfer *t) {
  static const char *const sums[] = {"find", "/volumes", "-type", "f", "-exec", "cksum", "{}", "+", NULL};
  t->source.to = NULL;
  t->source.digests = t->target.digests = true;
  run(t, &t->source, sums, false);
  run(t, &t->target, sums, false);
}

static void open_ends(struct volume_transfer *t) {
  struct err err;
  if ((!t->source.holder && volume_end_open(&t->source, &err) < 0) || (!t->target.holder && volume_end_open(&t->target, &err) < 0))
    fail(t, err.msg);
}

static void begin(struct volume_transfer *t) {
  static const char *const measure[] = {"du", "--bytes", "--summarize", "/volumes", NULL};
  char folder[100];
  const char *const room[] = {"df", "--block-size=1", "--output=avail", folder, NULL}, *const flush[] = {"sync", "--file-system", folder, NULL};
  snprintf(folder, sizeof folder, "/volumes/%s", t->volumes.list[0].key);
  t->started = true;
  switch (t->step) {
  case OPEN:
    open_ends(t);
    break;
  case MEASURE:
    run(t, &t->source, measure, false);
    break;
  case ROOM:
    run(t, &t->target, room, false);
    break;
  case COPY:
  case COPY_CHANGES:
  case COPY_REST:
    copy(t);
    break;
  case COMPARE:
    compare(t);
    break;
  case FLUSH:
  case SYNC:
    run(t, &t->target, flush, false);
    break;
  case WAIT:
  case OVER:
    break;
  }
}

static void check_exit(struct volume_transfer *t, const struct volume_end *end, const char *what) {
  char why[500];
  snprintf(why, sizeof why, "%s on node %s: exit code %d: %.250s", what, end->node, end->exit_code, end->errors);
  if (end->exit_code)
    fail(t, why);
}

static void check_room(struct volume_transfer *t) {
  char why[200];
  const char *line = strchr(buf_str(&t->target.text), '\n');
  uint64_t room = line ? strtoull(line, NULL, 10) : 0, size = t->status.size;
  check_exit(t, &t->target, "measuring the room");
  snprintf(why, sizeof why, "it does not fit: %" PRIu64 " MiB, and %s has %" PRIu64 " MiB free", size >> 20, t->target.node, room >> 20);
  if (room < size + size / 20)
    fail(t, why);
}

/* The programs of the step have ended. */
static void check_result(struct volume_transfer *t) {
  struct volume_end *a = &t->source, *b = &t->target;
  switch (t->step) {
  case MEASURE:
    t->status.size = strtoull(buf_str(&a->text), NULL, 10);
    if (!t->status.size) /* du also fails when a file of a running service has vanished */
      check_exit(t, a, "measuring the volumes");
    break;
  case ROOM:
    check_room(t);
    break;
  case COPY:
  case COPY_CHANGES:
  case COPY_REST:
    t->status.copied += a->bytes;
    if (t->step == COPY_REST || a->exit_code != 1) /* 1: a file has changed while it was read; it comes again */
      check_exit(t, a, "reading the volumes");
    check_exit(t, b, "writing the volumes");
    break;
  case COMPARE:
    check_exit(t, a, "comparing the volumes");
    check_exit(t, b, "comparing the volumes");
    if (a->lines != b->lines || memcmp(a->digest, b->digest, sizeof a->digest) != 0)
      fail(t, "the copy is not the same");
    break;
  case FLUSH:
  case SYNC:
    check_exit(t, b, "writing the volumes to the disk");
    break;
  case OPEN:
  case WAIT:
  case OVER:
    break;
  }
}

/* ---- one step after the other ---- */

static bool has_ended(struct volume_transfer *t) {
  const struct volume_end *a = &t->source, *b = &t->target;
  if (t->step == OPEN && (!a->holder || !b->holder)) {
    if (loop_now(t->ctx->loop) > t->open_until)
      fail(t, "a node has not learned of the move");
    t->started = false;
    loop_timer_in(t->ctx->loop, &t->timer, OPEN_EVERY);
  }
  if (t->step == OPEN)
    return a->ready && b->ready;
  return t->step != WAIT && t->step != OVER && !a->running && !b->running &&
         !b->input; /* a write to stdin completes before the next program starts */
}

static enum transfer_state state_of(const struct volume_transfer *t) {
  if (t->status.error[0])
    return TRANSFER_FAILED;
  return t->step < COPY    ? TRANSFER_MEASURING
         : t->step < WAIT  ? TRANSFER_COPYING
         : t->step == WAIT ? TRANSFER_COPIED
         : t->step < OVER  ? TRANSFER_FINISHING
                           : TRANSFER_DONE;
}

static void go_on(void *arg) {
  struct volume_transfer *t = arg;
  enum transfer_state before = t->status.state;
  const char *broken = t->source.failure[0] ? t->source.failure : t->target.failure;
  if (*broken && t->step != OVER)
    fail(t, broken);
  while (!t->status.error[0]) {
    if (!t->started)
      begin(t);
    if (t->status.error[0] || !has_ended(t))
      break;
    check_result(t);
    t->step++;
    t->started = false;
  }
  t->status.state = state_of(t);
  if (t->status.state != before)
    t->changed(t->arg);
}

static void on_end_changed(void *arg) {
  struct volume_transfer *t = arg;
  if (!loop_timer_is_set(&t->timer))
    loop_timer_in(t->ctx->loop, &t->timer, 0);
}

struct volume_transfer *volume_transfer_start(const struct controller_context *ctx, const struct volume_group *group, void (*changed)(void *arg),
                                              void *arg) {
  struct volume_transfer *t = xcalloc(1, sizeof *t);
  *t = (struct volume_transfer){.ctx = ctx,
                                .operation = xstrdup(PB_STR(group->operation->id)),
                                .open_until = loop_now(ctx->loop) + OPEN_LIMIT,
                                .timer = {.cb = go_on, .arg = t},
                                .changed = changed,
                                .arg = arg};
  for (size_t i = 0; i < group->count; i++)
    api_smap_slot(&t->volumes, PB_STR(group->records[i]->name));
  volume_end_init(&t->source, ctx, volume_home(group->records[0]), t->operation, on_end_changed, t);
  volume_end_init(&t->target, ctx, PB_STR(group->operation->node), t->operation, on_end_changed, t);
  loop_timer_in(ctx->loop, &t->timer, 0);
  return t;
}

void volume_transfer_finish(struct volume_transfer *t) {
  t->step = COPY_REST;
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
  api_smap_clear(&t->volumes, NULL);
  free(t->operation);
  free(t);
}
