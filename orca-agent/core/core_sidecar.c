/* Sidecars: further containers of an instance ([[service.containers]]), in the network name space of its main container.
 *
 * Each is an entry of its own in the core's list, after its instance, with a spec made from the instance's (spec_sidecar). The rules of
 * core_instance.c hold for it, once these allow it to act:
 *
 *   the instance's main container     the sidecar
 *   does not run yet, or restarts     waits; one that runs goes on
 *   runs                              starts, after the sidecars before it in the spec
 *   runs, started after it            is restarted: its network name space has ended
 *   is another container              is removed and created again
 *   has ended for good                is stopped
 *   is to be removed                  ends when the main container has ended */
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-agent/core/core_internal.h"

#define CRASH_LOOP_FAILURES 3u

static bool is_of(const struct agent_instance *sidecar, const struct agent_instance *i) {
  return *sidecar->sidecar && sidecar->number == i->number && strcmp(sidecar->service, i->service) == 0 && strcmp(sidecar->project, i->project) == 0;
}

struct agent_instance *agent_core_instance_of(const struct agent_core *core, const struct agent_instance *sidecar) {
  char id[INSTANCE_ID_MAX];
  agent_instance_id(id, sidecar->project, sidecar->service, sidecar->number, "");
  return agent_core_find(core, id);
}

struct agent_instance *agent_core_next_sidecar(const struct agent_core *core, const struct agent_instance *i, size_t *at) {
  if (*i->sidecar)
    return NULL;
  if (!*at) {
    size_t lo = 0, hi = core->count;
    while (lo < hi) {
      size_t mid = lo + (hi - lo) / 2;
      if (strcmp(core->instances[mid]->id, i->id) <= 0)
        lo = mid + 1;
      else
        hi = mid;
    }
    *at = lo;
  }
  return *at < core->count && is_of(core->instances[*at], i) ? core->instances[(*at)++] : NULL;
}

bool agent_sidecars_exist(const struct agent_core *core, const struct agent_instance *i) {
  size_t at = 0;
  for (const struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(core, i, &at));)
    if (sidecar->c.state != AGENT_C_NONE || sidecar->op != AGENT_OP_NONE)
      return true;
  return false;
}

/* ---- assignments ---- */

static bool is_named(const Model__ServiceSpec *spec, const char *name) {
  for (size_t n = 0; spec && n < spec->n_containers; n++)
    if (strcmp(PB_STR(spec->containers[n]->name), name) == 0)
      return true;
  return false;
}

/* A rehearsal must learn of a sidecar's second start, even if the agent has restarted meanwhile. */
static void restore_sandbox_sidecar(struct agent_step *s, struct agent_instance *sidecar, const Model__InstanceStatus *past) {
  for (size_t n = 0; past && n < past->n_containers; n++) {
    const Model__ContainerStatus *own = past->containers[n];
    if (strcmp(PB_STR(own->name), sidecar->sidecar) != 0)
      continue;

    sidecar->may_have_run |= own->phase == MODEL__PHASE__PHASE_STARTING || own->phase == MODEL__PHASE__PHASE_RUNNING || *PB_STR(own->ended_by);
    if (own->restarts && *PB_STR(own->ended_by) && !sidecar->ended_ms) {
      sidecar->restarts += own->restarts;
      sidecar->ended_ms = s->now.wall_ms;
      agent_copy(sidecar->ended_by, sizeof sidecar->ended_by, own->ended_by);
    }
  }
}

static void assign(struct agent_step *s, struct agent_instance *i, size_t n) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  const char *name = PB_STR(spec->containers[n]->name);
  char id[INSTANCE_ID_MAX];
  agent_instance_id(id, i->project, i->service, i->number, name);
  struct agent_instance *sidecar = agent_core_find(s->core, id);
  Model__ServiceSpec *own = spec_sidecar(spec, n);
  if (!sidecar)
    sidecar = agent_instance_add(s, i->project, i->service, i->number, name);
  if (own && sidecar) {
    Model__Revision revision = *i->assigned->revision;
    Node__Assignment a = *i->assigned; /* borrows: agent_instance_assign() copies it */
    revision.spec = own;
    a.revision = &revision;
    a.status = NULL;
    a.image = NULL;
    for (size_t k = 0; k < a.n_containers; k++)
      if (strcmp(PB_STR(a.containers[k]->key), name) == 0)
        a.image = a.containers[k]->value;
    sidecar->assigned_seq = s->core->seq;
    bool restores = !sidecar->past_restored && project_is_sandbox(i->project);
    agent_instance_assign(s, sidecar, &a);
    if (restores)
      restore_sandbox_sidecar(s, sidecar, i->assigned->status);
  }
  pb_free(own);
}

void agent_sidecars_assign(struct agent_step *s, struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  size_t at = 0;
  for (struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(s->core, i, &at));)
    if (!is_named(spec, sidecar->sidecar))
      agent_instance_unassign(sidecar);
  for (size_t n = 0; spec && n < spec->n_containers; n++)
    if (spec_name_valid(PB_STR(spec->containers[n]->name)) && strlen(spec->containers[n]->name) < AGENT_SIDECAR_MAX)
      assign(s, i, n); /* an instance with any other is refused by check_assigned() */
}

void agent_sidecars_unassign(struct agent_core *core, const struct agent_instance *i) {
  size_t at = 0;
  for (struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(core, i, &at));)
    agent_instance_unassign(sidecar);
}

/* ---- decisions ---- */

static bool is_terminating(const struct agent_instance *i) {
  return i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE;
}

/* It has run in the network name space that the instance has now. Docker's times mislead when the clock was set back in between. */
static bool has_run(const struct agent_instance *sidecar, const struct agent_instance *i) {
  return sidecar->c.id[0] && sidecar->c.detailed &&
         (sidecar->c.started_ns >= i->c.started_ns || (sidecar->run_since && sidecar->run_since >= i->run_since));
}

static const char *first_missing(const struct agent_core *core, const struct agent_instance *i, const struct agent_instance *before) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  for (size_t n = 0; spec && n < spec->n_containers && strcmp(PB_STR(spec->containers[n]->name), before->sidecar) != 0; n++) {
    char id[INSTANCE_ID_MAX];
    agent_instance_id(id, i->project, i->service, i->number, PB_STR(spec->containers[n]->name));
    const struct agent_instance *other = agent_core_find(core, id);
    if (!other || !has_run(other, i))
      return spec->containers[n]->name;
  }
  return NULL;
}

static bool wait_for(struct agent_step *s, struct agent_instance *sidecar, const char *what) {
  if (sidecar->c.state == AGENT_C_RUNNING || sidecar->c.state == AGENT_C_UNKNOWN)
    return true;
  agent_instance_set_phase(s, sidecar, MODEL__PHASE__PHASE_WAITING, "starts after %s", what);
  return false;
}

/* Stops its container, then removes it if it is wanted again in another one. */
static void end(struct agent_step *s, struct agent_instance *sidecar, bool remove, const char *why) {
  if (sidecar->c.state == AGENT_C_RUNNING) {
    agent_instance_set_phase(s, sidecar, MODEL__PHASE__PHASE_STOPPING, "%s", why);
    agent_instance_stop(s, sidecar);
  } else if (remove) {
    agent_instance_remove(s, sidecar);
  } else {
    agent_instance_set_phase(s, sidecar, MODEL__PHASE__PHASE_EXITED, "%s", why);
  }
}

bool agent_sidecar_may_act(struct agent_step *s, struct agent_instance *sidecar) {
  const struct agent_instance *i = agent_core_instance_of(s->core, sidecar);
  enum agent_cstate state = i ? i->c.state : AGENT_C_NONE;
  if (is_terminating(sidecar))
    return !i || !is_terminating(i) || (state != AGENT_C_RUNNING && state != AGENT_C_UNKNOWN);
  if (!i || sidecar->c.state == AGENT_C_UNKNOWN)
    return i != NULL;
  if (sidecar->c.joined[0] && i->c.id[0] && strcmp(sidecar->c.joined, i->c.id) != 0 && sidecar->want == AGENT_WANT_RUN) {
    end(s, sidecar, true, "the main container was replaced");
    return false;
  }
  if (state == AGENT_C_EXITED && i->phase == MODEL__PHASE__PHASE_EXITED) {
    end(s, sidecar, false, "the main container exited");
    return false;
  }
  if (state != AGENT_C_RUNNING || !i->c.detailed)
    return wait_for(s, sidecar, i->service);
  const char *missing = sidecar->c.state == AGENT_C_RUNNING ? NULL : first_missing(s->core, i, sidecar);
  if (missing)
    return wait_for(s, sidecar, missing);
  if (sidecar->c.state == AGENT_C_RUNNING && sidecar->c.detailed && sidecar->c.joined[0] && !has_run(sidecar, i)) {
    sidecar->restart_wanted = sidecar->rejoins = true;
    agent_copy(sidecar->restart_reason, sizeof sidecar->restart_reason, "the main container was restarted");
  } else if (sidecar->c.state == AGENT_C_EXITED && sidecar->rejoins) { /* no crash: it starts at once */
    sidecar->rejoins = false;
    sidecar->next_try = 0;
    sidecar->crash.failures = 0;
  }
  return true;
}

/* ---- what they mean for their instance ---- */

bool agent_sidecars_complete(const struct agent_core *core, struct agent_instance *i, char why[160]) {
  size_t at = 0;
  why[0] = 0;
  if (i->sidecars_ran)
    return true;
  for (const struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(core, i, &at));) {
    if (sidecar->want == AGENT_WANT_NONE || (sidecar->ready && has_run(sidecar, i)))
      continue;
    text_format_elided(why, 160, "container %s: %s", sidecar->sidecar, *sidecar->reason ? sidecar->reason : "not started yet");
    return false;
  }
  i->sidecars_ran = i->c.state == AGENT_C_RUNNING && i->c.detailed;
  return true;
}

/* The periodic comparison with Docker notices when a sidecar has become stable. */
static void update_crash_loop(struct agent_step *s, struct agent_instance *sidecar) {
  bool is_stable = sidecar->run_since && s->now.mono_ns - sidecar->run_since >= AGENT_BACKOFF_RESET;
  bool crash_looping = sidecar->crash.failures >= CRASH_LOOP_FAILURES && sidecar->failed_exits >= CRASH_LOOP_FAILURES && !is_stable;
  if (crash_looping == sidecar->crash_looping)
    return;

  sidecar->crash_looping = crash_looping;
  sidecar->status_seq = ++s->core->status_seq;
}

void agent_sidecars_follow(struct agent_step *s, struct agent_instance *changed) {
  struct agent_instance *i = *changed->sidecar ? agent_core_instance_of(s->core, changed) : changed;
  size_t at = 0;
  uint64_t newest = 0;
  for (struct agent_instance *sidecar; i && (sidecar = agent_core_next_sidecar(s->core, i, &at));) {
    if (sidecar != changed)
      agent_instance_reconcile(s, sidecar);
    update_crash_loop(s, sidecar);
    newest = sidecar->status_seq > newest ? sidecar->status_seq : newest;
  }
  if (!newest)
    return;
  agent_instance_reconcile(s, i);
  if (newest > i->status_seq) /* its status has theirs */
    i->status_seq = ++s->core->status_seq;
}
