/* The bus: protobuf over ZeroMQ ROUTER and DEALER, encrypted and authenticated by CURVE, one small library for all connections between orca's
 * processes (proto/bus.proto defines the frame, the other .proto files the messages).
 *
 * A connection is symmetric: a `bus_conn` joins two processes, one of which connected; once it is up, either side may call the other. A call is
 * answered by exactly one of: a reply, an error, or a stream of items that ends in an error or a reply. The caller is notified of the end exactly
 * once, by `done` or `failed`, at the latest when the deadline has passed: also when the peer dies, hangs, restarts or sends invalid answers. Streams
 * have flow control: the sender may push as many items as the caller has given credit for. Without credit bus_push() returns 1, and `ready` is called
 * when there is credit again. A slow reader pauses its sender; nothing is dropped silently, and memory stays bounded: data queued for a peer is
 * limited (BUS_MAX_QUEUED), and a peer above the limit is disconnected.
 *
 * Peers are not trusted: malformed, oversized or unexpected frames are refused, counted (bus_counters) and reported at most once per peer and minute
 * through `bus_config.report`; they never end the process. A client that is not on the allow-list is refused by ZAP before it can send anything.
 *
 * A connector reconnects by itself, to the next address each time (after 10 ms, doubling up to 1 s), and calls `up` again. All calls of the old
 * connection have failed with ERR_UNAVAILABLE by then. Streams must be opened again in `up`.
 *
 * Threads: everything is the loop's thread. ZeroMQ's own I/O thread stays inside. */
#ifndef ORCA_COMMON_BUS_BUS_H
#define ORCA_COMMON_BUS_BUS_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"
#include "common/loop.h"

#define BUS_MAX_MESSAGE ((size_t)8 << 20) /* bytes of one body */
#define BUS_MAX_QUEUED ((size_t)64 << 20) /* bytes queued for one peer */
#define BUS_STREAM_CREDIT 64u             /* items in flight unless the caller says otherwise */
#define BUS_HEARTBEAT_MAX_MS 10000u       /* of an offer */
#define BUS_KEY_LEN 40                    /* Z85 text of a CURVE key, without NUL */
#define BUS_ADDRESS_MAX 48                /* of a peer's IP address, with NUL */

struct bus;
struct bus_conn;
struct bus_call;

struct bus_key_pair {
  char public_key[BUS_KEY_LEN + 1];
  char secret_key[BUS_KEY_LEN + 1];
};
int bus_key_new(struct bus_key_pair *ret, struct err *err);
/* Key pairs in dir: NAME.key (secret; key_file_check() must accept it) and NAME.pub.
 *
 * All pairs of a folder are replaced at one moment, by creating the file BUS_KEYS_SWITCHED: while it exists, NAME.next.key and NAME.next.pub count in
 * place of the others. So they can be renamed one by one, and whoever reads meanwhile, or after a power failure, finds only the new keys. */
#define BUS_KEYS_SWITCHED "switched"
int bus_key_public(const char *dir, const char *name, char ret[BUS_KEY_LEN + 1], struct err *err); /* ERR_NOT_FOUND: there is no NAME.pub */
int bus_key_load(const char *dir, const char *name, struct bus_key_pair *ret, struct err *err);
int bus_key_save(const char *dir, const char *name, const struct bus_key_pair *pair,
                 struct err *err); /* creates the files with modes 0400 and 0444; never overwrites */

struct bus_config {
  const struct bus_key_pair *keys; /* copied */
  int64_t heartbeat_ns;            /* 0: 1 s. A peer that is silent for three intervals is disconnected */
  /* Receives a line about a misbehaving peer, already rate-limited. May be NULL. */
  void (*report)(void *arg, const char *peer, const char *what);
  void *report_arg;
};
struct bus *bus_new(struct loop *loop, const struct bus_config *config, struct err *err);
void bus_free(struct bus *bus); /* fails open calls and closes all connections; does not call `up` any more */
/* Whether connectors use the longer heartbeat that a listener offers. Without this they notice its loss after three of their own. */
void bus_accept_long_heartbeat(struct bus *bus, bool accept);

struct bus_counters {
  uint64_t sent, received, refused_malformed, refused_too_large, refused_unauthorized, cut_slow, reconnects;
};
const struct bus_counters *bus_counters(const struct bus *bus);

/* Callbacks for the owner of a connection. Each may be NULL (a NULL `call` refuses calls as not_supported). */
struct bus_conn_ops {
  /* Connector: the connection is up, also after each reconnection. Listener: a new peer has connected. */
  void (*up)(void *arg, struct bus_conn *conn);
  /* The connection is lost; its calls have failed and its incoming calls were cancelled. Listener: conn is freed after this returns. */
  void (*down)(void *arg, struct bus_conn *conn, const struct err *why);
  /* The peer makes a call. body is borrowed until this returns. The call must be ended with bus_reply() or bus_fail(), now or later. */
  void (*call)(void *arg, struct bus_conn *conn, struct bus_call *call, const uint8_t *body, size_t len);
};

/* Decides whether a client may connect to a listener. public_key: Z85 text. Sets `who` (free text such as "agent@n1", shown in logs) and a number
 * that bus_peer_tag() returns (a role, an index). Return false to refuse the client. It is called for each new connection; bus_listener_recheck()
 * disconnects clients that are no longer allowed. */
typedef bool bus_allow_fn(void *arg, const char *public_key, char who[64], uint64_t *tag);

struct bus_listener;
/* endpoint: "tcp://127.0.0.1:6881", "ipc:///run/orca/agent.sock" (made 0600; 0660 in a folder that is setgid). Port 0 picks one: see
 * bus_listener_endpoint(). */
struct bus_listener *bus_listen(struct bus *bus, const char *endpoint, bus_allow_fn *allow, const struct bus_conn_ops *ops, void *arg,
                                struct err *err);
const char *bus_listener_endpoint(const struct bus_listener *listener);
void bus_listener_recheck(struct bus_listener *listener);
/* For listeners with thousands of peers: from its next ping on, a peer may be silent for three times this interval. */
void bus_listener_offer_heartbeat(struct bus_listener *listener, uint32_t ms);
void bus_listener_free(struct bus_listener *listener);

struct bus_address {
  const char *endpoint;   /* copied */
  const char *server_key; /* Z85; copied */
};
/* Starts connecting to the first address and returns immediately. Returns NULL only for invalid arguments. */
struct bus_conn *bus_connect(struct bus *bus, const struct bus_address *addresses, size_t count, const struct bus_conn_ops *ops, void *arg,
                             struct err *err);
void bus_conn_free(struct bus_conn *conn); /* frees a connection of bus_connect(); fails its calls with ERR_CANCELLED */
/* Reports that the owner has refused a message of the peer as malformed or not allowed. It is counted, and logged at most once per peer and
 * minute. */
void bus_conn_refused(struct bus_conn *conn, const char *what);
void bus_conn_cut(struct bus_conn *conn); /* disconnects the peer: `down` is called soon; a connector then reconnects */
/* Tolerates a silent peer for this long, unless three heartbeats take longer. A closed connection is still noticed at once. */
void bus_conn_set_timeout(struct bus_conn *conn, int64_t ns);

bool bus_conn_is_up(const struct bus_conn *conn);
const char *bus_peer_name(const struct bus_conn *conn);    /* `who` of the allow function; for a connector the endpoint */
const char *bus_peer_key(const struct bus_conn *conn);     /* Z85 */
const char *bus_peer_address(const struct bus_conn *conn); /* the IP address from which a listener's peer has connected; "": not known */
uint64_t bus_peer_tag(const struct bus_conn *conn);
void bus_conn_set_data(struct bus_conn *conn, void *data); /* the owner's own pointer */
void *bus_conn_data(const struct bus_conn *conn);

/* ---- making calls ---- */

struct bus_call_ops {
  void (*done)(void *arg, const uint8_t *body, size_t len); /* the reply, borrowed; NULL, 0 at the successful end of a stream. The last callback. */
  void (*failed)(void *arg, const struct err *why);         /* the last callback */
  void (*item)(void *arg, const uint8_t *body, size_t len); /* NULL: items are refused */
};
/* Sends body (any message with a descriptor). timeout_ns > 0: a plain call, which fails with ERR_TIMEOUT after that time; 0: a stream without a
 * deadline. When the connection is not up, the loop soon calls `failed` with ERR_UNAVAILABLE. The handle is valid until done or failed has returned.
 * Never returns NULL. */
struct bus_call *bus_call(struct bus_conn *conn, const ProtobufCMessage *body, int64_t timeout_ns, const struct bus_call_ops *ops, void *arg);
void bus_call_cancel(struct bus_call *call); /* ends the call without a callback */
/* Streams: pause and resume the callback `item`. Items that arrive meanwhile are kept, and the sender runs out of credit. */
void bus_call_hold(struct bus_call *call);
void bus_call_resume(struct bus_call *call);

/* ---- answering calls ---- */

struct bus_answer_ops {
  void (*cancelled)(void *arg); /* the caller has disconnected or cancelled the call; the handle is invalid after this returns */
  void (*ready)(void *arg);     /* there is credit again after bus_push() has returned 1 */
};
/* Sets callbacks for a call that is answered later. Without them a cancelled call is freed silently, so the handle must not be kept. */
void bus_answer_on(struct bus_call *call, const struct bus_answer_ops *ops, void *arg);
void bus_reply(struct bus_call *call, const ProtobufCMessage *body); /* ends the call; NULL body: successful end of a stream */
void bus_fail(struct bus_call *call, const struct err *why);         /* ends the call */
/* Returns 0 when the item was sent, 1 without credit (not sent: wait for `ready`), -1 when the body exceeds BUS_MAX_MESSAGE (a programming error). */
int bus_push(struct bus_call *call, const ProtobufCMessage *item);
struct bus_conn *bus_call_conn(const struct bus_call *call);
int64_t bus_call_deadline(const struct bus_call *call); /* loop time; INT64_MAX for a stream */

#endif
