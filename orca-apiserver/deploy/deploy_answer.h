/* The fields with which POST /deploy tells its plan. Threads: the loop's. */
#ifndef ORCA_APISERVER_DEPLOY_ANSWER_H
#define ORCA_APISERVER_DEPLOY_ANSWER_H

#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/rest/api.h"

/* Which services are deployed, unchanged and removed, and `changes` with the details. */
void deploy_answer_plan(const struct api_plan *plan, bool dry_run, struct api_json *json);
/* `outdated` and `warnings`: missing secrets, and settings that have another effect than expected. new_secrets come with the deploy:
 * deploy_secrets.h. unchecked_volume: from seed_survey.h, or "". */
void deploy_answer_warnings(struct api_request *r, const struct spec_set *set, const json_t *new_secrets, const struct api_plan *plan,
                            const char *unchecked_volume, struct api_json *json);

#endif
