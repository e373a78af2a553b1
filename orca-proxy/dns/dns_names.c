#include "orca-proxy/dns/dns_names.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/overlay/local_network.h"
#include "common/spec/spec_networks.h"

#define TASKS "tasks."

struct name {
  const char *text;
  const Node__Route *route;
};

struct dns_names {
  const Node__Overlay *overlay;
  const Model__Network *networks[OVERLAY_NETWORKS]; /* by index */
  uint32_t local_numbers[OVERLAY_NETWORKS];         /* of the same, where there is no private network */
  size_t count;
  struct name list[]; /* sorted by text */
};

static int by_name_and_route(const void *a, const void *b) {
  const struct name *x = a, *y = b;
  int c = strcasecmp(x->text, y->text);
  return c ? c : (x->route > y->route) - (x->route < y->route);
}

static void add_networks(struct dns_names *n) {
  for (size_t i = 0; n->overlay && i < n->overlay->n_networks; i++) {
    const Model__Network *network = n->overlay->networks[i];
    if (network->index >= OVERLAY_NETWORKS)
      continue;
    n->networks[network->index] = network;
    if (!n->overlay->n_nodes)
      n->local_numbers[network->index] = local_network_number(PB_STR(network->name));
  }
}

struct dns_names *dns_names_new(const Node__Route *const *routes, size_t count, const Node__Overlay *overlay) {
  size_t size = 0;
  for (size_t i = 0; i < count; i++)
    size += PB_GET(routes[i], network, 0) ? 1 + routes[i]->n_aliases + routes[i]->n_further_names : 0;
  struct dns_names *n = calloc(1, sizeof *n + size * sizeof n->list[0]);
  if (!n)
    return NULL;
  n->overlay = overlay;
  add_networks(n);
  for (size_t i = 0; i < count; i++) {
    if (!PB_GET(routes[i], network, 0))
      continue;
    n->list[n->count++] = (struct name){PB_STR(routes[i]->service), routes[i]};
    for (size_t a = 0; a < routes[i]->n_aliases; a++)
      n->list[n->count++] = (struct name){routes[i]->aliases[a], routes[i]};
    for (size_t f = 0; f < routes[i]->n_further_names; f++)
      n->list[n->count++] = (struct name){PB_STR(routes[i]->further_names[f]->name), routes[i]};
  }
  qsort(n->list, n->count, sizeof n->list[0], by_name_and_route);
  return n;
}

void dns_names_free(struct dns_names *n) {
  free(n);
}

/* ---- networks ---- */

/* NULL: it has no record (yet). */
static const Model__Network *network_of(const struct dns_names *n, uint32_t number) {
  if (number < OVERLAY_NETWORKS)
    return n->networks[number];
  for (size_t i = 0; i < OVERLAY_NETWORKS; i++)
    if (n->local_numbers[i] == number)
      return n->networks[i];
  return NULL;
}

static enum network_bond bond(const struct dns_names *n, uint32_t asking, uint32_t other) {
  const Model__Network *a = network_of(n, asking), *b = asking == other ? a : network_of(n, other);
  if (a && b)
    return network_bond(a, b);
  return asking == other ? NETWORKS_OF_PROJECT : NETWORKS_APART;
}

static bool has_no_way_out(const struct dns_names *n, const char *network) {
  for (size_t i = 0; i < n->overlay->n_internal_networks; i++)
    if (strcmp(n->overlay->internal_networks[i], network) == 0)
      return true;
  return network_bond_of(network) == NETWORKS_INTERNAL;
}

bool dns_names_are_all(const struct dns_names *n, uint32_t network) {
  const Model__Network *record = network_of(n, network);
  const char *member;
  for (size_t i = 0; record && (member = network_member(record, i)); i++)
    if (!has_no_way_out(n, member))
      return false;
  return record != NULL;
}

/* ---- finding ---- */

struct search {
  const struct dns_names *names;
  const struct dns_wanted *wanted;
  bool instances;     /* theirs, not the address of their service */
  const char *number; /* of the only instance to find; NULL: all */
  size_t number_len;
  struct dns_instance *list;
  size_t count, size;
};

static bool is_wanted(const struct search *s, const struct dns_instance *i) {
  if (s->number && (strlen(i->name[0]) != s->number_len || memcmp(i->name[0], s->number, s->number_len) != 0))
    return false;
  struct in6_addr v6;
  if (s->wanted->v6 && inet_pton(AF_INET6, i->address6, &v6) != 1)
    return false;
  for (size_t n = 0; n < 3 && s->wanted->has_port; n++)
    if (!*i->name[n] || strlen(i->name[n]) > DNS_LABEL_MAX)
      return false;
  return !s->wanted->has_port || i->port == s->wanted->port;
}

/* Without a private network, a container on several networks has an interface on each, and Docker answers for its names there. */
static bool is_reached(const struct search *s, const Node__Route *route, uint32_t address) {
  const struct dns_wanted *wanted = s->wanted;
  uint32_t node, network;
  if (!wanted->is_local)
    return overlay_find(wanted->subnet, address, &node, &network) && bond(s->names, wanted->network, network) != NETWORKS_APART;
  if (route->network == wanted->network)
    return overlay_range_has(wanted->subnet, address);
  return !network_of(s->names, route->network)->n_members;
}

/* Leaves out instances that are not on the network (yet): containers of it don't reach them. */
static void add_endpoints(struct search *s, const Node__Route *route, Model__Endpoint *const *list, size_t count) {
  for (size_t n = 0; n < count && s->count < s->size; n++) {
    const Model__Endpoint *e = list[n];
    const char *dot = strrchr(PB_STR(e->instance), '.');
    struct in_addr in;
    if (inet_pton(AF_INET, PB_STR(e->address), &in) != 1 || !is_reached(s, route, ntohl(in.s_addr)))
      continue;
    struct dns_instance *i = &s->list[s->count];
    *i = (struct dns_instance){
        ntohl(in.s_addr), PB_GET(e, port, 0), PB_STR(e->address6), {dot ? dot + 1 : "", PB_STR(route->service), PB_STR(route->project)}};
    s->count += is_wanted(s, i);
  }
}

/* The asking container, where it is an instance of the service that is not ready; else NULL. */
static Model__Endpoint *const *find_asker(const struct search *s, const Node__Route *route) {
  struct in_addr in;
  for (size_t n = 0; n < route->n_starting; n++)
    if (inet_pton(AF_INET, PB_STR(route->starting[n]->address), &in) == 1 && ntohl(in.s_addr) == s->wanted->source)
      return &route->starting[n];
  return NULL;
}

static void add_instances(struct search *s, const Node__Route *route, Model__Endpoint *const *asker) {
  bool early = route->names_before_ready && !route->n_endpoints;
  if (asker && !early && !s->instances)
    add_endpoints(s, route, asker, 1);
  add_endpoints(s, route, early ? route->starting : route->endpoints, early ? route->n_starting : route->n_endpoints);
}

/* Whether the answer is the address of a service or further name, which `ret` gets, and not those of instances. */
static bool gets_address(const struct search *s, const Node__Route *route, const char *address, struct in_addr *ret) {
  return !s->instances && inet_pton(AF_INET, PB_STR(address), ret) == 1 && !(s->wanted->is_local && route->network != s->wanted->network);
}

/* Such an address is of IPv4 only. With those of the instances for IPv6, clients would keep these. */
static void add_address(struct search *s, struct in_addr in) {
  if (!s->wanted->v6 && s->count < s->size)
    s->list[s->count++] = (struct dns_instance){.address = ntohl(in.s_addr), .address6 = "", .name = {"", "", ""}};
}

static void add_service(struct search *s, const Node__Route *route) {
  Model__Endpoint *const *asker = find_asker(s, route);
  struct in_addr in;
  if (!gets_address(s, route, route->address, &in))
    add_instances(s, route, asker);
  else if (asker)
    add_endpoints(s, route, asker, 1);
  else
    add_address(s, in);
}

/* A further name goes before the service's own and its aliases. */
static void add_named(struct search *s, const Node__Route *route, const char *text) {
  struct in_addr in;
  for (size_t n = 0; n < route->n_further_names; n++) {
    const Node__FurtherName *further = route->further_names[n];
    if (strcasecmp(PB_STR(further->name), text) != 0)
      continue;
    if (gets_address(s, route, further->address, &in))
      add_address(s, in);
    else
      add_endpoints(s, route, further->endpoints, further->n_endpoints);
    return;
  }
  add_service(s, route);
}

static size_t first_named(const struct dns_names *n, const char *text) {
  size_t low = 0, high = n->count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (strcasecmp(n->list[middle].text, text) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

/* project: NULL for services of any. Those on a network of the asking project hide those on shared ones. Returns whether there is one. */
static bool find(struct search *s, const char *text, const char *project) {
  const struct dns_names *n = s->names;
  enum network_bond closest = project ? NETWORKS_INTERNAL : NETWORKS_SHARED;
  const Node__Route *last = NULL;
  for (size_t at = first_named(n, text); at < n->count && strcasecmp(n->list[at].text, text) == 0; at++) {
    const Node__Route *route = n->list[at].route;
    if (route == last || (project && strcasecmp(PB_STR(route->project), project) != 0)) /* an alias may repeat the service's name */
      continue;
    enum network_bond found = bond(n, s->wanted->network, route->network);
    if (found < closest)
      continue;
    if (found > closest)
      s->count = 0;
    closest = found;
    add_named(s, route, text);
    last = route;
  }
  return last != NULL;
}

/* NAME, or NAME.PROJECT. An alias may contain dots. */
static bool find_service(struct search *s, const char *name) {
  char service[256];
  const char *dot = strrchr(name, '.');
  if (find(s, name, NULL))
    return true;
  if (!dot || (size_t)(dot - name) >= sizeof service)
    return false;
  memcpy(service, name, (size_t)(dot - name));
  service[dot - name] = 0;
  return find(s, service, dot + 1);
}

int dns_names_find(const struct dns_names *n, const struct dns_wanted *wanted, struct dns_instance *list, size_t size) {
  struct search s = {.names = n, .wanted = wanted, .instances = wanted->has_port, .list = list, .size = size};
  if (!*wanted->name || !wanted->network)
    return -1;
  if (find_service(&s, wanted->name))
    return (int)s.count;
  s.instances = true;
  if (strncmp(wanted->name, TASKS, strlen(TASKS)) == 0)
    return find_service(&s, wanted->name + strlen(TASKS)) ? (int)s.count : -1;
  size_t digits = strspn(wanted->name, "0123456789");
  if (!digits || wanted->name[digits] != '.')
    return -1;
  s.number = wanted->name;
  s.number_len = digits;
  return find_service(&s, wanted->name + digits + 1) ? (int)s.count : -1;
}
