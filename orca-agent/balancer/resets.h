/* Ends the TCP connections of this node's containers to instances that have lost a role, were replaced after the loss of their node, or were on a
 * removed node. It needs nothing from those instances.
 *
 * The kernel forgets the translation, and the client gets a packet that makes it speak (tickle.h). The rules of a role's address answer that with a
 * reset (balancer_rules.h); for other addresses, the successor's kernel does. The instance gets such a packet too, if it can be reached; the client's
 * kernel refuses its answer.
 *
 * A connection to an instance that is reachable again may be dead or alive, so it is only probed: the translation stays, and the client's answer
 * reaches the instance. A restarted container resets the connection, and the original one ignores the answer.
 * Threads: the loop's; needs CAP_NET_ADMIN and CAP_NET_RAW. */
#ifndef ORCA_AGENT_BALANCER_RESETS_H
#define ORCA_AGENT_BALANCER_RESETS_H

#include "common/err.h"
#include "common/loop.h"
#include "orca-agent/balancer/balanced.h"

struct resets *resets_new(struct loop *loop);
void resets_free(struct resets *r); /* takes NULL */

/* Ends the connections that balanced_ends() names. Call it when the kernel has the rules of `now`, and again after an error. */
int resets_sweep(struct resets *r, const struct balanced *before, const struct balanced *now, struct err *err);
/* Probes the connections from `clients` to the endpoints that balanced_is_back() names. */
int resets_probe(struct resets *r, const struct balanced *before, const struct balanced *now, struct overlay_range clients, struct err *err);

#endif
