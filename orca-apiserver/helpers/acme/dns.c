#include "orca-apiserver/helpers/acme/dns.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"

#define ANSWER_MAX 65535
#define TRY_SECONDS 3
#define TRIES 2
#define PORT 53

struct dns {
  struct __res_state state;
  uint8_t answer[ANSWER_MAX];
};

static int use_server(struct __res_state *state, const char *server, struct err *err) {
  char host[INET_ADDRSTRLEN];
  size_t len = strcspn(server, ":");
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
  if (server[len])
    address.sin_port = htons((uint16_t)strtoul(server + len + 1, NULL, 10));
  if (len >= sizeof host)
    return err_set(err, ERR_INVALID, "[acme] resolver: not an IPv4 address");
  memcpy(host, server, len);
  host[len] = 0;
  if (inet_pton(AF_INET, host, &address.sin_addr) != 1)
    return err_set(err, ERR_INVALID, "[acme] resolver: not an IPv4 address");
  state->nsaddr_list[0] = address;
  state->nscount = 1;
  return 0;
}

struct dns *dns_open(const char *server, struct err *err) {
  struct dns *dns = xcalloc(1, sizeof *dns);
  if (res_ninit(&dns->state) < 0) {
    free(dns);
    err_set(err, ERR_MEMORY, "failed to initialize the DNS resolver on this master");
    return NULL;
  }
  dns->state.retrans = TRY_SECONDS;
  dns->state.retry = TRIES;
  if (!*server || use_server(&dns->state, server, err) == 0)
    return dns;
  dns_free(dns);
  return NULL;
}

void dns_free(struct dns *dns) {
  if (dns)
    res_nclose(&dns->state);
  free(dns);
}

/* Returns the answer's length, 0: there are no records, -1. */
static int ask(struct dns *dns, const char *name, int type, struct err *err) {
  int len = res_nquery(&dns->state, name, ns_c_in, type, dns->answer, sizeof dns->answer);
  if (len >= 0)
    return len < (int)sizeof dns->answer ? len : (int)sizeof dns->answer;
  if (dns->state.res_h_errno == HOST_NOT_FOUND || dns->state.res_h_errno == NO_DATA)
    return 0;
  return err_set(err, ERR_UNAVAILABLE, "%.200s: the DNS server is not responding", name);
}

static int malformed(const char *name, struct err *err) {
  return err_set(err, ERR_UNAVAILABLE, "%.200s: malformed response from the DNS server", name);
}

int dns_addresses(struct dns *dns, const char *name, uint8_t (*list)[16], struct err *err) {
  static const int types[] = {DNS_TYPE_A, DNS_TYPE_AAAA};
  int count = 0;
  for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
    int len = ask(dns, name, types[i], err);
    if (len < 0)
      return -1;
    if (len > 0 && (count = dns_answer_addresses(dns->answer, (size_t)len, list, (size_t)count, DNS_ADDRESSES_MAX)) < 0)
      return malformed(name, err);
  }
  return count;
}

int dns_caa(struct dns *dns, const char *name, struct dns_caa *list, struct err *err) {
  int len = ask(dns, name, DNS_TYPE_CAA, err);
  if (len <= 0)
    return len;
  int count = dns_answer_caa(dns->answer, (size_t)len, list, DNS_CAA_MAX);
  return count < 0 ? malformed(name, err) : count;
}

void dns_address_text(const uint8_t address[16], char text[INET6_ADDRSTRLEN]) {
  bool v4 = memcmp(address, "\0\0\0\0\0\0\0\0\0\0\xff\xff", 12) == 0;
  inet_ntop(v4 ? AF_INET : AF_INET6, address + (v4 ? 12 : 0), text, INET6_ADDRSTRLEN);
}
