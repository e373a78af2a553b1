/* Workers: the threads that forward traffic. Each has its own epoll, its own listeners (SO_REUSEPORT), its own connections to instances and its own
 * pools; what they share is read-only or a relaxed atomic.
 *
 * To publish a route table, control replaces the pointer worker_shared.table and calls worker_wake(). Each worker reads the pointer between two
 * rounds of events and never uses an older table again; it reports that by `switched`, called on its own thread. worker_shared.pausing ends a thread
 * between two rounds and keeps its state: the process can fork then, and the child continues with worker_start(). worker_shared.draining: another
 * process accepts new connections, and this one completes the open ones.
 *
 * Threads: only control's thread calls worker_*(). */
#ifndef ORCA_PROXY_WORKER_H
#define ORCA_PROXY_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <sys/un.h>

#include "common/err.h"
#include "orca-proxy/http/accesslog.h"
#include "orca-proxy/routing/table.h"

#define WORKER_MAX 64
#define WORKER_LATENCY_BUCKETS 20
#define WORKER_SERVICES_MAX 65536u /* services with higher ids share the last counter */

/* Written by one worker, read by control: relaxed atomics. Since the process's start. */
struct service_counters {
  _Atomic uint64_t requests, errors_4xx, errors_5xx, bytes_in, bytes_out;
  _Atomic uint64_t failed; /* no instance answered, or not completely */
  _Atomic uint64_t port_connections;
  _Atomic uint64_t open; /* requests and connections to a `node_port` that have not ended */
  _Atomic uint64_t latency[WORKER_LATENCY_BUCKETS];
};

struct passwords;
struct rate_table;
struct request_log;
struct team_request;

/* Called on the worker's thread: post the event to control and return. */
struct worker_events {
  void (*switched)(void *arg, unsigned worker, uint64_t seq, const uint32_t *busy, size_t count); /* busy: copied by the receiver */
  void (*idle)(void *arg, unsigned worker, uint32_t slot);
  void (*waiting)(void *arg); /* the first request of a service waits for an instance */
  /* Takes fd, to which the forward auth response is written, and copies the request. false: out of memory. */
  bool (*check_visitor)(void *arg, const struct team_request *request, int fd);
  void *arg;
};

struct worker_shared {
  const char *node;      /* name, for pages */
  struct accesslog *log; /* NULL: off */
  struct worker_events events;
  const struct table *_Atomic table;
  _Atomic bool stopping, pausing, draining;
  _Atomic uint16_t https_port;  /* for redirects */
  unsigned clients_max;         /* of one worker */
  struct request_log *requests; /* NULL: none */
  struct spans *spans;
  _Atomic bool traces; /* spans are wanted */
  struct rate_table *rates;
  struct passwords *passwords;
  _Atomic uint32_t *waiting; /* by service id, WORKER_SERVICES_MAX of them: requests that wait for an instance */
  struct sockaddr_un api_socket;
  const char *state_dir;
  _Atomic uint64_t buffered; /* bytes of bodies in files */
};

/* What a listener serves, and with which protocol. */
enum front {
  FRONT_HTTP,  /* the routes, over plain HTTP */
  FRONT_API,   /* the apiserver, over TLS */
  FRONT_HTTPS, /* the routes, over TLS with the certificates of `sites` */
  FRONT_PORT,  /* one service's `node_port`: any protocol over TCP */
};
struct worker_listener {
  int fd;
  enum front front;
  uint32_t service; /* its id, of FRONT_PORT */
  uint16_t target;  /* of FRONT_PORT: the instances' port; 0: that of the route */
};

struct sites;
struct tls_server;
struct worker;
/* Takes ownership of listeners, which must not be used by other workers. */
struct worker *worker_new(struct worker_shared *shared, unsigned index, const struct worker_listener *listeners, unsigned listener_count,
                          struct err *err);
int worker_start(struct worker *w, struct err *err);
/* Replaces the listeners soon; takes ownership, also on failure. Open connections stay. */
int worker_listen(struct worker *w, const struct worker_listener *listeners, unsigned listener_count, struct err *err);
/* Sets the certificate for new connections; takes ownership. Open connections keep theirs. */
void worker_tls(struct worker *w, struct tls_server *tls);
/* Sets the certificates of services for new connections; takes ownership. */
void worker_sites(struct worker *w, struct sites *sites);
void worker_wake(struct worker *w);
struct password_check;
void worker_checked(struct password_check *c); /* for passwords_new(); any thread */
/* Waits until the thread has ended; set stopping, pausing or draining first. A pausing thread ends at once, the others after their last request, at
 * most WORKER_STOP_MS or WORKER_DRAIN_MS later. */
void worker_join(struct worker *w);
void worker_free(struct worker *w);

#define WORKER_STOP_MS INT64_C(10000)
#define WORKER_DRAIN_MS INT64_C(32000) /* long enough for downloads of half a minute */

/* NULL when the worker has never had a request for that service. */
const struct service_counters *worker_counters(const struct worker *w, uint32_t service);
uint64_t worker_connections(const struct worker *w);
uint64_t worker_accepted(const struct worker *w);

#endif
