#include "orca-proxy/dns/dns_names.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/overlay/local_network.h"
#include "common/spec/spec_networks.h"
#include "orca-proxy/dns/dns_compose.h"

#define TASKS "tasks."

struct name {
  const char *text;
  const Node__Route *route;
  bool numbered; /* only TEXT-1, TEXT-2 and so on exist */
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
    size += PB_GET(routes[i], network, 0) ? 2 + routes[i]->n_aliases + routes[i]->n_further_names : 0;
  struct dns_names *n = calloc(1, sizeof *n + size * sizeof n->list[0]);
  if (!n)
    return NULL;
  n->overlay = overlay;
  add_networks(n);
  for (size_t i = 0; i < count; i++) {
    if (!PB_GET(routes[i], network, 0))
      continue;
    n->list[n->count++] = (struct name){PB_STR(routes[i]->service), routes[i], false};
    if (routes[i]->compose && routes[i]->compose->name && !routes[i]->compose->container_name)
      n->list[n->count++] = (struct name){routes[i]->compose->name, routes[i], true};
    for (size_t a = 0; a < routes[i]->n_aliases; a++)
      n->list[n->count++] = (struct name){routes[i]->aliases[a], routes[i], false};
    for (size_t f = 0; f < routes[i]->n_further_names; f++)
      n->list[n->count++] = (struct name){PB_STR(routes[i]->further_names[f]->name), routes[i], false};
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
  enum network_bond bond;   /* of the closest match */
  const Node__Route *found; /* the last match of a Compose name */
  bool ambiguous;           /* Compose names of several projects match */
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

/* Returns the asking container if it is in the list, and else NULL. */
static Model__Endpoint *const *find_asker(const struct search *s, Model__Endpoint *const *list, size_t count) {
  struct in_addr in;
  for (size_t n = 0; n < count; n++)
    if (inet_pton(AF_INET, PB_STR(list[n]->address), &in) == 1 && ntohl(in.s_addr) == s->wanted->source)
      return &list[n];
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
  Model__Endpoint *const *asker = find_asker(s, route->starting, route->n_starting);
  struct in_addr in;
  if (!gets_address(s, route, route->address, &in)) {
    add_instances(s, route, asker);
    return;
  }

  /* Under Compose, a container can listen on its own names. */
  if (!asker && route->compose && route->replicas <= 1)
    asker = find_asker(s, route->endpoints, route->n_endpoints);

  if (asker)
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
    if (n->list[at].numbered)
      continue;
    if (route == last || (project && strcasecmp(PB_STR(route->project), project) != 0)) /* an alias may repeat the service's name */
      continue;
    enum network_bond found = bond(n, s->wanted->network, route->network);
    if (found < closest)
      continue;
    if (found > closest)
      s->count = 0;
    s->bond = closest = found;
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

/* ---- Compose's names ---- */

static void add_container(struct search *s, const Node__Route *route, size_t number, bool qualified) {
  /* Clients cache a name across deploys, so it gets the stable address. A qualified name must match its PTR record instead. */
  if (number == 1 && route->replicas <= 1 && !qualified) {
    add_service(s, route);
    return;
  }

  Model__Endpoint *instance = PB_BORROW(dns_compose_instance(route, number));
  add_endpoints(s, route, &instance, instance != NULL);
}

/* Returns whether the route's addresses belong in the answer. A Compose name hides another name only if it is on a closer network. */
static bool accept_match(struct search *s, const Node__Route *route, enum network_bond found) {
  if (found < NETWORKS_SHARED || found < s->bond || route == s->found || (found == s->bond && !s->found))
    return false;

  if (found > s->bond) {
    s->count = 0;
    s->ambiguous = false;
  } else if (strcmp(PB_STR(route->project), PB_STR(s->found->project)) != 0) {
    s->ambiguous = true;
  }

  s->bond = found;
  s->found = route;
  return true;
}

/* number: 0 for a name without one. network: Compose's name, or NULL. */
static void match_compose(struct search *s, const char *text, size_t number, const char *network) {
  const struct dns_names *n = s->names;

  for (size_t at = first_named(n, text); at < n->count && strcasecmp(n->list[at].text, text) == 0; at++) {
    const Node__Route *route = n->list[at].route;
    if (!route->compose || n->list[at].numbered != (number != 0))
      continue;
    if (number > route->replicas && !dns_compose_instance(route, number))
      continue;
    if (network && !dns_compose_network(route, network_of(n, s->wanted->network), network))
      continue;

    enum network_bond found = bond(n, s->wanted->network, route->network);
    if (number && found != NETWORKS_OF_PROJECT && !dns_compose_names_own_project(route))
      continue;
    if (!accept_match(s, route, found))
      continue;

    if (number)
      add_container(s, route, number, network != NULL);
    else if (strcasecmp(text, PB_STR(route->compose->container_name)) == 0)
      add_instances(s, route, NULL);
    else
      add_named(s, route, text);
  }
}

/* Names and networks may contain dots, so each dot is tried as the separator. */
static void find_compose(struct search *s, const char *name) {
  char text[DNS_NAME_MAX];

  for (size_t len = strlen(name); len; len--) {
    if (name[len] && name[len] != '.')
      continue;

    const char *network = name[len] ? name + len + 1 : NULL;
    snprintf(text, sizeof text, "%.*s", (int)len, name);
    if (network)
      match_compose(s, text, 0, network);

    size_t number = dns_compose_cut_number(text);
    if (number)
      match_compose(s, text, number, network);
  }

  if (s->ambiguous)
    s->count = 0;
}

int dns_names_find(const struct dns_names *n, const struct dns_wanted *wanted, struct dns_instance *list, size_t size) {
  struct search s = {.names = n, .wanted = wanted, .instances = wanted->has_port, .list = list, .size = size};
  if (!*wanted->name || !wanted->network)
    return -1;
  if (!find_service(&s, wanted->name) || s.bond != NETWORKS_OF_PROJECT)
    find_compose(&s, wanted->name);
  if (s.bond != NETWORKS_APART)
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

/* ---- reverse lookups ---- */

/* network: Compose's name, or NULL for a name with the project. These functions return the name's length, or 0 if the address is not the route's. */
static int name_instance(const Node__Route *route, const char *network, const char *address, char ret[DNS_NAME_MAX]) {
  const Model__Endpoint *instance;

  for (size_t i = 0; (instance = dns_compose_instance_at(route, i)); i++) {
    const char *dot = strrchr(PB_STR(instance->instance), '.');
    if (!dot || strcmp(PB_STR(instance->address), address) != 0)
      continue;

    if (network && route->compose->container_name)
      return snprintf(ret, DNS_NAME_MAX, "%s.%s", route->compose->container_name, network);
    if (network && route->compose->name && instance->replica)
      return snprintf(ret, DNS_NAME_MAX, "%s-%u.%s", route->compose->name, instance->replica, network);
    return snprintf(ret, DNS_NAME_MAX, "%s.%s.%s", dot + 1, PB_STR(route->service), PB_STR(route->project));
  }
  return 0;
}

static int name_address(const Node__Route *route, const char *network, const char *address, char ret[DNS_NAME_MAX]) {
  if (strcmp(PB_STR(route->address), address) == 0)
    return snprintf(ret, DNS_NAME_MAX, "%s.%s", PB_STR(route->service), PB_STR(route->project));

  for (size_t i = 0; i < route->n_further_names; i++)
    if (strcmp(PB_STR(route->further_names[i]->address), address) == 0)
      return snprintf(ret, DNS_NAME_MAX, "%s.%s", PB_STR(route->further_names[i]->name), PB_STR(route->project));

  return name_instance(route, network, address, ret);
}

bool dns_names_reverse(const struct dns_names *n, uint32_t network, uint32_t address, char ret[DNS_NAME_MAX]) {
  char text[16];
  overlay_print_address(address, text);

  for (size_t i = 0; i < n->count; i++) {
    const Node__Route *route = n->list[i].route;
    enum network_bond found = n->list[i].text == route->service ? bond(n, network, route->network) : NETWORKS_APART;
    if (found == NETWORKS_APART)
      continue;

    /* A project chooses its Compose names freely, so other projects get the name that identifies it. */
    bool by_compose = route->compose && found == NETWORKS_OF_PROJECT;
    int len = name_address(route, by_compose ? dns_compose_network(route, network_of(n, network), NULL) : NULL, text, ret);
    if (len > 0)
      return len < (int)DNS_NAME_MAX;
  }
  return false;
}
