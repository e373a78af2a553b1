/* The end of `orcactl deploy`, for the other verbs that start a deploy. Threads: none. */
#ifndef ORCA_ORCACTL_CMD_DEPLOY_H
#define ORCA_ORCACTL_CMD_DEPLOY_H

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Deploys what infra_load() has read, with its builds, and shows the progress. Returns the exit code. */
int deploy_set(struct ctl *ctl, struct spec_set *set, json_t *body);
/* Prints what deploy_set() would change. Returns the exit code. */
int deploy_show_plan(struct ctl *ctl, struct spec_set *set, json_t *body);

/* Shows the progress of the deploy that `reply` names, until it ends, and returns the exit code. Adds the result to reply, which the caller prints
 * for -o json. reply: with "deploy"; from an apiserver of an earlier release, only with "service". */
int deploy_wait(struct ctl *ctl, json_t *reply);

#endif
