/* The listening sockets: HTTP on every address of the node (only loopback when the node's address is one), the API on the addresses of [api] listen
 * that this machine has. Control owns the sockets; workers get duplicates. They outlive the process: systemd keeps them (common/daemon/fdstore.h), or
 * the previous process hands them over (handover.h). Inherited sockets are adopted first and used for matching addresses; listen_close_others()
 * closes the rest.
 *
 * An address has several sockets (SO_REUSEPORT), but is never shared with another process: a port in use is ERR_CONFLICT. No sockets are added to an
 * address that already has some: connections could wait in a socket that no worker accepts from. Threads: one. */
#ifndef ORCA_PROXY_LISTEN_H
#define ORCA_PROXY_LISTEN_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/spec/spec.h"
#include "orca-proxy/routing/table.h"
#include "orca-proxy/worker.h"

#define LISTEN_API_MAX 16 /* addresses of the API */
#define LISTEN_MAX (WORKER_MAX * 4 + LISTEN_API_MAX + 2 * SPEC_NODE_PORTS_MAX)
#define LISTEN_NAME_MAX 64

struct listen_address {
  union table_addr addr;
  bool optional; /* where the machine has no IPv6 */
  bool dual;     /* [::] that takes IPv4 too; 0.0.0.0 where there is no IPv6 */
};
struct listen_socket {
  int fd;
  bool claimed; /* used for an address of `front`; else only adopted */
  enum front front;
  uint32_t service; /* of FRONT_PORT */
  uint16_t target;  /* likewise: the instances' port */
  union table_addr addr;
};
struct listen_sockets {
  unsigned count;
  struct listen_socket list[LISTEN_MAX];
};

/* The addresses of HTTP: one or two. */
unsigned listen_http(const char *node_address, uint16_t port, struct listen_address ret[2]);
/* Parses "ADDRESS:PORT". Returns false when it is invalid, or not an address of this machine. */
bool listen_api(const char *text, struct listen_address *ret);
/* For "ADDRESS:PORT" with a public IPv4 address that a router translates: that port of the address from which this machine reaches the router.
 * Returns false when it is invalid, or there is no route. */
bool listen_api_behind_nat(const char *text, struct listen_address *ret);

/* Takes ownership of fd: keeps a listening TCP socket, closes anything else. */
void listen_adopt(struct listen_sockets *s, int fd);
/* Ensures that the address has sockets of that front: existing ones, else `count` new ones. wait_if_taken: waits up to a second for an address in
 * use, because the previous proxy may be ending. */
int listen_ensure(struct listen_sockets *s, enum front front, const struct listen_address *a, unsigned count, bool wait_if_taken, struct err *err);
bool listen_has(const struct listen_sockets *s, enum front front, const struct listen_address *a);
/* Of FRONT_PORT: which service gets the connections to the address, at which port (0: that of the route). Returns whether that has changed. */
bool listen_lead_to(struct listen_sockets *s, const struct listen_address *a, uint32_t service, uint16_t target);
/* Closes the sockets of that front on all other addresses; calls `told` once per address before. Returns whether there were any. */
bool listen_close_others(struct listen_sockets *s, enum front front, const struct listen_address *keep, unsigned count,
                         void (*told)(const char *name));
/* Closes adopted sockets that are in the way of the address: of its port, on other addresses, where one of both is a wildcard. They are of a node
 * whose address has changed. */
void listen_close_conflicts(struct listen_sockets *s, const struct listen_address *a, void (*told)(const char *name));
/* Closes adopted sockets that are not used. */
void listen_close_unclaimed(struct listen_sockets *s, void (*told)(const char *name));
void listen_close_all(struct listen_sockets *s);

/* Duplicates the sockets for one worker: every socket belongs to a worker, and every worker has one per address. ret has room for LISTEN_MAX. Returns
 * -1 on failure, without any descriptor. */
int listen_share(const struct listen_sockets *s, unsigned worker, unsigned workers, struct worker_listener *ret, struct err *err);

/* Writes a name for the address that consists of letters, digits and "-". */
void listen_name(const union table_addr *a, char out[LISTEN_NAME_MAX]);

#endif
