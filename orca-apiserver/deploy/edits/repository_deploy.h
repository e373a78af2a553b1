/* Keeps a deploy's transaction consistent with the records of application repositories. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_REPOSITORY_DEPLOY_H
#define ORCA_APISERVER_DEPLOY_REPOSITORY_DEPLOY_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/record_writer.h"

struct api_request;
struct deploy_edits;

/* Makes a repository's deploy depend on its link, so that it cannot be stored after a disconnect or after a newer commit. The request's parameter
 * `claim` has the result of repository_claim(). Does nothing for other deploys. */
int repository_deploy_guard(const struct api_request *request, const struct spec_set *set, struct storec_txn *txn, struct err *err);

/* Returns whether a repository's deploy removes a service or job that it does not declare. A revert cannot restore a job, so a scheduled one stays
 * until repository_deploy_remove_jobs(), unless it loses its name or its parent. */
bool repository_deploy_prunes(const struct api_request *request, const struct spec_set *set, const char *project, const char *name);
/* Call it when the link's commit has been deployed. */
void repository_deploy_remove_jobs(struct record_writer *writer, const Model__RepositoryLink *link, struct storec_txn *txn);

/* For any other deploy: a file takes over the services that it declares from their project's repository, and so does a new service with a deleted
 * one's name. A restored service returns to the repository if that still declares it. Returns whether it has changed a link. */
bool repository_deploy_transfer(const struct deploy_edits *edits, struct storec_txn *txn);
void repository_deploy_add_warnings(const struct deploy_edits *edits); /* about those takeovers */

/* Fails if the project's data or one of the repository's services was rolled back manually after since_ms. */
int repository_deploy_check_rollbacks(const struct api_cache *cache, const Model__RepositoryLink *link, int64_t since_ms, struct err *err);

#endif
