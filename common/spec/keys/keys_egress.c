/* Keys of [service.egress]. */
#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/cidr.h"
#include "common/spec/spec.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static bool is_name(const char *s) {
  size_t len = strlen(s);
  bool ok = len && len <= 253 && strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-") == len && *s != '.' && *s != '-';
  return ok && strspn(s, "0123456789.") != len;
}

bool spec_egress_parse(const char *text, char host[SPEC_EGRESS_HOST], uint32_t *ret_port, struct cidr *ret_range) {
  const char *colon = strrchr(text, ':');
  char *end;
  size_t len = colon ? (size_t)(colon - text) : strlen(text);
  unsigned long port = colon ? strtoul(colon + 1, &end, 10) : 0;
  if (!len || len >= SPEC_EGRESS_HOST || (colon && (!port || port > UINT16_MAX || *end || colon[1] < '0' || colon[1] > '9')))
    return false;
  memcpy(host, text, len);
  host[len] = 0;
  *ret_port = (uint32_t)port;
  bool is_range = !strchr(host, ':') && cidr_parse(host, ret_range);
  if (is_range)
    return true;
  *ret_range = (struct cidr){0};
  return is_name(host);
}

const char *spec_check_egress_target(const char *text) {
  char host[SPEC_EGRESS_HOST];
  uint32_t port;
  struct cidr range;
  return spec_egress_parse(text, host, &port, &range)
             ? NULL
             : "must be an IP range or a host with an optional port, like \"10.0.0.0/8\", \"192.0.2.7:5432\" or \"api.example.com:443\"";
}

static const struct spec_key egress_keys[] = {
    {KEY("allow", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_egress_target, .otherwise = "[]",
     .help = "Allowed destinations outside the service's network: IPv4 addresses, CIDR ranges or hostnames, with an optional port. Examples: "
             "`10.0.0.0/8`, `api.example.com:443`."},
    {KEY("deny", REACH_NOTHING), .kind = SPEC_STRINGS, .flags = SPEC_NO_REFS, .check = spec_check_egress_target, .level = FEATURE_LEVEL_SAFE_DEPLOYS,
     .help = "Exceptions to `allow`, in the same format."},
};
const struct spec_table spec_egress_table = {
    "[service.egress]",
    "Egress firewall. When this table is present, containers can reach only their own network, DNS and the destinations in `allow`.",
    &model__egress__descriptor, KEYS(egress_keys)};
