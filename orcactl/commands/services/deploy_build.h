/* Builds images from folders of this machine before a deploy: those of `--build DIR`, and of Compose files. Threads: none. */
#ifndef ORCA_ORCACTL_DEPLOY_BUILD_H
#define ORCA_ORCACTL_DEPLOY_BUILD_H

#include <jansson.h>

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Lets the cluster build what has changed, and writes the images into the specs and into `body`, the request of the deploy. Returns an exit code.
 * outdated: NULL, or for a plan an array that receives the services to build; nothing is built then. */
int deploy_build(struct ctl *ctl, struct spec_set *set, json_t *body, json_t *outdated);

#endif
