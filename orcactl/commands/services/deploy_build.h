/* orcactl deploy --build DIR. Threads: none. */
#ifndef ORCA_ORCACTL_DEPLOY_BUILD_H
#define ORCA_ORCACTL_DEPLOY_BUILD_H

#include <jansson.h>

#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

/* Deploys the set (body: the request), and lets the cluster build the image of its one service with [service.build] from the folder. Returns an exit
 * code when the build is over. */
int deploy_build(struct ctl *ctl, const struct spec_set *set, const json_t *body, const char *folder);

#endif
