/* The output of a build on the terminal. Threads: none. */
#ifndef ORCA_ORCACTL_BUILD_FOLLOW_H
#define ORCA_ORCACTL_BUILD_FOLLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "orcactl/core/ctl.h"

/* Prints what the build says, with `follow` until it is over, and then its result. number 0: the newest. Returns the exit code. */
int build_follow(struct ctl *ctl, const char *service, uint64_t number, bool follow);

/* Follows a build for a deploy. When it has succeeded, *ret_image is its image, which the caller frees, and -o json has printed nothing. */
int build_await(struct ctl *ctl, const char *service, uint64_t number, char **ret_image);

#endif
