/* What one commit of an application's repository deploys: its specs, the builds that they need, and the reasons to hold it back.
 * Threads: pure functions of the cache and the keyring. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPOSITORIES_COMMIT_PLAN_H
#define ORCA_APISERVER_CONTROLLERS_REPOSITORIES_COMMIT_PLAN_H

#include "common/spec/spec.h"
#include "orca-apiserver/access/keyring.h"
#include "orca-apiserver/views/repository_view.h"
#include "orca-apiserver/deploy/edits/replaced_services.h"

struct commit_plan {
  struct spec_set set;                  /* the body of the deploy */
  Model__ServiceSpec **merged;          /* each spec of the set with the edits that the deploy will keep, followed by NULL */
  json_t *own;                          /* the set of names that come from the repository. A preview also gets copies of other services */
  json_t *images;                       /* {SERVICE: IMAGE}, as far as they are known */
  json_t *places, *watched, *generated; /* see helpers/git/app_repo.h */
  char *repo, *commit;
  struct kept_domain kept_domain;
};

/* answer: of orca-git. overwrite: edits are discarded. Call commit_plan_fini() also after a failure. */
int commit_plan_init(struct commit_plan *plan, const struct api_cache *cache, const struct keyring *keyring, const Model__RepositoryLink *link,
                     const json_t *answer, bool overwrite, struct err *err);
void commit_plan_fini(struct commit_plan *plan);

/* Returns whether the commit needs a confirmation: it replaces a service that did not come from the repository, drops settings with a new
 * file, or leaves a volume behind. */
bool commit_plan_needs_confirmation(const struct commit_plan *plan, const struct api_cache *cache, const Model__RepositoryLink *link,
                                    char why[REPOSITORY_MESSAGE_MAX]);
json_t *commit_plan_missing_secrets(const struct commit_plan *plan, const struct api_cache *cache); /* the caller decrefs the array */
/* Returns whether a failure should revert the deploy. The services of a first deploy stay, so that they can be inspected. */
bool commit_plan_is_atomic(const struct commit_plan *plan, const struct api_cache *cache);

/* Finds a spec that has no image yet and whose base images exist. *ret gets it, borrowed, or NULL if all have their image. Sets `sources` and `bases`
 * of the empty `inputs`. Specs with the same sources can share an image. */
int commit_plan_next_build(const struct commit_plan *plan, const struct api_cache *cache, const Model__ServiceSpec **ret, Model__Build *inputs,
                           struct err *err);
void commit_plan_set_image(struct commit_plan *plan, const char *name, const char *image);

/* Describes a refusal of POST /deploy with the file and line that caused it. */
void commit_plan_explain(const struct commit_plan *plan, const json_t *refusal, char out[REPOSITORY_MESSAGE_MAX]);

#endif
