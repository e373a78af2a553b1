/* Who has a port of this machine, as the kernel tells any user: the socket's user and its systemd unit. Threads: any; no state. */
#ifndef ORCA_COMMON_DOCTOR_PORT_OWNER_H
#define ORCA_COMMON_DOCTOR_PORT_OWNER_H

#include <stdint.h>

#include "common/err.h"

/* If *err says that the address is in use, appends " by nginx.service of user root" to its message, as far as that is known. The unit needs
 * cgroup v2 and Linux 5.8. protocol: IPPROTO_TCP or IPPROTO_UDP. Returns -1. */
int port_owner_explain(struct err *err, uint8_t protocol, uint16_t port);

#endif
