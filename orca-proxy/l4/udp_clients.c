#include "orca-proxy/l4/udp_clients.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>

void udp_client_write(struct buf *out, const struct udp_saved *c) {
  char from[INET6_ADDRSTRLEN], to[INET6_ADDRSTRLEN], line[256];
  inet_ntop(AF_INET6, &c->from.sin6_addr, from, sizeof from);
  inet_ntop(AF_INET6, &c->to, to, sizeof to);
  snprintf(line, sizeof line, "%u %u %016" PRIx64 " %s %u %u %s\n", c->port, c->source, c->instance, from, ntohs(c->from.sin6_port),
           c->from.sin6_scope_id, to);
  buf_add_str(out, line);
}

bool udp_client_read(const char *line, struct udp_saved *ret) {
  char from[INET6_ADDRSTRLEN], to[INET6_ADDRSTRLEN];
  uint16_t from_port;
  int used = 0;
  *ret = (struct udp_saved){.from.sin6_family = AF_INET6};
  if (sscanf(line, "%5" SCNu16 " %5" SCNu16 " %16" SCNx64 " %45s %5" SCNu16 " %10" SCNu32 " %45s%n", &ret->port, &ret->source, &ret->instance, from,
             &from_port, &ret->from.sin6_scope_id, to, &used) != 7 ||
      line[used] || !ret->source)
    return false;
  ret->from.sin6_port = htons(from_port);
  return inet_pton(AF_INET6, from, &ret->from.sin6_addr) == 1 && inet_pton(AF_INET6, to, &ret->to) == 1;
}
