/* Passes datagrams between the `node_ports` of services and their instances.
 *
 * Each client (address and port) that sends to a port gets a socket of its own to one instance, through which the answers come back; it is closed
 * after two minutes without a datagram. The instance follows from the client's IP address, so that all ports of a client lead to the same one, at
 * every node and after a restart, where conversations go on from the same port as before (udp_clients.h). When it leaves the route table, the
 * client's next datagram goes to another one. Threads: one of its own; the functions are control's. */
#ifndef ORCA_PROXY_UDP_RELAY_H
#define ORCA_PROXY_UDP_RELAY_H

#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "orca-proxy/routing/table.h"

struct udp_relay;

struct udp_endpoint {
  union table_addr addr; /* its port is replaced by that of the udp_port */
  uint64_t instance;     /* hash of its name */
};
struct udp_port {
  uint16_t port, target; /* of the node, of the instances */
  uint32_t service;      /* for the counters */
  uint32_t first, count; /* endpoints */
};
struct udp_routes {
  struct udp_port *ports; /* in the order of their numbers; both lists are owned */
  struct udp_endpoint *endpoints;
  size_t port_count, endpoint_count;
};

/* node_address: as for HTTP, other machines reach the ports unless it is a loopback one. */
/* clients: of the process before, which udp_relay_free() has written; copied. */
struct udp_relay *udp_relay_new(const char *node_address, const struct buf *clients, struct err *err);
/* Ends the thread and closes all sockets; takes NULL. clients: gets them for the next process; NULL: there is none. */
void udp_relay_free(struct udp_relay *relay, struct buf *clients);
/* Takes the lists, and leaves empty ones. Opens and closes ports. -1: err says which port could not be opened first; the others work. */
int udp_relay_set(struct udp_relay *relay, struct udp_routes *routes, struct err *err);
void udp_routes_free(struct udp_routes *routes);

/* Since the start: clients, datagrams' bytes from and to them. */
struct udp_counters {
  uint64_t clients, bytes_in, bytes_out;
};
struct udp_counters udp_relay_counters(const struct udp_relay *relay, uint32_t service);

/* The instance for a client: an index into the list, or -1 when that is empty. ip: 4 or 16 bytes. */
int udp_choose(const struct udp_endpoint *list, size_t count, const uint8_t *ip, size_t len);

#endif
