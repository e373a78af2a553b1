/* Keeps the records indexed by service and node, and counts the resources of instances on their nodes. */
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-scheduler/readiness/sidecar_failures.h"
#include "orca-scheduler/sched_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/engines/server_spec.h"
#include "common/spec/node_faults.h"
#include "common/spec/rollout/awaited_server.h"
#include "common/cron/zone.h"
#include "common/spec/spec.h"
#include "orca-scheduler/sched_state_internal.h"

#define DRAIN_EXTRA_MS 5000u /* beyond the proxy's own time limit for a request */

static void free_message(void *message) {
  if (message)
    protobuf_c_message_free_unpacked(message, NULL);
}

/* ---- counting on nodes ---- */

static void uncount(struct sched_state *state, struct sched_instance *instance) {
  if (!instance->counted)
    return;
  place_release(instance->counted, &instance->counted_as->need, instance->gpu_group);
  *instance->link_on_node = instance->next_on_node;
  if (instance->next_on_node)
    instance->next_on_node->link_on_node = instance->link_on_node;
  instance->counted = NULL;
  instance->counted_as = NULL;
  state->retry = true;
}

static void drop_node_if_unused(struct sched_state *state, struct place_node *node) {
  if (!node->record && !node->status && node->instances == 0)
    place_node_remove(&state->nodes, node);
}

static struct place_node *get_or_create_node(struct sched_state *state, const char *name) {
  struct place_node *node = place_node_find(&state->nodes, name);
  return node ? node : place_node_add(&state->nodes, name);
}

static void count_on(struct sched_instance *instance, struct place_node *node, const struct sched_revision *revision) {
  place_take(node, &revision->need, &instance->gpu_group);
  if ((instance->next_on_node = node->first_instance))
    instance->next_on_node->link_on_node = &instance->next_on_node;
  instance->link_on_node = &node->first_instance;
  node->first_instance = instance;
  instance->counted = node;
  instance->counted_as = revision;
}

const struct sched_revision *sched_instance_revision(const struct sched_instance *instance) {
  const struct sched_revision *revision = sched_service_revision(instance->service, PB_GET(instance->record, revision, 0));
  return revision && revision->release && PB_GET(instance->record, job, false) ? revision->release : revision;
}

static void count(struct sched_state *state, struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  if (instance->counted || !record || !*PB_STR(record->node))
    return;
  const struct sched_revision *revision = sched_instance_revision(instance);
  if (revision)
    count_on(instance, get_or_create_node(state, record->node), revision);
  else /* counted when the revision comes */
    instance->service->follows_all = true;
}

/* ---- jobs ---- */

struct sched_job *sched_service_job(struct sched_service *service) {
  if (!service->job) {
    service->job = xcalloc(1, sizeof *service->job);
    service->job->wake_ms = service->job->wake_wall_ms = INT64_MAX;
  }
  return service->job;
}

static size_t run_position(const struct sched_job *job, uint64_t number, bool *found) {
  size_t i = job->run_count;
  while (i > 0 && PB_GET(job->runs[i - 1], number, 0) > number)
    i--;
  *found = i > 0 && PB_GET(job->runs[i - 1], number, 0) == number;
  return *found ? i - 1 : i;
}

void sched_job_drop_run(struct sched_job *job, uint64_t number) {
  bool found;
  size_t at = run_position(job, number, &found);
  if (!found || !job->runs)
    return;
  free_message(job->runs[at]);
  memmove(job->runs + at, job->runs + at + 1, (--job->run_count - at) * sizeof(Model__JobRun *));
}

bool sched_jobs_is_empty(const struct sched_service *service) {
  const struct sched_job *job = service->job;
  return !job || (!job->record && !job->state && !job->run_count);
}

/* Clears references to a record that is about to be freed. */
static void forget_job_rules(struct sched_service *service, const Model__Revision *record) {
  if (service->job && service->job->rules_of == record)
    service->job->rules_of = NULL;
}

Model__JobRun *sched_job_run(const struct sched_job *job, uint64_t number) {
  bool found;
  size_t at = run_position(job, number, &found);
  return found ? job->runs[at] : NULL;
}

void sched_job_put_run(struct sched_job *job, uint64_t number, Model__JobRun *record) {
  bool found;
  PB_SET(record, number, number);
  sched_job_drop_run(job, number);
  size_t at = run_position(job, number, &found);
  job->runs = xgrow(job->runs, &job->run_size, job->run_count + 1, sizeof(Model__JobRun *));
  memmove(job->runs + at + 1, job->runs + at, (job->run_count++ - at) * sizeof(Model__JobRun *));
  job->runs[at] = record;
}

static void free_job(struct sched_job *job) {
  if (!job)
    return;
  for (size_t i = 0; i < job->run_count; i++)
    free_message(job->runs[i]);
  free(job->runs);
  free_message(job->record);
  free_message(job->state);
  zone_free(job->zone);
  free(job);
}

/* ---- services ---- */

struct sched_service *sched_state_service(const struct sched_state *state, const char *id) {
  return sched_map_get(&state->services, id);
}

struct sched_service *sched_state_referenced(const struct sched_state *state, const char *project, const char *reference) {
  char id[NEEDS_NAME_MAX];
  return *reference && needs_full_name(project, reference, id) ? sched_state_service(state, id) : NULL;
}

struct sched_service *sched_state_find_service(struct sched_state *state, const char *project, const char *name, bool create) {
  char id[NEEDS_NAME_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  struct sched_service *service = sched_state_service(state, id);
  if (service || !create)
    return service;
  service = xcalloc(1, sizeof *service);
  service->id = xstrdup(id);
  snprintf(service->project, sizeof service->project, "%s", project);
  snprintf(service->name, sizeof service->name, "%.63s", name);
  service->wake_ms = ROLLOUT_NEVER;
  service->serial = ++state->last_serial;
  sched_map_put(&state->services, service->id, service);
  ARRAY_PUSH(state->list, state->count, state->size) = service;
  return service;
}

static void free_revision(struct sched_state *state, struct sched_revision *revision) {
  if (revision->release) {
    free_message(revision->release->spec);
    free(revision->release);
  }
  if (revision->spec && revision->spec->placement && revision->spec->placement->n_avoid)
    state->avoiding--;
  free_message(revision->spec);
  free_message(revision->record);
  free(revision);
}

static void free_instance(struct sched_instance *instance) {
  free_message(instance->record);
  free_message(instance->status);
  free(instance);
}

/* Its instances stay counted on their nodes: it has some only when the whole state is freed. */
static void free_service(struct sched_state *state, struct sched_service *service) {
  for (size_t i = 0; i < service->instance_count; i++)
    free_instance(service->instances[i]);
  for (size_t i = 0; i < service->revision_count; i++)
    free_revision(state, service->revisions[i]);
  free_message(service->record);
  free_message(service->rollout);
  free_job(service->job);
  sched_volumes_remove_user(&state->volumes, service);
  free(service->instances);
  free(service->revisions);
  free(service->id);
  free(service);
}

void sched_state_touch(struct sched_state *state, struct sched_service *service) {
  if (service->dirty)
    return;
  service->dirty = true;
  service->next_dirty = NULL;
  *state->dirty_end = service;
  state->dirty_end = &service->next_dirty;
}

struct sched_service *sched_state_next(struct sched_state *state) {
  struct sched_service *service = state->dirty;
  if (!service)
    return NULL;
  state->dirty = service->next_dirty;
  if (!state->dirty)
    state->dirty_end = &state->dirty;
  service->dirty = false;
  return service;
}

/* Adds the service to a list that is sorted by serial and has room for it, or removes it. */
static void set_listed(struct sched_service **list, size_t *count, struct sched_service *service, bool listed) {
  size_t at = 0, end = *count;
  while (at < end) {
    size_t mid = (at + end) / 2;
    if (list[mid]->serial < service->serial)
      at = mid + 1;
    else
      end = mid;
  }
  bool found = at < *count && list[at] == service;
  if (found && !listed) {
    memmove(list + at, list + at + 1, (--*count - at) * sizeof(struct sched_service *));
  } else if (!found && listed) {
    memmove(list + at + 1, list + at, ((*count)++ - at) * sizeof(struct sched_service *));
    list[at] = service;
  }
}

void sched_state_tidy(struct sched_state *state, struct sched_service *service) {
  state->waiting = xgrow(state->waiting, &state->waiting_size, state->waiting_count + 1, sizeof(struct sched_service *));
  set_listed(state->waiting, &state->waiting_count, service,
             service->wake_ms != ROLLOUT_NEVER || service->pending || service->follows_all || service->job);
  if (service->dirty)
    return;
  for (size_t i = 0; i < service->revision_count;) {
    struct sched_revision *revision = service->revisions[i];
    bool used = !revision->gone;
    for (size_t k = 0; k < service->instance_count && !used; k++)
      used = service->instances[k]->counted_as == revision ||
             (service->instances[k]->record && PB_GET(service->instances[k]->record, revision, 0) == revision->number);
    if (used) {
      i++;
      continue;
    }
    forget_job_rules(service, revision->record);
    free_revision(state, revision);
    memmove(service->revisions + i, service->revisions + i + 1, (--service->revision_count - i) * sizeof(struct sched_revision *));
  }
  if (service->record || service->rollout || service->instance_count || service->revision_count || !sched_jobs_is_empty(service))
    return;
  sched_map_remove(&state->services, service->id);
  set_listed(state->list, &state->count, service, false);
  set_listed(state->checkpointed, &state->checkpointed_count, service, false);
  set_listed(state->waiting, &state->waiting_count, service, false);
  free_service(state, service);
}

/* ---- revisions ---- */

static size_t revision_position(const struct sched_service *service, uint64_t number, bool *found) {
  size_t i = service->revision_count;
  while (i > 0 && service->revisions[i - 1]->number > number)
    i--;
  *found = i > 0 && service->revisions[i - 1]->number == number;
  return *found ? i - 1 : i;
}

const struct sched_revision *sched_service_revision(const struct sched_service *service, uint64_t number) {
  bool found;
  size_t i = revision_position(service, number, &found);
  return found ? service->revisions[i] : NULL;
}

/* It borrows the record: placement reads the spec as written there. */
static void add_release(struct sched_revision *revision) {
  if (!revision->spec->release || revision->spec->job)
    return;
  revision->release = xcalloc(1, sizeof *revision->release);
  revision->release->spec = allocated(spec_release_job(revision->spec));
  revision->release->number = revision->number;
  revision->release->record = revision->record;
  needs_resources(revision->release->spec, &revision->release->need);
}

static struct sched_revision *new_revision(struct sched_state *state, uint64_t number, Model__Revision *record) {
  struct sched_revision *revision = xcalloc(1, sizeof *revision);
  revision->number = number;
  Model__ServiceSpec empty = MODEL__SERVICE_SPEC__INIT;
  revision->spec = (Model__ServiceSpec *)pb_clone(record->spec ? &record->spec->base : &empty.base);
  Model__ServiceSpec *spec = revision->spec;
  spec_fill_defaults(spec);
  if (spec->placement && spec->placement->n_avoid)
    state->avoiding++;
  needs_resources(spec, &revision->need);
  const Model__DeployPolicy none = MODEL__DEPLOY_POLICY__INIT, *deploy = spec->deploy ? spec->deploy : &none;
  revision->policy = rollout_policy_of(spec);
  revision->min_ready_ms = PB_GET(deploy, min_ready_ms, 5000);
  uint64_t request_limit = spec->proxy ? PB_GET(spec->proxy, timeout_ms, 60000) : 60000;
  revision->drain_limit_ms = request_limit > UINT64_MAX - DRAIN_EXTRA_MS ? UINT64_MAX : request_limit + DRAIN_EXTRA_MS;
  revision->record = record;
  add_release(revision);
  return revision;
}

/* Takes record. */
void sched_state_put_revision(struct sched_state *state, struct sched_service *service, uint64_t number, Model__Revision *record) {
  struct sched_revision *revision = new_revision(state, number, record);
  bool found;
  size_t at = revision_position(service, number, &found);
  if (found) {
    struct sched_revision *old = service->revisions[at];
    for (size_t i = 0; i < service->instance_count; i++)
      if (service->instances[i]->counted_as == old || (old->release && service->instances[i]->counted_as == old->release))
        uncount(state, service->instances[i]);
    service->revisions[at] = revision;
    forget_job_rules(service, old->record);
    free_revision(state, old);
    state->retry = true; /* services that share a new volume with it wait for its architectures */
  } else {
    service->revisions = xgrow(service->revisions, &service->revision_size, service->revision_count + 1, sizeof(struct sched_revision *));
    memmove(service->revisions + at + 1, service->revisions + at, (service->revision_count++ - at) * sizeof(struct sched_revision *));
    service->revisions[at] = revision;
  }
  if (spec_takes_checkpoints(revision->spec)) {
    state->checkpointed = xgrow(state->checkpointed, &state->checkpointed_size, state->checkpointed_count + 1, sizeof(struct sched_service *));
    set_listed(state->checkpointed, &state->checkpointed_count, service, true);
  }
  service->avoids |= revision->spec->placement && revision->spec->placement->n_avoid;
  sched_volumes_add_user(&state->volumes, service, revision->spec);
  service->follows_all |= *PB_STR(revision->spec->anchor) || *PB_STR(revision->spec->inherit);
  for (size_t i = 0; i < service->instance_count; i++)
    count(state, service->instances[i]);
}

void sched_service_delete_revision(struct sched_service *service, uint64_t number) {
  bool found;
  size_t at = revision_position(service, number, &found);
  if (found)
    service->revisions[at]->gone = true;
}

/* ---- instances ---- */

static size_t instance_position(const struct sched_service *service, uint64_t number, bool *found) {
  size_t lo = 0, hi = service->instance_count;
  while (lo < hi) {
    size_t mid = (lo + hi) / 2;
    if (service->instances[mid]->number < number)
      lo = mid + 1;
    else
      hi = mid;
  }
  *found = lo < service->instance_count && service->instances[lo]->number == number;
  return lo;
}

struct sched_instance *sched_service_instance(const struct sched_service *service, uint64_t number) {
  bool found;
  size_t at = instance_position(service, number, &found);
  return found ? service->instances[at] : NULL;
}

static struct sched_instance *get_or_create_instance(struct sched_service *service, uint64_t number) {
  bool found;
  size_t at = instance_position(service, number, &found);
  if (found)
    return service->instances[at];
  service->instances = xgrow(service->instances, &service->instance_size, service->instance_count + 1, sizeof(struct sched_instance *));
  struct sched_instance *instance = xcalloc(1, sizeof *instance);
  instance->service = service;
  instance->number = number;
  instance->gpu_group = -1;
  memmove(service->instances + at + 1, service->instances + at, (service->instance_count++ - at) * sizeof(struct sched_instance *));
  service->instances[at] = instance;
  return instance;
}

static void forget_instance_if_empty(struct sched_instance *instance) {
  if (instance->record || instance->status)
    return;
  struct sched_service *service = instance->service;
  bool found;
  size_t at = instance_position(service, instance->number, &found);
  memmove(service->instances + at, service->instances + at + 1, (--service->instance_count - at) * sizeof(struct sched_instance *));
  free_instance(instance);
}

const Model__InstanceStatus *sched_instance_status(const struct sched_instance *instance) {
  const Model__Instance *record = instance->record;
  const Model__InstanceStatus *status = instance->status;
  if (!record || !status || PB_GET(status, epoch, 1) != PB_GET(record, epoch, 1))
    return NULL;
  return strcmp(PB_STR(status->node), PB_STR(record->node)) == 0 ? status : NULL;
}

bool sched_instance_is_held(const struct sched_instance *instance) {
  const Model__InstanceStatus *status = sched_instance_status(instance);
  for (size_t i = 0; status && i < status->n_secrets; i++)
    if (!PB_GET(status->secrets[i], version, 0))
      return true;
  return status && status->awaits_seed;
}

const struct sched_revision *sched_service_deployed(const struct sched_service *service) {
  if (service->record)
    return sched_service_revision(service, service->record->revision);
  return service->job && service->job->record ? sched_service_revision(service, service->job->record->revision) : NULL;
}

bool sched_instance_is_server(const struct sched_state *state, const struct sched_instance *instance) {
  const struct sched_revision *revision = sched_service_revision(instance->service, instance->record->revision);
  if (!revision)
    return false;
  if (spec_is_server(revision->spec))
    return true;
  if (!spec_may_be_awaited_server(revision->spec))
    return false;

  for (size_t i = 0; i < state->count; i++) {
    const struct sched_service *other = state->list[i];
    const struct sched_revision *dependent = strcmp(other->project, instance->service->project) == 0 ? sched_service_deployed(other) : NULL;
    if (dependent && spec_is_awaited_as_server(revision->spec, dependent->spec))
      return true;
  }
  return false;
}

bool sched_instance_has_completed(const struct sched_state *state, const struct sched_instance *instance) {
  const Model__InstanceStatus *status = sched_instance_status(instance);
  if (!status || !status->completed)
    return instance->record && instance->record->completed;
  return instance->record->completed || (instance->counted_as && !instance->record->loading && !sched_instance_is_server(state, instance));
}

struct sched_instance *sched_state_add(struct sched_state *state, struct sched_service *service, uint64_t number, Model__Instance *record) {
  struct sched_instance *instance = get_or_create_instance(service, number);
  struct place_node *before = instance->counted;
  /* Most puts are the scheduler's own writes coming back: they free no resources. */
  const Model__Instance *old = instance->record;
  if (before && (strcmp(before->name, PB_STR(record->node)) != 0 || old->revision != record->revision || old->job != record->job))
    uncount(state, instance);
  state->retry |= before != NULL; /* others may be anchored to it */
  free_message(instance->record);
  instance->record = record;
  count(state, instance);
  if (before && before != instance->counted)
    drop_node_if_unused(state, before);
  return instance;
}

void sched_instance_unplace(struct sched_state *state, struct sched_instance *instance) {
  struct place_node *before = instance->counted;
  uncount(state, instance);
  if (before)
    drop_node_if_unused(state, before);
  if (instance->record && instance->record->node)
    instance->record->node[0] = 0;
}

void sched_instance_drop(struct sched_state *state, struct sched_instance *instance) {
  sched_instance_unplace(state, instance);
  free_message(instance->record);
  instance->record = NULL;
  forget_instance_if_empty(instance);
}

void sched_instance_place(struct sched_state *state, struct sched_instance *instance, struct place_node *node) {
  free(instance->record->node);
  instance->record->node = xstrdup(node->name);
  count(state, instance);
}

/* Takes status. Readiness is dated by the scheduler's own clock when it sees the change, so that min_ready does not depend on how well
 * clocks agree; what was ready before the scheduler came is dated by its agent. */
void sched_state_put_status(struct sched_state *state, struct sched_service *service, uint64_t number, Model__InstanceStatus *status, int64_t now) {
  struct sched_instance *instance = get_or_create_instance(service, number);
  const Model__InstanceStatus *old = instance->status;
  instance->was_reported = true;
  bool ready = PB_GET(status, ready, 0), was_ready = instance->ready_since_ms != 0;
  int64_t reported_ms = PB_GET(status, ready_since_ms, 0);
  bool anew = ready && (!was_ready || !old || PB_GET(old, ready_since_ms, 0) != reported_ms ||
                        strcmp(PB_STR(old->container_id), PB_STR(status->container_id)) != 0);
  if (anew)
    instance->ready_since_ms = state->synced || reported_ms <= 0 || reported_ms > now ? now : reported_ms;
  else if (!ready)
    instance->ready_since_ms = 0;
  if (ready != was_ready)
    instance->unready_since_ms = ready ? 0 : now;
  if (ready && !instance->first_ready_ms)
    instance->first_ready_ms = instance->ready_since_ms;
  else if (!instance->first_ready_ms && reported_ms > 0)
    instance->first_ready_ms = reported_ms < now ? reported_ms : now;
  if (!instance->first_ready_ms && status->completed)
    instance->first_ready_ms = now;
  if (sidecar_failures_changed(old, status))
    instance->sidecar_failed_ms = now;
  bool has_started = status->phase == MODEL__PHASE__PHASE_RUNNING || status->ended_ms;
  bool had_started = old && (old->phase == MODEL__PHASE__PHASE_RUNNING || old->ended_ms);
  if (ready != was_ready || anew || has_started != had_started || status->completed != (old && old->completed) ||
      (instance->record && instance->record->job))
    state->retry = true; /* somebody may depend on it, or be anchored to it */
  free_message(instance->status);
  instance->status = status;
}

void sched_state_delete_status(struct sched_state *state, struct sched_service *service, uint64_t number) {
  struct sched_instance *instance = sched_service_instance(service, number);
  if (!instance)
    return;
  free_message(instance->status);
  instance->status = NULL;
  instance->ready_since_ms = 0;
  state->retry = true;
  forget_instance_if_empty(instance);
}

/* ---- nodes ---- */

static bool same_gpus(const Model__Node *a, const Model__Node *b) {
  size_t n = a ? a->n_gpus : 0, m = b ? b->n_gpus : 0;
  if (n != m)
    return false;
  for (size_t i = 0; i < n; i++)
    if (!pb_equal(&a->gpus[i]->base, &b->gpus[i]->base))
      return false;
  return true;
}

/* Counts every GPU of the node again: its groups have changed. */
static void recount(struct place_node *node, struct sched_instance *const *list, size_t count) {
  memset(node->gpus_used, 0, sizeof node->gpus_used);
  for (size_t i = 0; i < count; i++) {
    place_release(node, &list[i]->counted_as->need, -1);
    place_take(node, &list[i]->counted_as->need, &list[i]->gpu_group);
  }
}

static int by_service_and_number(const void *a, const void *b) {
  const struct sched_instance *x = *(struct sched_instance *const *)a, *y = *(struct sched_instance *const *)b;
  if (x->service != y->service)
    return x->service->serial < y->service->serial ? -1 : 1;
  return (x->number > y->number) - (x->number < y->number);
}

/* The node has come, gone, or is being drained: its instances may have to move. Older services choose first. */
static void node_changed(struct sched_state *state, struct place_node *node, bool gpus_changed) {
  struct sched_instance **list = xcalloc(node->instances, sizeof(struct sched_instance *));
  size_t count = 0;
  for (struct sched_instance *i = node->first_instance; i; i = i->next_on_node)
    list[count++] = i;
  qsort(list, count, sizeof(struct sched_instance *), by_service_and_number);
  for (size_t i = 0; i < count; i++)
    sched_state_touch(state, list[i]->service);
  if (gpus_changed)
    recount(node, list, count);
  free(list);
  state->retry = state->nodes_changed = true;
}

static const Model__NodeStatus *status_of(const void *table, const char *name) {
  const struct place_node *node = place_node_find(table, name);
  return node && node->record ? node->status : NULL;
}

/* One node's status may put the blame for a broken path on another. */
static void judge_faults(struct sched_state *state, int64_t now) {
  const struct node_statuses all = {status_of, &state->nodes};
  state->nodes.faults = 0;
  for (size_t i = 0; i < state->nodes.count; i++) {
    struct place_node *node = state->nodes.nodes[i];
    bool had = node->fault, evacuated = node->fault_evacuates;
    node->fault = node->record ? node_fault_to_avoid(node->status, &all) : NULL;
    state->nodes.faults += node->fault != NULL;

    /* Without Docker's chains, running containers still serve through the proxy. */
    node->fault_evacuates = node->fault && node->fault->kind != MODEL__NODE_FAULT_KIND__FAULT_DOCKER_FIREWALL;
    if (had == (node->fault != NULL) && evacuated == node->fault_evacuates)
      continue;
    node->fault_since_ms = now;
    node_changed(state, node, false);
  }
}

/* Takes record; NULL: it is gone. */
void sched_state_set_node(struct sched_state *state, const char *name, Model__Node *record) {
  struct place_node *node = record ? get_or_create_node(state, name) : place_node_find(&state->nodes, name);
  if (!node)
    return;
  Model__Node *old = (Model__Node *)(uintptr_t)node->record;
  bool gpus_changed = !same_gpus(old, record);
  place_node_set(node, record, node->status);
  free_message(old);
  node_changed(state, node, gpus_changed);
  if (state->reporting_faults)
    judge_faults(state, state->synced_ms);
  drop_node_if_unused(state, node);
}

/* Whether an instance that fits nowhere may fit now. */
static bool room_changed(const Model__NodeStatus *a, const Model__NodeStatus *b) {
  return !a || !b || PB_GET(a, state, 0) != PB_GET(b, state, 0) || PB_GET(a, docker_ok, 0) != PB_GET(b, docker_ok, 0) ||
         PB_GET(a, suspected, 0) != PB_GET(b, suspected, 0) || PB_GET(a, cpu_milli, 0) != PB_GET(b, cpu_milli, 0) ||
         PB_GET(a, memory, 0) != PB_GET(b, memory, 0) || PB_GET(a, pids, 0) != PB_GET(b, pids, 0);
}

static bool is_unreachable(const Model__NodeStatus *status) {
  return PB_GET(status, state, 0) != MODEL__NODE_STATE__NODE_READY;
}

/* Takes status; NULL: it is gone. */
static void count_architecture(struct sched_state *state, uint32_t before, uint32_t now) {
  if (before == now)
    return;
  if (before && !--state->nodes_of[__builtin_ctz(before)])
    state->architectures &= ~before;
  if (now)
    state->nodes_of[__builtin_ctz(now)]++;
  state->architectures |= now;
  state->retry = true;
}

void sched_state_set_node_status(struct sched_state *state, const char *name, Model__NodeStatus *status, int64_t now) {
  struct place_node *node = status ? get_or_create_node(state, name) : place_node_find(&state->nodes, name);
  if (!node)
    return;
  Model__NodeStatus *old = (Model__NodeStatus *)(uintptr_t)node->status;
  if (room_changed(old, status))
    state->retry = true;
  if (!old || !status || PB_GET(old, state, 0) != PB_GET(status, state, 0) ||
      PB_GET(old, machine_answers, false) != PB_GET(status, machine_answers, false) || PB_GET(old, docker_ok, 0) != PB_GET(status, docker_ok, 0) ||
      old->suspected != status->suspected)
    node_changed(state, node, false);
  if (!old || PB_GET(old, docker_ok, 0) || is_unreachable(old))
    node->docker_down_since_ms = now;
  if (status && is_unreachable(status) && !(old && is_unreachable(old)))
    node->unreachable_since_ms = now;
  if (old && is_unreachable(old))
    node->outage_ms = now - node->unreachable_since_ms;
  if (!old || !is_unreachable(old) || PB_GET(old, machine_answers, false))
    node->lost_since_ms = now;
  uint32_t architecture = node->architecture;
  place_node_set(node, node->record, status);
  count_architecture(state, architecture, node->architecture);
  state->reporting_faults += (size_t)(status && status->n_faults) - (size_t)(old && old->n_faults);
  if (state->reporting_faults || state->nodes.faults)
    judge_faults(state, now);
  free_message(old);
  drop_node_if_unused(state, node);
}

/* ---- history: keys of the scheduler's own events, so that it can trim them ---- */

void sched_history_add(struct sched_state *state, int64_t ms, uint32_t seq) {
  if (state->history_count == state->history_size) {
    size_t size = state->history_size ? state->history_size * 2 : 64;
    struct sched_event_key *ring = xcalloc(size, sizeof *ring);
    for (size_t i = 0; i < state->history_count; i++)
      ring[i] = state->history[(state->history_first + i) % state->history_size];
    free(state->history);
    state->history = ring;
    state->history_size = size;
    state->history_first = 0;
  }
  state->history[(state->history_first + state->history_count++) % state->history_size] = (struct sched_event_key){ms, seq};
}

/* ---- the whole state ---- */

void sched_state_init(struct sched_state *state) {
  *state = (struct sched_state){0};
  state->dirty_end = &state->dirty;
}

void sched_state_fini(struct sched_state *state) {
  for (size_t i = 0; i < state->count; i++)
    free_service(state, state->list[i]);
  free(state->list);
  free(state->checkpointed);
  free(state->waiting);
  sched_map_fini(&state->services);
  sched_volumes_fini(&state->volumes);
  for (size_t i = 0; i < state->nodes.count; i++) {
    free_message((void *)(uintptr_t)state->nodes.nodes[i]->record);
    free_message((void *)(uintptr_t)state->nodes.nodes[i]->status);
  }
  place_table_fini(&state->nodes);
  free(state->history);
  sched_state_init(state);
}
