/* The ports of a node on which orca's own daemons listen. No service may publish one: while the daemon restarts, the container would get its
 * connections, and the tokens in them.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_DAEMON_PORTS_H
#define ORCA_COMMON_SPEC_DAEMON_PORTS_H

#include "common/err.h"
#include "common/spec/node_config.h"
#include "proto/model.pb-c.h"

/* Whose port lies among first to last on this address of the node (NULL or "0.0.0.0": every address); NULL: nobody's. */
const char *daemon_port_owner(const struct node_config *node, const Model__ClusterSpec *cluster, const char *address, uint32_t first, uint32_t last,
                              Model__Protocol protocol, uint32_t *ret_port);
/* Every port that the spec binds. -1: ERR_DENIED, *ret_key is the key that names one. The cluster may be NULL. */
int daemon_ports_check(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec, const char **ret_key,
                       struct err *err);
/* Whether an entry of `node_ports` is the proxies' port for HTTP or HTTPS: then it gets what comes there for names that no service has. */
bool daemon_port_is_front(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__PortMap *map);
/* Its `node_port`, on which the proxies of all nodes listen. -1: ERR_DENIED. */
int daemon_ports_check_proxied(const struct node_config *node, const Model__ClusterSpec *cluster, const Model__ServiceSpec *spec, struct err *err);
/* Checks the proxy's effective HTTP or HTTPS port in `cluster` against orca's other TCP ports. A port that is the same in `before` (may be NULL)
 * passes, so that existing clusters keep deploying. -1: ERR_DENIED. */
int daemon_ports_check_proxy_change(const struct node_config *node, const Model__ClusterSpec *before, const Model__ClusterSpec *cluster, bool https,
                                    struct err *err);

#endif
