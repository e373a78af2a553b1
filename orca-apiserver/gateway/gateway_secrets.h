/* Secrets of services (GetSecrets) and logins of registries (GetRegistryLogin), opened for the agent of a node that runs a consumer.
 *
 * Threads: the loop's. */
#ifndef ORCA_APISERVER_GATEWAY_SECRETS_H
#define ORCA_APISERVER_GATEWAY_SECRETS_H

#include "common/bus/bus.h"
#include "proto/node.pb-c.h"

struct api;
struct api_cache;

/* Answers the call of `node`'s agent: with the secrets of the instance that it names, or with ERR_DENIED when the instance isn't bound to that node.
 */
void gw_secrets_get(struct api *api, const char *node, struct bus_call *call, const Node__GetSecrets *get);

/* Returns the login for an image, borrowed, if a service that runs on the node or is moving to it has the image, and its project may use one. */
const Model__Registry *gw_login_of(const struct api_cache *cache, const char *node, const char *image);
/* Answers with that login, or with an empty message. */
void gw_login_get(struct api *api, const char *node, struct bus_call *call, const Node__GetRegistryLogin *get);

#endif
