/* --rehearse of `deploy` and `plan`. Threads: none. */
#ifndef ORCA_ORCACTL_COMMANDS_SERVICES_DEPLOY_REHEARSAL_H
#define ORCA_ORCACTL_COMMANDS_SERVICES_DEPLOY_REHEARSAL_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Rehearses the deploy, whose images must be built, and prints the report unless the output is JSON. Returns the exit code. *ret, which the caller
 * decrefs, is the response with the ID for the deploy. It is NULL if the request has failed. */
int deploy_rehearse(struct ctl *ctl, const struct spec_set *set, json_t *body, json_t **ret);

/* Waits for the cluster's rehearsal of a built image, if there is one. Returns the exit code. */
int image_rehearsal_wait(struct ctl *ctl, const char *image);

#endif
