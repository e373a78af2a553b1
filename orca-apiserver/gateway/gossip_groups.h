/* Divides the nodes into groups whose agents watch each other (orca-agent/gossip/swim.h).
 *
 * Up to GOSSIP_GROUP nodes are one group. More are divided by the first bits of the hash of their names, so that a group has 16 to 32 on average.
 * So all masters find the same groups, a group is spread over racks, and a join changes one group unless their number doubles. Pure functions. */
#ifndef ORCA_APISERVER_GOSSIP_GROUPS_H
#define ORCA_APISERVER_GOSSIP_GROUPS_H

#include "orca-apiserver/state/smap.h"
#include "proto/node.pb-c.h"

#define GOSSIP_GROUP 32u

/* In `nodes`, the values are Node__GossipMember; release it with api_smap_clear(nodes, pb_free).
 * Follows a change of a node's record; old or now may be NULL. Returns the members whose group has changed, valid until the next change. */
const struct api_smap_entry *gossip_groups_follow(struct api_smap *nodes, const Model__Node *old, const Model__Node *now, size_t *ret_count);
/* The other members of the node's group. The caller frees ret->members, whose items are borrowed. */
void gossip_group_of(const struct api_smap *nodes, const char *node, Node__GossipGroup *ret);

#endif
