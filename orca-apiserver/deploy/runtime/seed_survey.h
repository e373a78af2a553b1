/* Asks nodes whether their volumes can take the synced directories of a revision, before anything changes. A node that cannot answer blocks
 * nothing: it checks again before it starts a container. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_RUNTIME_SEED_SURVEY_H
#define ORCA_APISERVER_DEPLOY_RUNTIME_SEED_SURVEY_H

#include "common/spec/spec.h"
#include "orca-apiserver/rest/api.h"

struct seed_findings {
  char conflict[340];  /* "volume shop/site: a container has changed a.ini", or "" */
  char skipped[140];   /* a volume that would keep its current files, or "" */
  char unchecked[140]; /* a volume whose node gave no answer, or "" */
};

/* Called once, possibly before the function that starts the survey returns. */
typedef void seed_survey_fn(void *arg, const struct seed_findings *findings);

/* Checks the changed directories of jobs and of services without instances, where no rollout would report a conflict. */
void seed_survey_deploy(struct api *api, const struct spec_set *set, seed_survey_fn *done, void *arg);
/* Checks the directories that differ from the running revision's. `target` may be NULL. */
void seed_survey_rollback(struct api *api, const Model__Revision *target, seed_survey_fn *done, void *arg);

#endif
