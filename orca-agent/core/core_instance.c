/* Chooses the next action of one instance from its assignment and its container's state (see the table in core.h). */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/mutant.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/rollout/sandbox_stop.h"
#include "common/spec/spec.h"
#include "common/spec/spec_networks.h"
#include "common/text_elide.h"
#include "orca-agent/core/core_internal.h"

#define PREPARE_AGAIN (10 * NS_PER_SEC) /* while no record confirms a new volume: it may have been pruned before it was reported */

/* ---- life ---- */

struct agent_instance *agent_instance_add(struct agent_step *s, const char *project, const char *service, uint64_t number, const char *sidecar) {
  struct agent_core *core = s->core;
  if (core->count >= AGENT_MAX_INSTANCES)
    return NULL;
  core->instances = xgrow(core->instances, &core->size, core->count + 1, sizeof *core->instances);
  struct agent_instance *i = xcalloc(1, sizeof *i);
  agent_instance_id(i->id, project, service, number, sidecar);
  agent_copy(i->project, sizeof i->project, project);
  agent_copy(i->service, sizeof i->service, service);
  agent_copy(i->sidecar, sizeof i->sidecar, sidecar);
  i->number = number;
  i->want = AGENT_WANT_NONE;
  /* The last complete list did not contain it. */
  i->c.state = core->docker == AGENT_DOCKER_UP ? AGENT_C_NONE : AGENT_C_UNKNOWN;
  i->changed_seq = core->seq;
  i->since_ms = s->now.wall_ms;
  i->status_seq = ++core->status_seq;
  size_t at = core->count++;
  for (; at > 0 && strcmp(core->instances[at - 1]->id, i->id) > 0; at--)
    core->instances[at] = core->instances[at - 1];
  core->instances[at] = i;
  return i;
}

void agent_instance_free(struct agent_instance *i) {
  pb_free(i->assigned);
  free(i->last_lines);
  free(i->named);
  free(i);
}

bool agent_instance_can_be_freed(const struct agent_instance *i) {
  return (i->want == AGENT_WANT_NONE || i->want == AGENT_WANT_KEEP) && i->c.state == AGENT_C_NONE && i->op == AGENT_OP_NONE;
}

/* ---- operations ---- */

static bool needs_slot(enum agent_op op) {
  return op == AGENT_OP_CREATE || op == AGENT_OP_START;
}

/* The container's own value comes first: its spec may have been deleted, or replaced by another service's. */
static uint64_t stop_grace_ms(const struct agent_instance *i) {
  if (i->c.id[0] && i->c.has_stop_grace)
    return i->c.stop_grace_ms;

  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return spec ? PB_GET(spec, stop_grace_ms, 10000) : 10000;
}

/* Returns the action, or NULL if there are too many. */
static struct agent_action *begin_op(struct agent_step *s, struct agent_instance *i, enum agent_op op) {
  struct agent_action *act = agent_add_action(s, AGENT_ACT_INSTANCE);
  if (!act) {
    i->next_try = s->now.mono_ns + AGENT_LOST_RETRY;
    return NULL;
  }
  i->op = op;
  act->op = i->op_id = ++s->core->next_op;
  act->op_kind = op;
  agent_copy(act->instance, sizeof act->instance, i->id);
  if (i->c.id[0])
    agent_copy(act->container, sizeof act->container, i->c.id);
  else
    agent_container_name(s->core, i, act->container);
  act->grace_ms = stop_grace_ms(i);
  if (op == AGENT_OP_CREATE) {
    i->c.has_stop_grace = true;
    i->c.stop_grace_ms = act->grace_ms;
  }
  i->changed_seq = s->core->seq;
  i->died_during_start = i->reassigned = false;
  if (op == AGENT_OP_CREATE || op == AGENT_OP_START)
    i->no_start_sent = op == AGENT_OP_CREATE;
  if (needs_slot(op))
    s->core->busy_slots++;
  return act;
}

void agent_instance_op_end(struct agent_step *s, struct agent_instance *i) {
  if (needs_slot(i->op) && s->core->busy_slots)
    s->core->busy_slots--;
  i->op = AGENT_OP_NONE;
  i->op_id = 0;
  i->changed_seq = s->core->seq;
}

/* Limits the number of simultaneous creates and starts: more of them slow Docker down. Queues the instance when no slot is free. */
static bool acquire_slot(struct agent_step *s, struct agent_instance *i) {
  if (s->core->busy_slots < s->core->slots)
    return true;
  if (!i->queued) {
    i->queued = true;
    i->queued_at = s->core->seq;
  }
  return false;
}

void agent_slots_run(struct agent_step *s) {
  struct agent_core *core = s->core;
  while (core->busy_slots < core->slots && core->docker == AGENT_DOCKER_UP) {
    struct agent_instance *best = NULL;
    for (size_t n = 0; n < core->count; n++) {
      struct agent_instance *i = core->instances[n];
      if (!i->queued)
        continue;
      /* Instances that already have a container come first: a restart is more urgent than a new instance. */
      bool has = i->c.id[0] != 0, best_has = best && best->c.id[0] != 0;
      if (!best || (has && !best_has) || (has == best_has && i->queued_at < best->queued_at))
        best = i;
    }
    if (!best)
      return;
    best->queued = false;
    agent_instance_reconcile(s, best);
  }
}

static bool in_backoff(const struct agent_step *s, const struct agent_instance *i) {
  return i->next_try > s->now.mono_ns;
}

/* ---- decisions ---- */

bool agent_instance_is_of_assigned(const struct agent_instance *i) {
  const Model__Instance *inst = i->assigned->instance;
  const Model__Revision *rev = i->assigned->revision;
  return i->c.epoch == inst->epoch && i->c.revision == agent_container_revision(i->assigned) &&
         !(rev && rev->spec_hash && i->c.spec_hash[0] && strcmp(rev->spec_hash, i->c.spec_hash) != 0);
}

/* Returns whether the container belongs to another epoch or revision than the assigned one, or lacks its data: it must be removed first. */
bool agent_instance_mismatch(const struct agent_instance *i) {
  return i->want == AGENT_WANT_RUN && i->assigned && (!agent_instance_is_of_assigned(i) || agent_instance_lacks_image_volume(i));
}

/* Stops the container; if that hangs kills it, then removes it by force. */
void agent_instance_stop(struct agent_step *s, struct agent_instance *i) {
  if (in_backoff(s, i))
    return;
  begin_op(s, i, i->stop_tries == 0 ? AGENT_OP_STOP : i->stop_tries == 1 ? AGENT_OP_KILL : AGENT_OP_REMOVE);
}

void agent_instance_remove(struct agent_step *s, struct agent_instance *i) {
  if (!in_backoff(s, i) && !i->log_tail_ns)
    begin_op(s, i, AGENT_OP_REMOVE);
}

static void terminate(struct agent_step *s, struct agent_instance *i) {
  const char *why = i->assigned ? PB_STR(i->assigned->instance->reason) : "not assigned to this node";
  switch (i->c.state) {
  case AGENT_C_UNKNOWN:
    if (!in_backoff(s, i))
      begin_op(s, i, AGENT_OP_INSPECT);
    return;
  case AGENT_C_NONE:
    if (agent_sidecars_exist(s->core, i))
      return;
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_EXITED, "%s", why);
    if (!i->gone) {
      struct agent_action *act = agent_add_action(s, AGENT_ACT_GONE);
      if (!act)
        return;
      agent_copy(act->instance, sizeof act->instance, i->id);
      i->gone = true;
      i->prepared = false; /* its files are deleted as well */
    }
    return;
  case AGENT_C_RUNNING:
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "%s", why);
    agent_instance_stop(s, i);
    return;
  case AGENT_C_CREATED:
  case AGENT_C_EXITED:
  case AGENT_C_BROKEN:
    /* The removal may wait for readers of the log. A finished job stays in PHASE_EXITED, because STOPPING would block its next run. */
    if (!agent_instance_is_job(i) || i->phase != MODEL__PHASE__PHASE_EXITED)
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "%s", why);
    agent_instance_remove(s, i);
    return;
  }
}

static void terminate_replaced(struct agent_step *s, struct agent_instance *i) {
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "replaced by revision %" PRIu64 ", epoch %" PRIu64, i->assigned->instance->revision,
                           i->assigned->instance->epoch);
  if (i->c.state == AGENT_C_RUNNING)
    agent_instance_stop(s, i);
  else
    agent_instance_remove(s, i);
}

/* Does not set a retry: the master sends the assignment again when the secret is set. */
static bool waits_for_secret(struct agent_step *s, struct agent_instance *i) {
  const Model__SecretVersion *missing = agent_instance_missing_secret(i);
  if (!missing)
    return false;
  char why[sizeof i->reason];
  const char *name = PB_STR(missing->name);
  text_format_elided(why, sizeof why, "secret %s/%s is missing: orcactl secrets set %s --project %s", i->project, name, name, i->project);
  bool said = i->phase == MODEL__PHASE__PHASE_WAITING && strcmp(i->reason, why) == 0;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s", why);
  if (!said)
    agent_add_event(s, i, "instance.waiting", "warn", "%s", why);
  i->next_try = 0;
  i->prepared = false;
  return true;
}

static bool belongs_to(const struct agent_instance *i, const char *project, const char *service) {
  return strcmp(PB_STR(project), i->project) == 0 && strcmp(PB_STR(service), i->service) == 0;
}

int agent_assignment_check(const struct agent_core *core, const Node__Assignment *a, struct err *err) {
  const char *image = PB_STR(a->image);
  struct image_ref ref;
  if (*image && !image_ref_is_id(image) && image_ref_parse(image, &ref) < 0)
    return err_set(err, ERR_UNPROCESSABLE, "image: resolved to an invalid image name");
  return spec_check_all(a->revision->spec, core->cluster, err);
}

static int check_assigned(const struct agent_step *s, struct agent_instance *i, struct err *err) {
  const Model__Revision *revision = i->assigned->revision;
  if (i->checked) {
    i->checked = spec_check_policy(revision->spec, s->core->cluster, err) == 0;
    return i->checked ? 0 : -1;
  }
  if (!belongs_to(i, revision->project, revision->name) || !belongs_to(i, revision->spec->project, revision->spec->name))
    return err_set(err, ERR_UNPROCESSABLE, "name: the assigned revision belongs to another service");
  if (agent_assignment_check(s->core, i->assigned, err) < 0)
    return -1;
  i->checked = true;
  return 0;
}

/* Without the overlay, each network adds an interface that the egress rules do not cover: they recognize a container by its MAC address, which
 * Docker before version 25 can set for only one interface. Fails the instance if it has such rules. */
static bool refuse_egress_bypass(struct agent_step *s, struct agent_instance *i) {
  char name[AGENT_NAME_MAX];
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (!spec || *i->sidecar || !agent_network_further(s->core, spec, 0, name))
    return false;

  if (project_is_sandbox(i->project)) {
    agent_instance_fail(s, i, "network",
                        "a sandbox with several networks needs the private network, which is down on this node: run `orcactl doctor`");
    return true;
  }

  /* Docker's internal networks also let a container reach the host. A loopback cluster has only Docker's isolation, but a failed overlay must
   * not weaken any rule. */
  bool is_restricted = *s->core->overlay.error ? spec_egress(spec, s->core->cluster) != NULL : spec_has_egress_rules(spec, true);
  if (!is_restricted)
    return false;

  agent_instance_fail(s, i, "network",
                      "a service on several networks needs the private network if it has egress rules or only internal networks: "
                      "use one network, or run `orcactl doctor`");
  return true;
}

static void create(struct agent_step *s, struct agent_instance *i) {
  struct err err;
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  bool later = in_backoff(s, i) && !i->prepared; /* the PREPARE_AGAIN timer is not a backoff */
  if (later && !i->checked)
    return;
  if (!later && check_assigned(s, i, &err) < 0) {
    agent_instance_fail(s, i, err.code == ERR_DENIED ? "policy" : "spec", err.msg);
    return;
  }
  if (agent_instance_waits_for_volume(s, i, true) || waits_for_secret(s, i) || later)
    return;
  if (!*i->sidecar && agent_network_awaits_subnet(s->core, spec)) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s",
                             s->core->overlay.message && s->core->overlay.message->n_networks >= OVERLAY_NETWORKS - 1
                                 ? "its network has no subnet: the cluster has reached its network limit"
                                 : "its network is being set up");
    return;
  }
  if (refuse_egress_bypass(s, i))
    return;

  struct agent_image *image = agent_image_for(s, i);
  char name[AGENT_NAME_MAX] = "";
  if (!*i->sidecar) /* it joins its instance's */
    agent_network_name(s->core, spec, name);
  agent_image_reconcile(s, image);
  const struct agent_network *network = *name ? agent_networks_prepare(s, i, name) : NULL;
  if (image->state == AGENT_IMAGE_FAILED) {
    if (i->phase != MODEL__PHASE__PHASE_FAILED || i->next_try < image->next_try) {
      agent_instance_fail(s, i, "image", image->error);
      i->next_try = image->next_try;
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_FAILED, "image %.100s: %s", image->ref, image->error);
    }
    return;
  }
  if (image->state != AGENT_IMAGE_READY) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_PULLING, "%s", image->ref);
    if (strcmp(i->progress, image->progress) != 0) {
      agent_copy(i->progress, sizeof i->progress, image->progress);
      i->status_seq = ++s->core->status_seq;
    }
    return;
  }
  if (network && network->state == AGENT_NETWORK_FAILED) {
    agent_instance_fail(s, i, "network", network->error);
    if (i->next_try < network->next_try)
      i->next_try = network->next_try;
    return;
  }
  if (i->prepared && agent_instance_waits_for_volume(s, i, false)) { /* until its record says that the new volume exists */
    if (!i->next_try)
      i->next_try = s->now.mono_ns + PREPARE_AGAIN;
    return;
  }
  if (agent_instance_waits_for_data_directory(s, i))
    return;

  i->next_try = 0;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_CREATING, "%s", "");
  if (network && network->state != AGENT_NETWORK_READY)
    return;
  if (!i->prepared) {
    if (spec->n_volumes || spec->n_mounts || spec->n_assets || spec_names_secrets(spec) || spec_egress(spec, s->core->cluster)) {
      begin_op(s, i, AGENT_OP_PREPARE);
      return;
    }
    i->prepared = true;
  }
  if (!acquire_slot(s, i))
    return;
  i->prepared = false; /* valid for one container only: secrets are not kept, and volumes may be removed */
  agent_network_fix_address(s->core, i, name);
  begin_op(s, i, AGENT_OP_CREATE);
}

/* Docker may still carry out a start request that timed out, lost its connection or came from an earlier agent process. After a second request, the
 * late one would run a finished container again. */
static bool could_run_twice(const struct agent_instance *i) {
  return i->c.state == AGENT_C_CREATED && !i->no_start_sent && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS;
}

/* The same for a restart. A replacement loses the container's files, so it is limited to services that can complete. Without a master, the container
 * cannot be replaced and is restarted. */
static bool could_restart_twice(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (!i->restart_timed_out || i->c.state != AGENT_C_EXITED || !i->c.started_ns || i->want != AGENT_WANT_RUN || !spec)
    return false;

  return !spec_serves(spec) && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS;
}

/* The new container has another ID, so a late start request fails. */
static void replace_unstarted(struct agent_step *s, struct agent_instance *i) {
  if (i->want != AGENT_WANT_RUN) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "created: waiting for a master");
    return;
  }

  struct agent_action *act = begin_op(s, i, AGENT_OP_REMOVE);
  if (!act)
    return;

  act->only_unstarted = true;
  act->started_ns = i->c.state == AGENT_C_EXITED ? i->c.started_ns : 0;
}

const Model__OneOff *agent_instance_one_off(const struct agent_instance *i) {
  return i->assigned && i->assigned->revision ? i->assigned->revision->one_off : NULL;
}

bool agent_instance_needs_client(const struct agent_instance *i) {
  const Model__OneOff *one_off = agent_instance_one_off(i);
  return one_off && one_off->attached;
}

static bool lacks_client(const struct agent_instance *i) {
  return agent_instance_needs_client(i) && strcmp(i->attached_to, i->c.id) != 0;
}

static void start(struct agent_step *s, struct agent_instance *i) {
  if (agent_instance_waits_for_masters(s, i) || agent_instance_waits_for_volume(s, i, false) || agent_instance_waits_for_predecessor(s, i))
    return;
  if (could_run_twice(i) || could_restart_twice(i)) {
    replace_unstarted(s, i);
    return;
  }
  if (agent_instance_has_other_copies(s->core, i)) {
    agent_instance_remove(s, i);
    return;
  }
  if (agent_network_is_unguarded(s->core, i->c.network)) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "its network is not set up on this node%s%s", *s->core->overlay.error ? ": " : "",
                             s->core->overlay.error);
    if (i->want == AGENT_WANT_RUN && !i->log_tail_ns && !s->core->overlay.pending) /* it is created again, on the network that there is now */
      begin_op(s, i, AGENT_OP_REMOVE);
    return;
  }
  if (refuse_egress_bypass(s, i))
    return;
  if (lacks_client(i)) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_CREATING, "waiting for its client to attach");
    return;
  }
  if (!acquire_slot(s, i))
    return;
  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STARTING, "%s", "");
  if (i->c.state == AGENT_C_EXITED) {
    i->restarts++;
    i->status_seq = ++s->core->status_seq;
  }
  i->next_try = 0;
  i->forced_restart = false;
  i->c.oom_killed = false;
  i->may_have_run = true;
  begin_op(s, i, AGENT_OP_START);
}

int64_t agent_instance_created_ms(const struct agent_instance *i) {
  if (!i || !i->assigned || !i->assigned->instance)
    return 0;

  int64_t created_ms = MAX(i->assigned->instance->created_ms, 1);
  if (!i->assigned->revision || i->want == AGENT_WANT_STOP)
    return created_ms;

  /* The scheduler's clock may be behind that of the API server, which created both the service and the revision. */
  return MAX(created_ms, i->assigned->revision->created_ms);
}

bool agent_instance_is_job(const struct agent_instance *i) {
  return i->assigned &&
         (PB_GET(i->assigned->instance, job, 0) || (i->assigned->revision && i->assigned->revision->spec && i->assigned->revision->spec->job));
}

bool agent_instance_runs_once(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (!spec || !spec->compose || agent_instance_is_job(i))
    return false;
  return spec->compose->run_once && spec_restart(spec) == MODEL__RESTART_POLICY__RESTART_ON_FAILURE;
}

bool agent_instance_checks_failures(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return agent_instance_runs_once(i) || (spec && spec->job && spec->job->retries);
}

Model__RestartPolicy agent_instance_restart(const struct agent_instance *i) {
  if (agent_instance_runs_once(i))
    return MODEL__RESTART_POLICY__RESTART_NEVER;

  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return agent_instance_is_job(i) ? MODEL__RESTART_POLICY__RESTART_NEVER : spec ? spec_restart(spec) : (Model__RestartPolicy)i->c.restart;
}

bool agent_instance_was_interrupted(const struct agent_instance *i) {
  bool may_be_job = i->assigned ? agent_instance_is_job(i) : i->c.restart == MODEL__RESTART_POLICY__RESTART_NEVER;
  if ((i->last_exit && agent_instance_checks_failures(i)) || (i->last_exit == AGENT_EXIT_LOST && may_be_job))
    return !i->failed_by_itself;

  return i->exit_handled_ns && i->last_exit == 0 && !i->completed && agent_instance_restart(i) != MODEL__RESTART_POLICY__RESTART_ALWAYS;
}

static const char *remark_on_exit(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (i->c.exit_code != 0 || i->forced_restart)
    return i->c.oom_killed ? ", out of memory" : "";
  if (agent_instance_was_interrupted(i))
    return ", after it was stopped";
  if (!i->completed)
    return "; use a [[job]] for a program that runs to completion";
  return spec && !spec->job && spec_serves(spec) ? ": nothing is serving its ports" : "";
}

static void restart_or_finish(struct agent_step *s, struct agent_instance *i) {
  const char *more = remark_on_exit(i);
  bool interrupted = agent_instance_was_interrupted(i);
  if (interrupted && !i->assigned && !i->forced_restart) { /* only the masters know whether it had completed before the agent started */
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "exited: waiting for a master");
    return;
  }
  bool stays_ended = MUTANT(STAY_DOWN) || i->completed || agent_instance_is_job(i) ||
                     (agent_instance_restart(i) == MODEL__RESTART_POLICY__RESTART_NEVER && !interrupted);
  if (stays_ended && i->log_tail_ns &&
      i->phase != MODEL__PHASE__PHASE_EXITED) { /* report the exit together with the last log lines, unless it was reported before */
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "exit code %" PRId32 "%s", i->c.exit_code, more);
  } else if (stays_ended) {
    i->next_try = 0;
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_EXITED, "exit code %" PRId32 "%s", i->c.exit_code, more);
  } else if (in_backoff(s, i)) {
    if (i->phase != MODEL__PHASE__PHASE_FAILED)
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_BACKOFF, "exit code %" PRId32 "%s%s%s", i->c.exit_code, more,
                               i->restart_reason[0] && i->forced_restart ? "; " : "", i->forced_restart ? i->restart_reason : "");
  } else {
    start(s, i);
  }
}

/* A replacement would start on half-migrated data, and nothing would show that it is the second container. */
static void stop_sandbox_after_loss(struct agent_step *s, struct agent_instance *i) {
  struct agent_instance *reported = agent_core_instance_of(s->core, i); /* a sidecar has no status of its own */
  assert(reported);

  i->sandbox_stop = reported->sandbox_stop = "one of its containers no longer exists";
  agent_instance_reconcile(s, reported);
}

static void run_instance(struct agent_step *s, struct agent_instance *i) {
  /* A container that runs goes on without it: a deleted service has no revisions any more while its instances drain. */
  bool runs = i->c.state == AGENT_C_RUNNING || i->c.state == AGENT_C_UNKNOWN;
  if (i->want == AGENT_WANT_RUN && !agent_instance_spec(i) && !runs) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "the node has not received the revision yet");
    return;
  }
  if (agent_instance_mismatch(i) && i->c.state != AGENT_C_NONE && i->c.state != AGENT_C_UNKNOWN) {
    terminate_replaced(s, i);
    return;
  }
  if (agent_instance_is_job(i) &&
      (i->c.state == AGENT_C_RUNNING || i->c.state == AGENT_C_EXITED || (i->c.state == AGENT_C_BROKEN && i->c.started_ns)))
    i->ran = true;
  if (i->c.state != AGENT_C_NONE && i->c.state != AGENT_C_UNKNOWN)
    i->may_have_run = i->c.state == AGENT_C_RUNNING || i->c.started_ns;

  switch (i->c.state) {
  case AGENT_C_UNKNOWN:
    if (!in_backoff(s, i) || i->delay_restored)
      begin_op(s, i, AGENT_OP_INSPECT);
    i->delay_restored = false;
    return;
  case AGENT_C_NONE:
    if (i->ran || i->completed) /* these run only once, even if their container was removed */
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_EXITED, "the container no longer exists");
    else if (i->may_have_run && project_is_sandbox(i->project))
      stop_sandbox_after_loss(s, i);
    else if (i->want == AGENT_WANT_RUN)
      create(s, i);
    return;
  case AGENT_C_BROKEN:
    if (!in_backoff(s, i))
      begin_op(s, i, AGENT_OP_REMOVE);
    return;
  case AGENT_C_CREATED:
  case AGENT_C_EXITED:
    if (i->recreate && i->want == AGENT_WANT_RUN) {
      if (!in_backoff(s, i))
        begin_op(s, i, AGENT_OP_REMOVE);
    } else if (i->c.state == AGENT_C_EXITED) {
      restart_or_finish(s, i);
    } else if (!in_backoff(s, i)) {
      start(s, i);
    }
    return;
  case AGENT_C_RUNNING:
    if (lacks_client(i)) {
      i->restart_wanted = true; /* a job is stopped, and never started again */
      agent_copy(i->restart_reason, sizeof i->restart_reason, "its client has disconnected");
    }
    if (i->restart_wanted) {
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "%s", i->restart_reason);
      agent_instance_stop(s, i);
    } else if (!i->c.detailed) {
      if (!in_backoff(s, i))
        begin_op(s, i, AGENT_OP_INSPECT);
    } else {
      i->next_try = 0;
      agent_instance_set_running(s, i);
    }
    return;
  }
}

bool agent_instance_stops_on_partition(const struct agent_instance *i) {
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  return spec ? PB_GET(spec, on_partition, MODEL__ON_PARTITION__ON_PARTITION_KEEP) == MODEL__ON_PARTITION__ON_PARTITION_STOP
              : i->c.stops_on_partition;
}

/* Another node may run it soon: it ends at once, and starts again only when the masters know that this node is back, and leave it here. */
static void end_cut_off(struct agent_step *s, struct agent_instance *i) {
  const char *why = s->core->have_desired && !s->core->cut_off_at
                        ? "waiting for the masters to confirm that this node is back: the instance may be running on another node"
                        : "no master is reachable: the instance may be running on another node";
  if (i->c.state == AGENT_C_RUNNING) {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_STOPPING, "%s", why);
    i->forced_restart = true;
    agent_copy(i->restart_reason, sizeof i->restart_reason, why);
    if (!in_backoff(s, i))
      begin_op(s, i, AGENT_OP_KILL);
  } else if (i->c.state == AGENT_C_UNKNOWN) {
    if (!in_backoff(s, i))
      begin_op(s, i, AGENT_OP_INSPECT);
  } else {
    agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "%s", why);
  }
}

void agent_stop_sandboxes(struct agent_step *s, const char *cause) {
  for (size_t n = 0; n < s->core->count; n++)
    if (project_is_sandbox(s->core->instances[n]->project))
      s->core->instances[n]->sandbox_stop = cause;
}

/* Returns false if the instance only remains to be removed. Its exit is never reported, because it is no result of the program. */
static bool keep_sandbox_stopped(struct agent_step *s, struct agent_instance *i) {
  if ((i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE) && (i->c.state != AGENT_C_RUNNING || i->stop_tries))
    return false;

  agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, SANDBOX_STOPPED "%s", i->sandbox_stop);
  if (in_backoff(s, i))
    return true;

  if (i->c.state == AGENT_C_RUNNING)
    begin_op(s, i, AGENT_OP_KILL);
  else if (i->c.state == AGENT_C_UNKNOWN)
    begin_op(s, i, AGENT_OP_INSPECT);
  return true;
}

void agent_instance_reconcile(struct agent_step *s, struct agent_instance *i) {
  i->queued = i->queued && i->op == AGENT_OP_NONE;
  if (i->op != AGENT_OP_NONE)
    return;
  if (s->core->docker != AGENT_DOCKER_UP) {
    if (i->c.state == AGENT_C_UNKNOWN && !i->c.id[0] && i->want == AGENT_WANT_RUN && !i->ran && !i->completed)
      agent_instance_set_phase(s, i, MODEL__PHASE__PHASE_WAITING, "Docker: %s",
                               s->core->docker_error[0] ? s->core->docker_error : "not connected yet");
    return;
  }
  /* The delay is over: clear it, so that it causes no further ticks. */
  if (i->next_try && !in_backoff(s, i)) {
    i->next_try = 0;
    i->prepared = false;
  }
  if (i->sandbox_stop && keep_sandbox_stopped(s, i))
    return;
  if (*i->sidecar && !agent_sidecar_may_act(s, i))
    return;
  if (i->want == AGENT_WANT_STOP || i->want == AGENT_WANT_NONE)
    terminate(s, i);
  else if (((s->core->cut_off && !MUTANT(RUN_CUT_OFF)) || (!s->core->counted && i->c.state != AGENT_C_RUNNING && !MUTANT(START_UNASKED))) &&
           agent_instance_stops_on_partition(i) && !(i->completed && i->c.state != AGENT_C_RUNNING))
    end_cut_off(s, i);
  else
    run_instance(s, i);
}
