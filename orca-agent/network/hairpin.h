/* Lets containers reach the ports that other containers publish on the same node.
 *
 * Docker drops such a connection if it comes from another bridge. One from the same bridge goes to docker-proxy, so a firewall such as ufw drops it.
 * An nftables table marks the packets of both, and host_chains.h accepts the mark. Threads: the loop's. */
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
