#include "orca-apiserver/rehearsals/image_rehearsal.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/images/update_actor.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"

#define BUILD_WAIT_MS (INT64_C(30) * 60 * 1000)
#define RETRY_MS (INT64_C(3600) * 1000) /* after "could not rehearse" */

/* ---- the change ---- */

struct image_change {
  struct rehearsed_change change;
  Model__Revision **revisions;
  size_t count, size;
};

static void image_change_fini(struct image_change *c) {
  rehearsed_change_fini(&c->change);
  for (size_t i = 0; i < c->count; i++)
    pb_free(c->revisions[i]);
  free(c->revisions);
}

static const Model__Revision *wanted_revision(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  const Model__Revision *revision = service || job ? api_cache_revision(cache, project, name, service ? service->revision : job->revision) : NULL;
  return revision && revision->spec ? revision : NULL;
}

static Model__Revision *add_revision(struct image_change *c, const Model__ServiceSpec *spec, const Model__Revision *parent) {
  const struct api_cache *cache = c->change.scope.cache;
  Model__Service numbers = MODEL__SERVICE__INIT;
  numbers.project = spec->project;
  numbers.name = spec->name;
  PB_SET(&numbers, last_revision, api_plan_last_revision(cache, spec->project, spec->name));

  Model__Revision *revision = ARRAY_PUSH(c->revisions, c->count, c->size) = api_plan_revision(&numbers, spec, "rehearsal", 0);
  process_record_image(cache, revision, parent);
  dependency_scope_set(&c->change.scope, revision->name, revision);

  const Model__Service *service = api_cache_service(cache, spec->project, spec->name, NULL);
  bool is_idle = spec->job ? *PB_STR(spec->job->schedule) != 0 : parent && service && service->stopped && !service->paused && !spec->release;
  if (!is_idle)
    rehearsed_change_add(&c->change, revision->name);
  return revision;
}

static struct image_change image_change_of(const struct api_cache *cache, const struct keyring *ring, const Model__Revision *current,
                                           const char *image) {
  assert(current);
  struct image_change c = {.change.scope = dependency_scope_of(cache, ring, current->project)};
  Model__ServiceSpec spec = *current->spec; /* shares its parts */
  if (image)
    spec.image = PB_BORROW(image);

  Model__Revision *revision = add_revision(&c, &spec, NULL);
  PB_SET(revision, force_pull, !image);

  struct process_children children = process_children(cache, current->project, current->name);
  for (struct process child; process_next_child(&children, &child);) {
    AUTO_PB Model__ServiceSpec *resolved = spec_resolve_inherit(child.revision->spec, revision);
    Model__Revision *added = add_revision(&c, resolved, revision);
    PB_SET(added, force_pull, !image);
  }
  return c;
}

static const Model__Revision *replaced_revision(const struct api_cache *cache, const Model__Operation *operation) {
  return wanted_revision(cache, operation_project(operation), operation->rehearsal->update->service);
}

/* ---- requests ---- */

/* Whether no service that predates the revision has ever run in its project. */
static bool is_first_deploy(const struct api_cache *cache, const Model__Revision *revision) {
  struct api_records all = api_records_of_project(cache, API_SERVICES, revision->project);

  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
    if (service->created_ms < revision->created_ms && rollout && rollout->stable_revision)
      return false;
  }
  return true;
}

bool image_rehearsal_start(struct record_writer *writer, const struct keyring *ring, const struct image_rehearsal *request, struct storec_txn *txn) {
  const Model__Revision *current = wanted_revision(writer->cache, request->project, request->name);
  if (!current || (spec_awaits_build(current->spec) && is_first_deploy(writer->cache, current)))
    return false;

  AUTO(image_change_fini) struct image_change c = image_change_of(writer->cache, ring, current, request->image);
  if (!rehearsed_change_is_required(&c.change))
    return false;

  AUTO_PB Model__Operation *operation = rehearsal_new(writer->cache, request->actor, true, writer_now_ms(writer));
  operation->subject = xasprintf("%s/%s", request->project, request->name);
  operation_add_project(operation, request->project);
  operation_set_phase(operation, REHEARSAL_PHASE_PLAN, operation->created_ms);

  const Model__Service *service = api_cache_service(writer->cache, request->project, request->name, NULL);
  Model__RehearsedImage *update = operation->rehearsal->update = pb_new(&model__rehearsed_image__descriptor);
  api_set_text(&update->service, request->name);
  api_set_text(&update->image, request->image);
  api_set_text(&update->commit, request->commit);
  api_set_text(&update->subject, request->subject);
  PB_SET(update, revision, current->number);
  PB_SET(update, service_created_ms, service ? service->created_ms : 0);

  api_put(txn, API_OPERATIONS, operation->id, 0, &operation->base);
  writer_service_event(writer, txn, request->actor, "operation.started", request->project, request->name, "operation %s started", operation->id);
  return true;
}

static bool updates(const Model__Operation *operation, const char *project, const char *name) {
  const Model__RehearsedImage *update = operation->rehearsal ? operation->rehearsal->update : NULL;
  return update && strcmp(operation_project(operation), project) == 0 && strcmp(update->service, name) == 0;
}

bool image_rehearsal_blocks(const struct api_cache *cache, const Model__Service *service, const char *image, int64_t now_ms) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *operation; (operation = api_next(&all));) {
    if (!updates(operation, service->project, service->name) || operation->state == OPERATION(SUCCEEDED))
      continue;

    const Model__RehearsedImage *update = operation->rehearsal->update;
    bool is_same =
        update->revision == service->revision && update->service_created_ms == service->created_ms && strcmp(PB_STR(update->image), image) == 0;
    if (is_same && (!operation->ended_ms || operation->rehearsal->result == REHEARSAL(FAILED) || now_ms - operation->ended_ms < RETRY_MS))
      return true;
  }
  return false;
}

/* ---- the operation ---- */

static bool has_successor(const struct api_cache *cache, const Model__Operation *operation) {
  struct api_records all = api_records(cache, API_OPERATIONS);

  for (const Model__Operation *other; (other = api_next(&all));)
    if (other->created_revision > operation->created_revision && updates(other, operation_project(operation), operation->rehearsal->update->service))
      return true;
  return false;
}

const Model__Build *image_rehearsal_last_build(const struct api_cache *cache, const Model__Operation *operation) {
  const Model__RehearsedImage *update = operation->rehearsal->update;
  struct api_records all = api_records_of(cache, API_BUILDS, operation_project(operation), update->service);
  const Model__Build *last = NULL;

  for (const Model__Build *build; *PB_STR(update->commit) && (build = api_next(&all));) {
    bool is_failed_repeat = build->state == MODEL__BUILD_STATE__BUILD_FAILED && strcmp(PB_STR(build->commit), update->commit) == 0;
    if (!*PB_STR(build->sources) && !is_failed_repeat)
      last = build;
  }
  return last;
}

/* Returns the service's last build if it may replace the rehearsed commit, or NULL. A build that `watch` skips keeps the image. */
static const Model__Build *newer_build(const struct api_cache *cache, const Model__Operation *operation) {
  const Model__Build *last = image_rehearsal_last_build(cache, operation);
  return last && strcmp(PB_STR(last->image), PB_STR(operation->rehearsal->update->image)) != 0 ? last : NULL;
}

const char *image_rehearsal_why_obsolete(const struct api_cache *cache, const Model__Operation *operation) {
  const Model__RehearsedImage *update = operation->rehearsal->update;
  const Model__Service *service = api_cache_service(cache, operation_project(operation), update->service, NULL);
  const Model__Revision *current = replaced_revision(cache, operation);
  if (!current || (service && (service->leaving || service->created_ms != update->service_created_ms)))
    return "the service was removed";
  if (manual_rollback_since(cache, current->project, current->name, operation->created_ms))
    return "the image could undo a rollback in its project";
  if (service && service->stopped && !current->spec->build)
    return "the service was stopped";
  if (has_successor(cache, operation))
    return "a newer image is being rehearsed";

  const Model__Build *newer = newer_build(cache, operation);
  if (newer && api_build_is_over(newer))
    return "a newer build has superseded this commit";
  if (current->number == update->revision)
    return NULL;

  /* A change of other settings must not drop a build. */
  const Model__ServiceSpec *before = api_spec(cache, current->project, current->name, update->revision);
  bool is_still_wanted = before && current->number > update->revision && strcmp(PB_STR(before->image), PB_STR(current->spec->image)) == 0;
  return is_still_wanted && strcmp(operation->by, IMAGE_UPDATE_ACTOR) != 0 ? NULL : "the service was deployed or rolled back meanwhile";
}

bool image_rehearsal_awaits_build(const struct api_cache *cache, const Model__Operation *operation, int64_t now_ms) {
  if (!operation->rehearsal->update)
    return false;

  bool is_planning = strcmp(PB_STR(operation->phase), REHEARSAL_PHASE_PLAN) == 0;
  bool is_finishing = strcmp(PB_STR(operation->phase), OPERATION_PHASE_CLEANUP) == 0;
  if ((is_planning || is_finishing) && newer_build(cache, operation))
    return true;
  if (!is_planning || now_ms - operation->created_ms > BUILD_WAIT_MS)
    return false;

  const Model__Revision *current = replaced_revision(cache, operation);
  for (size_t i = 0; current && spec_dependency(current->spec, i); i++) {
    const Model__ServiceSpec *needed = api_deployed_spec(cache, current->project, spec_dependency(current->spec, i));
    if (needed && strcmp(api_builder_name(needed), current->name) != 0 && build_first_is_under_way(cache, needed))
      return true;
  }
  return false;
}

int image_rehearsal_plan(struct record_writer *writer, const struct keyring *ring, Model__Operation *operation, struct storec_txn *txn,
                         struct err *err) {
  AUTO_PB Model__RehearsalWork *earlier = operation->rehearsal;
  operation->rehearsal = pb_new(&model__rehearsal_work__descriptor);
  operation->rehearsal->update = TAKE(earlier->update);
  PB_SET(operation->rehearsal, automatic, true);
  while (operation->n_steps)
    pb_free(operation->steps[--operation->n_steps]);

  AUTO(image_change_fini)
  struct image_change c = image_change_of(writer->cache, ring, replaced_revision(writer->cache, operation), operation->rehearsal->update->image);
  if (!c.change.count)
    return err_set(err, ERR_CONFLICT, "%s now has a schedule: build it again", operation->subject);

  writer_serialize_spec_change(writer, txn);
  return rehearsal_add_change(writer, operation, &c.change, txn, err);
}

bool image_rehearsal_is_current(const struct api_cache *cache, const struct keyring *ring, const Model__Operation *operation) {
  AUTO(image_change_fini)
  struct image_change c = image_change_of(cache, ring, replaced_revision(cache, operation), operation->rehearsal->update->image);
  for (size_t i = 0; i < c.change.count; i++)
    if (!rehearsal_find_service(operation->rehearsal, c.change.scope.project, c.change.names[i]))
      return false;

  char fingerprint[REHEARSAL_FINGERPRINT_MAX] = "";
  rehearsal_fingerprint(operation->rehearsal, &c.change.scope, fingerprint);
  return strcmp(fingerprint, PB_STR(operation->rehearsal->fingerprint)) == 0;
}

static int deploy(struct record_writer *writer, const Model__Operation *operation, struct storec_txn *txn, struct err *err) {
  const Model__RehearsedImage *update = operation->rehearsal->update;
  const Model__Revision *current = replaced_revision(writer->cache, operation);
  const struct commit commit = {PB_STR(update->commit), PB_STR(update->subject)};

  uint64_t mod;
  const Model__Service *service = api_cache_service(writer->cache, current->project, current->name, &mod);
  if (!service) {
    api_deploy_job_image(writer->cache, current->spec, update->image, commit, operation->by, writer_now_ms(writer), txn);
    return 0;
  }
  if (strcmp(operation->by, IMAGE_UPDATE_ACTOR) == 0)
    writer_service_event(writer, txn, NULL, "service.updated", service->project, service->name, "from %s to %s", PB_STR(current->spec->image),
                         PB_STR(update->image));
  if (update->image)
    return api_deploy_image(writer, service, mod, update->image, commit, operation->by, txn, err);

  AUTO_PB Model__Service *changed = api_copy_or_new(service, &model__service__descriptor);
  PB_SET(changed, updated_ms, writer_now_ms(writer));
  if (api_redeploy(writer, operation->by, changed, txn, NULL, err) < 0)
    return -1;

  api_put_service(txn, mod, changed);
  return 0;
}

int image_rehearsal_deploy(struct record_writer *writer, const Model__Operation *operation, struct storec_txn *txn, struct err *err) {
  if (deploy(writer, operation, txn, err) < 0)
    return -1;

  for (size_t i = 0; i < operation->rehearsal->n_services; i++) {
    const Model__RehearsedService *rehearsed = operation->rehearsal->services[i];
    const Model__Service *service = api_cache_service(writer->cache, rehearsed->project, rehearsed->name, NULL);
    const Model__Job *job = api_cache_job(writer->cache, rehearsed->project, rehearsed->name, NULL);
    if (rehearsed->changed && (service || job))
      rehearsal_pin_images(rehearsed, (service ? service->last_revision : job->last_revision) + 1, txn);
  }

  writer_serialize_spec_change(writer, txn);
  return 0;
}
