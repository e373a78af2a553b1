/* Shared by control's files; private to them. control.c starts, hands over and stops. Each other file has its own part of struct control, which only
 * that file changes. */
#ifndef ORCA_PROXY_CONTROL_INTERNAL_H
#define ORCA_PROXY_CONTROL_INTERNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/bus/bus.h"
#include "common/daemon/daemon.h"
#include "common/daemon/master_links.h"
#include "common/loop.h"
#include "common/tls/tickets.h"
#include "orca-proxy/control/control.h"
#include "orca-proxy/dns/dns_server.h"
#include "orca-proxy/l4/udp_relay.h"
#include "orca-proxy/listen.h"
#include "orca-proxy/routing/drain.h"
#include "orca-proxy/routing/routes.h"
#include "orca-proxy/routing/service_ids.h"
#include "orca-proxy/state.h"
#include "orca-proxy/tls/certificate.h"
#include "orca-proxy/tls/sites.h"
#include "orca-proxy/worker.h"

#define CONTROL_CALL_TIMEOUT (5 * NS_PER_SEC)

struct control_tables {
  struct table *newest;
  struct old_table *old; /* some worker may still read these */
  uint64_t seq;
  struct loop_timer save;
};

struct control_listen {
  uint16_t port;       /* where it listens for HTTP */
  uint16_t https_port; /* for HTTPS; 0: nowhere, there is no certificate */
  char fault[256];     /* why it does not listen as configured, reported with acknowledgements; "" without an error */
  struct loop_timer again;
};

struct control_dns {
  int adopted;               /* the previous process's UDP socket; -1: none */
  struct dns_server *server; /* NULL: there is no private network, or the port is in use */
  uint32_t address;          /* where it answers; 0: nowhere */
  struct dns_view view;
  struct dns_bridges *bridges; /* NULL without `local_dns` */
  struct dns_names *names;     /* of the current routes; NULL: not sorted yet */
  char fault[256];             /* why it does not answer, reported with acknowledgements; "" without an error */
  struct loop_timer again;
};

struct control_ack { /* an acknowledgement on its way */
  struct control *control;
  struct bus_conn *conn; /* NULL: none is */
  bool due;              /* its contents have changed since */
};

struct control_link {
  struct bus *bus;
  struct master_links *masters; /* NULL: there are none, or the connections are closed */
  struct bus_call *stream;      /* of routes, from the primary master */
  struct control_ack acks[MASTERS_MAX];
  bool ack_failed;
  uint64_t acked;
  struct loop_timer retry;
};

struct control_stats {
  struct bus_call *report;
  bool due;                /* the next report is not to wait for its time */
  uint64_t *last_activity; /* of each service id, when last reported: its counters, added up */
  size_t last_size;
  uint64_t last_connections;
  int64_t watched_every, watched_until; /* a client displays the figures: report them more often, even unchanged ones */
  struct loop_timer next;
};

struct control_predecessor {
  struct buf names; /* of the instances that it may use, each followed by a NUL; empty: it has ended */
  struct loop_timer timer;
};

struct control_requests {
  struct request_reader *readers;
  unsigned reader_count;
  int64_t warns_again; /* loop time */
  struct loop_timer timer;
};

struct control_visitors {
  struct visit *_Atomic incoming; /* from workers */
  struct visitor *list;
  size_t master; /* index of the connected master to ask */
  struct loop_timer tick;
};

struct control {
  struct daemon *daemon;
  struct loop *loop;
  struct state *state;
  struct routes *routes;
  struct drain *drain;
  struct service_ids *ids;
  struct certificate *certificate;
  struct sites *sites; /* NULL: none were received or saved */
  struct tls_tickets *tickets;
  struct loop_timer tickets_timer;
  struct listen_sockets sockets;
  struct worker_shared shared;
  struct worker *workers[WORKER_MAX];
  unsigned worker_count, worker_most;
  bool ending;
  struct control_tables tables;
  struct control_listen listen;
  struct control_dns dns;
  struct control_link link;
  struct control_stats stats;
  struct control_predecessor predecessor;
  struct control_requests requests;
  struct control_visitors visitors;
  struct loop_timer spans_timer;
  struct udp_relay *udp; /* NULL: no service has had a port of UDP */
};

/* control_tables.c: builds the workers' tables from the routes, saves them on disk, and tracks which tables and endpoints the workers still use. */
int control_tables_open(struct control *c, struct err *err); /* publishes the saved routes as the first table */
void control_tables_close(struct control *c);                /* call it when no worker runs any more */
int control_tables_apply(struct control *c, const Node__RouteTable *routes, struct err *err);
void control_tables_save(struct control *c);
void control_tables_save_due(struct control *c); /* saves now what would be saved soon */
/* worker_events: on a worker's thread. */
void control_tables_switched(void *arg, unsigned worker, uint64_t seq, const uint32_t *busy, size_t count);
void control_tables_idle(void *arg, unsigned worker, uint32_t slot);

/* control_predecessor.c: the process before a restart, which still completes requests. */
void control_predecessor_become(struct control *c); /* before the state is released */
void control_predecessor_open(struct control *c);
/* Appends the instances that it may use to `count` others, as drain_list() does. */
size_t control_predecessor_list(const struct control *c, const char **list, size_t count, size_t max);
void control_predecessor_close(struct control *c);

/* control_requests.c: the request log. */
void control_requests_read(struct control *c, struct bus_call *call, const Node__ReadLogs *what); /* answers the call, now or later */
void control_requests_follow(struct control *c);                                                  /* call it after a table was published */
void control_requests_forget_removed(struct control *c); /* likewise, if services or their rules may have changed */
void control_requests_flush(struct control *c);          /* writes the lines that wait for the agent */
void control_requests_close(struct control *c);          /* after the workers have ended, and the link is closed */

/* control_visitors.c: checks the requests to services with auth = "team". */
void control_visitors_init(struct control *c);
bool control_visitors_ask(void *arg, const struct team_request *request, int fd); /* worker_events: on a worker's thread */
void control_visitors_release(struct control *c);                                 /* answers the waiting requests; call it after `ending` is set */
void control_visitors_close(struct control *c);                                   /* after the workers have ended */

/* control_spans.c */
void control_spans_follow(struct control *c); /* call it when the settings may have changed */

/* control_sites.c: certificates of services, and the keys of session tickets. */
int control_tickets_open(struct control *c, struct err *err); /* before there are certificates */
void control_tickets_close(struct control *c);                /* after the workers have ended */
void control_sites_open(struct control *c);                   /* loads the saved certificates */
void control_sites_publish(struct control *c);                /* passes the certificates and the HTTPS port to the workers */
int control_sites_apply(struct control *c, const Node__Sites *message, struct err *err);

/* control_listen.c: the addresses of HTTP and of the API. */
void control_listen_init(struct control *c);
int control_listen_open(struct control *c, struct err *err); /* before there are workers */
void control_listen_close(struct control *c);                /* stops following changes; keeps the sockets */
uint16_t control_http_port(const struct control *c);         /* as configured, also while it does not listen there */
uint16_t control_https_port(const struct control *c);
void control_listen_follow(struct control *c);      /* call it when the configuration may have changed */
void control_listen_store(const struct control *c); /* stores copies of the sockets in systemd, for the next process */
uint16_t control_listen_port(const struct control *c);
const char *control_listen_fault(const struct control *c);

/* control_ports.c: the `node_port` of services. Opens and closes sockets; returns whether they have changed. *fault is set when one can't be opened.
 */
bool control_ports_follow(struct control *c, bool wait_if_taken, struct err *fault);
/* Ports of UDP, and their instances: call it after each change of the routes. fault: NULL, or set when a port can't be opened. */
void control_udp_follow(struct control *c, struct err *fault);
void control_udp_hand_over(struct control *c); /* ends it, and saves its clients for the next process */

/* control_dns.c: answers DNS for this node's containers, where there is a private network. */
void control_dns_init(struct control *c);
bool control_dns_adopt(struct control *c, int fd);  /* takes ownership of a UDP socket; returns false for others */
void control_dns_follow(struct control *c);         /* call it when the private network may have changed */
void control_dns_routes_changed(struct control *c); /* call it after each change: the names borrow the routes */
void control_dns_close(struct control *c);
const char *control_dns_fault(const struct control *c);

/* control_link.c: the connections to the masters, started by control_connect(). */
void control_link_init(struct control *c);
void control_link_close(struct control *c);
void control_link_ack(struct control *c);                                   /* sends an acknowledgement: its contents have changed */
struct bus_conn *control_link_conn(const struct control *c);                /* to the master that this proxy reports to; NULL: none is connected */
struct bus_conn *control_link_connected(const struct control *c, size_t i); /* the i-th connected master; NULL: there are fewer */

/* control_stats.c: adds up and reports the counters. */
void control_stats_start(struct control *c);
void control_stats_close(struct control *c);
void control_stats_follow(struct control *c); /* call it after a change of the routes: a service may be watched now */
void control_stats_waiting(void *arg);        /* worker_events: on a worker's thread */
void control_stats_repeat(struct control *c); /* the next report has all counters: a master has connected */
void control_stats_watch(struct control *c, const Node__WatchFigures *watch);

#endif
