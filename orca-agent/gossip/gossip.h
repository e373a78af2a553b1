/* The agent's UDP port ([ports] gossip, IPv4), and the failure detection that runs on it (swim.h). The port is opened when it is first needed, so a
 * single node has none. Threads: the loop's. */
#ifndef ORCA_AGENT_GOSSIP_GOSSIP_H
#define ORCA_AGENT_GOSSIP_GOSSIP_H

#include "common/buf.h"
#include "common/daemon/daemon.h"
#include "proto/node.pb-c.h"

typedef void gossip_failed_fn(void *arg, const char *node);
struct gossip *gossip_open(struct daemon *d, gossip_failed_fn *failed, void *arg);
void gossip_close(struct gossip *g); /* accepts NULL */
void gossip_follow(struct gossip *g, const Node__GossipGroup *group);
/* Appends the names of the members that do not answer, with commas. */
void gossip_list_silent(const struct gossip *g, struct buf *names);
bool gossip_has_failed(const struct gossip *g, const char *node);
bool gossip_answers(const struct gossip *g, const char *node); /* false also for a node that this one does not watch */

/* The election of shared addresses uses the same port: it gets all datagrams that are no gossip packets. Addresses are in host order. */
typedef void gossip_datagram_fn(void *arg, const uint8_t *data, size_t len, uint32_t from);
int gossip_share_port(struct gossip *g, gossip_datagram_fn *receive, void *arg, struct err *err);
void gossip_send_datagram(const struct gossip *g, uint32_t to, const uint8_t *data, size_t len);

#endif
