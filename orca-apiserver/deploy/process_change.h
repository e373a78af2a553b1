/* Gives the children of a service the revisions that match the parent's, in the parent's transaction and deploy record. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_PROCESS_CHANGE_H
#define ORCA_APISERVER_DEPLOY_PROCESS_CHANGE_H

#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/processes/process_group.h"

struct process_change {
  struct record_writer *writer;
  const Model__Revision *parent; /* it need not be stored yet */
  Model__Deploy *record;         /* gets an entry for each changed child; its `by` is the actor */
  struct storec_txn *txn;
  bool continues_deploys; /* the parent's image was built: a child that is in an open deploy gets no entry, because that deploy continues */
  bool restarts;          /* a secret is restored: the children's instances are replaced even if their revision stays */
};

/* Gives each child that does not follow the parent a new revision. Unscheduled jobs run again. */
void process_deploy_children(const struct process_change *change);

/* Returns the child to its last completed revision that follows the parent. Without one, it gets a new revision. No job runs. */
void process_return_child(const struct process_change *change, const struct process *child);
/* The same for all children that need it. A child that has failed with the parent's revision is tried again. */
void process_return_children(const struct process_change *change);

/* Sets what a new revision records about its image: the IDs of pushed images and the commit. parent: NULL if the revision inherits nothing. */
void process_record_image(const struct api_cache *cache, Model__Revision *revision, const Model__Revision *parent);

#endif
