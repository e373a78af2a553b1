#include "orca-scheduler/sched_run.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/sandbox_name.h"
#include "common/text_elide.h"
#include "orca-scheduler/anchor.h"
#include "orca-scheduler/member_placement.h"
#include "orca-scheduler/place/database_placement.h"
#include "orca-scheduler/placement_constraints.h"
#include "orca-scheduler/volume_placement.h"

/* ---- writes ---- */

void sched_actions_clear(struct sched_actions *actions) {
  for (size_t i = 0; i < actions->count; i++)
    free(actions->list[i].value);
  actions->count = actions->unchanged_count = 0;
  actions->next_ms = ROLLOUT_NEVER;
  actions->more = false;
}

void sched_actions_fini(struct sched_actions *actions) {
  sched_actions_clear(actions);
  free(actions->list);
  free(actions->unchanged);
  *actions = (struct sched_actions){0};
}

bool run_is_full(const struct run *run) {
  return run->actions->count >= SCHED_MAX_ACTIONS;
}

/* Returns the action's key, for the caller to fill in. */
static char *add_write(struct run *run, const void *message) {
  struct sched_actions *actions = run->actions;
  struct sched_action *action = &ARRAY_PUSH(actions->list, actions->count, actions->size);
  action->kind = message ? SCHED_ACTION_PUT : SCHED_ACTION_DELETE;
  action->value = message ? xmalloc(protobuf_c_message_get_packed_size(message)) : NULL;
  action->len = message ? protobuf_c_message_pack(message, action->value) : 0;
  return action->key;
}

void run_write(struct run *run, const char *prefix, const struct sched_service *service, const void *message) {
  key_service(add_write(run, message), prefix, service->project, service->name);
}

void run_write_numbered(struct run *run, const char *prefix, const struct sched_service *service, uint64_t number, const void *message) {
  key_numbered(add_write(run, message), prefix, service->project, service->name, number);
}

void run_set_text(char **field, const char *text) {
  if (strcmp(PB_STR(*field), text) == 0)
    return;
  char *copy = xstrdup(text);
  free(*field);
  *field = copy;
}

void run_record_event(struct run *run, const struct sched_service *service, uint64_t number, const char *severity, const char *kind, const char *fmt,
                      ...) {
  if (project_is_sandbox(service->project)) /* its owner reports the result */
    return;

  struct sched_state *state = run->state;
  struct sched_event_key key = {run->now, 0};
  if (state->history_count) {
    const struct sched_event_key *newest = &state->history[(state->history_first + state->history_count - 1) % state->history_size];
    if (newest->ms >= key.ms) /* keys must increase even when the clock does not */
      key = (struct sched_event_key){newest->ms, newest->seq + 1};
  }
  char message[2 * ROLLOUT_TEXT];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(message, sizeof message, fmt, ap);
  va_end(ap);
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, run->now);
  event.kind = (char *)(uintptr_t)kind;
  event.project = (char *)(uintptr_t)service->project;
  event.service = (char *)(uintptr_t)service->name;
  if (number)
    PB_SET(&event, instance, number);
  event.message = message;
  event.severity = (char *)(uintptr_t)severity;
  event.actor = (char *)(uintptr_t) "scheduler";
  key_event(add_write(run, &event), KEY_HISTORY_SCHEDULER, key.ms, key.seq);
  sched_history_add(state, key.ms, key.seq);
  if (state->history_count <= SCHED_MAX_HISTORY)
    return;
  const struct sched_event_key *oldest = &state->history[state->history_first];
  key_event(add_write(run, NULL), KEY_HISTORY_SCHEDULER, oldest->ms, oldest->seq);
  state->history_first = (state->history_first + 1) % state->history_size;
  state->history_count--;
}

/* ---- instances ---- */

static void put_instance(struct run *run, const struct sched_instance *instance) {
  run_write_numbered(run, KEY_INSTANCES, instance->service, instance->number, instance->record);
}

void run_rewrite_instance(struct run *run, const struct sched_instance *instance) {
  struct sched_actions *actions = run->actions;
  put_instance(run, instance);

  const struct sched_action *last = &actions->list[actions->count - 1];
  for (struct sched_action *earlier = actions->list; earlier < last; earlier++) {
    if (strcmp(earlier->key, last->key) != 0)
      continue;

    free(earlier->value);
    *earlier = *last;
    actions->count--;
    return;
  }
}

struct sched_instance *run_create_instance(struct run *run, struct sched_service *service, uint64_t number, uint64_t revision, uint64_t generation) {
  Model__Instance *record = xmalloc(sizeof *record);
  model__instance__init(record);
  record->project = xstrdup(service->project);
  record->service = xstrdup(service->name);
  record->node = xstrdup("");
  PB_SET(record, number, number);
  PB_SET(record, revision, revision);
  PB_SET(record, generation, generation);
  PB_SET(record, epoch, 1);
  PB_SET(record, desired, MODEL__DESIRED__DESIRED_RUN);
  PB_SET(record, created_ms, run->now);
  PB_SET(record, desired_since_ms, run->now);
  return sched_state_add(run->state, service, number, record);
}

void run_end_instance(struct run *run, struct sched_instance *instance, Model__Desired desired, const char *why) {
  PB_SET(instance->record, desired, desired);
  PB_SET(instance->record, desired_since_ms, run->now);
  run_set_text(&instance->record->reason, why);
  put_instance(run, instance);
}

void run_complete_instance(struct run *run, struct sched_instance *instance, bool leaves_node) {
  PB_SET(instance->record, completed, true);
  if (leaves_node)
    sched_instance_unplace(run->state, instance);
  put_instance(run, instance);
}

void run_delete_instance(struct run *run, struct sched_instance *instance) {
  run_write_numbered(run, KEY_INSTANCES, instance->service, instance->number, NULL);
  sched_instance_drop(run->state, instance);
}

/* ---- placement ---- */

static void set_verdicts(Model__Instance *record, const struct place_answer *answer) {
  for (size_t i = 0; i < record->n_verdicts; i++)
    model__node_verdict__free_unpacked(record->verdicts[i], NULL);
  record->n_verdicts = answer->verdict_count;
  record->verdicts = xreallocarray(record->verdicts, record->n_verdicts, sizeof(Model__NodeVerdict *));
  for (size_t i = 0; i < record->n_verdicts; i++) {
    const struct place_verdict *from = &answer->verdicts[i];
    Model__NodeVerdict *verdict = record->verdicts[i] = xmalloc(sizeof *verdict);
    model__node_verdict__init(verdict);
    verdict->node = xstrdup(from->node);
    verdict->reason = xstrdup(from->reason);
    if (from->chosen)
      PB_SET(verdict, chosen, 1);
    PB_SET(verdict, fits, from->fits);
  }
}

static bool same_verdicts(const Model__Instance *record, const struct place_answer *answer) {
  if (record->n_verdicts != answer->verdict_count)
    return false;
  for (size_t i = 0; i < record->n_verdicts; i++)
    if (strcmp(PB_STR(record->verdicts[i]->node), answer->verdicts[i].node) != 0 ||
        strcmp(PB_STR(record->verdicts[i]->reason), answer->verdicts[i].reason) != 0)
      return false;
  return true;
}

/* Leaves the instance without a node and stores the reason. fresh: it was created in this step and must be written in any case. */
static void keep_pending(struct run *run, struct sched_instance *instance, const struct place_answer *answer, bool fresh) {
  Model__Instance *record = instance->record;
  bool first = !*PB_STR(record->reason);
  if (!fresh && strcmp(PB_STR(record->reason), answer->reason) == 0 && same_verdicts(record, answer))
    return;
  run_set_text(&record->reason, answer->reason);
  set_verdicts(record, answer);
  put_instance(run, instance);
  if (first)
    run_record_event(run, instance->service, instance->number, "warn", "instance.pending", "%s", answer->reason);
}

static void assign_node(struct run *run, struct sched_instance *instance, const struct place_answer *answer) {
  Model__Instance *record = instance->record;
  sched_instance_place(run->state, instance, answer->node);
  run_set_text(&record->reason, "");
  set_verdicts(record, answer);
  PB_SET(record, desired_since_ms, run->now);
  if ((record->anchor_instance = anchor_newest_instance(run->state, instance)))
    record->has_anchor_instance = 1;
  put_instance(run, instance);
}

static bool is_pending(const struct sched_instance *instance) {
  return instance->record && !instance->being_deleted && !instance->record->completed && !*PB_STR(instance->record->node) &&
         PB_GET(instance->record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_RUN;
}

/* Places the pending instances of one service, one revision after another. */
struct placing {
  const struct sched_revision *revision; /* the revision that `constraints` describe */
  struct placement_constraints constraints;
  struct place_answer answer;
  bool blocked; /* the revision fits on no node, or waits for a dependency; `answer` has the reason */
};

static void open_placing(struct run *run, struct placing *p, const struct sched_service *service, const struct sched_revision *revision,
                         uint32_t member) {
  placement_constraints_fini(&p->constraints);
  p->blocked = false;
  placement_constraints_init(&p->constraints, run->state, service, revision);
  p->revision = revision;
  struct dependency_wait wait;
  if (sched_dependencies_ready(run->state, service, revision, &wait) &&
      (!member || member_constrain(&p->constraints, run->state, service, revision, member, wait.why)) &&
      database_constrain(&p->constraints, run->state, service, revision, wait.why))
    return;
  p->blocked = true;
  p->answer.verdict_count = 0;
  text_format_elided(p->answer.reason, sizeof p->answer.reason, "%s", wait.why);
}

static void keep_on_hold(struct run *run, struct sched_instance *instance, bool fresh) {
  struct place_answer answer;
  answer.verdict_count = 0;
  snprintf(answer.reason, sizeof answer.reason, "blocked until the job's running instances stop");
  keep_pending(run, instance, &answer, fresh);
}

static void place_one(struct run *run, struct placing *p, struct sched_instance *instance, bool fresh) {
  struct sched_state *state = run->state;
  if (instance->on_hold) {
    keep_on_hold(run, instance, fresh);
    return;
  }
  const struct sched_service *service = instance->service;
  const struct sched_revision *revision = sched_instance_revision(instance);
  if (!revision)
    return;
  uint32_t member = instance->record->member;
  if (p->revision != revision || member)
    open_placing(run, p, service, revision, member);
  if (p->blocked) {
    keep_pending(run, instance, &p->answer, fresh);
    return;
  }
  place_instance(&state->nodes, &p->constraints.request, &p->answer);
  if (p->answer.node) {
    bool loads = !revision->spec->job && volumes_loader_node(service, member);
    if (loads)
      PB_SET(instance->record, loading, true);
    assign_node(run, instance, &p->answer);
    placement_constraints_add_instance(&p->constraints, state, service, revision, p->answer.node);
    if (loads || p->constraints.has_database)
      p->revision = NULL; /* the others wait for the volume, or follow this server */
    return;
  }
  keep_pending(run, instance, &p->answer, fresh);
  /* No resources become free within a step: skip the other instances of this revision, and store the verdicts only once. */
  p->blocked = true;
  p->answer.verdict_count = 0;
}

bool run_place_pending(struct run *run, struct sched_service *service, bool jobs, uint64_t fresh_from) {
  struct placing p = {0};
  bool placed = false;
  for (size_t i = 0; i < service->instance_count; i++) {
    struct sched_instance *instance = service->instances[i];
    if (!is_pending(instance) || !!PB_GET(instance->record, job, 0) != jobs)
      continue;
    bool fresh = instance->number >= fresh_from;
    if (!fresh && run_is_full(run))
      run->actions->more = true;
    else
      place_one(run, &p, instance, fresh);
    service->pending += is_pending(instance);
    placed |= !is_pending(instance);
  }
  placement_constraints_fini(&p.constraints);
  if (run->actions->more)
    sched_state_touch(run->state, service);
  return placed;
}
