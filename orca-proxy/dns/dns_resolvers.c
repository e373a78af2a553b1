#include "orca-proxy/dns/dns_resolvers.h"

#include <arpa/inet.h>
#include <stdbool.h>
#include <string.h>

#define KEYWORD "nameserver"
#define SPACE " \t"

static bool parse_address(const char *text, size_t len, uint16_t port, union table_addr *ret) {
  char address[INET6_ADDRSTRLEN];
  if (len >= sizeof address)
    return false;
  memcpy(address, text, len);
  address[len] = 0;
  *ret = (union table_addr){.in = {.sin_family = AF_INET, .sin_port = htons(port)}};
  if (inet_pton(AF_INET, address, &ret->in.sin_addr) == 1)
    return true;
  *ret = (union table_addr){.in6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)}};
  return inet_pton(AF_INET6, address, &ret->in6.sin6_addr) == 1;
}

unsigned dns_resolvers_parse(const char *text, uint16_t port, uint32_t own, union table_addr ret[DNS_RESOLVERS_MAX]) {
  unsigned count = 0;
  bool any = false;
  for (const char *line = text; *line && count < DNS_RESOLVERS_MAX; line += strcspn(line, "\n"), line += *line == '\n') {
    const char *at = line + strspn(line, SPACE);
    if (strncmp(at, KEYWORD, strlen(KEYWORD)) != 0 || !strchr(SPACE, at[strlen(KEYWORD)]) || !at[strlen(KEYWORD)])
      continue;
    at += strlen(KEYWORD);
    at += strspn(at, SPACE);
    if (!parse_address(at, strcspn(at, SPACE "\r\n#;"), port, &ret[count]))
      continue;
    any = true;
    count += ret[count].sa.sa_family != AF_INET || ntohl(ret[count].in.sin_addr.s_addr) != own;
  }
  if (!any)
    (void)parse_address("127.0.0.1", strlen("127.0.0.1"), port, &ret[count++]);
  return count;
}
