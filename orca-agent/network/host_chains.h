/* Lets the private network's packets through the nftables chains of Docker and of the machine's own firewall (ufw, iptables, nftables.conf). An
 * accept in orca's table does not override a drop in another one, so each of these chains gets accepting rules. They name orca's own devices only,
 * and orca's table still judges every packet (firewall.h). They use nothing that iptables-nft can't list. No chain is created.
 *
 * firewalld lets no other program change its table: orca-firewalld.service asks it instead. Threads: pure functions. */
#ifndef ORCA_AGENT_NETWORK_HOST_CHAINS_H
#define ORCA_AGENT_NETWORK_HOST_CHAINS_H

#include "common/buf.h"
#include "orca-agent/network/network_plan.h"

#define HOST_CHAINS_LIST "list chains\n"

struct host_chains {
  char vxlan[NETWORK_DEVICE_SIZE], bridges[NETWORK_DEVICE_SIZE];
  char tunnel[NETWORK_DEVICE_SIZE];             /* "": without encryption */
  char own[16];                                 /* the node's address in the private network */
  char slice[20], slice6[NETWORK_V6_TEXT_SIZE]; /* of its containers */
  bool v6;
  bool has_sets;     /* only then packets go from one bridge to another */
  unsigned existing; /* a bit for each chain that the machine has */
};

struct host_chains host_chains_of(const struct network_plan *plan);
/* names: what nft printed for HOST_CHAINS_LIST. */
void host_chains_note_existing(struct host_chains *chains, const char *names);
/* Appends the commands that list the names of all chains, and the rules of those that were found. */
void host_chains_write_lists(const struct host_chains *chains, struct buf *to);
/* listed: what nft printed for them. Appends the commands that insert what is missing; all rules of a chain that has appeared since. */
void host_chains_write_missing(const struct host_chains *chains, const char *listed, struct buf *to);

#endif
