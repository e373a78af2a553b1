#include "orca-agent/containers/own_addresses.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fnmatch.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/overlay/local_network.h"

static bool is_of_containers(const struct agent_core *core, const char *device, uint32_t address) {
  char bridges[LOCAL_BRIDGE_NAME_SIZE];
  local_bridge_pattern(core->cluster_id, bridges);
  return (core->overlay.subnet.prefix && overlay_range_has(core->overlay.subnet, address)) || fnmatch(bridges, device, 0) == 0 ||
         fnmatch("br-????????????", device, 0) == 0;
}

static bool is_taken(const struct agent_core *core, const json_t *list, const char *address) {
  for (size_t n = 0; core->cluster && n < core->cluster->n_addresses; n++)
    if (strcmp(PB_STR(core->cluster->addresses[n]->ip), address) == 0)
      return true;
  json_each(listed, list) {
    if (strcmp(json_string_value(listed), address) == 0)
      return true;
  }
  return false;
}

json_t *own_addresses_read(const struct agent_core *core, struct err *err) {
  struct ifaddrs *all;
  if (getifaddrs(&all) < 0) {
    err_errno(err, errno, "listing the server's IP addresses");
    return NULL;
  }
  json_t *list = allocated(json_array());
  for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
    struct sockaddr_in in;
    char text[16];
    if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || !(i->ifa_flags & IFF_UP))
      continue;
    memcpy(&in, i->ifa_addr, sizeof in);
    overlay_print_address(ntohl(in.sin_addr.s_addr), text);
    if (!is_of_containers(core, i->ifa_name, ntohl(in.sin_addr.s_addr)) && !is_taken(core, list, text))
      json_array_append_new(list, allocated(json_string(text)));
  }
  freeifaddrs(all);
  return list;
}
