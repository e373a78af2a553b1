/* A worker's connections and the data that flows between them. Private to the files of the data path.
 *
 *   sock ── client     a connection from outside; carries one exchange at a time (HTTP/1)
 *        └─ upstream   a connection to an instance; busy with one exchange, or idle in its endpoint's pool
 *   exchange           one request and its answer: two flows, one each way. It knows nothing of how its client frames requests
 *                      on the wire beyond client_*(): a front that carries many at a time (HTTP/2) makes its own
 *   flow               bytes of one direction, re-framed; what the receiver does not take yet waits in one block or one pipe, and
 *                      while something waits nothing more is read (back-pressure)
 *
 * Events are edge-triggered and registered once for good: `readable` and `writable` remember them until the kernel says EAGAIN.
 * Nothing is freed while a round of events runs: closed sockets wait in the list `deferred_free`.
 * Threads: all of it belongs to one worker. */
#ifndef ORCA_PROXY_CONN_H
#define ORCA_PROXY_CONN_H

#include <pthread.h>
#include <sys/uio.h>

#include "common/tls/server.h"
#include "orca-proxy/batch.h"
#include "orca-proxy/http/chunk.h"
#include "orca-proxy/http/compress.h"
#include "orca-proxy/http/head.h"
#include "orca-proxy/http/page.h"
#include "orca-proxy/http/passwords.h"
#include "orca-proxy/http/request_log.h"
#include "orca-proxy/http/serial.h"
#include "orca-proxy/http/target.h"
#include "orca-proxy/recycler.h"
#include "orca-proxy/routing/balance.h"
#include "orca-proxy/routing/overload.h"
#include "orca-proxy/routing/table.h"
#include "orca-proxy/tls/handshakes.h"
#include "orca-proxy/tls/sites.h"
#include "orca-proxy/wheel.h"
#include "orca-proxy/worker.h"

#define IO_MAX ((size_t)32768)                                      /* bytes of one read */
#define FIRST_READ ((size_t)16384)                                  /* first read of a message: most heads are smaller, and the rest may be spliced */
#define LOGGED_TARGET_MAX ((size_t)8192)                            /* bytes of a target in the access log */
#define BLOCK_SIZE (SERIAL_MAX + IO_MAX + LOGGED_TARGET_MAX + 4096) /* a head, a read re-framed, and a target fit in one */
#define SPLICE_MIN UINT64_C(16384)                                  /* shorter bodies are copied: a splice needs two more system calls */
#define PIPE_SIZE ((size_t)524288) /* of the first ones; the kernel limits a user's to 64 MiB in all, and then makes them tiny */
#define PIPE_SIZE_LATER ((size_t)131072)
#define LARGE_PIPES 16        /* of a worker */
#define PUMP_ROUNDS 32        /* reads of one flow per turn, so that other connections get theirs */
#define PUMP_BYTES 524288     /* likewise */
#define COMPRESSING_MAX 128   /* answers at once, per worker; each takes about a megabyte */
#define BLOCKS_MAX 2560       /* per worker: limits the memory that slow peers can occupy */
#define UPSTREAM_IDLE_MAX 256 /* idle connections per endpoint */

/* Time limits, milliseconds. */
#define LIMIT_HEAD 10000 /* a request head, from its first byte */
#define LIMIT_IDLE 60000 /* a client between requests */
#define LIMIT_CONNECT 2000
#define LIMIT_CONNECT_ELSEWHERE 500 /* while another instance can take the request: a machine without power answers nothing */
#define LIMIT_STALL 30000           /* a client that neither reads nor sends expected data */
#define LIMIT_STREAM 3600000        /* an answer of unknown length, or a tunnel, without a byte */
#define LIMIT_LINGER 2000
#define LIMIT_HANDSHAKE 5000  /* a TLS handshake, from the start of the connection */
#define LIMIT_DRAIN_IDLE 5000 /* a client between requests while draining: its next request is the last one on this connection */
#define HANDSHAKES_MAX 256    /* per worker; beyond it the oldest one is closed */
#define LIMIT_UPSTREAM_IDLE 30000
#define LIMIT_ASK 10000           /* an answer of forward_auth */
#define LIMIT_PASSWORD 10000      /* its check */
#define LIMIT_WAKE 30000          /* a request, for the first instance of a service that wakes up */
#define WAKE_REQUESTS_MAX 100     /* for each service */
#define RESTART_REQUESTS_MAX 1000 /* likewise, while its only instance is replaced */
/* A request that cannot be retried reuses an idle connection only if the instance has kept connections open for REUSE_PROOF_MS and this one was idle
 * for less than REUSE_UNSAFE_MS. Otherwise the instance might close it at the same moment, and it would be unknown whether it has handled the
 * request. */
#define REUSE_UNSAFE_MS 1000
#define REUSE_PROOF_MS 50

struct block {
  struct block *next;
  uint8_t data[BLOCK_SIZE];
};

struct pipe_pair {
  struct pipe_pair *next;
  int fd[2];
};

enum sock_kind {
  SOCK_LISTENER,
  SOCK_WAKE,
  SOCK_CLIENT,
  SOCK_H2, /* of HTTP/2: a client, too, but without a descriptor */
  SOCK_UPSTREAM,
  SOCK_CALL,   /* a stream to an instance: an upstream, too, without a descriptor */
  SOCK_ASK,    /* a question of forward_auth */
  SOCK_LINK,   /* the connection that carries them */
  SOCK_BUFFER, /* a request's body that is collected */
};

struct sock {
  enum sock_kind kind;
  int fd;
  bool readable, writable;
  bool hung_up;                  /* the peer has sent FIN: an end of data will be read */
  bool failed;                   /* reset, or another error */
  bool closed;                   /* waits in deferred_free */
  bool layered;                  /* not plain TCP: TLS, or a stream of HTTP/2 */
  struct tls_stream *tls;        /* NULL: none */
  const struct ring_read *early; /* NULL: none. See batch.h */
  struct wheel_timer timer;
  struct sock *next; /* in deferred_free */
};

enum flow_state { FLOW_OFF, FLOW_ON, FLOW_DONE };
enum flow_result { FLOW_OK, FLOW_FROM_FAILED, FLOW_TO_FAILED, FLOW_BAD };

#define BODY_RAW ((enum body_kind)(BODY_UNTIL_CLOSE + 1)) /* a tunnel */

struct flow {
  struct sock *from, *to;
  enum body_kind in, out;
  enum flow_state state;
  bool in_done, ended_by_eof;
  bool excess;             /* more came than belongs to it */
  bool busy;               /* moved a lot at once: raw flows splice then */
  uint64_t left;           /* BODY_LENGTH: still to be read */
  uint64_t limit, decoded; /* of a body of unknown length; 0: none */
  uint64_t moved;          /* bytes sent on */
  struct chunk_decoder *decoder;
  struct block *waiting;
  size_t at, len; /* of what waits */
  struct pipe_pair *pipe;
  size_t piped;
  struct compressor *compressor; /* NULL: the body goes on as it is */
};

struct endpoint {
  struct balance_endpoint balance; /* of requests */
  struct balance_endpoint streams; /* of connections to a `node_port` */
  struct overload load;
  uint64_t sticky;      /* table_endpoint.sticky */
  uint32_t revision_id; /* for the counters of its revision; UINT32_MAX: not counted */
  uint32_t slot, service;
  uint64_t incarnation;
  bool in_table;
  bool unreachable;      /* it has left the table, and its node does not answer */
  bool lost_role;        /* it has left the table of a service that follows a role */
  int64_t closing_since; /* it has left the table, and its streams are not waited for; 0: they are */
  bool big;              /* its last answer was long: read less with the head, splice the rest */
  union table_addr addr;
  char *instance;
  uint32_t number;       /* of the instance */
  int64_t keeps_since;   /* it has kept connections since then; 0: it has just closed one early, or never had one */
  bool h2, tls;          /* it speaks HTTP/2; HTTPS */
  struct h2_link *links; /* to it; then there are no idle upstreams */
  struct upstream *idle; /* newest first */
  unsigned idle_count;
  struct upstream *upstreams; /* all of them: connecting, busy and idle */
};

enum upstream_state { UPSTREAM_CONNECTING, UPSTREAM_BUSY, UPSTREAM_IDLE };

struct upstream {
  struct sock sock;
  enum upstream_state state;
  bool reused;
  uint16_t port; /* that it leads to; 0: the endpoint's */
  struct endpoint *endpoint;
  struct exchange *exchange;
  struct stream *stream; /* instead of an exchange */
  struct upstream *idle_next, *idle_prev;
  struct upstream *next, **link; /* of endpoint.upstreams; link: what points to it, NULL once it is closed */
  int64_t idle_since;
  struct block *in; /* part of an answer's head */
  size_t in_len;
};

enum exchange_state {
  EXCHANGE_SENDING,   /* the head and what came with it are on their way */
  EXCHANGE_WAITING,   /* for the head of the answer; the request's body may still flow */
  EXCHANGE_ANSWERING, /* the answer's head has been passed on */
  EXCHANGE_TUNNEL,
  EXCHANGE_QUEUED,     /* no instance can take it yet */
  EXCHANGE_CHECKING,   /* a password is being checked, or forward_auth asked */
  EXCHANGE_COLLECTING, /* its body goes into `buffer` */
};

struct exchange {
  struct client *client;
  struct upstream *up;
  struct endpoint *endpoint; /* counted as outstanding there */
  enum exchange_state state;
  uint8_t minor;
  bool to_head, idempotent, expects_continue, websocket, replayable;
  bool keep_client, keep_up; /* when all ends well */
  bool length_known;         /* of the answer */
  bool event_stream;         /* the answer is server-sent events */
  bool answered, cut_off;    /* by an instance, which began an answer; it did not complete it */
  uint8_t attempts, tried_count, interim;
  int32_t tried[BALANCE_ATTEMPTS]; /* slots */
  uint32_t service;
  uint16_t port; /* of the instances, for a name that no service has; 0: that of the route */
  uint64_t timeout_ms;
  struct block *request; /* head as sent, and the part of the body that came with it; at its end the target as it came, for the access log */
  size_t request_len, sent, target_len;
  struct flow body, answer;
  unsigned status;
  int64_t start_us, attempt_us, head_us; /* when the request was read, when it was sent to this instance, when the answer's head was read */
  int64_t progress_ms, answer_by_ms;
  uint64_t progress_mark;
  char ws_accept[29];
  bool grpc;                              /* errors are told as gRPC does */
  bool for_browser;                       /* error pages of the service's own are for it */
  uint64_t sticky;                        /* the instance that its cookie names; 0: none */
  struct password_check *check;           /* while it runs */
  struct ask *ask;                        /* until it is answered */
  struct ask *team;                       /* of the team login; kept after the admission, which it can revoke */
  bool awaits_login;                      /* the team login has not admitted it */
  struct body_buffer *buffer;             /* NULL: the body is passed on as it comes */
  size_t head_len;                        /* of request */
  enum coding coding;                     /* that the client accepts, where the service compresses */
  char request_id[33];                    /* "": none */
  bool own_trace;                         /* the proxy has made its traceparent */
  const char *page_fields;                /* further lines in the head of an error page */
  int64_t wait_by_ms;                     /* in the queue */
  struct exchange *wait_next, *wait_prev; /* of the same service; oldest first */
  struct exchange *next;                  /* free list */
  struct request_details *details;        /* NULL: its line of the request log is not forwarded */
  bool recorded;                          /* in the request log */
  struct request_record record;           /* last: it is not zeroed */
};

enum client_state {
  CLIENT_HANDSHAKE,
  CLIENT_IDLE,
  CLIENT_HEAD,
  CLIENT_BUSY,
  CLIENT_LINGER,
  CLIENT_H2,   /* a connection with streams */
  CLIENT_DONE, /* a stream whose exchange has ended */
  CLIENT_PORT, /* of a `node_port`: it has a struct stream */
};

struct client {
  struct sock sock;
  enum client_state state;
  bool again;   /* waits for another turn */
  bool running; /* client_run() is on the stack: what ends now is gone on with there */
  bool is_v6, https;
  bool has_asked;         /* it has sent a request of HTTP/1 */
  uint64_t certified_for; /* hash of the host whose client_ca has signed the client's certificate; 0: none */
  struct h2 *h2;          /* of CLIENT_H2 */
  bool preface;           /* of a trusted proxy: a header of the PROXY protocol may come first */
  bool hello;             /* CLIENT_HANDSHAKE: its first byte was TLS's */
  bool computing;         /* it is with `handshakes`, which has these: */
  _Atomic bool given_up;  /* it is closed once it is back */
  int handshake_result;
  struct client *next_handshake;
  enum front front;
  uint8_t ip_len;
  char ip[46];
  uint8_t addr[16];
  struct client *idle_next, *idle_prev; /* of the idle ones, of those in the middle of a head, or of those that shake hands: oldest first */
  struct block *in;                     /* part of a head, or requests sent ahead */
  size_t in_len, in_seen;
  size_t lingered;
  struct exchange *exchange;
  struct stream *stream; /* of CLIENT_PORT */
};

struct service_state { /* of one worker, which alone uses it */
  struct breaker breaker;
  struct exchange *first_waiting, *last_waiting;
  unsigned open;          /* exchanges */
  int64_t holds_until_ms; /* while it is `replacing`: requests that come later don't wait; else 0 */
};

struct counters_page {
  struct service_counters of[64];
  struct service_state state[64];
};

struct listener {
  struct sock sock;
  enum front front;
  uint32_t service; /* of FRONT_PORT */
  uint16_t target;  /* likewise */
};

struct listener_set { /* made by control, then the worker's */
  unsigned count;
  struct listener list[];
};

struct worker {
  struct worker_shared *shared;
  unsigned index;
  pthread_t thread;
  bool started, stopping;
  bool draining; /* stopping, but another process serves: nobody is hurried */
  int epoll_fd;
  struct sock wake;
  struct listener_set *listeners;
  struct listener_set *_Atomic next_listeners; /* to be taken between two rounds */
  struct tls_server *tls;                      /* of new connections; NULL: none yet */
  struct tls_server *_Atomic next_tls;
  struct sites *sites; /* NULL until something was told */
  struct sites *_Atomic next_sites;
  bool accepting;
  int64_t accept_again_ms; /* after a lack of descriptors */
  int64_t now_us, now_ms, stop_by_ms;
  const struct table *table;
  struct wheel wheel;
  struct endpoint **endpoints; /* by slot */
  size_t endpoint_count;
  struct counters_page *_Atomic counters[WORKER_SERVICES_MAX / 64];
  _Atomic uint64_t clients, accepted;
  struct client idle;        /* head of the ring of idle clients */
  struct client heads;       /* of those that have sent part of a head */
  struct client handshaking; /* of those that have not finished their handshake */
  unsigned handshaking_count;
  struct handshakes handshakes;
  struct sock *deferred_free, *last_deferred; /* oldest first */
  unsigned closing_count;                     /* of these, with a descriptor that is still open */
  struct exchange *free_exchanges;
  struct block *free_blocks;
  struct pipe_pair *free_pipes;
  unsigned free_exchange_count, free_block_count, free_pipe_count, block_count, pipe_count;
  struct client **again; /* those that had more to move when their turn ended */
  size_t again_count, again_size;
  uint32_t turn, canary_turn;
  unsigned waiting_count; /* exchanges in EXCHANGE_QUEUED */
  unsigned stream_count;
  struct password_cache passwords;
  struct password_check *_Atomic checked; /* their exchanges can go on */
  struct h2_wire *h2_dirty;               /* connections with something to send */
  struct h2 *h2_all;
  struct recycler h2_memory;
  struct head h2_head;
  uint8_t h2_text[HEAD_MAX + 1024]; /* the head of a request */
  uint8_t h2_in[16384], h2_out[65536];
  struct head head;
  char fields[HEAD_MAX + 8192]; /* that rules add to an answer, or a path that they have changed */
  unsigned compressing;         /* answers */
  uint8_t compressed[COMPRESS_ROOM(HEAD_MAX)];
  uint8_t in[IO_MAX];
  uint8_t out[BLOCK_SIZE];
  uint8_t path[HEAD_MAX];
  uint8_t cookies[HEAD_MAX]; /* of a request, without orca's own */
  struct batch batch;
};

/* worker.c: pools, sockets */
struct block *block_get(struct worker *w); /* NULL at the cap, or when memory runs out; before that it closes clients in CLIENT_HEAD */
void block_put(struct worker *w, struct block *b);
bool blocks_are_scarce(const struct worker *w);
struct pipe_pair *pipe_get(struct worker *w);
void pipe_put(struct worker *w, struct pipe_pair *p, bool empty);
int sock_register(struct worker *w, struct sock *s);
void sock_close(struct worker *w, struct sock *s);      /* soon after the round; its memory is freed then */
void sock_free_later(struct worker *w, struct sock *s); /* closes its descriptor, if any: events of this round may still name it */
/* > 0 bytes; 0 end; -1 nothing now, or failed (s->failed). */
ssize_t sock_read(struct sock *s, void *data, size_t len);
/* Bytes taken; -1 failed. 0 and !writable: later. */
ssize_t sock_write(struct sock *s, const struct iovec *iov, int count, bool more);
/* Nothing more is sent; what was is let arrive. */
void sock_end(struct sock *s);
/* Plain sockets only. */
ssize_t sock_splice_in(struct sock *s, int pipe, size_t len);
ssize_t sock_splice_out(struct sock *s, int pipe, size_t len, bool more);
struct service_counters *counters_of(struct worker *w, uint32_t service);
static inline void count_open(struct service_counters *c, int change) { /* takes NULL */
  if (c)
    atomic_store_explicit(&c->open, atomic_load_explicit(&c->open, memory_order_relaxed) + (uint64_t)change, memory_order_relaxed);
}
struct service_state *state_of(struct worker *w, uint32_t service); /* NULL: out of memory */
struct endpoint *endpoint_of(struct worker *w, const struct table_endpoint *te);
void endpoint_release(struct worker *w, struct endpoint *e, struct balance_endpoint *of); /* one request, or connection, less */

void worker_again(struct worker *w, struct client *c);
int64_t worker_clock_us(void); /* w->now_us is the beginning of the round */

/* client.c */
void client_accept(struct worker *w, int fd, const struct sockaddr *peer, enum front front);
bool client_address_text(const uint8_t addr[16], char out[INET6_ADDRSTRLEN]); /* returns whether it is IPv6 */
void client_run(struct worker *w, struct client *c);
void client_exchange_done(struct worker *w, struct client *c, bool keep); /* the exchange is gone already */
void client_close(struct worker *w, struct client *c);
void client_linger(struct worker *w, struct client *c);
void client_timeout(struct worker *w, struct client *c);
void client_handshakes_done(struct worker *w);                       /* handshakes have got on */
void client_set_busy(struct worker *w, struct client *c, bool busy); /* in CLIENT_H2: whether it has streams */
void client_drain(struct worker *w);                                 /* idle ones get LIMIT_DRAIN_IDLE for one more request */

/* An answer of the proxy's own to a request that never became an exchange. */
struct refusal {
  unsigned status;
  const char *why;
  const char *fields;                  /* further lines of the head; NULL: none */
  struct span html;                    /* a page for browsers; empty: the proxy's */
  const struct table_service *service; /* that the request was for; NULL: none */
};

/* admit.c */
struct admission {
  struct span path; /* for the instance */
  uint64_t sticky;
  struct password_check *check; /* to be started with the exchange; NULL: none */
  struct ask *team, *ask;       /* likewise */
};
void admission_free(struct worker *w, struct admission *a);
/* For a request to TEAM_CALLBACK_PATH, which the team login always answers itself. */
bool admit_callback(struct worker *w, const struct client *c, struct head *h, const struct target *t, struct admission *a, struct refusal *no);
/* Applies the rules of the service to a request. false: refused, or sent elsewhere, by *no. */
bool admit(struct worker *w, const struct client *c, struct head *h, const struct target *t, const struct table_service *s, struct admission *a,
           struct refusal *no);

/* exchange_start.c */
/* A request made ready: from what its head says and the bytes behind it (*used of them are its body's). NULL: refused, by *no. */
struct exchange *exchange_new(struct worker *w, struct client *c, struct head *h, uint8_t *rest, size_t len, size_t *used, struct refusal *no);
const char *exchange_too_large(struct worker *w, const struct table_service *s, uint64_t limit); /* the reason of a 413, in w->fields */
struct serial_peer exchange_peer(const struct worker *w, const struct client *c);
/* Of plain HTTP: answers an ACME challenge, or sends the client to HTTPS where the host has a certificate. false: the request goes on. */
bool exchange_answer_site(struct worker *w, struct client *c, const struct head *h);
/* Answers a request that never became an exchange. h: NULL when it could not be read. Keeps the client when nothing of the request is left unread. */
void exchange_refuse(struct worker *w, struct client *c, const struct head *h, const struct refusal *no);

/* exchange.c */
void exchange_begin(struct worker *w, struct exchange *x);
void exchange_run(struct worker *w, struct exchange *x);
void exchange_abort(struct worker *w, struct exchange *x);   /* the client is gone */
void exchange_cut_off(struct worker *w, struct exchange *x); /* the rest of its answer will not come */
void exchange_timeout(struct worker *w, struct exchange *x);
void exchange_connect_timeout(struct worker *w, struct exchange *x);
/* Repeats the request at another instance, if it still waits for its answer, may be repeated, and there is one. */
void exchange_try_elsewhere(struct worker *w, struct exchange *x, const char *why);
/* Ends a tunnel, a gRPC call or an answer of unknown length so that its client knows to begin another. */
void exchange_end_stream(struct worker *w, struct exchange *x);
/* forward_auth has answered; answer: NULL when it has not. body: may be changed. */
void exchange_asked(struct worker *w, struct exchange *x, struct head *answer, uint8_t *body, size_t len);
void exchange_team_answered(struct worker *w, struct exchange *x, struct head *answer, uint8_t *body, size_t len); /* likewise */
/* Aborts the streams that began before their service required the team login. */
void exchange_abort_anonymous_streams(struct worker *w);
void exchange_checked(struct worker *w, struct exchange *x); /* its password; frees x->check */

/* exchange_log.c */
void exchange_count(struct worker *w, const struct exchange *x);
void exchange_count_failure(struct worker *w, const struct endpoint *e); /* of an attempt that is repeated elsewhere */
void exchange_log(struct worker *w, const struct exchange *x);
/* The request log. host: that of the request, which target_parse() has accepted. */
void exchange_record_begin(struct worker *w, struct exchange *x, const struct head *h, struct span host, const struct table_service *s);
void exchange_record_end(struct worker *w, struct exchange *x);
void exchange_record_refusal(struct worker *w, const struct client *c, const struct head *h, const struct table_service *s, unsigned status,
                             size_t sent);
void exchange_trace(struct worker *w, const struct exchange *x);
/* The head of a request is needed until its end. */
static inline bool request_is_kept(const struct worker *w) {
  return w->shared->log || atomic_load_explicit(&w->shared->traces, memory_order_relaxed);
}

/* choose.c */
/* NULL: *full, all instances are at their limit; else out of memory. */
struct endpoint *choose_endpoint(struct worker *w, const struct exchange *x, const struct table_service *s, bool *full);

/* waiting.c */
bool waiting_add(struct worker *w, struct exchange *x, uint32_t most, int64_t for_ms); /* false: `most` of the service wait already */
void waiting_remove(struct worker *w, struct exchange *x);
void waiting_next(struct worker *w, uint32_t service); /* an instance of the service has room for one */
/* Whether requests wait for a service without endpoints now. */
bool waiting_is_expected(struct worker *w, const struct table_service *s);
void waiting_stop(struct worker *w);                                   /* no further table will come */
void waiting_table_changed(struct worker *w, const struct table *old); /* old: NULL for the first one */

/* leaving.c: what is in flight at an endpoint that has left the table */
void leaving_table_changed(struct worker *w, struct endpoint *e);
void leaving_check(struct worker *w, struct upstream *u); /* the timer of a busy upstream has fired */

/* upstream.c */
/* A kept connection where that is safe for the request, else a new one. */
struct upstream *upstream_get(struct worker *w, struct endpoint *e, const struct exchange *x, bool repeatable, int *sys_errno);
/* A new connection, whatever the protocol. client_ip: for client_ip_announce(), or 0. */
struct upstream *upstream_open(struct worker *w, struct endpoint *e, uint16_t port, uint32_t client_ip, int *sys_errno);
void upstream_keep(struct worker *w, struct upstream *u);               /* the answer has ended well */
int upstream_connect(const struct worker *w, const struct endpoint *e); /* a descriptor; -1: errno */
void upstream_connected(struct worker *w, struct upstream *u);
void upstream_attach(struct upstream *u, struct endpoint *e);
void upstream_close(struct worker *w, struct upstream *u);
void upstream_close_idle(struct worker *w, struct endpoint *e);
void upstream_event(struct worker *w, struct upstream *u);
void upstream_timeout(struct worker *w, struct upstream *u);

/* stream_run.c: a connection to a `node_port` */
void stream_accept(struct worker *w, int fd, uint32_t service, uint16_t target);
/* Takes over a client that nothing was read from; the caller runs it. false: it is closed. */
bool stream_adopt(struct worker *w, struct client *c, uint32_t service, uint16_t target);
void stream_run(struct worker *w, struct stream *s);
void stream_end(struct worker *w, struct stream *s);
void stream_cut(struct worker *w, struct stream *s); /* both sides get a reset */
int64_t stream_moved_ms(const struct stream *s);     /* when it has last carried data */
void stream_timeout(struct worker *w, struct stream *s);
void stream_connect_timeout(struct worker *w, struct stream *s);

/* stream_choose.c */
/* The instance with the fewest connections, without those of the slots in `tried`. NULL: there is none. */
struct endpoint *stream_choose(struct worker *w, const struct table_service *s, const uint32_t *tried, unsigned tried_count);

/* flow.c */
/* limit, which flow_start() leaves alone, is set before it. */
void flow_start(struct flow *f, struct sock *from, struct sock *to, enum body_kind in, enum body_kind out, uint64_t length);
/* Sends head (ours, may be empty), then what of data belongs to the flow. *used: how much that was. */
enum flow_result flow_feed(struct worker *w, struct flow *f, const uint8_t *head, size_t head_len, uint8_t *data, size_t len, size_t *used);
/* Moves what can be moved. *more: its turn ended before it was blocked. */
enum flow_result flow_pump(struct worker *w, struct flow *f, bool *more);
/* Re-frames data for a flow into a block of the caller's, for a body that begins beside its head. Returns the length; *bad when it is not decodable.
 */
size_t flow_encode(struct flow *f, uint8_t *out, size_t cap, uint8_t *data, size_t len, size_t *used, bool *bad);
/* The same, for one way of a tunnel: an end of the sender's data is passed on. */
enum flow_result flow_pump_tunnel(struct worker *w, struct flow *f, bool *more);
/* Ends a flow of unknown length here, as if its sender had. */
enum flow_result flow_end(struct worker *w, struct flow *f);
void flow_fini(struct worker *w, struct flow *f);
static inline bool flow_blocked(const struct flow *f) {
  return f->len || f->piped;
}

#endif
