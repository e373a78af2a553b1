#include "orca-proxy/dns/dns_forward.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "common/spec/formats/read_file.h"
#include "orca-proxy/dns/dns_message.h"
#include "orca-proxy/dns/dns_resolvers.h"

#define PENDING_MAX 1024u
#define PENDING_OF_CLIENT 256u
#define TRIES 3u
#define TRY_TIME (1200 * NS_PER_MS)
#define FILE_MAX ((size_t)64 << 10)
#define PREFIX 2u /* by TCP a message follows its length */

struct dns_forwarder {
  struct loop *loop;
  const char *resolv_conf;
  uint16_t port;
  uint32_t own;
  dns_answered *answered;
  void *arg;
  struct dns_request *first;
  union table_addr servers[DNS_RESOLVERS_MAX];
  unsigned server_count;
  struct stat read; /* of resolv_conf, when it was read */
};

struct dns_request {
  struct dns_forwarder *forwarder;
  struct dns_request *next, **at;
  struct dns_client client;
  uint8_t client_id[2];
  unsigned tries; /* begun */
  struct loop_io io;
  struct loop_timer timer;
  size_t sent;       /* by TCP */
  struct buf answer; /* by TCP */
  size_t len;
  uint8_t query[]; /* its length, and the query with an id of our own */
};

/* ---- resolvers ---- */

static void read_resolvers(struct dns_forwarder *f) {
  struct stat now;
  struct err err;
  if (stat(f->resolv_conf, &now) < 0)
    memset(&now, 0, sizeof now);
  if (f->server_count && now.st_ino == f->read.st_ino && now.st_size == f->read.st_size && now.st_mtim.tv_sec == f->read.st_mtim.tv_sec &&
      now.st_mtim.tv_nsec == f->read.st_mtim.tv_nsec)
    return;
  struct buf text = BUF_INIT(FILE_MAX);
  if (spec_read_file(AT_FDCWD, f->resolv_conf, &text, &err) < 0)
    log_warn("containers cannot resolve external names unless this node runs its own DNS server", "error", err.msg);
  f->server_count = dns_resolvers_parse(buf_str(&text), f->port, f->own, f->servers);
  f->read = now;
  buf_free(&text);
}

/* ---- requests ---- */

static void close_socket(struct dns_request *r) {
  if (r->io.fd < 0)
    return;
  loop_io_remove(r->forwarder->loop, &r->io);
  close(r->io.fd);
  r->io.fd = -1;
}

void dns_forward_cancel(struct dns_request *r) {
  if (!r)
    return;
  close_socket(r);
  loop_timer_cancel(r->forwarder->loop, &r->timer);
  buf_free(&r->answer);
  *r->at = r->next;
  if (r->next)
    r->next->at = r->at;
  free(r);
}

static void finish(struct dns_request *r, uint8_t *answer, size_t len) {
  struct dns_forwarder *f = r->forwarder;
  struct dns_client client = r->client;
  memcpy(answer, r->client_id, sizeof r->client_id);
  /* The answer of a TCP request is in its buffer. */
  struct buf keep = r->answer;
  r->answer = (struct buf){0};
  dns_forward_cancel(r);
  f->answered(f->arg, &client, answer, len);
  buf_free(&keep);
}

static void fail(struct dns_request *r) {
  struct dns_query q;
  uint8_t answer[DNS_UDP_MIN];
  bool parsed = dns_parse_query(r->query + PREFIX, r->len, &q) == DNS_PARSED;
  finish(r, answer, dns_write_code(r->query + PREFIX, parsed ? &q : NULL, DNS_SERVER_FAILURE, answer));
}

/* Opens a socket to the server. Returns -1 when that fails at once. */
static int open_socket(struct dns_request *r, const union table_addr *server) {
  struct err err;
  bool tcp = r->client.connection;
  int fd = socket(server->sa.sa_family, (tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0)
    return -1;
  socklen_t len = server->sa.sa_family == AF_INET ? sizeof server->in : sizeof server->in6;
  if ((connect(fd, &server->sa, len) < 0 && errno != EINPROGRESS) ||
      loop_io_add(r->forwarder->loop, &r->io, fd, tcp ? EPOLLOUT : EPOLLIN, &err) < 0) {
    close(fd);
    r->io.fd = -1;
    return -1;
  }
  r->sent = 0;
  buf_reset(&r->answer);
  return 0;
}

/* Asks the next server. Returns -1 when all tries are used. */
static int ask_next(struct dns_request *r) {
  struct dns_forwarder *f = r->forwarder;
  while (r->tries < TRIES && f->server_count) {
    unsigned server = r->tries++ % f->server_count;
    /* A UDP socket to the only server stays: an answer to the first try may still come. */
    bool again = r->io.fd >= 0 && f->server_count == 1 && !r->client.connection;
    if (!again) {
      close_socket(r);
      if (open_socket(r, &f->servers[server]) < 0)
        continue;
    }
    if (!r->client.connection && send(r->io.fd, r->query + PREFIX, r->len, 0) < 0)
      continue;
    loop_timer_in(f->loop, &r->timer, TRY_TIME);
    return 0;
  }
  return -1;
}

static void try_again(void *arg) {
  struct dns_request *r = arg;
  if (ask_next(r) < 0)
    fail(r);
}

/* A server that answers so may be unable to, while another is able to. */
static bool is_failure(const struct dns_request *r, const uint8_t *answer) {
  enum dns_code code = dns_code_of(answer);
  return (code == DNS_SERVER_FAILURE || code == DNS_REFUSED || code == DNS_NOT_IMPLEMENTED) && r->tries < r->forwarder->server_count;
}

static void take_answer(struct dns_request *r, uint8_t *answer, size_t len) {
  if (!dns_answers(answer, len, r->query + PREFIX, r->len))
    return; /* forged, or late: the right one may follow */
  if (is_failure(r, answer))
    try_again(r);
  else
    finish(r, answer, len);
}

static void upstream_unreachable(struct dns_request *r) {
  close_socket(r);
  if (r->tries >= r->forwarder->server_count) /* all were asked, and what refuses a connection does so again */
    fail(r);
  else
    try_again(r);
}

static void on_datagram(struct dns_request *r) {
  uint8_t answer[DNS_MESSAGE_MAX];
  ssize_t n = recv(r->io.fd, answer, sizeof answer, 0);
  if (n >= 0)
    take_answer(r, answer, (size_t)n);
  else if (errno != EAGAIN && errno != EINTR)
    upstream_unreachable(r);
}

static bool is_error(ssize_t n) {
  return n < 0 && errno != EAGAIN && errno != EINTR;
}

static void send_stream(struct dns_request *r) {
  struct err err;
  ssize_t n = send(r->io.fd, r->query + r->sent, PREFIX + r->len - r->sent, MSG_NOSIGNAL);
  r->sent += n > 0 ? (size_t)n : 0;
  if (is_error(n) || (r->sent == PREFIX + r->len && loop_io_change(r->forwarder->loop, &r->io, EPOLLIN, &err) < 0))
    upstream_unreachable(r);
}

static void receive_stream(struct dns_request *r) {
  ssize_t n = buf_read(&r->answer, r->io.fd, r->answer.cap - r->answer.len);
  if (n == 0 || is_error(n)) {
    upstream_unreachable(r);
    return;
  }
  uint8_t *data = r->answer.data;
  if (r->answer.len < PREFIX)
    return;
  size_t len = (size_t)data[0] << 8 | data[1];
  if (len <= r->answer.len - PREFIX)
    take_answer(r, data + PREFIX, len);
}

static void on_event(void *arg, uint32_t events) {
  struct dns_request *r = arg;
  (void)events;
  if (!r->client.connection)
    on_datagram(r);
  else if (r->sent < PREFIX + r->len)
    send_stream(r);
  else
    receive_stream(r);
}

static bool has_room(const struct dns_forwarder *f, const struct dns_client *client) {
  unsigned all = 0, own = 0;
  for (const struct dns_request *r = f->first; r; r = r->next) {
    all++;
    own += r->client.address.sin_addr.s_addr == client->address.sin_addr.s_addr;
  }
  return all < PENDING_MAX && own < PENDING_OF_CLIENT;
}

struct dns_request *dns_forward(struct dns_forwarder *f, const struct dns_client *client, const uint8_t *query, size_t len) {
  struct err err;
  struct dns_request *r = has_room(f, client) ? malloc(sizeof *r + PREFIX + len) : NULL;
  if (!r)
    return NULL;
  *r = (struct dns_request){
      .forwarder = f, .next = f->first, .at = &f->first, .client = *client, .len = len, .io = {.cb = on_event, .arg = r, .fd = -1}};
  r->timer = (struct loop_timer){.cb = try_again, .arg = r};
  r->answer = BUF_INIT(PREFIX + DNS_MESSAGE_MAX);
  if (f->first)
    f->first->at = &r->next;
  f->first = r;
  r->query[0] = (uint8_t)(len >> 8);
  r->query[1] = (uint8_t)len;
  memcpy(r->query + PREFIX, query, len);
  memcpy(r->client_id, query, sizeof r->client_id);
  read_resolvers(f);
  if (crypto_random(r->query + PREFIX, sizeof r->client_id, &err) == 0 && ask_next(r) == 0)
    return r;
  dns_forward_cancel(r);
  return NULL;
}

/* ---- life ---- */

struct dns_forwarder *dns_forwarder_new(struct loop *loop, const char *resolv_conf, uint16_t port, uint32_t own, dns_answered *answered, void *arg) {
  struct dns_forwarder *f = calloc(1, sizeof *f);
  if (f) {
    f->loop = loop;
    f->resolv_conf = resolv_conf;
    f->port = port;
    f->own = own;
    f->answered = answered;
    f->arg = arg;
  }
  return f;
}

void dns_forwarder_free(struct dns_forwarder *f) {
  while (f && f->first)
    dns_forward_cancel(f->first);
  free(f);
}
