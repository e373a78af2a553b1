/* What `join` looks at on this machine before it changes anything. Each error names the cause and the remedy. Threads: none; they block. */
#ifndef ORCA_ORCACTL_MACHINE_CHECKS_H
#define ORCA_ORCACTL_MACHINE_CHECKS_H

#include <stdint.h>

#include "common/err.h"
#include "orcactl/setup/machine_network.h"

/* Returns this machine's addresses and routes, which the caller frees. NULL: err. */
struct machine_network *machine_read_network(struct err *err);

/* A Docker Engine of 20.10 or newer answers on the socket. */
int machine_check_docker(const char *socket_path, struct err *err);
/* The program is in a folder of the system. */
int machine_check_program(const char *program, const char *package, struct err *err);
/* Nothing overlaps [overlay] subnet, apart from the devices and Docker networks of this cluster. docker NULL: the machine is a node of it
 * already, so that all of orca's bridges are this cluster's. */
int machine_check_subnet(const struct machine_network *network, const char *subnet, const char *cluster_id, const char *docker, struct err *err);
/* Tries a TCP connection for a few seconds. 0, or the errno: ECONNREFUSED shows that the way is open, and that nothing listens. */
int machine_try_port(const char *address, uint16_t port);

#endif
