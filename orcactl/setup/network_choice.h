/* Chooses the addresses at which the servers of a new cluster reach each other. Threads: pure functions. */
#ifndef ORCA_ORCACTL_NETWORK_CHOICE_H
#define ORCA_ORCACTL_NETWORK_CHOICE_H

#include "orcactl/setup/machine_network.h"

struct server_network {
  struct machine_network machine;
  char reached[INET6_ADDRSTRLEN]; /* the address that ssh has connected to */
  char local[INET6_ADDRSTRLEN];   /* the server's own on that way: another one behind NAT, and its IPv4 address where ssh uses IPv6 */
  char address[INET6_ADDRSTRLEN]; /* the choice */
};

/* Each server gets the address that the world knows it by. */
void network_choose_public(struct server_network *const *servers, size_t count);
/* Its address within the range. False: it has none there. */
bool network_choose_in(struct server_network *server, const struct cidr *range);
/* Decides the cases that need no test: one server, or ssh has used a private network of all. False: it is not such a case. */
bool network_choose_obvious(struct server_network *const *servers, size_t count);
/* Proposes the next private network that all servers may share, from *next on, which begins at 0. Only a test can show whether they do. False: there
 * is no further one. */
bool network_choose_shared(struct server_network *const *servers, size_t count, size_t *next);

/* What a server can learn about its addresses without asking another machine. Unknown values are "". */
struct network_hints {
  char ssh_client[INET6_ADDRSTRLEN], ssh_server[INET6_ADDRSTRLEN]; /* the two ends of the user's SSH session */
  char outward[INET6_ADDRSTRLEN];                                  /* on the device of the default route */
  char cloud[INET6_ADDRSTRLEN];                                    /* the public address that cloud-init has recorded */
};
/* Sets `local` and `reached` for a server that sets itself up. False: it has no address that other machines can reach. */
bool network_guess_reached(struct server_network *server, const struct network_hints *hints);

bool network_is_behind_nat(const struct server_network *server);
/* Where people reach the server's API, if not at its address; else NULL. */
const char *network_public_address(const struct server_network *server);
/* Whether packets between the chosen addresses may cross the internet. */
bool network_needs_encryption(struct server_network *const *servers, size_t count);

#endif
