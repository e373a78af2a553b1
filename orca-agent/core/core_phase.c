/* The reported status of an instance: its phase with the reason, and whether it is ready. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/text_elide.h"
#include "orca-agent/core/core_internal.h"
#include "orca-agent/core/probes.h"

#define PAUSED_REASON "the container is paused in Docker"

bool agent_instance_is_paused(const struct agent_instance *i) {
  return i->pause_reports == AGENT_PAUSE_REPORTS;
}

void agent_instance_refresh_ready(struct agent_step *s, struct agent_instance *i) {
  bool running = i->phase == MODEL__PHASE__PHASE_RUNNING;
  bool started = running, ready;
  char why[160];
  if (agent_has_startup(i))
    started = running && i->verdict.known && i->verdict.started;
  if (agent_has_readiness(i))
    ready = running && started && i->verdict.known && i->verdict.ready;
  else
    ready = started;
  /* The revision of a deleted service is gone before its last instances are, and with it what they are probed for. */
  bool unknown = i->assigned && !agent_instance_spec(i);
  /* A ready instance stays ready until Docker confirms the pause. An unready one stays unready from the first report, so a restarted agent never
   * marks a paused container as ready. */
  bool blocked_by_pause = i->ready ? agent_instance_is_paused(i) : i->pause_reports > 0;
  ready = ready && !blocked_by_pause && (i->ready || !unknown) && agent_sidecars_complete(s->core, i, why);
  if (ready == i->ready && started == i->started)
    return;
  if (ready && !i->ready) {
    i->ready_since_ms = s->now.wall_ms;
    if (!*i->sidecar)
      agent_add_event(s, i, "instance.ready", "info", "ready");
  } else if (!ready && i->ready && running) {
    agent_add_event(s, i, "instance.unready", "warn", "%s", agent_instance_is_paused(i) ? PAUSED_REASON : i->verdict.reason);
  }
  i->ready = ready;
  i->started = started;
  i->status_seq = ++s->core->status_seq;
}

void agent_instance_set_phase(struct agent_step *s, struct agent_instance *i, Model__Phase phase, const char *fmt, ...) {
  char reason[sizeof i->reason];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(reason, sizeof reason, fmt, ap);
  va_end(ap);
  bool waits = phase == MODEL__PHASE__PHASE_BACKOFF || phase == MODEL__PHASE__PHASE_FAILED;
  int64_t next_try_ms = waits && i->next_try > s->now.mono_ns ? s->now.wall_ms + (i->next_try - s->now.mono_ns) / NS_PER_MS : 0;
  if (phase != i->phase) {
    i->phase = phase;
    i->since_ms = s->now.wall_ms;
    i->progress[0] = 0;
    i->next_try_ms = next_try_ms;
    i->status_seq = ++s->core->status_seq;
  } else if (next_try_ms && (i->next_try_ms == 0 || llabs(next_try_ms - i->next_try_ms) > 5)) {
    i->next_try_ms = next_try_ms;
    i->status_seq = ++s->core->status_seq;
  }
  if (strcmp(reason, i->reason) != 0) {
    agent_copy(i->reason, sizeof i->reason, reason);
    i->status_seq = ++s->core->status_seq;
  }
  agent_instance_refresh_ready(s, i);
}

void agent_instance_set_running(struct agent_step *s, struct agent_instance *i) {
  if (agent_instance_is_paused(i)) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_RUNNING, PAUSED_REASON ": " AGENT_UNPAUSE_REMEDY, i->c.id, s->core->node);
    return;
  }

  const char *why = "";
  char sidecar[160];
  if (agent_has_startup(i) || agent_has_readiness(i)) {
    bool passing = i->verdict.known && (agent_has_readiness(i) ? i->verdict.ready : i->verdict.started);
    why = passing ? "" : i->verdict.known && i->verdict.reason[0] ? i->verdict.reason : "awaiting health check";
  }
  if (!*why && !agent_sidecars_complete(s->core, i, sidecar))
    why = sidecar;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_RUNNING, "%s", why);
}

/* Records a failed operation and schedules a retry. */
void agent_instance_fail(struct agent_step *s, struct agent_instance *i, const char *what, const char *why) {
  i->next_try = s->now.mono_ns + agent_backoff_failure(&i->failure, AGENT_BACKOFF_FIRST);
  i->restarts++;
  i->prepared = false;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_FAILED, "%s: %s", what, why);
  i->status_seq = ++s->core->status_seq;
  if (i->failure.failures <= 3 || i->failure.failures % 10 == 0)
    agent_add_event(s, i, "instance.failed", "error", "%s: %s", what, why);
}
