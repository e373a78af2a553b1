/* A process group: a service, the parent, and the services and jobs that inherit from it, its children (common/spec/rules/spec_inherit.h).
 * Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_STATE_PROCESSES_PROCESS_GROUP_H
#define ORCA_APISERVER_STATE_PROCESSES_PROCESS_GROUP_H

#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/state/records.h"

struct process {
  const Model__Service *service; /* NULL: it is a job */
  const Model__Job *job;
  uint64_t mod;                    /* of that record */
  const Model__Revision *revision; /* the wanted one; it has a spec */
};

struct process_children {
  const struct api_cache *cache;
  const char *parent; /* NULL: any */
  struct api_records services, jobs;
};
/* These iterate over children, without those that a deploy has removed. */
struct process_children process_children(const struct api_cache *cache, const char *project, const char *parent);
struct process_children process_all_children(const struct api_cache *cache);
bool process_next_child(struct process_children *children, struct process *ret);

/* Returns NULL if the spec is NULL, does not inherit, or names no service. mod may be NULL. */
const Model__Service *process_parent(const struct api_cache *cache, const Model__ServiceSpec *child, uint64_t *mod);
/* Returns whether the service's wanted revision has failed, and the scheduler has gone back to the stable one. */
bool process_is_reverted(const struct api_cache *cache, const Model__Service *service);
/* Returns the revision that the children must follow: the wanted one, or the stable one after a revert. NULL if parent is NULL. */
const Model__Revision *process_parent_revision(const struct api_cache *cache, const Model__Service *parent);
/* Returns whether the named service or job is a child of the parent. */
bool process_is_child(const struct api_cache *cache, const Model__Service *parent, const char *name);

/* Returns the status in which the parent has resolved the child's image tag, or NULL. */
const Model__RevisionStatus *process_resolved_image(const struct api_cache *cache, const Model__Revision *child);
/* Stores that image as the child's, so that both run the same one even if the tag has moved. Returns false if the parent has none yet. */
bool process_put_resolved_image(const struct api_cache *cache, const Model__Revision *child, struct storec_txn *txn);
/* Like process_put_resolved_image(), if the child has no image. If only the child has one, because it had to start first, stores it as the
 * parent's. Returns whether it added anything. */
bool process_share_image(const struct api_cache *cache, const Model__Revision *parent, const Model__Revision *child, struct storec_txn *txn);

#endif
