/* Rolls a service out again with its image pulled anew. Threads: the loop's. */
#ifndef ORCA_APISERVER_REDEPLOY_H
#define ORCA_APISERVER_REDEPLOY_H

#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/processes/revision_commit.h"

/* Checks a revision against the current policy, which may have changed since it was deployed. */
int api_revision_allowed(const struct api_cache *cache, const Model__Service *service, uint64_t number, struct err *err);

/* Returns the wanted revision, or the stable one after an automatic rollback. */
uint64_t api_running_revision(const struct api_cache *cache, const Model__Service *service);

/* Makes `service`, a copy of the stored record, replace its instances with those of the running revision, and adds an event to txn. The caller puts
 * the service and the record of the deploy. sees: the caller's projects. -1: nothing was added. */
int api_restart(struct record_writer *writer, const char *actor, bool (*sees)(void *arg, const char *project), void *arg, Model__Service *service,
                struct storec_txn *txn, struct err *err);

/* Gives `service`, a copy of the stored record, a new revision that pulls the image, and adds the revision, an event and the record of the deploy to
 * txn; the caller puts the service itself. id gets the record's ID. It is NULL for an automatic redeploy, which does not accept
 * reverted masking. -1: nothing was added. */
int api_redeploy(struct record_writer *writer, const char *actor, Model__Service *service, struct storec_txn *txn, char id[DEPLOY_ID_MAX],
                 struct err *err);

/* Adds new revisions of the service and its children with this image to txn. old, mod: the service as it is; actor: for the history. */
int api_deploy_image(struct record_writer *writer, const Model__Service *old, uint64_t mod, const char *image, struct commit commit,
                     const char *actor, struct storec_txn *txn, struct err *err);

/* Gives the job a new revision with the image. spec: its current one. */
void api_deploy_job_image(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *image, struct commit commit, const char *actor,
                          int64_t now_ms, struct storec_txn *txn);

#endif
