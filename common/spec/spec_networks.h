/* The networks that a spec is on, and who reaches whom by them.
 *
 * A container has one address, also when it is on several networks: each set of networks that is in use has a subnet of its own (Model__Network), and
 * two subnets reach each other if their sets have a network in common. So an address still says what its container may reach.
 *
 * Names in the cluster: "shop" (a project's own), "shop.NAME", ".NAME" (shared by [[network]]), SPEC_NETWORK_INTERNAL, and "-…" for a set.
 * The cluster may be NULL everywhere. Threads: pure functions. */
#ifndef ORCA_COMMON_SPEC_SPEC_NETWORKS_H
#define ORCA_COMMON_SPEC_SPEC_NETWORKS_H

#include <stdbool.h>

#include "proto/model.pb-c.h"

#define SPEC_NETWORK_MAX 130               /* bytes of a name */
#define SPEC_NETWORKS_MAX 16u              /* in `networks` */
#define SPEC_NETWORK_INTERNAL "..internal" /* of `internal = true` */

/* The n-th network as the spec writes it; "default" where it names none. NULL: there are no more. */
const char *spec_written_network(const Model__ServiceSpec *spec, size_t n);
/* The [[network]] of this name; NULL: there is none. */
const Model__NetworkDecl *spec_declared_network(const Model__ClusterSpec *cluster, const char *name);
/* It is declared, and the project is one of those that share it. */
bool spec_shares_network(const Model__ClusterSpec *cluster, const char *name, const char *project);

struct spec_networks {
  size_t count;                                        /* 0: it is on the host's */
  char names[SPEC_NETWORKS_MAX + 1][SPEC_NETWORK_MAX]; /* sorted */
};
void spec_networks(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, struct spec_networks *ret);
bool spec_networks_meet(const struct spec_networks *a, const struct spec_networks *b);
/* The name of its only network, or of the set of them; "" for the host's. */
void spec_network_name(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster, char out[SPEC_NETWORK_MAX]);
/* The record of that network or set, without an index; the caller frees it. */
Model__Network *spec_network_record(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster);

/* What its containers may reach beside their networks: nothing if none of those has a way out, else [service.egress]. NULL: everything. */
const Model__Egress *spec_egress(const Model__ServiceSpec *spec, const Model__ClusterSpec *cluster);
/* Returns whether the spec has egress rules. With may_be_compose, an empty [service.egress] does not count, because Compose services on internal
 * networks are stored with one. Their specs from earlier releases lack `compose`. */
bool spec_has_egress_rules(const Model__ServiceSpec *spec, bool may_be_compose);

/* The n-th network of a record: itself, unless it is a set. NULL: there are no more. */
const char *network_member(const Model__Network *network, size_t n);
/* The closest network that two have in common. */
enum network_bond { NETWORKS_APART, NETWORKS_INTERNAL, NETWORKS_SHARED, NETWORKS_OF_PROJECT };
enum network_bond network_bond(const Model__Network *a, const Model__Network *b);
enum network_bond network_bond_of(const char *name);

#endif
