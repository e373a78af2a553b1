#include "orca-proxy/dns/dns_connection.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/buf.h"
#include "orca-proxy/dns/dns_message.h"

#define CONNECTIONS_MAX 128u
#define CONNECTIONS_OF_CLIENT 16u
#define IDLE (10 * NS_PER_SEC)
#define PREFIX 2u

struct dns_connections {
  struct loop *loop;
  dns_answer *answer;
  void *arg;
  struct dns_connection *first;
};

struct dns_connection {
  struct dns_connections *all;
  struct dns_connection *next, **at;
  struct dns_client client;
  struct loop_io io;
  struct loop_timer idle;
  struct dns_request *request; /* forwarded; nothing is read meanwhile */
  struct buf in, out;
};

static void end(struct dns_connection *c) {
  dns_forward_cancel(c->request);
  loop_io_remove(c->all->loop, &c->io);
  close(c->io.fd);
  loop_timer_cancel(c->all->loop, &c->idle);
  buf_free(&c->in);
  buf_free(&c->out);
  *c->at = c->next;
  if (c->next)
    c->next->at = c->at;
  free(c);
}

static void on_idle(void *arg) {
  end(arg);
}

static void add_message(struct dns_connection *c, const uint8_t *message, size_t len) {
  const uint8_t prefix[PREFIX] = {(uint8_t)(len >> 8), (uint8_t)len};
  buf_add(&c->out, prefix, sizeof prefix);
  buf_add(&c->out, message, len);
}

/* Answers the next query that has arrived whole. Returns whether there was one; -1: the connection is to be closed. */
static int answer_next(struct dns_connection *c) {
  uint8_t out[DNS_MESSAGE_MAX];
  size_t len = c->in.len < PREFIX ? 0 : (size_t)c->in.data[0] << 8 | c->in.data[1], answer_len;
  if (len > DNS_QUERY_MAX)
    return -1;
  if (c->in.len < PREFIX + len || c->in.len < PREFIX)
    return 0;
  enum dns_reply reply = c->all->answer(c->all->arg, &c->client, c->in.data + PREFIX, len, out, &answer_len, &c->request);
  if (reply == DNS_REPLY_NONE)
    return -1;
  loop_timer_in(c->all->loop, &c->idle, IDLE);
  if (reply == DNS_REPLY_WRITTEN)
    add_message(c, out, answer_len);
  buf_consume(&c->in, PREFIX + len);
  return 1;
}

/* Sends what is written. Returns -1 when the connection is to be closed. */
static int flush(struct dns_connection *c) {
  if (buf_failed(&c->out))
    return -1;
  ssize_t n = c->out.len ? send(c->io.fd, c->out.data, c->out.len, MSG_NOSIGNAL) : 0;
  if (n < 0)
    return errno == EAGAIN || errno == EINTR ? 0 : -1;
  buf_consume(&c->out, (size_t)n);
  return 0;
}

/* Goes on as far as possible without waiting, then waits for the client to send or to take data. */
static void proceed(struct dns_connection *c) {
  struct err err;
  int rc = flush(c);
  while (rc == 0 && !c->request && !c->out.len && (rc = answer_next(c)) > 0)
    rc = flush(c);
  uint32_t events = c->out.len ? EPOLLOUT : c->request ? 0 : EPOLLIN;
  if (rc < 0 || loop_io_change(c->all->loop, &c->io, events, &err) < 0)
    end(c);
}

static void on_event(void *arg, uint32_t events) {
  struct dns_connection *c = arg;
  ssize_t n = events & EPOLLIN ? buf_read(&c->in, c->io.fd, c->in.cap - c->in.len) : 1;
  if (n == 0 || (n < 0 && errno != EAGAIN) || events & (EPOLLERR | EPOLLHUP))
    end(c);
  else
    proceed(c);
}

void dns_connection_answer(struct dns_connection *c, const uint8_t *message, size_t len) {
  c->request = NULL;
  add_message(c, message, len);
  proceed(c);
}

static bool has_room(const struct dns_connections *all, const struct sockaddr_in *from) {
  unsigned count = 0, own = 0;
  for (const struct dns_connection *c = all->first; c; c = c->next) {
    count++;
    own += c->client.address.sin_addr.s_addr == from->sin_addr.s_addr;
  }
  return count < CONNECTIONS_MAX && own < CONNECTIONS_OF_CLIENT;
}

void dns_connections_add(struct dns_connections *all, int fd, const struct sockaddr_in *from, bool names_only) {
  struct err err;
  struct dns_connection *c = has_room(all, from) ? malloc(sizeof *c) : NULL;
  if (!c) {
    close(fd);
    return;
  }
  *c = (struct dns_connection){
      .all = all, .next = all->first, .at = &all->first, .client = {.address = *from, .connection = c, .names_only = names_only}};
  c->io = (struct loop_io){.cb = on_event, .arg = c, .fd = fd};
  c->idle = (struct loop_timer){.cb = on_idle, .arg = c};
  c->in = BUF_INIT(PREFIX + DNS_QUERY_MAX);
  c->out = BUF_INIT(PREFIX + DNS_MESSAGE_MAX);
  if (all->first)
    all->first->at = &c->next;
  all->first = c;
  if (loop_io_add(all->loop, &c->io, fd, EPOLLIN, &err) < 0)
    end(c);
  else
    loop_timer_in(all->loop, &c->idle, IDLE);
}

struct dns_connections *dns_connections_new(struct loop *loop, dns_answer *answer, void *arg) {
  struct dns_connections *all = malloc(sizeof *all);
  if (all)
    *all = (struct dns_connections){.loop = loop, .answer = answer, .arg = arg};
  return all;
}

void dns_connections_free(struct dns_connections *all) {
  while (all && all->first)
    end(all->first);
  free(all);
}
