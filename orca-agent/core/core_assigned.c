/* Applies an assignment to an instance, and restores the status that an earlier agent process reported. */
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/logs/last_lines.h"
#include "common/cleanup.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "common/string_match.h"
#include "orca-agent/core/core_internal.h"
#include "orca-agent/wasm/wasm_spec.h"

#define FAILURES_TAKEN_OVER 12u /* more failures do not increase the delay */

/* Continues a crash loop after a restart of the agent: restores the restart count, the backoff and the last log lines. Crashes that this process has
 * already seen are added. */
static void restore_past_status(struct agent_step *s, struct agent_instance *i, const Model__InstanceStatus *past) {
  if (i->past_restored || !past || past->epoch != i->assigned->instance->epoch || strcmp(PB_STR(past->node), s->core->node) != 0)
    return;
  unsigned failures = past->restarts < FAILURES_TAKEN_OVER ? past->restarts : FAILURES_TAKEN_OVER;
  bool ran_well =
      past->phase == MODEL__PHASE__PHASE_RUNNING && past->started_ms && s->now.wall_ms - past->started_ms >= AGENT_BACKOFF_RESET / NS_PER_MS;
  i->restarts += past->restarts;
  i->may_have_run |= *PB_STR(past->container_id) || starts_with(PB_STR(past->reason), SANDBOX_STOPPED);
  /* Docker forgets how a container has ended when it restarts. Earlier releases and jobs report no `completed`. */
  if (past->phase == MODEL__PHASE__PHASE_EXITED && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS)
    i->completed |= past->completed || (past->has_exit_code && past->exit_code == 0 && !past->interrupted);
  i->failed_by_itself |= past->phase == MODEL__PHASE__PHASE_EXITED && past->exit_code != 0 && !past->interrupted;
  bool has_ended = past->phase == MODEL__PHASE__PHASE_EXITED || (past->phase == MODEL__PHASE__PHASE_STOPPING && past->ended_ms);
  if (agent_instance_is_job(i) && (past->phase == MODEL__PHASE__PHASE_RUNNING || has_ended)) {
    i->ran = true;
    /* Keep reporting the phase until Docker's answer arrives: another restart of the agent needs it too. */
    if (i->phase == MODEL__PHASE__PHASE_WAITING || past->phase == MODEL__PHASE__PHASE_EXITED)
      i->phase = past->phase;
  }
  if (!ran_well) {
    i->crash.failures += failures;
    if (past->phase == MODEL__PHASE__PHASE_FAILED)
      i->failure.failures += failures;
    int64_t left = (past->next_try_ms - s->now.wall_ms) * NS_PER_MS;
    bool waits = past->phase == MODEL__PHASE__PHASE_BACKOFF || past->phase == MODEL__PHASE__PHASE_FAILED;
    if (waits && past->next_try_ms > s->now.wall_ms && i->c.state != AGENT_C_RUNNING && i->op == AGENT_OP_NONE) {
      i->next_try = s->now.mono_ns + (left > 0 && left < AGENT_BACKOFF_MAX ? left : AGENT_BACKOFF_MAX);
      i->delay_restored = true;
    }
  }
  if (i->ended_ms || !past->ended_ms)
    return;
  i->ended_ms = past->ended_ms;
  agent_copy(i->ended_by, sizeof i->ended_by, PB_STR(past->ended_by));
  i->last_exit = past->exit_code;
  i->last_oom = past->oom_killed;
  bool has_log_tail = past->has_last_lines && past->last_lines.len <= LAST_BYTES;
  if (has_log_tail) {
    i->last_lines = xmemdup(past->last_lines.data, past->last_lines.len);
    i->last_lines_len = past->last_lines.len;
  }
  /* This exit has been handled. A job's container may be removed: the restored status is then its only record. */
  if ((has_log_tail || (i->ran && past->has_exit_code)) && past->ended_ms > 0 && past->ended_ms < INT64_MAX / NS_PER_MS)
    i->exit_handled_ns = past->ended_ms * NS_PER_MS + NS_PER_MS - 1;
}

uint64_t agent_container_revision(const Node__Assignment *assigned) {
  return assigned->revision && assigned->revision->containers_of ? assigned->revision->containers_of : assigned->instance->revision;
}

/* Probes keep the Host header with which the containers were rolled out. */
static void use_probe_domains(Model__Revision *revision) {
  if (!revision || !revision->spec || !revision->containers_of)
    return;

  Model__ServiceSpec *spec = revision->spec;
  free_strings(spec->domains, spec->n_domains);
  spec->domains = TAKE(revision->probe_domains);
  spec->n_domains = revision->n_probe_domains;
  revision->n_probe_domains = 0;
}

/* Comparing revision numbers is not enough: they restart at 1 when a service is deleted and created again. */
static bool same_assignment(const Node__Assignment *a, const Node__Assignment *b) {
  const Model__Revision *ra = a->revision, *rb = b->revision;
  bool rerouted = a->instance->revision != b->instance->revision;
  return a->instance->epoch == b->instance->epoch && agent_container_revision(a) == agent_container_revision(b) &&
         (!ra || !rb || ((rerouted || ra->created_ms == rb->created_ms) && strcmp(PB_STR(ra->spec_hash), PB_STR(rb->spec_hash)) == 0));
}

void agent_instance_assign(struct agent_step *s, struct agent_instance *i, const Node__Assignment *assigned) {
  Node__Assignment *copy = (Node__Assignment *)pb_clone(&assigned->base);
  wasm_spec_expand(copy, s->core->wasm_image);
  use_probe_domains(copy->revision);
  const Model__Instance *inst = copy->instance;
  enum agent_want want = inst->desired == MODEL__DESIRED__DESIRED_STOP ? AGENT_WANT_STOP : AGENT_WANT_RUN;
  bool other = !i->assigned || !same_assignment(i->assigned, copy);
  pb_free(i->assigned);
  i->assigned = copy;
  i->checked = false;
  if (want != i->want) {
    i->next_try = 0;
    i->stop_tries = 0;
    i->gone = false;
  }
  i->want = want;
  if (want == AGENT_WANT_STOP && i->gone) /* the master asks again: report the removal again */
    i->gone = false;
  if (other) {
    i->prepared = i->ran = i->may_have_run = false;
    i->reassigned = true;
    i->failure.failures = 0;
    if (!i->c.id[0] || !agent_instance_is_of_assigned(i)) {
      i->completed = i->failed_by_itself = false;
      i->restarts = 0;
      i->crash.failures = 0;
      i->next_try = 0;
      if (agent_instance_is_job(i)) /* a job's reported end means that it has run */
        i->ended_ms = 0;
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s", ""); /* the previous status does not apply, and Docker may be down */
    }
  }
  restore_past_status(s, i, assigned->status);
  i->completed |= inst->completed;
  i->past_restored = true;
  i->status_seq = ++s->core->status_seq;
  agent_instance_refresh_ready(s, i);
}

void agent_instance_unassign(struct agent_instance *i) {
  if (i->want == AGENT_WANT_NONE)
    return;
  i->want = AGENT_WANT_NONE;
  i->next_try = 0;
  i->stop_tries = 0;
}
