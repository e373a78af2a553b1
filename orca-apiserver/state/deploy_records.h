/* The records of deploys: making one, and reading them. Each is written in the transaction that changes its services; controllers/deploys/ follows it
 * to its end. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_RECORDS_H
#define ORCA_APISERVER_DEPLOY_RECORDS_H

#include "orca-apiserver/state/record_writer.h"

#define DEPLOY_ID_MAX 9
#define DEPLOYS_KEPT 50u /* of each project */
#define DEPLOYS_KEPT_DAYS 90
#define DEPLOY_ATOMIC_MAX 250u /* services: their return is one transaction */

/* The status of a superseded service whose rollout had completed. */
#define DEPLOY_STATUS_REPLACED "replaced"

/* An open record without services. The caller frees it with pb_free(). */
Model__Deploy *deploy_new(struct record_writer *writer, const char *kind, const char *by);
/* These add an entry, which the record owns, before the change is in the cache. service: as it will be; spec: what it will run, or NULL for its
 * stored revision. */
Model__DeployedService *deploy_add_service(Model__Deploy *deploy, const struct api_cache *cache, const char *action, const Model__Service *service,
                                           const Model__ServiceSpec *spec);
Model__DeployedService *deploy_add_job(Model__Deploy *deploy, const struct api_cache *cache, const char *action, const char *project,
                                       const char *name, const Model__Revision *revision); /* revision: a new one, or NULL */
void deploy_await_job(Model__DeployedService *entry);                                      /* its result is that of its run */
/* For an atomic deploy: notes the routes that exist now and that the service has afterwards, by its spec. handovers: after the deploy. */
void deploy_add_taken(Model__DeployedService *service, const struct api_cache *cache, const Model__ServiceSpec *spec,
                      const Model__Handovers *handovers);
void deploy_add_note(Model__DeployedService *service, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Adds a new record to txn. id (may be NULL) gets its ID. */
void deploy_put(const Model__Deploy *deploy, struct storec_txn *txn, char id[DEPLOY_ID_MAX]);

bool rollout_is_reverted(const Model__Rollout *rollout); /* rolling back or rolled back; may be NULL */
bool deploy_is_open(const Model__Deploy *deploy);
bool deploy_removes(const Model__DeployedService *service);
bool deploy_leaves_unchanged(const Model__DeployedService *service);
bool deploy_changes_in_place(const Model__DeployedService *service); /* without a rollout, as for the replica count */
const Model__DeployedService *deploy_find_service(const Model__Deploy *deploy, const char *project, const char *name); /* NULL: not in it */
/* Returns the earlier atomic deploy that has reverted settings of the entry's service in place since `deploy` was planned, or NULL. */
const Model__Deploy *deploy_find_revert_in_place(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry);
/* Whether a deploy was following a rollout of the service at that revision of the store; UINT64_MAX: now. */
bool deploy_follows(const struct api_cache *cache, const char *project, const char *name, uint64_t store_revision);
/* All records, newest first. The caller frees the list. */
const Model__Deploy **deploys_by_age(const struct api_cache *cache, size_t *ret_count);

/* These add deletions to txn: of ended records that are too old, or not among the newest of any of their projects, and of a project's. */
void deploys_forget_old(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn);
void deploys_forget_project(const struct api_cache *cache, const char *project, struct storec_txn *txn);

#endif
