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
  return len && len < 16 && strcspn(text, "/ \t\n") == len ? NULL : "must be the name of a network device, like \"eth0\"";
}

static const struct spec_key address_keys[] = {
    {.name = "ip",
     .kind = SPEC_STRING,
     .flags = SPEC_REQUIRED | SPEC_NO_REFS,
     .check = check_ip,
     .help = "The address. No machine has it by itself."},
    {.name = "nodes",
     .kind = SPEC_STRINGS,
     .flags = SPEC_NO_REFS,
     .check = spec_check_name,
     .otherwise = "(all, as they joined)",
     .help = "Who may have it: the first of them that lives."},
    {.name = "method",
     .kind = SPEC_CHOICE,
     .choices = methods,
     .otherwise = "\"arp\"",
     .help = "`arp`: the node adds the address to its device and announces it, in one network. `hook`: only the program /etc/orca/address-hook moves "
             "it."},
    {.name = "device",
     .kind = SPEC_STRING,
     .flags = SPEC_NO_REFS,
     .check = check_device,
     .otherwise = "(the one in whose network it is)",
     .help = "The nodes' network device, for `arp`."},
};
const struct spec_table spec_address_table = {"[[address]]", "An address that moves: when its node dies, the next one takes it.",
                                              &model__shared_address__descriptor, KEYS(address_keys)};
