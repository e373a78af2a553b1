/* Deploys the infra repository: at a push, at the interval of [git], and when [git] changes.
 *
 *   fetch (orca-git) → nothing new                                   → wait
 *                    → the files have faults, or it is not signed    → failed: what runs goes on
 *                    → it would remove most services                 → held, until a user confirms the commit
 *                    → deploying (stored) → POST /deploy, to its end → deployed or failed → the commit's status
 *
 * A deploy that was interrupted by a restart is repeated, which changes only what is missing. One at a time. With several masters, that of the active
 * scheduler looks at the branch; a push or a user is served by the master that they reached. Threads: the loop's. */
#ifndef ORCA_APISERVER_INFRA_SYNC_H
#define ORCA_APISERVER_INFRA_SYNC_H

#include "orca-apiserver/rest/api.h"

void infra_sync_open(struct api *api);

void infra_sync_now(struct infra_sync *sync); /* after a push; takes NULL */
/* Call it when cluster.toml has changed. Takes NULL. */
void infra_sync_settings_changed(struct infra_sync *sync);
/* Deploys the branch although its commit is known; confirm: also when that removes most services. */
void infra_sync_again(struct infra_sync *sync, bool confirm);
void infra_sync_forget_host(struct infra_sync *sync); /* the next connection accepts any key of the git host */
bool infra_sync_is_busy(const struct infra_sync *sync);
/* Answers the request with what a deploy of the branch would change now. */
void infra_sync_drift(struct infra_sync *sync, struct api_request *request);

#endif
