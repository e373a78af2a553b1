#include "orca-scheduler/plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "orca-scheduler/node_loss.h"
#include "orca-scheduler/map/sched_map.h"

#define HORIZON_MS (INT64_C(7) * 86400 * 1000) /* the simulation stops at events that are further ahead */

struct tracked { /* the state of one instance after the steps so far */
  char *id;
  bool placed, terminating, waited;
  struct tracked *next;
};

struct sched_plan {
  struct sched_core *core;
  struct sched_actions actions;
  struct sched_map tracked;
  struct tracked *all;
  Node__Planned planned;
  size_t size;
  int64_t now, started_ms;
  unsigned rounds;
  bool finished;
};

/* ---- steps ---- */

static Node__PlanStep *add_step(struct sched_plan *plan, const char *what, const char *instance, const char *node, const char *reason,
                                uint64_t revision) {
  Node__PlanStep *step = xmalloc(sizeof *step);
  node__plan_step__init(step);
  step->what = xstrdup(what);
  step->instance = xstrdup(instance);
  step->node = xstrdup(node);
  step->reason = xstrdup(reason);
  if (revision)
    PB_SET(step, revision, revision);
  ARRAY_PUSH(plan->planned.steps, plan->planned.n_steps, plan->size) = step;
  return step;
}

static void copy_verdicts(Node__PlanStep *step, const Model__Instance *record) {
  step->verdicts = xcalloc(record->n_verdicts, sizeof(Model__NodeVerdict *));
  for (size_t i = 0; i < record->n_verdicts; i++)
    step->verdicts[step->n_verdicts++] = (Model__NodeVerdict *)(void *)pb_clone(&record->verdicts[i]->base);
}

static struct tracked *track_instance(struct sched_plan *plan, const char *id) {
  struct tracked *t = sched_map_get(&plan->tracked, id);
  if (t)
    return t;
  t = xcalloc(1, sizeof *t);
  t->id = xstrdup(id);
  sched_map_put(&plan->tracked, t->id, t);
  t->next = plan->all;
  plan->all = t;
  return t;
}

static bool is_terminating(const Model__Instance *record) {
  return PB_GET(record, desired, MODEL__DESIRED__DESIRED_RUN) != MODEL__DESIRED__DESIRED_RUN;
}

/* Adds a step for the core's decision on an instance, unless an earlier step shows it already. */
static void add_instance_step(struct sched_plan *plan, const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  char id[INSTANCE_ID_MAX];
  instance_id(id, instance->service->project, instance->service->name, instance->number);
  struct tracked *t = track_instance(plan, id);
  const char *node = PB_STR(record->node), *reason = PB_STR(record->reason);
  uint64_t revision = PB_GET(record, revision, 0);
  if (is_terminating(record)) {
    if (t->placed && !t->terminating)
      add_step(plan, "stop", id, node, reason, revision);
    t->terminating = true;
  } else if (*node && !t->placed) {
    t->placed = true;
    copy_verdicts(add_step(plan, "create", id, node, reason, revision), record);
  } else if (!*node && !t->waited && strncmp(reason, "waiting", 7) == 0) {
    t->waited = true;
    add_step(plan, "wait", id, "", reason, revision);
  }
}

/* ---- simulated nodes ---- */

static bool node_is_healthy(const struct sched_plan *plan, const char *name) {
  const struct place_node *node = place_node_find(&sched_core_state(plan->core)->nodes, name);
  return node && node->status && PB_GET(node->status, state, 0) == MODEL__NODE_STATE__NODE_READY && PB_GET(node->status, docker_ok, 0);
}

static bool will_be_ready(const struct sched_instance *instance, const Model__InstanceStatus *status) {
  if (!status)
    return true;
  switch (PB_GET(status, phase, MODEL__PHASE__PHASE_WAITING)) {
  case MODEL__PHASE__PHASE_WAITING:
  case MODEL__PHASE__PHASE_PULLING:
  case MODEL__PHASE__PHASE_CREATING:
  case MODEL__PHASE__PHASE_STARTING:
    return true;
  case MODEL__PHASE__PHASE_RUNNING:
    return !PB_GET(status, ready, 0) && !instance->first_ready_ms;
  case MODEL__PHASE__PHASE_BACKOFF: /* it keeps failing */
  case MODEL__PHASE__PHASE_STOPPING:
  case MODEL__PHASE__PHASE_EXITED:
  case MODEL__PHASE__PHASE_FAILED:
  case _MODEL__PHASE_IS_INT_SIZE:
    break;
  }
  return false;
}

static void report_ready(struct sched_plan *plan, const struct sched_instance *instance, const char *key) {
  Model__InstanceStatus status = MODEL__INSTANCE_STATUS__INIT;
  status.project = instance->record->project;
  status.service = instance->record->service;
  status.node = instance->record->node;
  PB_SET(&status, number, instance->number);
  PB_SET(&status, epoch, PB_GET(instance->record, epoch, 1));
  PB_SET(&status, phase, MODEL__PHASE__PHASE_RUNNING);
  PB_SET(&status, ready, 1);
  PB_SET(&status, started, 1);
  PB_SET(&status, ready_since_ms, plan->now);
  sched_core_set(plan->core, key, &status.base, plan->now);
}

static void report_drained(struct sched_plan *plan, const Model__InstanceStatus *status, const char *key) {
  Model__InstanceStatus drained = *status;
  PB_SET(&drained, drained, 1);
  sched_core_set(plan->core, key, &drained, plan->now);
}

/* Feeds the core the status that the instance's node would report. */
static void simulate_node(struct sched_plan *plan, const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  if (!record || PB_GET(record, job, 0) || !*PB_STR(record->node) || !node_is_healthy(plan, record->node))
    return;
  const Model__InstanceStatus *status = sched_instance_status(instance);
  char key[KEY_MAX];
  key_numbered(key, KEY_INSTANCE_STATUS, instance->service->project, instance->service->name, instance->number);
  switch (PB_GET(record, desired, MODEL__DESIRED__DESIRED_RUN)) {
  case MODEL__DESIRED__DESIRED_RUN:
    if (will_be_ready(instance, status))
      report_ready(plan, instance, key);
    break;
  case MODEL__DESIRED__DESIRED_DRAIN:
    if (status && !PB_GET(status, drained, 0))
      report_drained(plan, status, key);
    break;
  case MODEL__DESIRED__DESIRED_STOP:
    if (instance->status)
      sched_core_set(plan->core, key, NULL, plan->now);
    break;
  case _MODEL__DESIRED_IS_INT_SIZE:
    break;
  }
}

static struct sched_instance *instance_of(const struct sched_plan *plan, const char *key) {
  static const char prefix[] = KEY_INSTANCES;
  if (strncmp(key, prefix, sizeof prefix - 1) != 0)
    return NULL;
  const char *id = key + sizeof prefix - 1, *end = strrchr(id, '/');
  char service[KEY_MAX];
  if (!end || (size_t)(end - id) >= sizeof service)
    return NULL;
  snprintf(service, sizeof service, "%.*s", (int)(end - id), id);
  const struct sched_service *s = sched_state_service(sched_core_state(plan->core), service);
  struct sched_instance *instance = s ? sched_service_instance(s, strtoull(end + 1, NULL, 10)) : NULL;
  return instance && instance->record && !PB_GET(instance->record, job, 0) ? instance : NULL;
}

/* ---- initial state ---- */

static void record_current_state(struct sched_plan *plan) {
  const struct sched_state *state = sched_core_state(plan->core);
  for (size_t i = 0; i < state->count; i++)
    for (size_t k = 0; k < state->list[i]->instance_count; k++) {
      const struct sched_instance *instance = state->list[i]->instances[k];
      if (!instance->record)
        continue;
      char id[INSTANCE_ID_MAX];
      instance_id(id, instance->service->project, instance->service->name, instance->number);
      struct tracked *t = track_instance(plan, id);
      t->placed = *PB_STR(instance->record->node) != 0;
      t->terminating = is_terminating(instance->record);
      t->waited = !t->placed;
    }
  /* simulate_node() changes only statuses, so the lists stay valid. */
  for (size_t i = 0; i < state->count; i++)
    for (size_t k = 0; k < state->list[i]->instance_count; k++)
      simulate_node(plan, state->list[i]->instances[k]);
}

static int set_node(struct sched_plan *plan, const char *name, const Model__NodeStatus *reported, bool up, struct err *err) {
  char key[KEY_MAX];
  if (!*name || strlen(name) > 63 || strchr(name, '/'))
    return err_set(err, ERR_INVALID, "the plan contains an invalid node name");
  const struct place_node *there = place_node_find(&sched_core_state(plan->core)->nodes, name);
  Model__Node record = MODEL__NODE__INIT;
  record.name = (char *)(uintptr_t)name;
  key_named(key, KEY_NODES, name);
  if (up && (!there || !there->record))
    sched_core_set(plan->core, key, &record.base, plan->now);
  const Model__NodeStatus none = MODEL__NODE_STATUS__INIT, *from = reported ? reported : there && there->status ? there->status : &none;
  Model__NodeStatus status = *from;
  PB_SET(&status, state, up ? MODEL__NODE_STATE__NODE_READY : MODEL__NODE_STATE__NODE_UNREACHABLE);
  status.has_suspected = 0; /* an added node has a copy of another one's status */
  status.n_faults = 0;
  if (!there)
    status.has_memory_percent = status.has_cpu_percent = status.has_memory_high_since_ms = 0;
  if (up)
    PB_SET(&status, docker_ok, 1);
  key_named(key, KEY_NODE_STATUS, name);
  sched_core_set(plan->core, key, &status, plan->now);
  return 0;
}

/* Instances that wait for the node come first: their services would be down. */
static void add_stranded_steps(struct sched_plan *plan, const char *name) {
  const struct place_node *node = place_node_find(&sched_core_state(plan->core)->nodes, name);
  for (const struct sched_instance *i = node ? node->first_instance : NULL; i; i = i->next_on_node) {
    char id[INSTANCE_ID_MAX];
    if (is_terminating(i->record) || PB_GET(i->record, job, 0) || sched_instance_has_completed(sched_core_state(plan->core), i) ||
        node_loss_may_move(i->counted_as))
      continue;
    instance_id(id, i->service->project, i->service->name, i->number);
    add_step(plan, "blocked", id, name,
             spec_volumes_bind(i->counted_as->spec) ? "unavailable because its volume is on this node"
                                                    : "unavailable because `placement.node` requires this node",
             PB_GET(i->record, revision, 0));
  }
}

static int drain_node(struct sched_plan *plan, const char *name, struct err *err) {
  const struct place_node *node = place_node_find(&sched_core_state(plan->core)->nodes, name);
  char key[KEY_MAX];
  if (!node || !node->record)
    return err_set(err, ERR_NOT_FOUND, "node %.64s does not exist", name);
  Model__Node record = *node->record;
  PB_SET(&record, drain, true);
  key_named(key, KEY_NODES, name);
  sched_core_set(plan->core, key, &record, plan->now);
  return 0;
}

static int apply_change(struct sched_plan *plan, const Node__PlannedChange *c, struct err *err) {
  char key[KEY_MAX];
  const char *project = PB_STR(c->project), *name = PB_STR(c->name);
  if (!*project || !*name || strlen(project) > 63 || strlen(name) > 63 || strchr(project, '/') || strchr(name, '/'))
    return err_set(err, ERR_INVALID, "a change in the plan does not specify a service");
  if (c->revision) {
    key_numbered(key, KEY_REVISIONS, project, name, PB_GET(c->revision, number, 0));
    sched_core_set(plan->core, key, &c->revision->base, plan->now);
  }
  key_service(key, KEY_SERVICES, project, name);
  sched_core_set(plan->core, key, c->service, plan->now);
  return 0;
}

struct sched_plan *sched_plan_new(const struct sched_core *core, const Node__Plan *ask, int64_t now_ms, struct err *err) {
  struct sched_plan *plan = xcalloc(1, sizeof *plan);
  node__planned__init(&plan->planned);
  plan->now = plan->started_ms = now_ms;
  if (ask->n_changes + ask->n_nodes + ask->n_nodes_down + ask->n_nodes_drained > PLAN_MAX_CHANGES) {
    err_set(err, ERR_TOO_LARGE, "the plan exceeds the limit of %u changes", PLAN_MAX_CHANGES);
    goto failed;
  }
  plan->core = sched_core_copy(core, ask, now_ms);
  record_current_state(plan);
  for (size_t i = 0; i < ask->n_nodes; i++)
    if (set_node(plan, PB_STR(ask->nodes[i]->name), ask->nodes[i], true, err) < 0)
      goto failed;
  for (size_t i = 0; i < ask->n_nodes_down; i++) {
    if (set_node(plan, PB_STR(ask->nodes_down[i]), NULL, false, err) < 0)
      goto failed;
    add_stranded_steps(plan, ask->nodes_down[i]);
  }
  for (size_t i = 0; i < ask->n_nodes_drained; i++)
    if (drain_node(plan, PB_STR(ask->nodes_drained[i]), err) < 0)
      goto failed;
  for (size_t i = 0; i < ask->n_changes; i++)
    if (apply_change(plan, ask->changes[i], err) < 0)
      goto failed;
  return plan;
failed:
  sched_plan_free(plan);
  return NULL;
}

/* ---- rounds ---- */

/* Adds a step for each instance that still has no node at the end. */
static void add_blocked_steps(struct sched_plan *plan) {
  const struct sched_state *state = sched_core_state(plan->core);
  for (size_t i = 0; i < state->count; i++)
    for (size_t k = 0; k < state->list[i]->instance_count && plan->planned.n_steps < PLAN_MAX_STEPS; k++) {
      const struct sched_instance *instance = state->list[i]->instances[k];
      const Model__Instance *record = instance->record;
      if (!record || is_terminating(record) || *PB_STR(record->node) || PB_GET(record, job, 0) || record->completed)
        continue;
      char id[INSTANCE_ID_MAX];
      instance_id(id, instance->service->project, instance->service->name, instance->number);
      Node__PlanStep *step = add_step(plan, "blocked", id, "", PB_STR(record->reason), PB_GET(record, revision, 0));
      copy_verdicts(step, record);
    }
}

static int compare_services(const Node__PlanStep *a, const Node__PlanStep *b) {
  size_t len_a = (size_t)(strrchr(a->instance, '.') - a->instance), len_b = (size_t)(strrchr(b->instance, '.') - b->instance);
  return len_a != len_b ? (len_a < len_b ? -1 : 1) : memcmp(a->instance, b->instance, len_a);
}

static int by_service_then_position(const void *a, const void *b, void *arg) {
  Node__PlanStep **steps = arg;
  size_t x = *(const size_t *)a, y = *(const size_t *)b;
  int order = compare_services(steps[x], steps[y]);
  return order ? order : (x > y) - (x < y);
}

/* Pairs the n-th new instance of a service with its n-th old one. When their nodes differ, the "create" step becomes a "move". */
static void join_moves(struct sched_plan *plan) {
  Node__PlanStep **steps = plan->planned.steps;
  size_t count = plan->planned.n_steps, *sorted = xcalloc(count, sizeof *sorted);
  for (size_t i = 0; i < count; i++)
    sorted[i] = i;
  qsort_r(sorted, count, sizeof *sorted, by_service_then_position, steps);
  for (size_t i = 0, k = 0; i < count && k < count;) {
    Node__PlanStep *create = steps[sorted[i]], *stop = steps[sorted[k]];
    int order = strcmp(create->what, "create") != 0 ? -1 : strcmp(stop->what, "stop") != 0 ? 1 : compare_services(create, stop);
    if (order == 0 && strcmp(create->node, stop->node) != 0) {
      run_set_text(&create->what, "move");
      create->from = xstrdup(stop->node);
    }
    i += order <= 0;
    k += order >= 0;
  }
  free(sorted);
}

static void finish(struct sched_plan *plan, bool cut) {
  plan->finished = true;
  join_moves(plan);
  add_blocked_steps(plan);
  if (cut)
    add_step(plan, "more", "", "", "remaining steps omitted: the plan is too long", 0);
}

static int run_round(struct sched_plan *plan, struct err *err) {
  const struct sched_event run = {.kind = SCHED_EVENT_RUN};
  if (sched_core_step(plan->core, &run, plan->now, &plan->actions, err) < 0)
    return -1;
  for (size_t i = 0; i < plan->actions.count; i++) {
    const struct sched_action *action = &plan->actions.list[i];
    const struct sched_instance *instance = action->kind == SCHED_ACTION_PUT ? instance_of(plan, action->key) : NULL;
    if (!instance)
      continue;
    add_instance_step(plan, instance);
    simulate_node(plan, instance);
  }
  if (plan->actions.count || plan->actions.more)
    return 1;
  int64_t next = plan->actions.next_ms;
  if (next == ROLLOUT_NEVER || next - plan->started_ms > HORIZON_MS)
    return 0;
  plan->now = next > plan->now ? next : plan->now + 1;
  return 1;
}

int sched_plan_advance(struct sched_plan *plan, unsigned rounds, struct err *err) {
  while (!plan->finished && rounds-- > 0) {
    bool cut = ++plan->rounds > PLAN_MAX_ROUNDS || plan->planned.n_steps > PLAN_MAX_STEPS;
    int rc = cut ? 0 : run_round(plan, err);
    if (rc < 0)
      return -1;
    if (rc == 0)
      finish(plan, cut);
  }
  return plan->finished ? 0 : 1;
}

const Node__Planned *sched_plan_result(const struct sched_plan *plan) {
  return &plan->planned;
}

void sched_plan_free(struct sched_plan *plan) {
  if (!plan)
    return;
  sched_core_free(plan->core);
  sched_actions_fini(&plan->actions);
  sched_map_fini(&plan->tracked);
  while (plan->all) {
    struct tracked *t = plan->all;
    plan->all = t->next;
    free(t->id);
    free(t);
  }
  for (size_t i = 0; i < plan->planned.n_steps; i++)
    node__plan_step__free_unpacked(plan->planned.steps[i], NULL);
  free(plan->planned.steps);
  free(plan);
}
