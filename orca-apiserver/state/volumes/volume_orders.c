#include "orca-apiserver/state/volumes/volume_orders.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/volumes/image_volume_lookup.h"
#include "orca-apiserver/state/volumes/missing_data.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_standby.h"

/* ---- bindings ---- */

static bool is_awaited_loader(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec) {
  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);)
    if (volume_awaits_loader(volume_of_instance(cache, instance, use.name), PB_STR(instance->service)))
      return true;
  return false;
}

/* A loader outlives its restore until the scheduler stops it, and must not start on the active copy meanwhile. */
static void bind_loader(const Model__VolumeRecord *record, const Model__Instance *instance, Node__VolumeBinding *b) {
  const Model__VolumeOperation *operation = volume_replacement(record);
  const Model__VolumeCopy *copy = operation ? volume_copy(record, operation->copy) : NULL;
  if (copy && strcmp(PB_STR(copy->node), instance->node) == 0)
    b->copy = xstrdup(copy->name);
  if (!b->copy || !volume_awaits_loader(record, PB_STR(instance->service)))
    b->wait = xstrdup("the restore that used this instance has finished");
}

static void bind_current(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__Instance *instance,
                         const Model__ServiceSpec *spec, Node__VolumeBinding *b) {
  char why[VOLUME_TEXT];
  const Model__VolumeCopy *current = volume_current(record);
  const Model__VolumeOperation *operation = volume_replacement(record);
  bool here = current && (record->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED || strcmp(PB_STR(current->node), instance->node) == 0);
  /* While new copies are filled, the instances that there are go on, and so does the restart of their containers. */
  Model__VolumeState state = operation && !volume_stops_users(record) ? operation->state_before : record->state;
  if (here) {
    b->copy = xstrdup(current->name);
    PB_SET(b, fill, state == MODEL__VOLUME_STATE__VOLUME_FILLING);
  }
  if (state != MODEL__VOLUME_STATE__VOLUME_READY) {
    const Model__Service *service = api_cache_service(cache, PB_STR(instance->project), PB_STR(instance->service), NULL);
    volume_why_instance_waits(record, spec, instance->member, service ? service->replicas : 0, why);
    b->wait = xstrdup(why);
  } else if (!here) {
    b->wait = xasprintf("volume %s/%s is on %s", record->project, record->name, volume_home(record));
  }
}

/* A service that does not name the seed must not make the volume empty either. */
static void wait_for_seed(const struct api_cache *cache, const Model__VolumeRecord *record, const Model__Volume *volume, Node__VolumeBinding *b) {
  char why[VOLUME_TEXT];
  if (!b->fill || !(volume->seed ? spec_seed_is_streamed(volume) : volume_awaits_seed(cache, record)))
    return;
  PB_SET(b, fill, false);
  PB_SET(b, awaits_seed, true);
  volume_why_awaits_seed(record, why);
  free(b->wait);
  b->wait = xstrdup(why);
}

/* Also of another project, such as the one that a preview copies: its service would start on the empty folder. */
static bool has_had_data(const struct api_cache *cache, const Model__Instance *instance, const char *name) {
  const Model__VolumeRecord *record = volume_of_instance(cache, instance, name);
  if (record && !record->unwritten)
    return true;
  for (struct api_records all = api_records_with_sandboxes(cache, API_VOLUMES); (record = api_next(&all));)
    if (strcmp(PB_STR(record->name), name) == 0 && volume_exists(record) && !record->unwritten &&
        strcmp(volume_home(record), PB_STR(instance->node)) == 0)
      return true;
  return false;
}

/* A folder that is missing where data has been is a disk that is not mounted, or a loss. */
static void list_new_paths(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec, Node__Assignment *a) {
  const Model__Mount *mount;
  char name[VOLUME_NAME_MAX];
  size_t size = 0;
  for (size_t i = 0; (mount = spec_mount(spec, i)); i++) {
    if (*PB_STR(mount->source) != '/')
      continue;
    volume_name_of_host_path(mount->source, name);
    if (!has_had_data(cache, instance, name))
      ARRAY_PUSH(a->new_paths, a->n_new_paths, size) = xstrdup(mount->source);
  }
}

void volume_bindings(const struct api_cache *cache, const Model__Instance *instance, const Model__ServiceSpec *spec, Node__Assignment *assignment) {
  list_new_paths(cache, instance, spec, assignment);
  if (!spec->n_volumes)
    return;

  const Model__VolumeRecord *placeholder = PB_GET(instance, loading, false) ? NULL : instance_placeholder(cache, instance, spec);
  assignment->volumes = xcalloc(spec->n_volumes, sizeof(Node__VolumeBinding *));
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const char *source = PB_STR(spec->volumes[i]->source);
    const Model__VolumeRecord *record = volume_of_instance(cache, instance, source);
    Node__VolumeBinding *b = assignment->volumes[assignment->n_volumes++] = pb_new(&node__volume_binding__descriptor);
    b->source = xstrdup(source);
    b->slot = record ? xstrdup(record->slot) : NULL;
    b->has_has_standby = b->has_standby = volume_standby(record) || volume_replicate_ms(cache, record);
    if (!record)
      b->wait = xasprintf("volume %s/%s is being created", instance->project, source);
    else if (PB_GET(instance, loading, false) && (record->operation || !is_awaited_loader(cache, instance, spec)))
      bind_loader(record, instance, b);
    else
      bind_current(cache, record, instance, spec, b);
    if (!b->wait && placeholder) {
      char why[VOLUME_TEXT];
      volume_why_unrestored(placeholder, why);
      b->wait = xstrdup(why);
    }
    if (!b->wait && image_volume_has_older_user(cache, instance, PB_STR(b->copy)))
      b->wait = xasprintf("the previous instance still uses volume %s/%s", instance->project, source);
    wait_for_seed(cache, record, spec->volumes[i], b);
    b->has_seed_superseded = b->seed_superseded = seed_version_is_superseded(cache, instance, spec->volumes[i]);
    b->has_seed_required = b->seed_required = !b->seed_superseded && seed_version_is_required(cache, instance, spec->volumes[i]);
  }
}

/* ---- tasks ---- */

struct orders {
  const struct api_cache *cache;
  const Model__VolumeRecord *record;
  volume_task_fn *each;
  void *arg;
};

/* Whether the copy is the storage of a driver: it has to be created with the volume's definition. */
static bool is_defined(const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  return record->storage != MODEL__VOLUME_STORAGE__STORAGE_DOCKER &&
         (copy->role == MODEL__COPY_ROLE__COPY_CURRENT || (record->operation && copy->number == record->operation->into));
}

/* Returns how the newest revision with this volume mounts it. A snapshot precedes a deploy that may remove the mount, and a committed rollback may
 * have restored revisions without it. Other operations get an empty result. */
static struct volume_use former_use(const struct orders *o) {
  const Model__VolumeOperation *op = o->record->operation;
  struct volume_use use, newest = {0};
  if (!op->undo && op->work != MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT)
    return newest;

  int64_t newest_ms = 0;
  struct api_records revisions = api_records_of_project(o->cache, API_REVISIONS, o->record->project);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    for (size_t at = 0; revision->spec && spec_next_volume(revision->spec, &at, &use);)
      if (strcmp(use.name, o->record->name) == 0 && revision->created_ms >= newest_ms) {
        newest = use;
        newest_ms = revision->created_ms;
      }
  return newest;
}

static const char *host_path_of(const struct orders *o) {
  const char *path = volume_host_path(o->cache, o->record->project, o->record->name);
  return path ? path : former_use(o).path;
}

static const Model__Volume *definition_of(const struct orders *o) {
  const Model__Volume *definition = volume_definition(o->cache, o->record->project, o->record->name);
  return definition ? definition : former_use(o).volume;
}

/* The task reads or writes the host path itself, which its definition has as `device`. Without one, the agent refuses the task. */
static void order_on_host_path(const struct orders *o, const char *node, Node__VolumeTask task) {
  char copy[VOLUME_COPY_MAX];
  volume_host_copy(copy, o->record->project, o->record->name);
  if (task.from_defined)
    task.from = copy;
  else
    task.copy = copy;

  Model__Pair device = MODEL__PAIR__INIT, *options[] = {&device};
  device.key = PB_BORROW("device");
  device.value = PB_BORROW(host_path_of(o));
  Model__Volume definition = MODEL__VOLUME__INIT;
  definition.options = options;
  definition.n_options = 1;
  task.definition = &definition;

  o->each(o->arg, node, &task);
}

static void order(const struct orders *o, const char *node, Node__VolumeTaskKind kind, const Model__VolumeCopy *copy, const Model__VolumeCopy *from) {
  const Model__VolumeOperation *operation = kind == NODE__VOLUME_TASK_KIND__TASK_REMOVE ? NULL : o->record->operation;
  char id[400], volume[VOLUME_ID_MAX];
  if (!copy)
    return;

  /* The task that fills a rollback's copy lasts until the commit. A restarted agent repeats it, and the commit must wait for that. */
  bool from_snapshot = operation && from && from->number == operation->source;
  /* A result counts for one phase of one operation. The times tell operations apart, and a copy that is discarded a second time. */
  snprintf(id, sizeof id, "%" PRIx64 ".%d.%d.%.223s", (uint64_t)(operation ? operation->requested_ms : copy->since_ms),
           operation && !from_snapshot ? (int)operation->phase : 0, (int)kind, PB_STR(copy->name));
  volume_record_id(volume, o->record);
  Node__VolumeTask task = NODE__VOLUME_TASK__INIT;
  task.id = id;
  PB_SET(&task, kind, kind);
  task.copy = copy->name;
  task.volume = volume;
  task.from = from ? from->name : NULL;
  task.operation = operation ? operation->id : NULL;
  task.has_snapshot = task.snapshot = from_snapshot || (operation && operation->work == MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT);
  task.has_database = task.database = task.snapshot && operation->database;
  PB_SET(&task, from_defined, from && is_defined(o->record, from));
  bool defined = operation && (task.from_defined || is_defined(o->record, copy));
  if (defined)
    task.definition = PB_BORROW(definition_of(o));

  /* A replica's empty volume needs space for `size` bytes, or for a copy of `from` if the size is unknown. */
  Model__Volume space = MODEL__VOLUME__INIT;
  if (operation && from && kind == NODE__VOLUME_TASK_KIND__TASK_CREATE) {
    PB_SET(&space, size, operation->bytes);
    PB_SET(&task, database, true);
    task.definition = &space;
  }

  if (defined && o->record->storage == MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH)
    order_on_host_path(o, PB_STR(node), task);
  else
    o->each(o->arg, PB_STR(node), &task);
}

/* Lets the container of a move's or a pass's transfer mount the copy. */
static void permit(const struct orders *o, const char *transfer, Node__VolumeTaskKind kind, const Model__VolumeCopy *copy, bool basis) {
  char id[400], volume[VOLUME_ID_MAX];
  if (!copy)
    return;
  snprintf(id, sizeof id, "%.127s.%d.%.223s", transfer, (int)kind, PB_STR(copy->name));
  volume_record_id(volume, o->record);
  Node__VolumeTask task = NODE__VOLUME_TASK__INIT;
  task.id = id;
  PB_SET(&task, kind, kind);
  task.copy = copy->name;
  task.volume = volume;
  task.operation = PB_BORROW(transfer);
  task.has_basis = task.basis = basis;
  o->each(o->arg, PB_STR(copy->node), &task);
}

static void permit_transfer(const struct orders *o, const char *transfer, const Model__VolumeCopy *into) {
  permit(o, transfer, NODE__VOLUME_TASK_KIND__TASK_READ, volume_current(o->record), false);
  permit(o, transfer, NODE__VOLUME_TASK_KIND__TASK_WRITE, into, false);
  permit(o, transfer, NODE__VOLUME_TASK_KIND__TASK_READ, standby_basis(o->record, into), true);
}

static void order_removal(const struct orders *o, const Model__VolumeCopy *copy) {
  if (*PB_STR(copy->node)) {
    order(o, copy->node, NODE__VOLUME_TASK_KIND__TASK_REMOVE, copy, NULL);
    return;
  }
  struct api_records nodes = api_records(o->cache, API_NODE_STATUS);
  for (const Model__NodeStatus *status; (status = api_next(&nodes));)
    if (node_found_copy(o->cache, status->name, copy->name))
      order(o, status->name, NODE__VOLUME_TASK_KIND__TASK_REMOVE, copy, NULL);
}

static void order_finish(const struct orders *o, const Model__VolumeOperation *op) {
  const Model__VolumeCopy *copy = volume_copy(o->record, op->copy), *into = volume_copy(o->record, op->into);
  if (op->fill == MODEL__VOLUME_FILL__FILL_EMPTY)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_CREATE, copy, NULL);
  else if (op->fill == MODEL__VOLUME_FILL__FILL_CLONE)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_MIRROR, copy, volume_current(o->record));
  if (into)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_MIRROR, volume_copy(o->record, op->saved), into);
}

static void order_operation(const struct orders *o, const Model__VolumeOperation *op) {
  const Model__VolumeCopy *current = volume_current(o->record), *copy = volume_copy(o->record, op->copy);
  const char *home = volume_home(o->record);
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_BACKUP) {
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_READ, current, NULL);
    return;
  }
  if (op->work == MODEL__VOLUME_WORK__VOLUME_WORK_SNAPSHOT) {
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_READ, current, NULL);
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_WRITE, copy, NULL);
    return;
  }

  if (op->fill == MODEL__VOLUME_FILL__FILL_SNAPSHOT && !op->undo)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_MIRROR, copy, volume_copy(o->record, op->source));
  if (op->fill == MODEL__VOLUME_FILL__FILL_EMPTY && op->database && op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL &&
      o->record->storage == MODEL__VOLUME_STORAGE__STORAGE_DOCKER)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_CREATE, copy, current);
  if (op->fill == MODEL__VOLUME_FILL__FILL_TRANSFER)
    permit_transfer(o, PB_STR(op->id), copy);
  if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_STOP && copy && copy->role == MODEL__COPY_ROLE__COPY_OLD) /* its node may just have returned */
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_RELEASE, copy, NULL);
  if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FILL && op->fill == MODEL__VOLUME_FILL__FILL_BACKUP)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_WRITE, copy, NULL);
  else if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_STOP && o->record->storage != MODEL__VOLUME_STORAGE__STORAGE_HOST_PATH)
    order(o, *home ? home : op->node, NODE__VOLUME_TASK_KIND__TASK_RELEASE, current, NULL);
  else if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_FINISH)
    order_finish(o, op);
  else if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_LOAD) /* what restore_hook has written is synced */
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_READ, copy, NULL);
  else if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_UNLOAD)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_RELEASE, copy, NULL);
  else if (op->phase == MODEL__VOLUME_PHASE__VOLUME_PHASE_WRITE_BACK && op->into)
    order(o, op->node, NODE__VOLUME_TASK_KIND__TASK_MIRROR, volume_copy(o->record, op->into), copy);
}

void volume_each_task(const struct api_cache *cache, const Model__VolumeRecord *record, volume_task_fn *each, void *arg) {
  const struct orders o = {cache, record, each, arg};
  for (size_t i = 0; i < record->n_copies; i++)
    if (record->copies[i]->role == MODEL__COPY_ROLE__COPY_DISCARDED)
      order_removal(&o, record->copies[i]);
  if (record->operation)
    order_operation(&o, record->operation);
  if (record->scrub_ms && !record->operation && project_is_sandbox(record->project))
    order(&o, volume_home(record), NODE__VOLUME_TASK_KIND__TASK_SCRUB, volume_current(record), NULL);
  if (record->standby && record->standby->pass)
    permit_transfer(&o, record->standby->pass, volume_spare(record));
}

struct collected {
  const char *node;
  Node__VolumeTasks *tasks;
  size_t size, adopted_size, noted_size;
};

static void collect(void *arg, const char *node, const Node__VolumeTask *task) {
  struct collected *c = arg;
  if (strcmp(node, c->node) == 0)
    ARRAY_PUSH(c->tasks->tasks, c->tasks->n_tasks, c->size) = (Node__VolumeTask *)(void *)pb_clone(&task->base);
}

static void collect_adopted(struct collected *c, const Model__VolumeRecord *record) {
  char id[VOLUME_ID_MAX];
  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    if (!image_volume_is_anonymous(PB_STR(copy->name)) || copy->role == MODEL__COPY_ROLE__COPY_DISCARDED || strcmp(PB_STR(copy->node), c->node) != 0)
      continue;

    Model__Pair *pair = ARRAY_PUSH(c->tasks->adopted, c->tasks->n_adopted, c->adopted_size) = pb_new(&model__pair__descriptor);
    volume_record_id(id, record);
    pair->key = xstrdup(copy->name);
    pair->value = xstrdup(id);
  }
}

/* Returns the copy's note without its source, or one without a time if the copy gets none. A volume that never had a second copy needs none. */
static Model__CopyNote note_of(const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  Model__CopyNote note = MODEL__COPY_NOTE__INIT;
  if (!volume_can_be_superseded(record))
    return note;

  if (copy->role == MODEL__COPY_ROLE__COPY_CURRENT && (record->n_copies > 1 || copy->number > 1)) {
    PB_SET(&note, ms, copy->since_ms);
    PB_SET(&note, activated, true);
  } else if (copy->role == MODEL__COPY_ROLE__COPY_STANDBY && record->standby) {
    PB_SET(&note, ms, copy->moment_ms);
    PB_SET(&note, complete, true);
  } else if (copy->role == MODEL__COPY_ROLE__COPY_SPARE && record->standby && record->standby->pass) {
    PB_SET(&note, ms, record->standby->begun_ms);
  }
  return note;
}

bool volume_copy_is_noted(const Model__VolumeRecord *record, const Model__VolumeCopy *copy) {
  return note_of(record, copy).has_ms;
}

static void collect_notes(struct collected *c, const Model__VolumeRecord *record) {
  for (size_t i = 0; i < record->n_copies; i++) {
    const Model__VolumeCopy *copy = record->copies[i];
    Model__CopyNote note = note_of(record, copy);
    if (!note.has_ms || strcmp(PB_STR(copy->node), c->node) != 0 || !*volume_home(record))
      continue;

    Node__NotedCopy *noted = ARRAY_PUSH(c->tasks->noted, c->tasks->n_noted, c->noted_size) = pb_new(&node__noted_copy__descriptor);
    noted->copy = xstrdup(copy->name);
    noted->note = (void *)pb_clone(&note.base);
    noted->note->source = xstrdup(volume_home(record));
  }
}

Node__VolumeTasks *volume_tasks_of_node(const struct api_cache *cache, const char *node) {
  struct collected c = {.node = node, .tasks = pb_new(&node__volume_tasks__descriptor)};
  struct api_records all = api_records_with_sandboxes(cache, API_VOLUMES);
  for (const Model__VolumeRecord *record; (record = api_next(&all));) {
    volume_each_task(cache, record, collect, &c);
    collect_adopted(&c, record);
    collect_notes(&c, record);
  }
  return c.tasks;
}
