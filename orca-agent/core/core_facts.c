/* Updates an instance from what Docker and the keeper report: results of actions, events, lists, verdicts. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/mutant.h"
#include "common/spec/spec.h"
#include "orca-agent/core/core_internal.h"

#define ADDRESS_TRIES 5u
#define ADDRESS_RETRY (100 * NS_PER_MS)
#define CLOCK_SLACK NS_PER_SEC
#define KILLED 137 /* exit code after SIGKILL */
#define LATE_OOM (2 * NS_PER_SEC)
#define STALE_VERDICT NS_PER_SEC /* a verdict without a start time that arrives this soon after a start belongs to the previous run */

/* Returns a recorded time of Docker, or 0 if it lies in the future: it was recorded before the clock was set back, and later events would look
 * older. */
static int64_t past_time(const struct agent_step *s, int64_t ns) {
  return ns > s->now.wall_ms * NS_PER_MS + CLOCK_SLACK ? 0 : ns;
}

static void request_list_soon(struct agent_step *s) {
  if (s->core->compare_at > s->now.mono_ns + NS_PER_SEC)
    s->core->compare_at = s->now.mono_ns + NS_PER_SEC;
}

static void clear_container(struct agent_instance *i) {
  i->c = (struct agent_container){.state = AGENT_C_NONE};
  i->verdict.known = i->sidecars_ran = i->rejoins = false;
  i->recreate = i->restart_wanted = i->forced_restart = i->restart_timed_out = false; /* they applied to the removed container */
  i->stop_tries = i->address_tries = i->pause_reports = 0;
}

/* Records an exit and requests the container's last log lines, which are read while it restarts. */
static void record_end(struct agent_step *s, struct agent_instance *i, int64_t at_ns) {
  free(i->last_lines);
  i->last_lines = NULL;
  i->last_lines_len = 0;
  bool of_another_run = agent_instance_is_job(i) && !agent_instance_is_of_assigned(i); /* a job's reported end means that it has run */
  i->ended_ms = of_another_run ? 0 : at_ns / NS_PER_MS;
  i->log_tail_ns = 0;
  struct agent_action *act = i->c.id[0] ? agent_add_action(s, AGENT_ACT_LOG_TAIL) : NULL;
  if (!act)
    return;
  agent_copy(act->instance, sizeof act->instance, i->id);
  agent_copy(act->container, sizeof act->container, i->c.id);
  act->number = (uint64_t)at_ns;
  i->log_tail_ns = at_ns;
}

void agent_instance_log_tail(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  if (!i->log_tail_ns || ev->time_ns != i->log_tail_ns)
    return;
  i->log_tail_ns = 0;
  if (ev->text_len) {
    i->last_lines = xmemdup(ev->text, ev->text_len);
    i->last_lines_len = ev->text_len;
  }
  i->status_seq = ++s->core->status_seq;
}

/* Handles an exit: records it and sets the time of the next start. */
static void on_exited(struct agent_step *s, struct agent_instance *i, int32_t code, bool oom, int64_t at_ns) {
  i->c.state = AGENT_C_EXITED;
  i->c.exit_code = i->last_exit = code;
  i->c.oom_killed = i->last_oom = oom;
  i->failed_exits = code ? i->failed_exits + 1 : 0;
  i->c.pid = 0;
  i->c.address[0] = 0;
  i->c.detailed = true;
  i->exit_handled_ns = at_ns;
  i->restart_timed_out = false;
  i->completed |= code == 0 && !i->c.interrupted && !i->restart_wanted && !i->forced_restart && !agent_instance_mismatch(i) &&
                  i->want != AGENT_WANT_STOP && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS;
  i->failed_by_itself |= code != 0 && !i->c.interrupted && !i->restart_wanted && !i->forced_restart && !agent_instance_mismatch(i);
  if (i->restart_wanted)
    agent_copy(i->ended_by, sizeof i->ended_by, i->restart_reason);
  else
    snprintf(i->ended_by, sizeof i->ended_by, "exit code %" PRId32 "%s", code, oom ? ", out of memory" : "");
  record_end(s, i, at_ns);
  i->verdict.known = false;
  i->stop_tries = i->address_tries = i->pause_reports = 0;
  i->changed_seq = s->core->seq;
  i->status_seq = ++s->core->status_seq;
  bool wanted = i->want == AGENT_WANT_RUN || i->want == AGENT_WANT_KEEP;
  if (wanted) {
    int64_t ran = i->run_since ? s->now.mono_ns - i->run_since : 0;
    int64_t delay = agent_backoff_crash(&i->crash, ran);
    i->next_try = delay ? s->now.mono_ns + delay : 0;
  }
  i->run_since = 0;
  agent_add_event(s, i, "instance.exited", wanted && code != 0 ? "warn" : "info", "exit code %" PRId32 "%s%s%s", code, oom ? ", out of memory" : "",
                  i->restart_wanted ? "; " : "", i->restart_wanted ? i->restart_reason : "");
  if (i->restart_wanted) {
    i->restart_wanted = false;
    i->forced_restart = true;
  }
}

void agent_instance_docker_down(struct agent_step *s, struct agent_instance *i) {
  /* The container's state becomes unknown, but the reported phase stays: containers may keep running without dockerd. */
  i->op = AGENT_OP_NONE;
  i->op_id = 0;
  i->queued = false;
  i->changed_seq = s->core->seq;
  i->c.state = AGENT_C_UNKNOWN;
  i->c.detailed = i->operation_failed = i->name_taken = false;
  i->next_try = 0;
  i->log_tail_ns = 0;
}

static void count_pause_reports(struct agent_step *s, struct agent_instance *i, const struct agent_container *found) {
  if (!found->paused)
    i->pause_reports = 0;
  else if (!found->paused_for_copy && i->pause_reports < AGENT_PAUSE_REPORTS)
    i->pause_reports++;

  if (i->pause_reports && i->pause_reports < AGENT_PAUSE_REPORTS)
    request_list_soon(s);
}

void agent_instance_listed(struct agent_step *s, struct agent_instance *i, const struct agent_container *found) {
  bool first = s->core->list_seq >= i->changed_seq;
  if (i->op != AGENT_OP_NONE || !first)
    return; /* the instance has changed since the list was requested */
  if (!found) {
    if (i->c.state == AGENT_C_RUNNING)
      agent_add_event(s, i, "instance.lost", "warn", "the container no longer exists");
    if (i->c.state != AGENT_C_NONE)
      clear_container(i);
    return;
  }
  bool same =
      strcmp(i->c.id, found->id) == 0 && i->c.state == found->state && (found->state != AGENT_C_RUNNING || strcmp(i->c.address, found->address) == 0);
  if (strcmp(i->c.id, found->id) != 0)
    clear_container(i);
  count_pause_reports(s, i, found);
  if (same)
    return;

  /* The list lacks the exit code, start time and labels: inspect the container. */
  agent_copy(i->c.id, sizeof i->c.id, found->id);
  agent_copy(i->c.network, sizeof i->c.network, found->network);
  i->fixed_address = found->fixed_address;
  i->c.state = AGENT_C_UNKNOWN;
  i->c.detailed = false;
}

static bool is_assigned_job(const struct agent_instance *i) {
  return agent_instance_is_job(i) && agent_instance_is_of_assigned(i);
}

static void on_inspected(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  bool name_taken = i->name_taken;
  i->operation_failed = i->name_taken = false;
  if (ev->code == ERR_NOT_FOUND) {
    clear_container(i);
    if (name_taken)
      agent_instance_fail(s, i, "create", "the container name is in use, but Docker lists no such container");
    return;
  }
  if (ev->code != ERR_NONE) {
    i->operation_failed = true;
    agent_instance_set_phase(s, i, i->phase, "inspect: %s", ev->text);
    i->c.state = AGENT_C_UNKNOWN;
    i->next_try = s->now.mono_ns + agent_backoff_failure(&i->failure, AGENT_BACKOFF_FIRST);
    return;
  }
  const struct agent_container *c = ev->containers;
  if (!c->ours || c->number != i->number || strcmp(c->sidecar, i->sidecar) != 0 || strcmp(c->project, i->project) != 0 ||
      strcmp(c->service, i->service) != 0) {
    clear_container(i); /* the container belongs to somebody else: do not stop it */
    if (i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE)
      return;
    i->c.state = AGENT_C_UNKNOWN;
    agent_instance_fail(s, i, "create", "the container name is in use by a container that this node does not manage");
    return;
  }
  struct agent_container before = i->c;
  i->c = *c;
  i->c.detailed = true;
  i->fixed_address = c->fixed_address;
  if (!i->pause_reports) /* an inspection cannot recognize a pause for a volume copy, so it counts only as the first report */
    count_pause_reports(s, i, c);
  bool new_run = c->started_ns != before.started_ns || strcmp(c->id, before.id) != 0;
  bool began = agent_instance_is_job(i) && agent_instance_is_of_assigned(i) && !i->ran &&
               c->started_ns; /* the job's container has started, even if the start request failed */
  if (began)
    i->recreate = false;
  if (c->state == AGENT_C_RUNNING) {
    i->c.oom_killed = !new_run && before.oom_killed; /* Docker may report the OOM kill of an earlier run */
    if (new_run) {
      int64_t ran_ms = s->now.wall_ms - c->started_ns / NS_PER_MS;
      i->run_since = s->now.mono_ns - (ran_ms > 0 ? ran_ms : 0) * NS_PER_MS;
      i->verdict = (struct agent_verdict){0};
      i->restart_wanted = i->recreate = i->sidecars_ran = i->failed_by_itself = false;
      i->completed = i->assigned && i->assigned->instance->completed;
      i->address_tries = i->stop_tries = 0;
      i->next_try = 0;
      bool predates_agent = i->run_since < s->core->first_list_ns;
      agent_add_event(s, i, predates_agent ? "instance.adopted" : "instance.started", "info", "%.12s", c->id);
    }
    if (!c->host_network && !c->address[0] && !*i->sidecar) {
      i->c.detailed = false;
      i->next_try = s->now.mono_ns + ADDRESS_RETRY;
      if (++i->address_tries > ADDRESS_TRIES) {
        i->restart_wanted = true;
        i->next_try = 0;
        agent_copy(i->restart_reason, sizeof i->restart_reason, "the container has no IP address on its network");
      }
      return;
    }
    i->failure.failures = 0;
    i->status_seq = ++s->core->status_seq;
  } else if (c->state == AGENT_C_EXITED && (c->finished_ns > past_time(s, i->exit_handled_ns) || began)) {
    on_exited(s, i, c->exit_code, c->oom_killed && (c->exit_code == KILLED || !i->last_oom), c->finished_ns);
  } else if (c->state == AGENT_C_EXITED && is_assigned_job(i) && !c->interrupted && !i->forced_restart) {
    /* An earlier agent process may have reported the exit without its cause. */
    i->completed |= c->exit_code == 0;
    i->failed_by_itself |= c->exit_code != 0;
  }
}

static void on_created(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  const Model__Instance *inst = i->assigned ? i->assigned->instance : NULL;
  if (ev->code == ERR_NONE && (!inst || i->reassigned)) { /* it was created for an earlier assignment: inspect it */
    agent_copy(i->c.id, sizeof i->c.id, ev->text);
    i->c.state = AGENT_C_UNKNOWN;
    return;
  }
  if (ev->code == ERR_NONE) {
    agent_copy(i->c.id, sizeof i->c.id, ev->text);
    i->c.state = AGENT_C_CREATED;
    i->c.ours = true;
    i->c.revision = agent_container_revision(i->assigned);
    i->c.epoch = inst->epoch;
    if (i->assigned->revision)
      agent_copy(i->c.spec_hash, sizeof i->c.spec_hash, i->assigned->revision->spec_hash);
    const Model__ServiceSpec *spec = agent_instance_spec(i);
    if (spec && !*i->sidecar)
      agent_network_name(s->core, spec, i->c.network);
    return;
  }
  if (ev->code == ERR_CONFLICT || ev->code == ERR_TIMEOUT) {
    i->c.state = AGENT_C_UNKNOWN;
    i->name_taken = ev->code == ERR_CONFLICT;
    if (ev->code == ERR_TIMEOUT)
      agent_instance_fail(s, i, "create", ev->text);
    return;
  }
  if (ev->code == ERR_NOT_FOUND && i->want == AGENT_WANT_RUN)
    agent_image_mark_missing(agent_image_for(s, i));
  agent_instance_fail(s, i, "create", ev->text);
}

static void mark_network_missing(struct agent_step *s, const struct agent_instance *i) {
  struct agent_network *network = i->c.network[0] ? agent_network_for(s, i->c.network, i->project) : NULL;
  if (network && network->state == AGENT_NETWORK_READY)
    network->state = AGENT_NETWORK_NEW;
}

static void on_started(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  i->restart_timed_out |= ev->code == ERR_TIMEOUT && i->c.state == AGENT_C_EXITED;
  if (ev->code == ERR_NONE) {
    i->ran |= is_assigned_job(i); /* also if the container is gone before it is inspected */
    i->operation_failed = false;
    i->c.state = i->died_during_start ? AGENT_C_UNKNOWN : AGENT_C_RUNNING;
    i->c.detailed = false;
    i->run_since = s->now.mono_ns;
    return;
  }
  i->c.state = AGENT_C_UNKNOWN;
  i->operation_failed = !MUTANT(WAIT_FOR_FAILED);
  if (ev->code == ERR_NOT_FOUND)
    mark_network_missing(s, i); /* the network or the container is missing: the next inspect shows which */
  if (ev->code == ERR_TIMEOUT) {
    agent_instance_fail(s, i, "start", ev->text);
    return;
  }
  /* Two agents may have created the network at the same time; the comparison removes the second one. */
  request_list_soon(s);
  /* Docker keeps a container that failed to start, with its error: remove and create it again. */
  i->recreate = true;
  i->fixed_address_taken = strstr(ev->text, "Address already in use") != NULL; /* a port's error has it in lower case */
  int64_t at = s->now.wall_ms * NS_PER_MS, handled = past_time(s, i->exit_handled_ns);
  i->exit_handled_ns = at > handled ? at : handled;
  if (ev->code == ERR_BUSY) { /* by that second network, which is no failure of the instance */
    i->operation_failed = false;
    i->prepared = false;
    i->next_try = s->now.mono_ns + NS_PER_SEC;
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s", ev->text);
    return;
  }
  agent_instance_fail(s, i, "start", ev->text);
}

static void on_stopped(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  if (ev->code == ERR_NONE || ev->code == ERR_NOT_FOUND || ev->code == ERR_CONFLICT) {
    bool terminating = i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE || agent_instance_mismatch(i);
    if (ev->code == ERR_NONE && i->c.state == AGENT_C_RUNNING && terminating) {
      i->c.state = AGENT_C_EXITED; /* its exit code no longer matters */
      if (past_time(s, i->exit_handled_ns) < i->c.started_ns) {
        agent_copy(i->ended_by, sizeof i->ended_by, "stopped");
        record_end(s, i, s->now.wall_ms * NS_PER_MS);
      }
    } else if (i->c.state == AGENT_C_RUNNING)
      i->c.state = AGENT_C_UNKNOWN;
    i->stop_tries = ev->code == ERR_CONFLICT ? i->stop_tries + 1 : 0;
    return;
  }
  i->stop_tries++;
  if (i->stop_tries <= 2)
    agent_add_event(s, i, "instance.stuck", "warn", "failed to stop the container: %s", ev->text);
}

static void on_removed(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  if (ev->code == ERR_NONE || ev->code == ERR_NOT_FOUND) {
    clear_container(i);
    return;
  }
  i->c.state = AGENT_C_UNKNOWN;
  i->operation_failed = true;
  i->next_try = s->now.mono_ns + agent_backoff_failure(&i->failure, AGENT_BACKOFF_FIRST);
  if (ev->code != ERR_CONFLICT)
    agent_instance_set_phase(s, i, i->phase, "remove: %s", ev->text);
}

void agent_instance_done(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  if (i->op == AGENT_OP_NONE || ev->op != i->op_id)
    return;
  enum agent_op op = i->op;
  agent_instance_op_end(s, i);
  if ((ev->code == ERR_UNAVAILABLE || ev->code == ERR_CANCELLED) && op != AGENT_OP_PREPARE) {
    /* The connection to Docker was lost: the operation may or may not have taken place. */
    i->c.state = AGENT_C_UNKNOWN;
    i->next_try = s->now.mono_ns + AGENT_LOST_RETRY;
    return;
  }
  switch (op) {
  case AGENT_OP_PREPARE:
    if (ev->binds)
      i->prepared_binds = *ev->binds;
    if (ev->code == ERR_NONE)
      i->prepared = !i->reassigned;
    else
      agent_instance_fail(s, i, "prepare", ev->text);
    break;
  case AGENT_OP_CREATE:
    on_created(s, i, ev);
    break;
  case AGENT_OP_START:
    on_started(s, i, ev);
    break;
  case AGENT_OP_INSPECT:
    on_inspected(s, i, ev);
    break;
  case AGENT_OP_STOP:
  case AGENT_OP_KILL:
    on_stopped(s, i, ev);
    break;
  case AGENT_OP_REMOVE:
    on_removed(s, i, ev);
    break;
  case AGENT_OP_NONE:
    break;
  }
}

/* A late start request can run a job while its unstarted container is being removed. Only Docker's events show that run. */
static bool is_replacing_unstarted_job(const struct agent_instance *i) {
  return i->op == AGENT_OP_REMOVE && i->c.state == AGENT_C_CREATED && i->want == AGENT_WANT_RUN && !i->recreate && is_assigned_job(i);
}

static void on_died(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  /* The event belongs to an earlier run, or was already handled. */
  if (ev->time_ns < past_time(s, i->c.started_ns) || ev->time_ns <= past_time(s, i->exit_handled_ns))
    return;
  switch (i->op) {
  case AGENT_OP_START:
    i->died_during_start = true;
    return;
  case AGENT_OP_INSPECT: /* its result would be older than this event */
    agent_instance_op_end(s, i);
    break;
  case AGENT_OP_PREPARE:
  case AGENT_OP_CREATE:
    return;
  case AGENT_OP_NONE:
  case AGENT_OP_STOP:
  case AGENT_OP_KILL:
  case AGENT_OP_REMOVE:
    break;
  }
  if (!i->c.ours) { /* not inspected yet: its labels have the epoch and the restart policy */
    i->c.state = AGENT_C_UNKNOWN;
    i->next_try = 0;
    return;
  }
  if (is_replacing_unstarted_job(i)) { /* an inspection would come too late */
    i->ran = true;
    on_exited(s, i, ev->exit_code, i->c.oom_killed, ev->time_ns);
    return;
  }

  bool wanted = i->want == AGENT_WANT_RUN || i->want == AGENT_WANT_KEEP;
  /* Only an inspection tells whether it ran out of memory, since that event may arrive later, and whether it has ended by itself. */
  bool is_unclear = ev->exit_code == KILLED ? !i->c.oom_killed : !ev->exit_code && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS;
  if ((is_unclear || agent_instance_checks_failures(i) || (!i->assigned && i->c.restart == MODEL__RESTART_POLICY__RESTART_NEVER)) &&
      !i->restart_wanted && wanted) {
    if (is_assigned_job(i)) { /* also if the container is gone before it is inspected */
      i->ran = true;
      i->recreate = false;
    }
    i->c.state = AGENT_C_UNKNOWN;
    i->next_try = 0;
    return;
  }
  on_exited(s, i, ev->exit_code, i->c.oom_killed, ev->time_ns);
}

/* The OOM event may arrive after the exit that it explains, and after the next start. */
static void on_oom(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  int64_t since_exit = ev->time_ns - past_time(s, i->exit_handled_ns);
  if (i->last_exit != KILLED || i->last_oom || since_exit < 0 || since_exit > LATE_OOM) {
    i->c.oom_killed = true;
    return;
  }
  i->last_oom = true;
  if (i->c.state == AGENT_C_EXITED)
    i->c.oom_killed = true;
  size_t len = strlen(i->ended_by);
  snprintf(i->ended_by + len, sizeof i->ended_by - len, ", out of memory");
  i->status_seq = ++s->core->status_seq;
}

void agent_instance_container_event(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  switch (ev->what) {
  case AGENT_CE_START:
    i->ran |= is_replacing_unstarted_job(i);
    if (i->op == AGENT_OP_NONE && (i->c.state != AGENT_C_RUNNING || ev->time_ns > past_time(s, i->c.started_ns) + NS_PER_SEC)) {
      i->c.state = AGENT_C_UNKNOWN;
      i->c.detailed = false;
      i->next_try = 0;
    }
    break;
  case AGENT_CE_OOM:
    on_oom(s, i, ev);
    break;
  case AGENT_CE_PAUSE:
    request_list_soon(s);
    break;
  case AGENT_CE_UNPAUSE:
    if (i->pause_reports)
      request_list_soon(s);
    break;
  case AGENT_CE_DIE:
    on_died(s, i, ev);
    break;
  case AGENT_CE_DESTROY:
    if (i->op == AGENT_OP_REMOVE)
      break;
    if (i->op != AGENT_OP_NONE)
      agent_instance_op_end(s, i);
    if (i->want == AGENT_WANT_RUN || i->want == AGENT_WANT_KEEP)
      agent_add_event(s, i, "instance.lost", "warn", "the container was removed outside orca");
    clear_container(i);
    break;
  }
}

void agent_instance_verdict(struct agent_step *s, struct agent_instance *i, const struct agent_event *ev) {
  /* Check the phase, not Docker's state: while Docker is down, containers keep running and are probed. */
  if (!i->c.id[0] || strcmp(ev->container_id, i->c.id) != 0 || i->phase != MODEL__PHASE__PHASE_RUNNING)
    return;
  bool said = ev->started_ms != 0;
  if (said && ev->started_ms != i->c.started_ns / NS_PER_MS)
    return;
  if (!said && s->now.mono_ns - i->run_since < STALE_VERDICT && !ev->live)
    return;
  i->verdict = ev->verdict;
  i->verdict.known = true;
  agent_instance_refresh_ready(s, i);
  if (!ev->live && !i->restart_wanted && (i->want == AGENT_WANT_RUN || i->want == AGENT_WANT_KEEP)) {
    i->restart_wanted = true;
    i->stop_tries = 0;
    agent_copy(i->restart_reason, sizeof i->restart_reason, ev->verdict.reason);
    agent_add_event(s, i, "instance.unhealthy", "warn", "%s", ev->verdict.reason);
  }
}
