/* Replaces volume_transfer.c, which runs rsync on two nodes: each pass takes a while, leaves half a copy meanwhile, and needs both agents. */
#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "orca-apiserver/controllers/volumes/volume_transfer.h"
#include "tests/sim/house/cluster.h"
#include "tests/sim/house/time.h"

#define OPEN_TRIES 30

struct volume_transfer {
  const struct controller_context *ctx;
  struct transfer_status status;
  char from[64], to[64], source[VOLUME_COPY_MAX], target[VOLUME_COPY_MAX]; /* a simulated service has one volume */
  unsigned tries;
  bool reading;
  uint64_t content;
  struct loop_timer timer;
  void (*changed)(void *arg);
  void *arg;
};

static struct engine_volume *mount(const struct volume_transfer *t, const char *node, const char *copy, bool write) {
  void *agent = cluster.nodes[strtoul(node + 1, NULL, 10) - 1].processes[AGENT].part;
  return agent && t->ctx->nodes->agent(t->ctx->host, node) ? house_agent_mount(agent, copy, write) : NULL;
}

static void go_on(void *arg) {
  struct volume_transfer *t = arg;
  enum transfer_state *state = &t->status.state;
  const struct engine_volume *source = mount(t, t->from, t->source, false);
  struct engine_volume *target = source ? mount(t, t->to, t->target, true) : NULL;
  if (!target && *state == TRANSFER_MEASURING && ++t->tries < OPEN_TRIES) {
    loop_timer_in(t->ctx->loop, &t->timer, NS_PER_SEC);
    return;
  }
  if (!target) {
    *state = TRANSFER_FAILED;
    snprintf(t->status.error, sizeof t->status.error, "a node does not answer");
  } else if (!t->reading) {
    *state = *state == TRANSFER_MEASURING ? TRANSFER_COPYING : *state;
    target->content = CONTENT_PARTIAL;
    t->content = source->content;
    loop_timer_in(t->ctx->loop, &t->timer, sim_delay(100 * NS_PER_MS, (*state == TRANSFER_COPYING ? 40 : 8) * NS_PER_SEC));
  } else {
    *state = *state == TRANSFER_COPYING ? TRANSFER_COPIED : TRANSFER_DONE;
    target->content = t->content;
  }
  t->reading = !t->reading;
  t->changed(t->arg);
}

struct volume_transfer *volume_transfer_start(const struct controller_context *ctx, const struct volume_group *group, void (*changed)(void *arg),
                                              void *arg) {
  const Model__VolumeRecord *record = group->records[0];
  struct volume_transfer *t = xmalloc(sizeof *t);
  *t = (struct volume_transfer){.ctx = ctx, .timer = {.cb = go_on, .arg = t}, .changed = changed, .arg = arg};
  snprintf(t->from, sizeof t->from, "%s", volume_home(record));
  snprintf(t->to, sizeof t->to, "%s", record->operation->node);
  snprintf(t->source, sizeof t->source, "%s", volume_current(record)->name);
  snprintf(t->target, sizeof t->target, "%s", volume_copy(record, record->operation->copy)->name);
  loop_timer_in(ctx->loop, &t->timer, 0);
  return t;
}

void volume_transfer_repeat(struct volume_transfer *t) {
  t->status.state = TRANSFER_COPYING;
  loop_timer_in(t->ctx->loop, &t->timer, 0);
}

void volume_transfer_finish(struct volume_transfer *t) {
  t->status.state = TRANSFER_FINISHING;
  loop_timer_in(t->ctx->loop, &t->timer, 0);
}

const struct transfer_status *volume_transfer_status(const struct volume_transfer *t) {
  return &t->status;
}

void volume_transfer_free(struct volume_transfer *t) {
  if (t)
    loop_timer_cancel(t->ctx->loop, &t->timer);
  free(t);
}
