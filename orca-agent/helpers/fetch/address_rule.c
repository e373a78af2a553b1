#include "orca-agent/helpers/fetch/address_rule.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct {
  const char *range, *what;
} closed[] = {
    {"127.0.0.0/8", "a loopback address"},
    {"0.0.0.0/8", "a loopback address"}, /* Linux connects 0.0.0.0 to the machine itself */
    {"::/96", "a loopback address"},     /* with :: and ::1 */
    {"169.254.0.0/16", "a link-local address"},
    {"fe80::/10", "a link-local address"},
    {"224.0.0.0/3", "a multicast or reserved address"},
    {"ff00::/8", "a multicast or reserved address"},
    {"fd00:ec2::/32", "a cloud metadata address"},
    {"fd20:ce::254", "a cloud metadata address"},
    {"100.100.100.200", "a cloud metadata address"},
    {"168.63.129.16", "a cloud metadata address"},
    {"192.0.0.192", "a cloud metadata address"},
};

bool address_rule_parse(const char *words, struct address_rule *ret) {
  char word[64], *end;
  *ret = (struct address_rule){0};
  for (int used; sscanf(words, "%63s%n", word, &used) == 1; words += used) {
    unsigned long port = strtoul(word, &end, 10);
    if (!*end && port <= UINT16_MAX && ret->port_count < ADDRESS_RULE_MAX)
      ret->ports[ret->port_count++] = (uint16_t)port;
    else if (ret->range_count == ADDRESS_RULE_MAX || !cidr_parse(word, &ret->ranges[ret->range_count++]))
      return false;
  }
  return true;
}

const char *address_rule_refuses(const struct address_rule *rule, const struct sockaddr *address) {
  static const uint8_t nat64[12] = {0, 0x64, 0xff, 0x9b}, mapped[12] = {[10] = 0xff, 0xff};
  uint8_t bytes[16];
  struct cidr range;
  if (!cidr_addr(address, bytes))
    return "not an IP address";
  if (memcmp(bytes, nat64, sizeof nat64) == 0) /* a gateway makes the IPv4 address of it */
    memcpy(bytes, mapped, sizeof mapped);
  for (size_t i = 0; i < sizeof closed / sizeof *closed; i++)
    if (!cidr_parse(closed[i].range, &range) || cidr_has(&range, 1, bytes))
      return closed[i].what;
  if (cidr_has(rule->ranges, rule->range_count, bytes))
    return "a container address in the cluster";
  uint16_t port = ntohs(address->sa_family == AF_INET ? ((const struct sockaddr_in *)(const void *)address)->sin_port
                                                      : ((const struct sockaddr_in6 *)(const void *)address)->sin6_port);
  for (unsigned i = 0; i < rule->port_count; i++)
    if (rule->ports[i] == port)
      return "an orca daemon port";
  return NULL;
}
