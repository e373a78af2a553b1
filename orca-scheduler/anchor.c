#include "orca-scheduler/anchor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "orca-scheduler/node_loss.h"
#include "orca-scheduler/placement_constraints.h"

#define COOLDOWN_MS UINT64_C(60000)

static const struct sched_service *anchor_of(const struct sched_state *state, const struct sched_service *service,
                                             const struct sched_revision *revision) {
  return revision ? sched_state_referenced(state, service->project, PB_STR(revision->spec->anchor)) : NULL;
}

/* One that is to stay where it is. */
static bool is_settled(const struct sched_instance *instance) {
  return instance->record && instance->counted && !PB_GET(instance->record, job, false) &&
         PB_GET(instance->record, desired, MODEL__DESIRED__DESIRED_RUN) == MODEL__DESIRED__DESIRED_RUN && !node_is_lost(instance->counted);
}

void anchor_gather(struct placement_constraints *constraints, const struct sched_state *state, const struct sched_service *service,
                   const struct sched_revision *revision) {
  if (!*PB_STR(revision->spec->anchor))
    return;
  const struct sched_service *anchor = anchor_of(state, service, revision);
  constraints->at_anchor = xcalloc(state->nodes.count, sizeof *constraints->at_anchor);
  const char *node = NULL;
  for (size_t i = 0; anchor && i < anchor->instance_count; i++)
    if (is_settled(anchor->instances[i])) {
      constraints->at_anchor[anchor->instances[i]->counted->index] = true;
      node = anchor->instances[i]->counted->name;
    }
  snprintf(constraints->anchor, sizeof constraints->anchor, node ? "%.90s is on %.50s" : "%.90s is not running", revision->spec->anchor,
           node ? node : "");
  constraints->request.at_anchor = constraints->at_anchor;
  constraints->request.anchor = constraints->anchor;
}

int64_t anchor_next_try(int64_t since_ms, int64_t now_ms) {
  static const int64_t delays_ms[] = {2000, 10000, 60000, 300000, 900000};
  for (size_t i = 0; i < sizeof delays_ms / sizeof *delays_ms; i++)
    if (since_ms + delays_ms[i] > now_ms)
      return since_ms + delays_ms[i];
  return now_ms + 900000;
}

static bool has_room(const struct sched_state *state, const struct sched_service *service, const struct sched_revision *revision) {
  struct placement_constraints constraints;
  struct place_answer answer = {0};
  placement_constraints_init(&constraints, state, service, revision);
  place_instance(&state->nodes, &constraints.request, &answer);
  placement_constraints_fini(&constraints);
  return answer.node;
}

/* When the instance is replaced for a crash of `other`, an instance of its anchor; ROLLOUT_NEVER: there was none, or `other` is not ready again. Both
 * are on one node, whose clock has dated the crash and the instance's start. */
static int64_t after_crash(const struct sched_instance *instance, const struct sched_instance *other) {
  const Model__ServiceSpec *spec = sched_instance_revision(instance)->spec;
  const Model__InstanceStatus *own = sched_instance_status(instance), *anchor = sched_instance_status(other);
  const struct sched_revision *of_anchor = sched_instance_revision(other);
  if (!PB_GET(spec, restart_on_anchor_crash, false) || !own || !own->started_ms || !anchor || !of_anchor || !other->ready_since_ms ||
      !anchor->restarts || anchor->ended_ms <= own->started_ms)
    return ROLLOUT_NEVER;
  int64_t stable = other->ready_since_ms + (int64_t)of_anchor->min_ready_ms;
  int64_t rested = instance->record->desired_since_ms + (int64_t)PB_GET(spec, anchor_cooldown_ms, COOLDOWN_MS);
  return stable > rested ? stable : rested;
}

const char *anchor_replaces(const struct sched_state *state, const struct sched_instance *instance, int64_t now_ms, int64_t *ret_next_ms) {
  const struct sched_revision *revision = sched_instance_revision(instance);
  *ret_next_ms = ROLLOUT_NEVER;
  const struct sched_service *anchor = anchor_of(state, instance->service, revision);
  if (!anchor || !is_settled(instance))
    return NULL;
  bool here = false, elsewhere = false, restarted = true;
  int64_t since_ms = 0, crash_ms = ROLLOUT_NEVER;
  for (size_t i = 0; i < anchor->instance_count; i++) {
    const struct sched_instance *other = anchor->instances[i];
    if (!is_settled(other))
      continue;
    if (other->counted != instance->counted) {
      elsewhere = true;
      since_ms = PB_GET(other->record, desired_since_ms, 0) > since_ms ? other->record->desired_since_ms : since_ms;
      continue;
    }
    here = true;
    int64_t due_ms = after_crash(instance, other);
    crash_ms = due_ms < crash_ms ? due_ms : crash_ms;
    restarted &= other->ready_since_ms && other->number > PB_GET(instance->record, anchor_instance, 0);
  }
  if (crash_ms <= now_ms)
    return "its anchor has crashed";
  *ret_next_ms = crash_ms;
  if (here)
    return restarted && PB_GET(revision->spec, restart_with_anchor, false) ? "its anchor was restarted" : NULL;
  if (!elsewhere || !node_loss_may_move(revision))
    return NULL;
  if (has_room(state, instance->service, revision))
    return "its anchor has moved";
  *ret_next_ms = anchor_next_try(since_ms, now_ms);
  return NULL;
}

uint64_t anchor_newest_instance(const struct sched_state *state, const struct sched_instance *instance) {
  const struct sched_service *anchor = anchor_of(state, instance->service, sched_instance_revision(instance));
  uint64_t newest = 0;
  for (size_t i = 0; anchor && i < anchor->instance_count; i++)
    if (is_settled(anchor->instances[i]))
      newest = anchor->instances[i]->number; /* sorted by number */
  return newest;
}
