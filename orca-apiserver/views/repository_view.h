/* The state of a project's application repository, for the API, the health summary and alerts. Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_VIEWS_REPOSITORY_VIEW_H
#define ORCA_APISERVER_VIEWS_REPOSITORY_VIEW_H

#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/views/health_summary.h"

#define REPOSITORY_MESSAGE_MAX 600

/* Returns pending, building, deploying, deployed, superseded, held, failed or unreachable. */
const char *repository_state_text(const Model__RepositoryLink *link);
bool repository_is_busy(const Model__RepositoryLink *link);         /* one of the first three */
bool repository_commit_is_stuck(const Model__RepositoryLink *link); /* the newest commit has failed or is held */
const char *repository_problem(const Model__RepositoryLink *link);  /* the cause of the last three; borrowed */

/* Returns the state of a commit that a newer one has replaced, from its deploy: REPOSITORY_DEPLOYING until that ends. */
Model__RepositoryState repository_deploy_result(const Model__Deploy *deploy, char message[REPOSITORY_MESSAGE_MAX]);
/* The same for the link's commit, which also waits for promotions. If its deploy changed nothing, the state of the services decides. */
Model__RepositoryState repository_result(const struct api_cache *cache, const struct api_stats *stats, const Model__RepositoryLink *link,
                                         int64_t now_ms, char message[REPOSITORY_MESSAGE_MAX]);

void repository_json(const struct api_cache *cache, const Model__RepositoryLink *link, struct api_json *json); /* its keys */
/* Adds the commits that are not deployed, and the repositories that cannot be fetched. */
void repositories_health(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who);

/* Returns whether `restore-cluster` is running and no user has requested a deploy, which may be needed to rebuild a lost image. */
bool repository_awaits_recovery(const struct api_cache *cache, const Model__RepositoryLink *link);

#endif
