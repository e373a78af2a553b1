#include "orca-apiserver/handlers/monitoring/doctor_listen.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "orca-apiserver/state/records.h"

static bool same(const struct sockaddr *sa, const char *host) {
  char text[INET6_ADDRSTRLEN] = "";
  if (!sa || (sa->sa_family != AF_INET && sa->sa_family != AF_INET6))
    return false;
  const void *addr = sa->sa_family == AF_INET ? (const void *)&((const struct sockaddr_in *)(const void *)sa)->sin_addr
                                              : (const void *)&((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr;
  struct in6_addr wanted; /* large enough for IPv4 and IPv6 */
  size_t len = sa->sa_family == AF_INET ? sizeof(struct in_addr) : sizeof wanted;
  return inet_ntop(sa->sa_family, addr, text, sizeof text) && inet_pton(sa->sa_family, host, &wanted) == 1 && memcmp(addr, &wanted, len) == 0;
}

bool doctor_listen_is_here(const char *host) {
  struct ifaddrs *all = NULL;
  bool found = false;
  if (getifaddrs(&all) < 0)
    return true; /* unknown: don't report a problem */
  for (const struct ifaddrs *one = all; one && !found; one = one->ifa_next)
    found = same(one->ifa_addr, host);
  freeifaddrs(all);
  return found;
}

static bool is_a_nodes(const struct api_cache *cache, const char *host) {
  struct api_records nodes = api_records(cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));)
    if (strcmp(PB_STR(node->address), host) == 0)
      return true;
  struct api_records masters = api_records(cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));)
    if (strcmp(PB_STR(master->public_address), host) == 0)
      return true;
  return false;
}

void doctor_listen_check(struct doctor_report *r, const struct api_cache *cache, bool (*is_here)(const char *host)) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  for (size_t i = 0; cluster && i < cluster->n_api_listen; i++) {
    const char *listen = PB_STR(cluster->api_listen[i]);
    char host[64];
    if (!spec_listen_host(listen, host, sizeof host) || spec_listen_is_loopback(listen) || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 ||
        is_a_nodes(cache, host) || is_here(host))
      continue;
    doctor_add(r, DOCTOR_WRONG, "ports", "use a node's own address (`orcactl nodes -o wide`), or add this address to the server",
               "[api] listen in cluster.toml contains %.80s, which is not an address of any node: the API is not listening on it", listen);
  }
}
