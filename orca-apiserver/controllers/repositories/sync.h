/* One attempt to deploy the head of a linked branch.
 *
 *   READING    orca-git fetches the commit and reads its files    no new commit, or an error      → ENDING
 *   CHECKING   a dry run with the rights of the project's deployer    refused, or held            → ENDING
 *   PROVIDING  a preview gets the secrets that it lacks           held for a secret               → ENDING
 *   CHOOSING   finds an image for each build, or requests one     → BUILDING → CHOOSING; failed   → ENDING
 *   STARTING   the names that the deploy will own are stored
 *   POSTING    POST /deploy with all images
 *   RETRYING   waits after a transient error of the dry run or the deploy, or the loss of a build node    → CHECKING
 *   ENDING     the status is stored. The controller follows the deploy from there
 *
 * Nothing that runs changes before POSTING. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPOSITORIES_SYNC_H
#define ORCA_APISERVER_CONTROLLERS_REPOSITORIES_SYNC_H

#include "orca-apiserver/controllers/controller.h"

struct sync;

/* force: deploy even the known commit. The controller's timer is set whenever the sync needs another step. */
struct sync *sync_start(struct controller *controller, const Model__RepositoryLink *link, bool force, int64_t requested_ms);
void sync_free(struct sync *sync); /* accepts NULL. A deploy that was sent continues while the link has its claim */

/* Returns a transaction, whose success the caller reports with sync_stored(), or NULL. link, mod: the current record. */
struct storec_txn *sync_step(struct sync *sync, const Model__RepositoryLink *link, uint64_t mod);
void sync_stored(struct sync *sync);

bool sync_is_reading(const struct sync *sync);
bool sync_stores_secrets(const struct sync *sync); /* in the transaction that sync_step() has returned */
bool sync_is_done(const struct sync *sync);
/* Returns whether the sync has ended for a newer commit that no webhook has reported. link: the current record. */
bool sync_found_unannounced_commit(const struct sync *sync, const Model__RepositoryLink *link);
bool sync_is_for(const struct sync *sync, const Model__RepositoryLink *link); /* false if the link is NULL, or its settings have changed */
bool sync_awaits(const struct sync *sync, const Model__Build *build);

#endif
