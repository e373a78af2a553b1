#include "orcactl/setup/cluster_plan.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/toml/toml.h"
#include "orcactl/setup/machine_checks.h"

#define PORT_API 6880u

bool cluster_plan_is_master(size_t index, size_t count) {
  return index == 0 || (count > 2 && index < 3);
}

static void list_networks(struct server *servers, size_t count, struct server_network *ret[CLUSTER_SERVERS_MAX]) {
  for (size_t i = 0; i < count; i++)
    ret[i] = &servers[i].network;
}

/* ---- addresses ---- */

static int choose_in(struct server *servers, size_t count, const char *network, struct err *err) {
  struct cidr range;
  char has[160];
  if (!cidr_parse(network, &range))
    return err_set(err, ERR_INVALID, "--network %.80s: expected a CIDR range such as 10.0.0.0/16, or `public`", network);
  for (size_t i = 0; i < count; i++) {
    machine_network_print(&servers[i].network.machine, has);
    if (!network_choose_in(&servers[i].network, &range))
      return err_set(err, ERR_CONFLICT, "%.100s has no address in %s; it has %s", servers[i].target, network, has);
  }
  return 0;
}

/* Whether all others reach the first server at the proposed address. If only ssh's port is open there, it is still their network. */
static int is_shared(const struct server *servers, size_t count, struct err *err) {
  char places[128], closed[256];
  snprintf(places, sizeof places, "%s/%u %s/%u", servers[0].network.address, PORT_API, servers[0].network.address, servers[0].ssh_port);
  for (size_t i = 1; i < count; i++) {
    if (server_probe(&servers[i], places, closed, err) < 0)
      return err_context(err, "%s", servers[i].target);
    if (strchr(closed, ' ')) /* both */
      return 0;
  }
  return 1;
}

static int choose_default(struct server *servers, struct server_network *const *networks, size_t count, struct err *err) {
  int shared = network_choose_obvious(networks, count);
  for (size_t next = 0; !shared && network_choose_shared(networks, count, &next);)
    shared = is_shared(servers, count, err);
  if (!shared)
    network_choose_public(networks, count);
  return shared < 0 ? -1 : 0;
}

int cluster_plan_addresses(struct server *servers, size_t count, const char *network, struct err *err) {
  struct server_network *networks[CLUSTER_SERVERS_MAX];
  list_networks(servers, count, networks);
  if (network && strcmp(network, "public") == 0)
    network_choose_public(networks, count);
  else if ((network ? choose_in(servers, count, network, err) : choose_default(servers, networks, count, err)) < 0)
    return -1;
  for (size_t i = 0; i < count; i++)
    for (size_t k = 0; k < i; k++)
      if (strcmp(networks[i]->address, networks[k]->address) == 0)
        return err_set(err, ERR_CONFLICT, "%.100s and %.100s would both have the address %s: choose another network with --network CIDR",
                       servers[k].target, servers[i].target, networks[i]->address);
  return 0;
}

/* ---- ports ---- */

static int check_ports_from(const struct server *servers, size_t count, size_t from, struct err *err) {
  struct buf places = BUF_INIT(1024);
  char closed[256] = "";
  for (size_t i = 0; i < count; i++) {
    const char *address = servers[i].network.address;
    if (i == from || !cluster_plan_is_master(i, count))
      continue;
    buf_printf(&places, "%s/6881 ", address);
    if (i == 0) /* it answers those that join */
      buf_printf(&places, "%s/%u ", address, PORT_API);
    if (cluster_plan_is_master(from, count))
      buf_printf(&places, "%s/6883 ", address);
  }
  int rc = places.len ? server_probe(&servers[from], buf_str(&places), closed, err) : 0;
  buf_free(&places);
  for (char *slash = closed; (slash = strchr(slash, '/'));)
    *slash = ':';
  if (rc == 0 && *closed)
    rc = err_set(err, ERR_CONFLICT,
                 "cannot connect to %s. Open TCP 6880, 6881, 6883 and UDP 6884 to 6886 between the servers, in both the host and provider firewalls",
                 closed);
  return rc < 0 ? err_context(err, "%s", servers[from].target) : 0;
}

int cluster_plan_check_ports(const struct server *servers, size_t count, struct err *err) {
  int why = machine_try_port(servers[0].network.reached, PORT_API);
  if (why && why != ECONNREFUSED)
    return err_set(err, ERR_CONFLICT, "TCP port %u on %.100s is unreachable from this machine: %s. Open it in both the host and provider firewalls",
                   PORT_API, servers[0].host, strerror(why));
  for (size_t i = 0; i < count; i++)
    if (check_ports_from(servers, count, i, err) < 0)
      return -1;
  return 0;
}

/* ---- the containers' network ---- */

/* The file has been checked, if there is one. */
static int read_overlay(const char *dir, struct server_overlay *ret, bool *ret_has_section, struct err *err) {
  char path[PATH_MAX];
  struct buf text = BUF_INIT((size_t)4 << 20);
  struct overlay_range range;
  snprintf(path, sizeof path, "%s/cluster.toml", dir);
  int rc = file_read(path, 0, &text, err) < 0 && err->code != ERR_NOT_FOUND ? -1 : 0;
  struct toml_doc *doc = allocated(toml_parse(buf_str(&text), text.len, NULL, NULL));
  const struct toml_value *overlay = toml_get(toml_root(doc), "overlay");
  bool has = overlay && overlay->type == TOML_TABLE;
  const struct toml_value *subnet = has ? toml_get(overlay, "subnet") : NULL;
  *ret_has_section = has;
  ret->wireguard = has && toml_get(overlay, "encrypt");
  if (rc == 0 && subnet && subnet->type == TOML_STRING) {
    if (overlay_parse(subnet->string.data, &range, err) == 0)
      overlay_print(range, ret->subnet);
    else
      rc = err_context(err, "%s: [overlay] subnet", path);
  }
  toml_free(doc);
  buf_free(&text);
  return rc;
}

int cluster_plan_overlay(struct server *servers, size_t count, const char *dir, struct server_overlay *ret, char ret_overlap[200], struct err *err) {
  struct server_network *networks[CLUSTER_SERVERS_MAX];
  const struct machine_network *machines[CLUSTER_SERVERS_MAX];
  struct overlay_range range;
  char wanted[20], taken[64], other[20] = "";
  bool has_section = false; /* its deploy would undo what is added here */
  *ret = (struct server_overlay){0};
  *ret_overlap = 0;
  if ((dir && read_overlay(dir, ret, &has_section, err) < 0) || overlay_parse(ret->subnet, &range, err) < 0)
    return -1;
  list_networks(servers, count, networks);
  bool encrypts = network_needs_encryption(networks, count);
  if (encrypts && has_section && !ret->wireguard)
    return err_set(err, ERR_CONFLICT,
                   "traffic between nodes would cross a public network: set encrypt = \"wireguard\" under [overlay] in cluster.toml");
  ret->wireguard |= encrypts;
  overlay_print(range, wanted);
  for (size_t i = count; i-- > 0;) {
    machines[i] = &networks[i]->machine;
    const struct machine_entry *entry = machine_network_overlap(machines[i], range, NULL);
    if (!entry)
      continue;
    machine_entry_print(entry, taken);
    snprintf(ret_overlap, 200, "%s overlaps %s of %.80s", wanted, taken, servers[i].target);
  }
  if (!*ret_overlap)
    return 0;
  if (!machine_networks_free_range(machines, count, range.prefix, &range))
    return err_set(err, ERR_CONFLICT, "the container subnet %s, and no other private range is free on all servers: remove a conflicting route",
                   ret_overlap);
  overlay_print(range, other);
  if (has_section)
    return err_set(err, ERR_CONFLICT, "the container subnet %s: set [overlay] subnet = \"%s\" in cluster.toml (this range is free on all servers)",
                   ret_overlap, other);
  memcpy(ret->subnet, other, sizeof other);
  return 0;
}
