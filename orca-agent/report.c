#include "orca-agent/report.h"

#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/loop.h"
#include "common/mutant.h"
#include "common/spec/spec_networks.h"
#include "orca-agent/core/roles.h"
#include "orca-agent/secrets/secret_values.h"

/* ---- lists; their first entries may be in flight ---- */

void report_fini(struct report *r) {
  for (size_t n = 0; n < r->gone_count; n++)
    free(r->gone[n]);
  for (size_t n = 0; n < r->image_count; n++)
    pb_free(r->images[n]);
  for (size_t n = 0; n < r->event_count; n++)
    pb_free(r->events[n]);
  free(r->gone);
  free(r->images);
  free(r->events);
  *r = (struct report){0};
}

/* Copies a message of Docker, a probe or the system, truncated and made valid UTF-8. */
static char *copy_text(const char *text) {
  char *copy = xstrdup(text);
  pb_make_utf8(copy);
  return copy;
}

void report_gone(struct report *r, const char *instance) {
  if (!MUTANT(FORGET_GONE))
    ARRAY_PUSH(r->gone, r->gone_count, r->gone_size) = xstrdup(instance);
}

void report_image(struct report *r, const struct agent_action *act) {
  Node__ImageResolved *image = pb_new(&node__image_resolved__descriptor);
  image->project = xstrdup(act->project);
  image->service = xstrdup(act->service);
  image->image = xstrdup(act->name);
  if (*act->container)
    image->container = xstrdup(act->container);
  if (*act->text) {
    image->pull_error = xstrdup(act->text);
    pb_make_utf8(image->pull_error);
  }
  PB_SET(image, revision, act->number);
  PB_SET(image, created_ms, act->created_ms);
  ARRAY_PUSH(r->images, r->image_count, r->image_size) = image;
}

void report_event(struct report *r, const struct agent_action *act, const char *node, int64_t wall_ms) {
  if (r->event_count >= REPORT_MAX_EVENTS && r->event_sent == 0) {
    pb_free(r->events[0]);
    memmove(r->events, r->events + 1, --r->event_count * sizeof *r->events);
  }
  if (r->event_count >= 2 * REPORT_MAX_EVENTS)
    return;
  Model__Event *event = pb_new(&model__event__descriptor);
  PB_SET(event, ms, wall_ms);
  event->kind = xstrdup(act->name);
  event->node = xstrdup(node);
  event->message = copy_text(act->text);
  event->severity = xstrdup(act->severity ? act->severity : "info");
  event->actor = xstrdup("agent");
  if (*act->instance) {
    event->project = xstrdup(act->project);
    event->service = xstrdup(act->service);
    PB_SET(event, instance, act->number);
  }
  ARRAY_PUSH(r->events, r->event_count, r->event_size) = event;
}

bool report_pending(const struct report *r, const struct agent_core *core) {
  return r->full || r->node_dirty || r->gone_count || r->image_count || r->event_count || core->status_seq > r->acked_seq;
}

void report_restart(struct report *r) {
  r->full = true;
  r->node_dirty = true;
  r->acked_seq = 0;
  report_failed(r);
}

void report_failed(struct report *r) {
  r->gone_sent = r->image_sent = r->event_sent = 0;
}

void report_acked(struct report *r) {
  r->acked_seq = r->sent_seq;
  for (size_t n = 0; n < r->gone_sent; n++)
    free(r->gone[n]);
  for (size_t n = 0; n < r->image_sent; n++)
    pb_free(r->images[n]);
  for (size_t n = 0; n < r->event_sent; n++)
    pb_free(r->events[n]);
  r->gone_count -= r->gone_sent;
  r->image_count -= r->image_sent;
  r->event_count -= r->event_sent;
  if (r->gone_sent)
    memmove(r->gone, r->gone + r->gone_sent, r->gone_count * sizeof *r->gone);
  if (r->image_sent)
    memmove(r->images, r->images + r->image_sent, r->image_count * sizeof *r->images);
  if (r->event_sent)
    memmove(r->events, r->events + r->event_sent, r->event_count * sizeof *r->events);
  report_failed(r);
}

/* ---- the message ---- */

static void add_secret(Model__InstanceStatus *st, const char *name, uint64_t version, bool global) {
  st->secrets = xreallocarray(st->secrets, st->n_secrets + 1, sizeof *st->secrets);
  Model__SecretVersion *one = pb_new(&model__secret_version__descriptor);
  one->name = xstrdup(name);
  PB_SET(one, version, version);
  PB_SET(one, global, global);
  st->secrets[st->n_secrets++] = one;
}

static bool awaits_seed(const struct agent_instance *i) {
  for (size_t n = 0; i->assigned && n < i->assigned->n_volumes; n++)
    if (i->assigned->volumes[n]->awaits_seed)
      return true;
  return false;
}

/* Adds the secrets of the container, or without a container those that it waits for. */
static void add_secrets(Model__InstanceStatus *st, const struct agent_instance *i) {
  struct secret_label had;
  const Model__SecretVersion *missing = agent_instance_missing_secret(i);
  if (!i->c.id[0] && missing)
    add_secret(st, PB_STR(missing->name), 0, false);
  for (const char *at = i->c.secrets; i->c.id[0] && secret_label_next(&at, &had);)
    add_secret(st, had.name, had.version, had.global);
}

/* The instance stays ready, so only a failed check makes this visible in the cluster's status and alerts. */
static void add_sidecar_check(Model__InstanceStatus *st, const struct agent_instance *sidecar) {
  bool paused = agent_instance_is_paused(sidecar);
  if (!paused && !sidecar->crash_looping)
    return;

  AUTO_FREE char *name = xasprintf("sidecar-%s", sidecar->sidecar);
  AUTO_FREE char *reason = paused ? xasprintf("the sidecar is paused in Docker: " AGENT_UNPAUSE_REMEDY, sidecar->c.id, st->node)
                                  : xasprintf("the sidecar keeps crashing (%s)", sidecar->ended_by);
  agent_report_failed_check(st, name, reason);
}

/* Their restarts count as the instance's: a rollout whose sidecar goes on crashing has failed. */
static void add_sidecars(Model__InstanceStatus *st, const struct agent_core *core, const struct agent_instance *i) {
  size_t at = 0;
  for (const struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(core, i, &at));) {
    st->containers = xreallocarray(st->containers, st->n_containers + 1, sizeof *st->containers);
    Model__ContainerStatus *one = pb_new(&model__container_status__descriptor);
    one->name = xstrdup(sidecar->sidecar);
    PB_SET(one, phase, sidecar->phase);
    PB_SET(one, restarts, sidecar->restarts);
    one->reason = copy_text(sidecar->reason);
    if (sidecar->ended_ms)
      one->ended_by = copy_text(sidecar->ended_by);
    st->containers[st->n_containers++] = one;
    st->restarts += sidecar->restarts;
    add_sidecar_check(st, sidecar);
  }
}

Model__InstanceStatus *report_instance(const struct agent_core *core, const struct agent_instance *i) {
  Model__InstanceStatus *st = pb_new(&model__instance_status__descriptor);
  st->project = xstrdup(i->project);
  st->service = xstrdup(i->service);
  PB_SET(st, number, i->number);
  PB_SET(st, epoch, i->assigned ? i->assigned->instance->epoch : i->c.epoch);
  st->node = xstrdup(core->node);
  PB_SET(st, phase, i->phase);
  PB_SET(st, ready, i->ready);
  PB_SET(st, started, i->started);
  if (i->c.id[0])
    st->container_id = xstrdup(i->c.id);
  const char *address = i->c.host_network ? core->address : i->c.address;
  if (*address)
    st->address = xstrdup(address);
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (*i->c.address6 && spec && !spec_egress(spec, core->cluster)) /* with [service.egress] a container has none, although Docker gives it one */
    st->address6 = xstrdup(i->c.address6);
  PB_SET(st, restarts, i->restarts);
  if (i->exit_handled_ns) {
    PB_SET(st, exit_code, i->last_exit);
    PB_SET(st, oom_killed, i->last_oom);
  }
  if (i->phase == MODEL__PHASE__PHASE_EXITED && i->completed && !agent_instance_is_job(i))
    PB_SET(st, completed, true);
  if (i->phase == MODEL__PHASE__PHASE_EXITED && agent_instance_was_interrupted(i))
    PB_SET(st, interrupted, true);
  st->reason = copy_text(i->reason);
  PB_SET(st, since_ms, i->since_ms);
  if (i->c.started_ns)
    PB_SET(st, started_ms, i->c.started_ns / NS_PER_MS);
  if (i->ready)
    PB_SET(st, ready_since_ms, i->ready_since_ms);
  if (i->next_try_ms)
    PB_SET(st, next_try_ms, i->next_try_ms);
  if (i->ended_ms) {
    PB_SET(st, ended_ms, i->ended_ms);
    st->ended_by = copy_text(i->ended_by);
  }
  if (i->last_lines)
    PB_SET(st, last_lines, ((ProtobufCBinaryData){i->last_lines_len, xmemdup(i->last_lines, i->last_lines_len)}));
  if (i->progress[0])
    st->progress = copy_text(i->progress);
  add_secrets(st, i);
  st->has_awaits_seed = st->awaits_seed = awaits_seed(i);
  add_sidecars(st, core, i);
  agent_named_report(i, st);
  return st;
}

static bool is_gone(const struct agent_instance *i) {
  return i->want == AGENT_WANT_STOP && i->c.state == AGENT_C_NONE && i->op == AGENT_OP_NONE && i->gone && !MUTANT(FORGET_GONE);
}

static void add_instances(struct report *r, const struct agent_core *core, Node__StatusReport *m) {
  size_t lines = 0;
  m->instances = xcalloc(core->count, sizeof *m->instances);
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    /* Report once how a removed instance ended. */
    bool old = i->status_seq <= r->acked_seq;
    if (*i->sidecar || i->want == AGENT_WANT_NONE || (is_gone(i) && (old || !i->last_lines)) || (!r->full && old))
      continue;
    Model__InstanceStatus *st = report_instance(core, i);
    if ((lines += st->last_lines.len) > REPORT_LINES)
      st->has_last_lines = false;
    m->instances[m->n_instances++] = st;
  }
}

static void add_gone(struct report *r, const struct agent_core *core, Node__StatusReport *m) {
  size_t extra = r->full ? core->count : 0;
  m->gone = xcalloc(r->gone_count + extra + 1, sizeof *m->gone);
  for (size_t n = 0; n < r->gone_count; n++)
    m->gone[m->n_gone++] = xstrdup(r->gone[n]);
  r->gone_sent = r->gone_count;
  for (size_t n = 0; n < extra; n++)
    if (!*core->instances[n]->sidecar && is_gone(core->instances[n]))
      m->gone[m->n_gone++] = xstrdup(core->instances[n]->id);
}

Node__StatusReport *report_build(struct report *r, const struct agent_core *core, const Model__NodeStatus *node) {
  Node__StatusReport *m = pb_new(&node__status_report__descriptor);
  PB_SET(m, full, r->full);
  if (r->node_dirty || r->full)
    m->node = (Model__NodeStatus *)pb_clone(&node->base);
  add_instances(r, core, m);
  add_gone(r, core, m);
  m->images = xcalloc(r->image_count + 1, sizeof *m->images);
  for (size_t n = 0; n < r->image_count; n++)
    m->images[m->n_images++] = (Node__ImageResolved *)pb_clone(&r->images[n]->base);
  r->image_sent = r->image_count;
  size_t events = r->event_count < REPORT_EVENTS ? r->event_count : REPORT_EVENTS;
  m->events = xcalloc(events + 1, sizeof *m->events);
  for (size_t n = 0; n < events; n++)
    m->events[m->n_events++] = (Model__Event *)pb_clone(&r->events[n]->base);
  r->event_sent = events;
  r->sent_seq = core->status_seq;
  return m;
}
