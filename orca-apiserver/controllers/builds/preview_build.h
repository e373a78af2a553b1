/* [service.egress] does not apply to builds, so a preview's build must not receive credentials for a blocked server. Threads: pure functions. */
#ifndef ORCA_APISERVER_CONTROLLERS_BUILDS_PREVIEW_BUILD_H
#define ORCA_APISERVER_CONTROLLERS_BUILDS_PREVIEW_BUILD_H

#include "common/err.h"
#include "proto/node.pb-c.h"

/* Fails if a secret of the build, or an argument other than a public URL, points to a server that the spec denies. */
int preview_build_check(const Model__ServiceSpec *spec, const Node__BuildImage *build, struct err *err);

#endif
