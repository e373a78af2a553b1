#include "orca-proxy/dns/dns_server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-proxy/dns/dns_connection.h"
#include "orca-proxy/dns/dns_forward.h"
#include "orca-proxy/dns/dns_message.h"

#define BACKLOG 64
#define RECEIVE_BUFFER (1 << 20) /* bytes, as far as the kernel allows: more than the burst that the agent's firewall lets one container send */
#define DATAGRAMS 64             /* in one round of the event loop */

struct dns_server {
  struct loop *loop;
  struct dns_server_options options;
  struct dns_forwarder *forwarder;
  struct dns_connections *connections;
  struct loop_io udp, tcp;
};

/* ---- answers ---- */

static enum dns_reply answer(void *arg, const struct dns_client *client, const uint8_t *query, size_t len, uint8_t *out, size_t *ret_len,
                             struct dns_request **ret_request) {
  struct dns_server *s = arg;
  struct err err;
  uint32_t random = 0;
  const struct dns_view *view = s->options.view(s->options.arg);
  if (!view || crypto_random(&random, sizeof random, &err) < 0)
    return DNS_REPLY_NONE; /* the client asks again */
  enum dns_reply reply = dns_reply(view, ntohl(client->address.sin_addr.s_addr), client->connection, random, query, len, out, ret_len);
  if (reply != DNS_REPLY_FORWARD || (!client->names_only && (*ret_request = dns_forward(s->forwarder, client, query, len))))
    return reply;
  struct dns_query q;
  bool parsed = dns_parse_query(query, len, &q) == DNS_PARSED;
  *ret_len = dns_write_code(query, parsed ? &q : NULL, client->names_only ? DNS_REFUSED : DNS_SERVER_FAILURE, out);
  return DNS_REPLY_WRITTEN;
}

static void send_datagram(struct dns_server *s, const struct sockaddr_in *to, const uint8_t *message, size_t len) {
  if (sendto(s->udp.fd, message, len, 0, (const struct sockaddr *)to, sizeof *to) < 0)
    log_debug("a DNS answer could not be sent", "error", strerror(errno)); /* the client asks again */
}

static void on_answered(void *arg, const struct dns_client *client, const uint8_t *message, size_t len) {
  struct dns_server *s = arg;
  if (client->connection)
    dns_connection_answer(client->connection, message, len);
  else
    send_datagram(s, &client->address, message, len);
}

union control {
  struct cmsghdr header;
  uint8_t bytes[CMSG_SPACE(sizeof(int))];
};

/* The field is a byte with a datagram, and an int with a connection. */
static bool is_marked(const struct msghdr *message) {
  const struct cmsghdr *c = CMSG_FIRSTHDR(message);
  int tos = 0;
  if (!c || c->cmsg_level != IPPROTO_IP || c->cmsg_type != IP_TOS)
    return false;
  if (c->cmsg_len == CMSG_LEN(sizeof tos))
    memcpy(&tos, c + 1, sizeof tos);
  else
    tos = *(const uint8_t *)(c + 1);
  return (unsigned)tos >> 2 == OVERLAY_NAMES_ONLY_DSCP;
}

static void on_datagrams(void *arg, uint32_t events) {
  (void)events;
  struct dns_server *s = arg;
  uint8_t query[DNS_QUERY_MAX + 1], out[DNS_MESSAGE_MAX];
  for (int i = 0; i < DATAGRAMS; i++) {
    struct dns_client client = {0};
    struct dns_request *request;
    union control control;
    struct iovec data = {query, sizeof query};
    struct msghdr message = {.msg_name = &client.address,
                             .msg_namelen = sizeof client.address,
                             .msg_iov = &data,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = sizeof control};
    size_t len;
    ssize_t n = recvmsg(s->udp.fd, &message, 0);
    if (n < 0)
      return;
    client.names_only = is_marked(&message);
    if (n <= (ssize_t)DNS_QUERY_MAX && answer(s, &client, query, (size_t)n, out, &len, &request) == DNS_REPLY_WRITTEN)
      send_datagram(s, &client.address, out, len);
  }
}

static void on_connection(void *arg, uint32_t events) {
  (void)events;
  struct dns_server *s = arg;
  struct sockaddr_in from;
  socklen_t size = sizeof from;
  int fd = accept4(s->tcp.fd, (struct sockaddr *)&from, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0)
    return;
  union control control;
  size = sizeof control;
  bool marked =
      getsockopt(fd, IPPROTO_IP, IP_PKTOPTIONS, &control, &size) == 0 && is_marked(&(struct msghdr){.msg_control = &control, .msg_controllen = size});
  dns_connections_add(s->connections, fd, &from, marked);
}

/* ---- life ---- */

static int open_socket(struct dns_server *s, struct loop_io *io, int type, struct err *err) {
  int on = 1;
  char address[16];
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(s->options.port), .sin_addr.s_addr = htonl(s->options.address)};
  overlay_print_address(s->options.address, address);
  int fd = socket(AF_INET, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  /* SO_REUSEADDR: by UDP a DNS server on all addresses, like dnsmasq, may run beside this one. */
  if (fd >= 0 && setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof on) == 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
      setsockopt(fd, IPPROTO_IP, IP_RECVTOS, &on, sizeof on) == 0 && bind(fd, (struct sockaddr *)&at, sizeof at) == 0 &&
      (type == SOCK_DGRAM || listen(fd, BACKLOG) == 0) && loop_io_add(s->loop, io, fd, EPOLLIN, err) == 0)
    return 0;
  int e = errno;
  if (fd >= 0)
    close(fd);
  return err_errno(err, e, "serve DNS at %s, %s port %u%s", address, type == SOCK_DGRAM ? "UDP" : "TCP", s->options.port,
                   e == EADDRINUSE ? " (configure this node's DNS server not to listen on this address)" : "");
}

static bool is_bound_to(int fd, const struct dns_server_options *o) {
  struct sockaddr_in at = {0};
  socklen_t len = sizeof at;
  return getsockname(fd, (struct sockaddr *)&at, &len) == 0 && at.sin_family == AF_INET && ntohl(at.sin_addr.s_addr) == o->address &&
         ntohs(at.sin_port) == o->port;
}

/* Uses a copy of the socket from before, if there is one at this address. */
static int open_udp(struct dns_server *s, struct err *err) {
  int before = s->options.udp_socket, fd = before >= 0 && is_bound_to(before, &s->options) ? fcntl(before, F_DUPFD_CLOEXEC, 0) : -1;
  if (fd < 0)
    return open_socket(s, &s->udp, SOCK_DGRAM, err);
  if (loop_io_add(s->loop, &s->udp, fd, EPOLLIN, err) == 0)
    return 0;
  close(fd);
  return -1;
}

/* Also for a socket that an earlier release has opened. */
static int configure_udp(int fd, struct err *err) {
  int size = RECEIVE_BUFFER, on = 1;
  if (setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size) < 0 || setsockopt(fd, IPPROTO_IP, IP_RECVTOS, &on, sizeof on) < 0)
    return err_errno(err, errno, "opening the DNS query socket");
  return 0;
}

static void close_socket(struct dns_server *s, struct loop_io *io) {
  if (io->fd < 0)
    return;
  loop_io_remove(s->loop, io);
  close(io->fd);
}

struct dns_server *dns_server_open(struct loop *loop, const struct dns_server_options *o, struct err *err) {
  struct dns_server *s = calloc(1, sizeof *s);
  if (!s) {
    err_set(err, ERR_MEMORY, "out of memory for the DNS server");
    return NULL;
  }
  s->loop = loop;
  s->options = *o;
  s->udp = (struct loop_io){.cb = on_datagrams, .arg = s, .fd = -1};
  s->tcp = (struct loop_io){.cb = on_connection, .arg = s, .fd = -1};
  s->forwarder = dns_forwarder_new(loop, o->resolv_conf, o->port, o->address, on_answered, s);
  s->connections = dns_connections_new(loop, answer, s);
  if (!s->forwarder || !s->connections)
    err_set(err, ERR_MEMORY, "out of memory for the DNS server");
  else if (open_udp(s, err) == 0 && configure_udp(s->udp.fd, err) == 0)
    return s;
  dns_server_close(s);
  return NULL;
}

int dns_server_listen(struct dns_server *s, struct err *err) {
  return s->tcp.fd >= 0 ? 0 : open_socket(s, &s->tcp, SOCK_STREAM, err);
}

int dns_server_socket(const struct dns_server *s) {
  return s->udp.fd;
}

void dns_server_close(struct dns_server *s) {
  if (!s)
    return;
  close_socket(s, &s->udp);
  close_socket(s, &s->tcp);
  dns_connections_free(s->connections); /* cancels what they wait for */
  dns_forwarder_free(s->forwarder);
  free(s);
}
