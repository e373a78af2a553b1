/* Keys of cluster.toml: [[address]]. */
#include <arpa/inet.h>
#include <string.h>

#include "common/spec/keys/spec_keys.h"

static const struct spec_choice methods[] = {{"arp", 0, false, false}, {"hook", 0, false, false}, END};

static const char *check_ip(const char *text) {
  struct in_addr in;
  return inet_pton(AF_INET, text, &in) == 1 && in.s_addr && in.s_addr != INADDR_NONE && ntohl(in.s_addr) >> 24 != 127
             ? NULL
             : "must be an IPv4 address like \"192.0.2.50\"";
}

static const char *check_device(const char *text) {
  size_t len = strlen(text);
  return len && len < 16 && strcspn(text, "/ \t\n") == len ? NULL : "must be a network interface name, like \"eth0\"";
}

static const struct spec_key address_keys[] = {
    {.name = "ip",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = check_ip,
     .help = "The floating IP. It must not be statically assigned to any server."},
    {.name = "nodes",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_name,
     .otherwise = "(all nodes, in join order)",
     .help = "Candidate nodes in order of preference. The first available node holds the IP."},
    {.name = "method",
     .kind = SPEC_CHOICE,
     .choices = methods,
     .otherwise = "\"arp\"",
     .help = "Failover method. `arp` adds the IP to the node's interface and announces it on the local network. `hook` leaves the move entirely to "
             "`/etc/orca/address-hook`."},
    {.name = "device",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_device,
     .otherwise = "(the interface whose subnet contains the IP)",
     .help = "Network interface for the `arp` method."},
};
const struct spec_table spec_address_table = {"[[address]]", "A floating IP (virtual IP). When its node fails, the next candidate takes over.",
                                              &model__shared_address__descriptor, KEYS(address_keys)};
