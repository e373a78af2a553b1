/* What a node may report: it speaks only for itself.
 *
 * A node is trusted with its own instances, not with those of others. Pure functions of the cache. */
#ifndef ORCA_APISERVER_NODE_CLAIMS_H
#define ORCA_APISERVER_NODE_CLAIMS_H

#include "orca-apiserver/state/cache.h"

/* Whether an instance of the service is assigned to the node, or was reported by it and is not gone yet. */
bool node_runs_service(const struct api_cache *cache, const char *node, const char *project, const char *service);
/* Whether the node may say which image the revision's tag names: it runs the revision, and the image is the spec's repository at a digest, or an
 * image that was built on the node, unless the spec names a digest or has pull = "always". */
bool node_may_resolve(const struct api_cache *cache, const char *node, const Model__Revision *revision, const char *container, const char *image);
/* Whether a container of the node may have this address: one of the node's slice of the private network, the node's own, or a private one outside of
 * that network, as Docker gives where the node is not part of it. */
bool node_may_have_address(const struct api_cache *cache, const char *node, const char *address);
/* Likewise for an IPv6 address, which is always one of the private network. */
bool node_may_have_address6(const struct api_cache *cache, const char *node, const char *address);

/* Limits the reported capacity to what the node has shown when it joined (before NULL: now), or what an operator has accepted since. The rest is kept
 * as an offer. */
void node_limit_capacity(Model__NodeStatus *status, const Model__NodeStatus *before);

/* Drops invalid notes and the copies with invalid names, and sorts the other copies by name. Accepts NULL. */
void node_check_volumes(Model__NodeVolumes *storage);

#endif
