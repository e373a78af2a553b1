/* Reports a fault when Docker's firewall chains have been deleted, as `systemctl restart nftables` does. Docker then fails to create networks and
 * to publish ports until it is restarted.
 *
 * Which chains Docker has depends on its version and settings, so a chain is expected once it has been seen. RUN_DIR/docker-chains keeps that over a
 * restart of the agent. Threads: the loop's. */
#ifndef ORCA_AGENT_NETWORK_DOCKER_CHAINS_H
#define ORCA_AGENT_NETWORK_DOCKER_CHAINS_H

#include "orca-agent/context.h"

struct docker_chains *docker_chains_open(struct agent_context *agent);
void docker_chains_close(struct docker_chains *chains); /* takes NULL */

/* Sets or clears the fault. The check runs every second, and when Docker connects so that the next report is current. */
void docker_chains_check(struct docker_chains *chains);

/* Returns whether `misses` consecutive failed checks are a fault. Docker restores its chains within seconds of a firewalld reload. */
bool docker_chains_are_lost(unsigned misses, bool has_firewalld);

#endif
