/* What `orcactl setup` decides and checks for a new cluster, before it changes a server. Threads: none; it waits for ssh. */
#ifndef ORCA_ORCACTL_CLUSTER_PLAN_H
#define ORCA_ORCACTL_CLUSTER_PLAN_H

#include <stddef.h>

#include "orcactl/setup/server.h"

#define CLUSTER_SERVERS_MAX 31u

/* Whether the server at this place of the command line becomes a master. */
bool cluster_plan_is_master(size_t index, size_t count);

/* Sets each server's network.address. network: a range, "public", or NULL: a private network that all share, else the public addresses. */
int cluster_plan_addresses(struct server *servers, size_t count, const char *network, struct err *err);
/* Whether the servers, and this machine, can connect to the masters. */
int cluster_plan_check_ports(const struct server *servers, size_t count, struct err *err);
/* Checks [overlay] of the infra directory's cluster.toml. Without one it takes the default range, or a free one where a server uses that.
 * dir may be NULL. ret_overlap: why it is not the default; else "". */
int cluster_plan_overlay(struct server *servers, size_t count, const char *dir, struct server_overlay *ret, char ret_overlap[200], struct err *err);

#endif
