/* What orca-git is asked about an application's repository, and the services in its answer. Threads: the loop's. */
#ifndef ORCA_APISERVER_GIT_APP_REPO_TASK_H
#define ORCA_APISERVER_GIT_APP_REPO_TASK_H

#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/state/cache.h"

/* Fails for the infra repository, which has the files of all projects. */
int app_repo_check(const struct api_cache *cache, const char *repo, struct err *err);

/* Returns {"application": REQUEST}, as helpers/git/app_repo.h describes it, for the link's project, repository and branch. It contains a private key.
 * for_all_projects: the caller may give the project the cluster's key. NULL: err. */
json_t *app_repo_request(const struct api_cache *cache, const struct keyring *keyring, const struct node_config *config,
                         const Model__RepositoryLink *link, bool for_all_projects, struct err *err);

/* Reads "deploy" of the answer. The helper has parsed untrusted files, so this refuses cluster settings and other projects again. */
int app_repo_services(const json_t *answer, const char *project, struct spec_set *ret, struct err *err);

#endif
