#include "orca-proxy/dns/dns_names.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/bus/pb.h"
#include "common/overlay/local_network.h"

struct name {
  const char *text;
  const Node__Route *route;
  uint32_t network;
};

struct dns_names {
  size_t count;
  struct name list[]; /* sorted by network and text */
};

static int compare(const struct name *a, const struct name *b) {
  return a->network != b->network ? (a->network < b->network ? -1 : 1) : strcasecmp(a->text, b->text);
}

static int by_name_and_route(const void *a, const void *b) {
  const struct name *x = a, *y = b;
  int c = compare(x, y);
  return c ? c : (x->route > y->route) - (x->route < y->route);
}

static void add(struct dns_names *n, const Node__Route *route, const char *text) {
  n->list[n->count++] = (struct name){text, route, PB_GET(route, network, 0)};
}

struct dns_names *dns_names_new(const Node__Route *const *routes, size_t count) {
  size_t size = 0;
  for (size_t i = 0; i < count; i++)
    size += PB_GET(routes[i], network, 0) ? 1 + routes[i]->n_aliases : 0;
  struct dns_names *n = malloc(sizeof *n + size * sizeof n->list[0]);
  if (!n)
    return NULL;
  n->count = 0;
  for (size_t i = 0; i < count; i++) {
    if (!PB_GET(routes[i], network, 0))
      continue;
    add(n, routes[i], PB_STR(routes[i]->service));
    for (size_t a = 0; a < routes[i]->n_aliases; a++)
      add(n, routes[i], routes[i]->aliases[a]);
  }
  qsort(n->list, n->count, sizeof n->list[0], by_name_and_route);
  return n;
}

void dns_names_free(struct dns_names *n) {
  free(n);
}

struct search {
  const struct dns_names *names;
  const struct dns_wanted *wanted;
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

static bool is_on_network(const struct dns_wanted *wanted, uint32_t address) {
  uint32_t node, network;
  if (wanted->is_local)
    return local_subnet_has(wanted->subnet, address);
  return overlay_find(wanted->subnet, address, &node, &network) && network == wanted->network;
}

/* Leaves out instances that are not on the network (yet): containers of it don't reach them. */
static void add_endpoints(struct search *s, const Node__Route *route) {
  for (size_t n = 0; n < route->n_endpoints && s->count < s->size; n++) {
    const Model__Endpoint *e = route->endpoints[n];
    const char *dot = strrchr(PB_STR(e->instance), '.');
    struct in_addr in;
    if (inet_pton(AF_INET, PB_STR(e->address), &in) != 1 || !is_on_network(s->wanted, ntohl(in.s_addr)))
      continue;
    struct dns_instance *i = &s->list[s->count];
    *i = (struct dns_instance){
        ntohl(in.s_addr), PB_GET(e, port, 0), PB_STR(e->address6), {dot ? dot + 1 : "", PB_STR(route->service), PB_STR(route->project)}};
    s->count += is_wanted(s, i);
  }
}

/* project: NULL for services of any. Returns whether there is one. */
static bool find(struct search *s, const char *text, const char *project) {
  struct name key = {.text = text, .network = s->wanted->network};
  size_t low = 0, high = s->names->count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (compare(&s->names->list[middle], &key) < 0)
      low = middle + 1;
    else
      high = middle;
  }
  const Node__Route *last = NULL;
  for (; low < s->names->count && compare(&s->names->list[low], &key) == 0; low++) {
    const Node__Route *route = s->names->list[low].route;
    if (route == last || (project && strcasecmp(PB_STR(route->project), project) != 0)) /* an alias may repeat the service's name */
      continue;
    add_endpoints(s, route);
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
  struct search s = {.names = n, .wanted = wanted, .list = list, .size = size};
  if (!*wanted->name || !wanted->network)
    return -1;
  if (find_service(&s, wanted->name))
    return (int)s.count;
  size_t digits = strspn(wanted->name, "0123456789");
  if (!digits || wanted->name[digits] != '.')
    return -1;
  s.number = wanted->name;
  s.number_len = digits;
  return find_service(&s, wanted->name + digits + 1) ? (int)s.count : -1;
}
