#include "orca-proxy/l4/client_ip.h"

#include <netinet/in.h>
#include <sys/socket.h>

#include "common/overlay/client_ip.h"

int64_t client_ip_of(int fd) {
  union {
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
  } peer = {0};
  socklen_t len = sizeof peer;
  if (getpeername(fd, &peer.any, &len) < 0)
    return -1;

  uint32_t address = 0;
  if (peer.any.sa_family == AF_INET)
    address = ntohl(peer.v4.sin_addr.s_addr);
  else if (peer.any.sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&peer.v6.sin6_addr))
    address = ntohl(peer.v6.sin6_addr.s6_addr32[3]);

  return address >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET ? 0 : address;
}

int client_ip_announce(int fd, uint32_t address) {
  const uint32_t option[] = {htonl(CLIENT_IP_OPTION), htonl(address)};
  return setsockopt(fd, IPPROTO_IP, IP_OPTIONS, option, address ? sizeof option : 0);
}
