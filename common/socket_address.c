#include "common/socket_address.h"

#include <arpa/inet.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

bool socket_address_set(union socket_address *to, const char *ip, unsigned long port) {
  if (port == 0 || port > UINT16_MAX)
    return false;
  to->in = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
  if (inet_pton(AF_INET, ip, &to->in.sin_addr) == 1)
    return true;
  to->in6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
  return inet_pton(AF_INET6, ip, &to->in6.sin6_addr) == 1;
}

socklen_t socket_address_len(const union socket_address *address) {
  return address->sa.sa_family == AF_UNIX ? sizeof address->un : address->sa.sa_family == AF_INET6 ? sizeof address->in6 : sizeof address->in;
}

bool socket_address_is_for_others(const char *ip) {
  struct in_addr v4;
  struct in6_addr v6;
  char usual[INET6_ADDRSTRLEN];
  if (inet_pton(AF_INET, ip, &v4) == 1) {
    uint32_t address = ntohl(v4.s_addr), first = address >> 24;
    return first != 0 && first != 127 && first < 224 && address >> 16 != 0xa9fe; /* 169.254.0.0/16 */
  }
  return inet_pton(AF_INET6, ip, &v6) == 1 && !IN6_IS_ADDR_UNSPECIFIED(&v6) && !IN6_IS_ADDR_MULTICAST(&v6) && !IN6_IS_ADDR_LOOPBACK(&v6) &&
         !IN6_IS_ADDR_LINKLOCAL(&v6) && !IN6_IS_ADDR_V4MAPPED(&v6) && inet_ntop(AF_INET6, &v6, usual, sizeof usual) && strcmp(usual, ip) == 0;
}

bool socket_address_facing(const char *ip, char out[INET6_ADDRSTRLEN]) {
  union socket_address at;
  if (!socket_address_set(&at, ip, 1))
    return false;
  int family = at.sa.sa_family, fd = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  socklen_t len = socket_address_len(&at);
  bool found = fd >= 0 && connect(fd, &at.sa, len) == 0 && getsockname(fd, &at.sa, &len) == 0 &&
               inet_ntop(family, family == AF_INET ? (void *)&at.in.sin_addr : (void *)&at.in6.sin6_addr, out, INET6_ADDRSTRLEN);
  if (fd >= 0)
    close(fd);
  return found;
}
