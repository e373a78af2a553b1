/* Limits of the private network of all nodes: how many networks it has, and which services are outside of it after a change of its range.
 * Threads: pure functions of their arguments. */
#ifndef ORCA_APISERVER_NETWORK_LIMITS_H
#define ORCA_APISERVER_NETWORK_LIMITS_H

#include "common/spec/spec.h"
#include "orca-apiserver/state/cache.h"

/* Adds a fault for each service of the set that needs a network when there are OVERLAY_NETWORKS - 1 already. */
void api_network_check_count(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);

/* Adds a fault for each service or job whose egress rules would cover only one of its interfaces, because the cluster has no overlay. */
void api_network_check_egress(const struct api_cache *cache, const struct spec_set *set, struct spec_faults *faults);

/* Lists services with containers that have addresses of an earlier range than [overlay] subnet of `cluster`: "shop/api shop/db …". They reach no
 * other node until they are restarted. Returns their number; out has as many as fit. */
size_t api_network_outside(const struct api_cache *cache, const Model__ClusterSpec *cluster, char *out, size_t size);

#endif
