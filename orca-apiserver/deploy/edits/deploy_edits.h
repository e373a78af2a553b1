/* Keeps web UI edits across deploys of files, from orcactl and from the infra repository.
 *
 * For each attempt of a deploy's transaction, call deploy_edits_merge(), plan the set, then call deploy_edits_record() and deploy_edits_put().
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_EDITS_H
#define ORCA_APISERVER_DEPLOY_EDITS_H

#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/origins/field_origins.h"
#include "orca-apiserver/rest/api.h"

struct deploy_edits {
  struct author author;
  const struct api_cache *cache;
  struct spec_set *set;      /* borrowed */
  struct edited_spec *specs; /* one for each spec of the set */
  size_t count;
  json_t *warnings;
};

/* The request must outlive the result. */
void deploy_edits_init(struct deploy_edits *edits, struct api_request *request, struct spec_set *set);
void deploy_edits_fini(struct deploy_edits *edits);

/* Applies the current edits to the specs as they were sent. The specs keep their addresses. Fails if a result is invalid. */
int deploy_edits_merge(struct deploy_edits *edits, struct err *err);
/* If the plan has faults, adds one for each spec that contains kept edits. */
void deploy_edits_explain(const struct deploy_edits *edits, struct spec_faults *faults);
/* Returns false, and adds a warning, for a service or job that exists only in the web UI. */
bool deploy_edits_may_prune(struct deploy_edits *edits, const char *project, const char *name);
/* Returns a spec of the set as it was sent, or NULL if no edit was applied to it. */
const Model__ServiceSpec *deploy_edits_sent(const struct deploy_edits *edits, size_t index);
/* Returns whether a spec of the set restores a deleted service, as `orcactl undelete` does. */
bool deploy_edits_restores(const struct deploy_edits *edits, size_t index);
/* Writes "kept_builds", the merged specs whose build table has kept edits. orcactl builds local directories before the deploy. */
void deploy_edits_write_builds(const struct deploy_edits *edits, struct api_json *json);

/* Updates the origins in the plan's records, and adds the warnings to the plan. */
void deploy_edits_record(struct deploy_edits *edits, struct api_plan *plan);
/* Adds the events, and the origins of services that are otherwise unchanged. Returns whether it has added any origins. */
bool deploy_edits_put(const struct deploy_edits *edits, const struct api_plan *plan, struct record_writer *writer, struct storec_txn *txn);
/* Returns whether deploy_edits_put() writes the record of this plan item. */
bool deploy_edits_writes(const struct deploy_edits *edits, size_t index);

#endif
