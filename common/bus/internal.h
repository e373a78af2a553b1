/* Internals of the bus. Private, except for its tests and its fuzzer.
 *
 *   bus.c      the bus itself: its hook, deferred frees, reports
 *   sockets.c  czmq: the context of the process, sockets, their frames and monitors
 *   frame.c    the frame, checked
 *   talk.c     one connection: what a frame does, calls and answers, the queue; no sockets: it speaks through conn->transmit
 *   listen.c   ROUTER: peers by routing id     connect.c   DEALER: reconnecting     zap.c   who may connect
 *
 * Callbacks come only from the loop (the hook, a timer, a descriptor), never from within a function that the owner calls, except for the three that
 * free. So sending never closes a connection immediately: it is marked as broken, and the hook closes it. Memory is freed at the next start of the
 * hook, when no function of the bus is on the stack: callbacks may free anything.
 *
 * czmq has one context in a process, and a context has one ZAP handler. So all buses of a process belong to one thread. */
#ifndef ORCA_COMMON_BUS_INTERNAL_H
#define ORCA_COMMON_BUS_INTERNAL_H

#include <czmq.h>

#include "common/bus/bus.h"
#include "common/bus/frame.h"

#define BUS_MAX_ANSWERS 16384u /* calls of one peer that we have not answered yet */
#define BUS_MAX_PER_KEY 64u    /* connections that one key may have with one listener */
#define BUS_BATCH 64u          /* messages of one socket per round */
#define BUS_SILENT 3           /* heartbeats */
#define BUS_LINGER_MS 100      /* how long a normal close waits for unsent data */

struct bus_deferred_free {
  struct bus_deferred_free *next;
};

/* Hash by number, chained; the multiplier is random, so that peers who choose ids cannot choose collisions. */
struct bus_slot {
  struct bus_slot *next;
  uint64_t key;
};
struct bus_table {
  struct bus_slot **heads;
  size_t count;
  unsigned bits;
  uint64_t multiplier;
};
struct bus_slot *bus_table_find(const struct bus_table *t, uint64_t key);
void bus_table_add(struct bus_table *t, struct bus_slot *slot, uint64_t key);
void bus_table_remove(struct bus_table *t, struct bus_slot *slot);
struct bus_slot *bus_table_any(const struct bus_table *t);
void bus_table_free(struct bus_table *t);

struct bus_socket {
  void *handle;      /* of zsys_socket(), which zsock_set_*() and zframe_*() take like a zsock_t; NULL: closed */
  zframe_t *scratch; /* for the parts that are copied: a new frame for each costs an allocation */
  struct bus *bus;
  struct loop_io io;
  bool check_events; /* ZMQ_EVENTS may have changed: its descriptor has said so, or something was sent */
};

struct bus_out { /* waits because ZeroMQ's buffer for the peer is full */
  struct bus_out *next;
  size_t header_len;
  zframe_t *body;
  uint8_t header[];
};

struct bus_held { /* arrived while its stream was held */
  struct bus_held *next;
  size_t len;
  uint8_t body[];
};

struct bus_call {
  struct bus_deferred_free deferred_free; /* first */
  struct bus_slot slot;                   /* in conn->calls (ours) or conn->answers (the peer's) */
  struct bus *bus;
  struct bus_conn *conn; /* NULL: the connection is lost, and `failed` will be called */
  bool ours, ended, orphan;
  struct loop_timer timer; /* ours: the deadline, or the failure that is due */
  int64_t timeout, deadline;
  void *arg;
  /* ours */
  const struct bus_call_ops *ops;
  struct err why;         /* of an orphan */
  uint32_t allowed, used; /* items the peer may still send; items used up since the last CREDIT */
  bool held, finished;    /* finished: the end has arrived while held */
  bool finished_well, on_resumed;
  struct bus_held *items, **items_tail, *last;
  struct bus_call *next_resumed;
  struct bus_call *next_orphan, *prev_orphan;
  /* the peer's */
  const struct bus_answer_ops *answer;
  uint32_t credit;
  bool starved;
};

struct bus_conn {
  struct bus_deferred_free deferred_free; /* first */
  struct bus_slot slot;                   /* in listener->peers, by routing id */
  struct bus *bus;
  struct bus_listener *listener; /* NULL: a connector */
  struct bus_conn *next, *prev;
  const struct bus_conn_ops *ops;
  void *arg, *data;
  char who[64], key[BUS_KEY_LEN + 1], address[BUS_ADDRESS_MAX];
  uint64_t tag;
  uint64_t session, peer_session; /* random per connection */
  uint32_t offered_ms;            /* the heartbeat in the last PONG; a connector keeps it while it reconnects */
  bool up, gone;
  int64_t last_sent, last_received, last_report;
  int64_t timeout; /* of bus_conn_set_timeout() */
  struct loop_timer tick;
  /* Takes *body and returns 0, or returns an errno: EAGAIN, EHOSTUNREACH … */
  int (*transmit)(struct bus_conn *conn, const uint8_t *header, size_t header_len, zframe_t **body);
  struct bus_table calls, answers;
  uint64_t last_id;
  struct bus_out *queue, **queue_tail;
  size_t queued;
  bool on_queued, broken, push_waits;
  struct err why; /* of broken */
  struct bus_conn *next_queued, *next_broken;
  /* connector's */
  struct bus_address *addresses;
  size_t address_count, address_at;
  struct bus_socket socket, monitor;
  int64_t backoff, up_since;
  bool tick_on;
  struct loop_timer retry;
};

struct bus_listener {
  struct bus_deferred_free deferred_free; /* first */
  struct bus *bus;
  struct bus_listener *next, *prev;
  struct bus_socket socket, monitor;
  char endpoint[256], domain[24];
  bus_allow_fn *allow;
  const struct bus_conn_ops *ops;
  void *arg;
  struct bus_table peers;
  struct bus_conn *conns;
  struct loop_timer probe; /* a connection has ended: find out whose */
  uint32_t offered_ms;
  bool gone;
  int64_t last_report;
};

struct bus_refusal { /* recent ones, for the rate limit */
  char key[BUS_KEY_LEN + 1];
  int64_t at;
};
struct bus_named { /* peers that were reported, whatever connection of theirs it was about */
  char peer[64];
  int64_t at;
};

struct bus {
  struct loop *loop;
  zcert_t *cert; /* its own keys */
  int64_t heartbeat;
  bool accepts_long_heartbeat;
  void (*report)(void *arg, const char *peer, const char *what);
  void *report_arg;
  struct bus_counters counters;
  bool holds_context;
  struct loop_hook hook;
  struct bus *next_listening; /* in the ZAP handler's list */
  struct bus_refusal refusals[32];
  struct bus_named named[32];
  struct bus_listener *listeners, *listener_cursor;
  struct bus_conn *connectors, *connector_cursor;
  struct bus_deferred_free *deferred_frees;
  struct bus_conn *queued, *broken;
  struct bus_call *resumed, *orphans;
  bool worked; /* a callback may have run since the hook last said so */
  bool in_hook;
  struct loop_timer again; /* something was sent outside of the hook: look at the sockets once more before sleeping */
};

/* bus.c */
void bus_defer_free(struct bus *bus, struct bus_deferred_free *deferred_free);
uint64_t bus_random(void);
void bus_touched(struct bus *bus, struct bus_socket *s); /* with every send */
void bus_report(struct bus *bus, int64_t *last, const char *peer, const char *what);
void bus_on_descriptor(void *arg, uint32_t events);     /* the loop's callback for a struct bus_socket */
bool bus_key_decode(const char *text, uint8_t ret[32]); /* false: it is not a key */

/* sockets.c */
uint64_t bus_unique_number(void); /* in the process: for inproc names and ZAP domains */
const char *bus_strerror(int code);
/* Call it when all sockets of the bus are closed. For the last bus of the process it waits while they linger, and ends ZeroMQ's threads. */
void bus_context_release(struct bus *bus);
int bus_socket_open(struct bus *bus, struct bus_socket *s, int type, struct err *err);
void bus_socket_common(struct bus_socket *s, const char *endpoint); /* bounds, timeouts and own keys of both kinds */
int bus_socket_bind(struct bus_socket *s, const char *endpoint);    /* returns 0 or an errno */
int bus_socket_connect(struct bus_socket *s, const char *endpoint); /* returns 0 or an errno */
int bus_socket_monitor(struct bus *bus, struct bus_socket *s, struct bus_socket *monitor, int events, struct err *err);
void bus_socket_close(struct bus *bus, struct bus_socket *s, int linger_ms);
void bus_socket_close_monitored(struct bus *bus, struct bus_socket *s, struct bus_socket *monitor, int linger_ms);
bool bus_socket_readable(struct bus_socket *s);
zframe_t *bus_part_new(const void *data, size_t len); /* data NULL: the caller fills it. Never returns NULL */
void bus_parts_free(zframe_t **parts, unsigned max);
/* Send one part of a message without waiting; more: another part follows. They return 0 or an errno. The first takes *part on 0. */
int bus_socket_send(struct bus_socket *s, zframe_t **part, bool more);
int bus_socket_send_copy(struct bus_socket *s, const void *data, size_t len, bool more);
/* Receives one whole message and returns the number of its parts; 0: nothing is there. Parts over max are dropped, and missing ones are NULL. The
 * caller frees them with bus_parts_free(). */
unsigned bus_socket_receive(struct bus_socket *s, zframe_t **parts, unsigned max);
/* One event of a monitor: its number, or 0: none. */
unsigned bus_monitor_next(struct bus_socket *monitor);

/* talk.c */
void bus_conn_init(struct bus_conn *conn, struct bus *bus);
void bus_conn_defer_free(struct bus_conn *conn); /* the last step; the owner's lists have let go of it */
void bus_conn_receive(struct bus_conn *conn, const uint8_t *header, size_t header_len, const uint8_t *body, size_t body_len);
void bus_conn_misbehaved(struct bus_conn *conn, const char *what);
void bus_conn_send(struct bus_conn *conn, const struct bus_frame *frame, const ProtobufCMessage *body);
void bus_conn_break(struct bus_conn *conn, enum err_code code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Fails and cancels everything of the connection; the connection itself stays as it is. */
void bus_conn_drop_calls(struct bus_conn *conn, const struct err *why);
void bus_conn_drop_queue(struct bus_conn *conn);
void bus_conn_fail_orphans(struct bus_conn *conn, const struct err *why);
bool bus_conn_flush(struct bus_conn *conn); /* true: the queue is empty */
void bus_call_fail(struct bus_call *call, const struct err *why);
bool bus_calls_deliver_resumed(struct bus *bus);
int64_t bus_conn_heartbeat(const struct bus_conn *conn);
bool bus_conn_break_if_silent(struct bus_conn *conn); /* called at its tick */

/* zap.c */
int bus_zap_open(struct bus *bus, struct err *err);
void bus_zap_close(struct bus *bus); /* when the bus has no listeners any more */
bool bus_zap_readable(struct bus *bus);
bool bus_zap_pump(struct bus *bus);

/* listen.c, connect.c: read what has arrived (true: something was), and what becomes of a broken connection */
bool bus_listener_pump(struct bus_listener *listener);
void bus_listener_lost(struct bus_conn *conn);
bool bus_connector_pump(struct bus_conn *conn);
void bus_connector_lost(struct bus_conn *conn);

#endif
