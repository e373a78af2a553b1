/* The proxy's side of common/overlay/client_ip.h. Addresses are in host byte order. Threads: any. */
#ifndef ORCA_PROXY_L4_CLIENT_IP_H
#define ORCA_PROXY_L4_CLIENT_IP_H

#include <stdint.h>

/* Returns the IPv4 address of the socket's peer; 0 for a loopback or IPv6 peer. -1: the peer has disconnected. */
int64_t client_ip_of(int fd);
/* Adds the address to the packets of an IPv4 socket, or stops adding one for 0. -1: errno. */
int client_ip_announce(int fd, uint32_t address);

#endif
