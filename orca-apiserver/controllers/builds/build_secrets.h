/* The secrets and registry credentials that a node receives for a build. Threads: the loop's. */
#ifndef ORCA_APISERVER_BUILD_SECRETS_H
#define ORCA_APISERVER_BUILD_SECRETS_H

#include "orca-apiserver/controllers/controller.h"
#include "proto/node.pb-c.h"

/* pending: {NAME: VALUE} that the deploy sets after the build; may be NULL. */
int build_secrets_add(const struct controller_context *ctx, const Model__ServiceSpec *spec, const json_t *pending, Node__BuildImage *build,
                      struct err *err);
int build_secrets_add_logins(const struct controller_context *ctx, const char *project, Node__BuildImage *build, struct err *err);
/* Wipes and frees what both functions have added, also after an error. */
void build_secrets_wipe(Node__BuildImage *build);

#endif
