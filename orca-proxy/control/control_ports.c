/* Listens on the `node_port` and `node_ports` of services. */
#include <stdio.h>
#include <stdlib.h>

#include "common/bus/pb.h"
#include "common/daemon/fdstore.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/l4/udp_clients.h"

struct wanted_ports {
  struct listen_address list[2 * SPEC_NODE_PORTS_MAX];
  const Node__Route *routes[2 * SPEC_NODE_PORTS_MAX]; /* of each address */
  uint16_t targets[2 * SPEC_NODE_PORTS_MAX];
  unsigned count;
  uint64_t seen[(UINT16_MAX + 1) / 64]; /* a bit for each port */
};

/* Returns whether the sockets have changed. */
static bool open_port(struct control *c, const Node__Route *route, uint16_t target, const struct listen_address *a, bool wait_if_taken,
                      struct err *fault) {
  char name[256];
  struct err err;
  bool had = listen_has(&c->sockets, FRONT_PORT, a);
  if (!had && wait_if_taken)
    listen_close_conflicts(&c->sockets, a, fdstore_remove);
  /* Only one port is waited for: the daemon starts within seconds, however many are taken. */
  if (!had && listen_ensure(&c->sockets, FRONT_PORT, a, 1, wait_if_taken && fault->code == ERR_NONE, &err) < 0) {
    if (fault->code == ERR_NONE) /* the first one is reported */
      *fault = err;
    return false;
  }
  snprintf(name, sizeof name, "%s/%s", route->project, route->service);
  bool changed = listen_lead_to(&c->sockets, a, service_ids_get(c->ids, name), target);
  return changed || (!had && listen_has(&c->sockets, FRONT_PORT, a)); /* an optional address may have none */
}

/* Returns false when there are too many. */
static bool add_port(const struct control *c, struct wanted_ports *wanted, const Node__Route *route, uint32_t port, uint32_t target) {
  if (!port || port > UINT16_MAX || wanted->seen[port / 64] >> port % 64 & 1) /* of two services the first one has it */
    return true;
  if (wanted->count + 2 > 2 * SPEC_NODE_PORTS_MAX)
    return false;
  wanted->seen[port / 64] |= UINT64_C(1) << port % 64;
  unsigned addresses = listen_http(c->daemon->config.address, (uint16_t)port, &wanted->list[wanted->count]);
  while (addresses--) {
    wanted->targets[wanted->count] = (uint16_t)target;
    wanted->routes[wanted->count++] = route;
  }
  return true;
}

static void collect(const struct control *c, struct wanted_ports *wanted, struct err *fault) {
  bool ok = true;
  for (size_t i = 0; ok && i < routes_count(c->routes); i++) {
    const Node__Route *route = routes_list(c->routes)[i];
    ok = add_port(c, wanted, route, PB_GET(route, node_port, 0), 0);
    for (size_t n = 0; n < route->n_node_ports; n++) {
      const Model__PortMap *map = route->node_ports[n];
      if (PB_GET(map, count, 1) == 1 && (map->host_port == control_http_port(c) || map->host_port == control_https_port(c)))
        continue; /* struct table_default */
      for (uint32_t k = 0; ok && map->protocol == MODEL__PROTOCOL__TCP && k < PB_GET(map, count, 1); k++)
        ok = add_port(c, wanted, route, map->host_port + k, map->container_port + k);
    }
  }
  if (!ok)
    err_set(fault, ERR_TOO_LARGE, "listen on more than %d service ports", SPEC_NODE_PORTS_MAX);
}

bool control_ports_follow(struct control *c, bool wait_if_taken, struct err *fault) {
  struct wanted_ports *wanted = calloc(1, sizeof *wanted);
  if (!wanted) {
    err_set(fault, ERR_MEMORY, "listen on each node_port: out of memory");
    return false;
  }
  collect(c, wanted, fault);
  bool changed = listen_close_others(&c->sockets, FRONT_PORT, wanted->list, wanted->count, fdstore_remove);
  for (unsigned i = 0; i < wanted->count; i++)
    changed |= open_port(c, wanted->routes[i], wanted->targets[i], &wanted->list[i], wait_if_taken, fault);
  free(wanted);
  return changed;
}

/* ---- UDP ---- */

#define UDP_FILE "udp"

static uint64_t hash_of(const char *text) {
  uint64_t hash = UINT64_C(0xcbf29ce484222325);
  for (; *text; text++)
    hash = (hash ^ (uint8_t)*text) * UINT64_C(0x100000001b3);
  return hash;
}

static int by_port(const void *a, const void *b) {
  const struct udp_port *x = a, *y = b;
  return (x->port > y->port) - (x->port < y->port);
}

static void count_udp(const struct control *c, size_t *ret_ports, size_t *ret_endpoints) {
  *ret_ports = *ret_endpoints = 0;
  for (size_t i = 0; i < routes_count(c->routes); i++) {
    const Node__Route *route = routes_list(c->routes)[i];
    size_t before = *ret_ports;
    for (size_t n = 0; n < route->n_node_ports; n++)
      if (route->node_ports[n]->protocol == MODEL__PROTOCOL__UDP)
        *ret_ports += PB_GET(route->node_ports[n], count, 1);
    *ret_endpoints += *ret_ports > before ? route->n_endpoints : 0;
  }
}

static void add_udp(struct control *c, const Node__Route *route, struct udp_routes *to) {
  uint32_t first = (uint32_t)to->endpoint_count;
  size_t before = to->port_count;
  char name[256];
  snprintf(name, sizeof name, "%s/%s", route->project, route->service);
  for (size_t n = 0; n < route->n_node_ports; n++) {
    const Model__PortMap *map = route->node_ports[n];
    for (uint32_t k = 0; map->protocol == MODEL__PROTOCOL__UDP && k < PB_GET(map, count, 1); k++)
      to->ports[to->port_count++] = (struct udp_port){.port = (uint16_t)(map->host_port + k),
                                                      .target = (uint16_t)(map->container_port + k),
                                                      .service = service_ids_get(c->ids, name),
                                                      .first = first};
  }
  for (size_t i = 0; to->port_count > before && i < route->n_endpoints; i++) {
    struct udp_endpoint e = {.instance = hash_of(PB_STR(route->endpoints[i]->instance))};
    if (table_parse_addr(PB_STR(route->endpoints[i]->address), 1, &e.addr))
      to->endpoints[to->endpoint_count++] = e;
  }
  for (; before < to->port_count; before++)
    to->ports[before].count = (uint32_t)to->endpoint_count - first;
}

static int start_udp(struct control *c, struct err *err) {
  struct buf before = BUF_INIT(UDP_CLIENTS_MAX);
  if (state_read(c->state, UDP_FILE, &before, err) < 0 && err->code != ERR_NOT_FOUND)
    log_warn("failed to restore UDP sessions", "error", err->msg);
  c->udp = udp_relay_new(c->daemon->config.address, &before, err);
  buf_free(&before);
  return c->udp ? 0 : -1;
}

void control_udp_hand_over(struct control *c) {
  struct buf clients = BUF_INIT(UDP_CLIENTS_MAX);
  struct err err;
  if (!c->udp)
    return;
  udp_relay_free(c->udp, &clients);
  c->udp = NULL;
  if (state_write(c->state, UDP_FILE, &clients, 0600, &err) < 0)
    log_warn("failed to hand over UDP sessions", "error", err.msg);
  buf_free(&clients);
}

void control_udp_follow(struct control *c, struct err *fault) {
  struct udp_routes routes = {0};
  size_t ports, endpoints;
  struct err err;
  count_udp(c, &ports, &endpoints);
  if (!ports && !c->udp)
    return;
  routes.ports = calloc(ports + 1, sizeof *routes.ports);
  routes.endpoints = calloc(endpoints + 1, sizeof *routes.endpoints);
  int rc = routes.ports && routes.endpoints ? 0 : err_set(&err, ERR_MEMORY, "UDP ports: out of memory");
  for (size_t i = 0; rc == 0 && i < routes_count(c->routes); i++)
    add_udp(c, routes_list(c->routes)[i], &routes);
  if (rc == 0 && !c->udp)
    rc = start_udp(c, &err);
  if (rc == 0) {
    qsort(routes.ports, routes.port_count, sizeof *routes.ports, by_port);
    rc = udp_relay_set(c->udp, &routes, &err);
  }
  udp_routes_free(&routes);
  if (rc < 0 && fault && fault->code == ERR_NONE)
    *fault = err;
}
