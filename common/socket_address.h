/* The address of a socket of any family. Names are never looked up. Threads: any. */
#ifndef ORCA_COMMON_SOCKET_ADDRESS_H
#define ORCA_COMMON_SOCKET_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>
#include <sys/un.h>

union socket_address {
  struct sockaddr sa;
  struct sockaddr_un un;
  struct sockaddr_in in;
  struct sockaddr_in6 in6;
};

/* False unless ip is an IPv4 or IPv6 address without brackets and port is 1 to 65535. */
bool socket_address_set(union socket_address *to, const char *ip, unsigned long port);
socklen_t socket_address_len(const union socket_address *address);

/* Whether other machines can reach one at this IP address: not a loopback, link-local, multicast or unspecified one. IPv6 only as inet_ntop() writes
 * it, so that equal addresses are equal texts. */
bool socket_address_is_for_others(const char *ip);
/* Writes the address of this machine that packets to `ip` would come from; none is sent. False: not an IP address, or there is no route. */
bool socket_address_facing(const char *ip, char out[INET6_ADDRSTRLEN]);

#endif
