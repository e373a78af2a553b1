/* Lets containers reach the ports that other containers publish on the same node.
 *
 * Docker forwards a connection from another machine past the host firewall, but hands one from a local bridge to docker-proxy, so a firewall such as
 * ufw drops it. An nftables table marks the packets for the ports of running instances, and host_chains.h accepts the mark. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_HAIRPIN_H
#define ORCA_AGENT_NETWORK_HAIRPIN_H

#define HAIRPIN_MARK "0x10000bca"

struct agent_core;
struct loop;

/* Borrows its arguments. address: where ports are published by default. */
struct hairpin *hairpin_open(struct loop *loop, const struct agent_core *core, const char *address);
void hairpin_close(struct hairpin *hairpin); /* accepts NULL; the table stays */
/* Call it when instances have changed. */
void hairpin_follow(struct hairpin *hairpin);

#endif
