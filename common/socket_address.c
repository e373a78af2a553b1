#include "common/socket_address.h"

#include <arpa/inet.h>
#include <stdint.h>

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
