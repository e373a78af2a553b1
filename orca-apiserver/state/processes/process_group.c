#include "orca-apiserver/state/processes/process_group.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/rollout/current.h"
#include "orca-apiserver/state/deploy_records.h"

struct process_children process_children(const struct api_cache *cache, const char *project, const char *parent) {
  return (struct process_children){cache, parent, api_records_of_project(cache, API_SERVICES, project),
                                   api_records_of_project(cache, API_JOBS, project)};
}

struct process_children process_all_children(const struct api_cache *cache) {
  return (struct process_children){cache, NULL, api_records(cache, API_SERVICES), api_records(cache, API_JOBS)};
}

static bool is_child(const struct process_children *children, const Model__Revision *revision) {
  if (!revision || !spec_inherits(revision->spec))
    return false;
  return !children->parent || strcmp(revision->spec->inherit, children->parent) == 0;
}

bool process_next_child(struct process_children *children, struct process *ret) {
  for (const Model__Service *service; (service = api_next(&children->services));) {
    const Model__Revision *revision = api_cache_revision(children->cache, service->project, service->name, service->revision);
    *ret = (struct process){.service = service, .mod = children->services.mod, .revision = revision};
    if (!service->leaving && is_child(children, revision))
      return true;
  }

  for (const Model__Job *job; (job = api_next(&children->jobs));) {
    const Model__Revision *revision = api_cache_revision(children->cache, job->project, job->name, job->revision);
    *ret = (struct process){.job = job, .mod = children->jobs.mod, .revision = revision};
    if (is_child(children, revision))
      return true;
  }
  return false;
}

const Model__Service *process_parent(const struct api_cache *cache, const Model__ServiceSpec *child, uint64_t *mod) {
  return spec_inherits(child) ? api_cache_service(cache, PB_STR(child->project), child->inherit, mod) : NULL;
}

bool process_is_reverted(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout_is_current(rollout, service) && rollout_is_reverted(rollout);
}

const Model__Revision *process_parent_revision(const struct api_cache *cache, const Model__Service *parent) {
  if (!parent)
    return NULL;

  uint64_t number = parent->revision;
  if (process_is_reverted(cache, parent))
    number = api_cache_rollout(cache, parent->project, parent->name)->stable_revision;

  const Model__Revision *revision = api_cache_revision(cache, parent->project, parent->name, number);
  return revision && revision->spec ? revision : NULL;
}

bool process_is_child(const struct api_cache *cache, const Model__Service *parent, const char *name) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, parent->project, name);
  return spec_inherits(spec) && strcmp(spec->inherit, parent->name) == 0;
}

/* A revision that changes only routes has a copy of the status, and outlives the revision that resolved the tag. */
const Model__RevisionStatus *process_resolved_image(const struct api_cache *cache, const Model__Revision *child) {
  const Model__ServiceSpec *spec = child->spec;
  if (!spec || !spec->inherited || !spec->inherited->image_revision)
    return NULL;

  struct api_records revisions = api_records_of(cache, API_REVISIONS, child->project, PB_STR(spec->inherit));
  for (const Model__Revision *parent; (parent = api_next(&revisions));) {
    const Model__RevisionStatus *status = api_cache_revision_status(cache, parent->project, parent->name, parent->number);
    if (parent->number >= spec->inherited->image_revision && status && *PB_STR(status->image) && spec_follows(spec, parent))
      return status;
  }
  return NULL;
}

static void put_image(const struct api_cache *cache, const Model__RevisionStatus *resolved, const Model__Revision *to, struct storec_txn *txn) {
  /* A new revision may have the number of a deleted one, whose status must not be kept. */
  bool is_stored = api_cache_revision(cache, to->project, to->name, to->number) != NULL;
  const Model__RevisionStatus *own = is_stored ? api_cache_revision_status(cache, to->project, to->name, to->number) : NULL;
  Model__RevisionStatus status = own ? *own : (Model__RevisionStatus)MODEL__REVISION_STATUS__INIT; /* shares its parts */
  status.image = resolved->image;
  status.node = resolved->node;
  PB_SET(&status, resolved_ms, resolved->resolved_ms);

  char key[KEY_MAX];
  key_numbered(key, KEY_REVISION_STATUS, to->project, to->name, to->number);
  storec_put_message(txn, key, &status.base, 0);
}

bool process_put_resolved_image(const struct api_cache *cache, const Model__Revision *child, struct storec_txn *txn) {
  const Model__RevisionStatus *resolved = process_resolved_image(cache, child);
  if (resolved)
    put_image(cache, resolved, child, txn);
  return resolved != NULL;
}

bool process_share_image(const struct api_cache *cache, const Model__Revision *parent, const Model__Revision *child, struct storec_txn *txn) {
  const Model__RevisionStatus *own = api_cache_revision_status(cache, child->project, child->name, child->number);
  if (!own || !*PB_STR(own->image))
    return process_put_resolved_image(cache, child, txn);
  if (!spec_follows(child->spec, parent) || !child->spec->inherited->image_revision || process_resolved_image(cache, child))
    return false;

  put_image(cache, own, parent, txn);
  return true;
}
