/* The records that connect projects to their application repositories. controllers/repositories/ deploys them.
 *
 * `link` may be NULL wherever it is only read. Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_STATE_REPOSITORIES_REPOSITORY_LINK_H
#define ORCA_APISERVER_STATE_REPOSITORIES_REPOSITORY_LINK_H

#include "orca-apiserver/state/records.h"

#define REPOSITORY_ACTOR "repository" /* the author of its builds, revisions and events */
#define REPOSITORY_LINKS_MAX 200u     /* without those of previews */
#define SHORT_COMMIT 10

const Model__RepositoryLink *repository_link_get(const struct api_cache *cache, const char *project, uint64_t *mod);
const Model__RepositoryStatus *repository_status(const Model__RepositoryLink *link); /* never NULL */

/* Returns whether the service or job came from the repository. */
bool repository_owns(const Model__RepositoryLink *link, const char *name);
/* Returns whether the last commit whose deploy has started declares the name, and no other deploy has taken it over. */
bool repository_declares(const Model__RepositoryLink *link, const char *name);
/* Returns whether the link's services came from another file, directory or repository than its settings now select. */
bool repository_has_new_file(const Model__RepositoryLink *link);
bool repository_service_exists(const struct api_cache *cache, const char *project, const char *name); /* or job; not one that is being removed */
/* Returns whether no deploy has applied the link's settings yet. link is not NULL. */
bool repository_has_new_settings(const struct api_cache *cache, const Model__RepositoryLink *link);
/* Returns the newest unfinished deploy from the project's repository, or NULL. */
const Model__Deploy *repository_open_deploy(const struct api_cache *cache, const char *project);
/* repo: a URL, or a name such as "acme/shop". NULL and "" match any link. */
bool repository_link_matches(const Model__RepositoryLink *link, const char *repo);
bool repository_is_requested(const Model__RepositoryLink *link); /* a request has not been served yet */

/* Returns a text that identifies the deploy which a sync is about to post, or "" if there is none. The caller frees it. */
char *repository_claim(const Model__RepositoryLink *link);

/* Gives new settings the state of the stored link. Its services stay its own, and the host's SSH key is accepted anew. */
void repository_link_continue(Model__RepositoryLink *link, const Model__RepositoryLink *old);

/* These two change a copy of the record. Each counts as a request to read the branch. */
void repository_link_request(Model__RepositoryLink *link, bool force);
void repository_link_configure(Model__RepositoryLink *link, const char *by, int64_t now_ms); /* after a change of its settings */

/* Adds a request to deploy the branch if it has a new commit. Does nothing if the project has no link. */
void repository_link_put_request(const struct api_cache *cache, const char *project, struct storec_txn *txn);

#endif
