/* Keys of [service.compose]. */
#include "common/spec/spec.h"

#include "common/spec/keys/service_key.h" /* last: it forbids the identifier `name` */

static const struct spec_key compose_keys[] = {
    {KEY("name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_alias,
     .help = "With `shop-web`, the instances have the DNS names `shop-web-1`, `shop-web-2` and so on."},
    {KEY("container_name", REACH_PROJECT), .kind = SPEC_STRING, .flags = SPEC_NO_REFS, .check = spec_check_alias,
     .help = "The name in reverse DNS, instead of the numbered names. It must also be the service's name or an alias."},
    {KEY("networks", REACH_PROJECT), .kind = SPEC_MAP, .flags = SPEC_NO_REFS, .check = spec_check_alias, .check_name = spec_check_name,
     .help = "A DNS suffix for each of the service's networks: with `{ default = \"shop_default\" }`, `web.shop_default` resolves."},
    {KEY("run_once", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(`false`)",
     .help = "With `restart = \"on-failure\"`: a container is restarted only if it was stopped, as by a reboot, and not if its program fails."},
    {KEY("exclusive", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(`false`)", .help = "Stop each instance before starting its replacement."},
    {KEY("preserve_client_ip", REACH_NOTHING), .kind = SPEC_BOOL, .otherwise = "(`true`)",
     .help = "Preserve the client's IPv4 address on TCP connections through node ports. Ignored with `proxy_protocol` or `oci_runtime`."},
};
const struct spec_table spec_compose_table = {
    "[service.compose]", "Docker Compose's run-time behavior. A Compose deploy fills in this table. Changing it restarts no container.",
    &model__compose_rules__descriptor, KEYS(compose_keys)};
