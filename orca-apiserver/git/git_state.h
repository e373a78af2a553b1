/* The record of the infra repository: what was deployed of it, and which services came from it. Threads: pure functions. */
#ifndef ORCA_APISERVER_GIT_STATE_H
#define ORCA_APISERVER_GIT_STATE_H

#include <jansson.h>
#include <stdbool.h>

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

#define GIT_ACTOR "git"      /* who deploys the repository, in revisions and events */
#define GIT_STATE_ID_MAX 130 /* "PROJECT/NAME" */

/* [git] of cluster.toml; NULL: there is none. */
const Model__GitRepo *git_repo(const struct api_cache *cache);
/* NULL: there is none, or it is about another repository than [git] names now. */
const Model__GitState *git_state(const struct api_cache *cache, uint64_t *mod);
/* Returns the master that began the unfinished deploy, or NULL if there is none. state may be NULL. */
const char *git_deploying_master(const Model__GitState *state);
/* Whether a push deployed this service or job. state may be NULL. */
bool git_state_has(const Model__GitState *state, const char *project, const char *name);
/* Whether a deploy of the repository that lacks it removes it: a push leaves out what it does not change. */
bool git_state_removes(const Model__GitState *state, const char *project, const char *name);

/* The services and jobs of a deploy's body, as a new list of "PROJECT/NAME". It includes those that an earlier push deployed and whose Compose
 * profiles are now off. NULL: no memory. */
json_t *git_deploy_names(const Model__GitState *state, const json_t *deploy);
/* Those of the state that still exist in the cluster, and are not in the list: what the deploy would remove. *ret_before: how many exist. NULL: no
 * memory. */
json_t *git_removed_names(const struct api_cache *cache, const Model__GitState *state, const json_t *names, size_t *ret_before);

/* Writes "by_hand": what others than `actor` changed in the repository's services since its last deploy. */
void git_changes_by_hand(const struct api_cache *cache, const char *actor, struct api_json *json);

#endif
