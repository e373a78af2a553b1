/* Deploys the infra repository: at a push, at the interval of [git], and when [git] changes.
 *
 *   fetch (orca-git) → nothing new                                   → wait
 *                    → the files have faults, or it is not signed    → failed: what runs goes on
 *                    → it would remove most services                 → held, until a user confirms the commit
 *                    → deploying (stored) → POST /deploy, to its end → deployed or failed → the commit's status
 *
 * A push deploys only what differs from the commit that was deployed before. A deploy that was interrupted by a restart is repeated, which changes
 * only what is missing. One at a time. With several masters, that of the active scheduler looks at the branch; a push or a user is served by the
 * master that they reached. If the deploying API server fails, another master takes over. A repeated deploy fails if it could undo a later
 * rollback (git/push_rollbacks.h). Threads: the loop's. */
#ifndef ORCA_APISERVER_INFRA_SYNC_H
#define ORCA_APISERVER_INFRA_SYNC_H

#include "orca-apiserver/controllers/controller_set.h"

void infra_sync_now(const struct controller_set *set); /* after a push */
/* The same for a webhook. A repeated delivery is not a new request. commit: "" if unknown. */
void infra_sync_commit(const struct controller_set *set, const char *commit);
/* Like infra_sync_now(), and deploys this service even if its file is unchanged. */
void infra_sync_service(const struct controller_set *set, const char *project, const char *name);
/* Deploys all of the branch although its commit is known. confirm: instead, deploys what a held commit changes. */
void infra_sync_again(const struct controller_set *set, bool confirm);
void infra_sync_forget_host(const struct controller_set *set); /* the next connection accepts any key of the git host */
bool infra_sync_is_busy(const struct controller_set *set);

struct infra_drift { /* borrowed texts */
  const char *commit, *subject;
  const char *changes; /* as in the plan of a deploy: a JSON array */
  const char *secrets; /* JSON: [{"project", "changed", "error"}] for each secrets.enc.toml that differs or is unreadable */
  bool cluster_changed;
};
/* Either drift or err; neither when the apiserver ends first. */
typedef void infra_drift_fn(void *arg, const struct infra_drift *drift, const struct err *err);
/* Finds what a deploy of the branch would change now. Calls done once, perhaps before it returns. */
void infra_sync_drift(const struct controller_set *set, infra_drift_fn *done, void *arg);

#endif
