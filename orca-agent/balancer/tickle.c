#include "orca-agent/balancer/tickle.h"

#include <arpa/inet.h>

struct tickle tickle_make(struct flow_end from, struct flow_end to, uint8_t flags, uint32_t sequence) {
  struct tickle t = {
      .ip = {.version = IPVERSION,
             .ihl = sizeof t.ip / 4,
             .tot_len = htons(sizeof t),
             .ttl = IPDEFTTL,
             .protocol = IPPROTO_TCP,
             .saddr = htonl(from.address),
             .daddr = htonl(to.address)},
      .tcp = {.th_sport = htons(from.port), .th_dport = htons(to.port), .th_seq = htonl(sequence), .th_off = sizeof t.tcp / 4, .th_flags = flags}};
  /* RFC 1071, over the pseudo-header and the header. */
  uint32_t sum = (from.address >> 16) + (from.address & 0xffff) + (to.address >> 16) + (to.address & 0xffff) + IPPROTO_TCP + sizeof t.tcp;
  const uint8_t *bytes = (const uint8_t *)&t.tcp;
  for (size_t n = 0; n < sizeof t.tcp; n += 2)
    sum += (uint32_t)bytes[n] << 8 | bytes[n + 1];
  while (sum >> 16)
    sum = (sum & 0xffff) + (sum >> 16);
  t.tcp.th_sum = htons((uint16_t)~sum);
  return t;
}
