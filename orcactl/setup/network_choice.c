#include "orcactl/setup/network_choice.h"

#include <stdio.h>
#include <string.h>

#include "common/socket_address.h"

#define SHARED_BITS_MIN 8 /* 10.0.0.0/8 */

static void choose(struct server_network *server, const char *address) {
  snprintf(server->address, sizeof server->address, "%.45s", address);
}

/* The private network of the containers needs IPv4. */
void network_choose_public(struct server_network *const *servers, size_t count) {
  for (size_t i = 0; i < count; i++)
    choose(servers[i], strchr(servers[i]->reached, ':') ? servers[i]->local : servers[i]->reached);
}

bool network_choose_in(struct server_network *server, const struct cidr *range) {
  const char *address = address_is_in(server->local, range) ? server->local : machine_network_address_in(&server->machine, range);
  if (!address && address_is_in(server->reached, range))
    address = server->reached;
  if (address)
    choose(server, address);
  return address != NULL;
}

bool network_choose_obvious(struct server_network *const *servers, size_t count) {
  for (size_t i = 0; i < count && count > 1; i++)
    if (strcmp(servers[i]->reached, servers[i]->local) != 0 || !address_is_private(servers[i]->local))
      return false;
  for (size_t i = 0; i < count; i++)
    choose(servers[i], servers[i]->local);
  return true;
}

static bool is_private_ipv4(const struct machine_entry *entry) {
  return entry->range.prefix && machine_entry_is_usable(entry) && address_is_private(entry->address);
}

/* Masks say little: clouds give /32, or another subnet in each zone. So it takes the address that begins most like the first server's. */
static const struct machine_entry *nearest(const struct machine_network *machine, const struct machine_entry *to) {
  const struct machine_entry *best = NULL;
  int most = SHARED_BITS_MIN - 1;
  for (size_t i = 0; i < machine->count; i++) {
    const struct machine_entry *entry = &machine->list[i];
    if (!is_private_ipv4(entry))
      continue;
    if (entry->range.address == to->range.address) /* two networks with the same numbers */
      return NULL;
    int bits = __builtin_clz(entry->range.address ^ to->range.address);
    if (bits > most) {
      most = bits;
      best = entry;
    }
  }
  return best;
}

static bool propose(struct server_network *const *servers, size_t count, const struct machine_entry *first) {
  choose(servers[0], first->address);
  for (size_t i = 1; i < count; i++) {
    const struct machine_entry *entry = nearest(&servers[i]->machine, first);
    if (!entry)
      return false;
    choose(servers[i], entry->address);
    for (size_t k = 1; k < i; k++)
      if (strcmp(servers[k]->address, entry->address) == 0)
        return false;
  }
  return true;
}

bool network_choose_shared(struct server_network *const *servers, size_t count, size_t *next) {
  const struct machine_network *machine = &servers[0]->machine;
  while (*next < machine->count) {
    const struct machine_entry *first = &machine->list[(*next)++];
    if (is_private_ipv4(first) && propose(servers, count, first))
      return true;
  }
  return false;
}

/* The usable entry with this address, or the first usable IPv4 address if `address` is NULL. */
static const char *find_usable(const struct machine_network *machine, const char *address) {
  for (size_t i = 0; i < machine->count; i++) {
    const struct machine_entry *entry = &machine->list[i];
    bool matches = address ? strcmp(entry->address, address) == 0 : entry->range.prefix > 0;
    if (matches && machine_entry_is_usable(entry))
      return entry->address;
  }
  return NULL;
}

bool network_guess_reached(struct server_network *server, const struct network_hints *hints) {
  const char *ssh = find_usable(&server->machine, hints->ssh_server);
  const char *local = ssh && !strchr(ssh, ':') ? ssh : find_usable(&server->machine, hints->outward);
  if (!local)
    local = find_usable(&server->machine, NULL);
  if (!local)
    local = ssh;
  if (!local)
    return false;

  const char *reached = ssh ? ssh : local;
  bool client_is_inside = ssh && address_is_private(hints->ssh_client);
  if (address_is_private(reached) && !client_is_inside && socket_address_is_for_others(hints->cloud))
    reached = hints->cloud;

  snprintf(server->local, sizeof server->local, "%s", local);
  snprintf(server->reached, sizeof server->reached, "%s", reached);
  return true;
}

bool network_is_behind_nat(const struct server_network *server) {
  return strcmp(server->address, server->local) != 0 && !machine_network_has(&server->machine, server->address);
}

const char *network_public_address(const struct server_network *server) {
  return strcmp(server->reached, server->address) != 0 ? server->reached : NULL;
}

bool network_needs_encryption(struct server_network *const *servers, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (!address_is_private(servers[i]->address) || network_is_behind_nat(servers[i]))
      return true;
  return false;
}
