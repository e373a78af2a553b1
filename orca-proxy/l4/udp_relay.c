#include "orca-proxy/l4/udp_relay.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/doctor/port_owner.h"
#include "common/log.h"
#include "common/loop.h"
#include "orca-proxy/l4/udp_clients.h"
#include "orca-proxy/listen.h"

#define DATAGRAM_MAX 65535u
#define AT_ONCE 64 /* datagrams of one socket, so that others get their turn */
#define CLIENTS_MAX 16384u
#define BUCKETS 16384u
#define IDLE_LIMIT (120 * NS_PER_SEC)
#define SWEEP_EVERY (10 * NS_PER_SEC)

struct place { /* a socket of a port */
  struct udp_relay *relay;
  struct loop_io io;
  uint16_t port;
  int family;
  bool dual; /* of IPv6, and takes IPv4, too */
};

struct client {
  struct loop_io io; /* connected to the instance */
  struct place *place;
  struct sockaddr_storage addr;
  socklen_t addr_len;
  struct in6_pktinfo to6; /* the address that it has sent to, from which the answers go */
  struct in_pktinfo to4;
  uint64_t instance;
  uint32_t service;
  int64_t used;
  struct client *next_in_bucket;
  struct client *older, *newer;
  TAILQ_ENTRY(client) of_service;
};

struct share { /* a service's clients, the longest unused first */
  TAILQ_HEAD(, client) clients;
  unsigned count;
};

struct counters {
  _Atomic uint64_t clients, bytes_in, bytes_out;
};

struct udp_relay {
  char address[64];
  struct loop *loop;
  pthread_t thread;
  /* control's: */
  uint64_t open[(UINT16_MAX + 1) / 64]; /* a bit for each port */
  /* the thread's: */
  struct place **places;
  size_t place_count;
  struct udp_routes routes;
  struct client *buckets[BUCKETS], *oldest, *newest;
  unsigned client_count, clients_max;
  struct share shares[WORKER_SERVICES_MAX];
  struct buf before; /* clients of the process before, until there are ports */
  struct loop_timer sweep;
  uint8_t data[DATAGRAM_MAX];
  struct counters counters[WORKER_SERVICES_MAX];
};

struct change { /* from control to the thread */
  struct udp_relay *relay;
  struct udp_routes routes;
  struct place **opened;
  size_t opened_count;
};

/* ---- choosing ---- */

static uint64_t mix(uint64_t x) { /* the finalizer of SplitMix64 */
  x = (x ^ x >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
  x = (x ^ x >> 27) * UINT64_C(0x94d049bb133111eb);
  return x ^ x >> 31;
}

/* Rendezvous hashing: an instance that comes or goes moves only its own clients. */
int udp_choose(const struct udp_endpoint *list, size_t count, const uint8_t *ip, size_t len) {
  uint64_t client = UINT64_C(0xcbf29ce484222325), best = 0;
  int chosen = -1;
  for (size_t i = 0; i < len; i++)
    client = (client ^ ip[i]) * UINT64_C(0x100000001b3);
  for (size_t i = 0; i < count; i++) {
    uint64_t score = mix(client ^ mix(list[i].instance));
    if (chosen < 0 || score > best) {
      chosen = (int)i;
      best = score;
    }
  }
  return chosen;
}

static const struct udp_port *port_of(const struct udp_relay *r, uint16_t port) {
  size_t low = 0, high = r->routes.port_count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (r->routes.ports[middle].port < port)
      low = middle + 1;
    else
      high = middle;
  }
  return low < r->routes.port_count && r->routes.ports[low].port == port ? &r->routes.ports[low] : NULL;
}

/* ---- clients ---- */

static size_t bucket_of(const struct place *place, const struct sockaddr_storage *addr, socklen_t len) {
  struct {
    uint8_t addr[sizeof *addr];
    const struct place *place;
  } key = {.place = place};
  memcpy(key.addr, addr, len);
  return crypto_table_hash(&key, sizeof key) % BUCKETS;
}

static void unlink_use(struct udp_relay *r, struct client *c) {
  TAILQ_REMOVE(&r->shares[c->service].clients, c, of_service);
  r->shares[c->service].count--;
  *(c->older ? &c->older->newer : &r->oldest) = c->newer;
  *(c->newer ? &c->newer->older : &r->newest) = c->older;
}

static void link_use(struct udp_relay *r, struct client *c) {
  struct share *share = &r->shares[c->service];
  if (!share->count++)
    TAILQ_INIT(&share->clients);
  TAILQ_INSERT_TAIL(&share->clients, c, of_service);
  c->used = loop_now(r->loop);
  c->older = r->newest;
  c->newer = NULL;
  *(c->older ? &c->older->newer : &r->oldest) = c;
  r->newest = c;
}

static void close_client(struct udp_relay *r, struct client *c) {
  struct client **at = &r->buckets[bucket_of(c->place, &c->addr, c->addr_len)];
  while (*at != c)
    at = &(*at)->next_in_bucket;
  *at = c->next_in_bucket;
  unlink_use(r, c);
  loop_io_remove(r->loop, &c->io);
  close(c->io.fd);
  free(c);
  r->client_count--;
}

static uint32_t service_of(const struct udp_port *port) {
  return port->service < WORKER_SERVICES_MAX ? port->service : WORKER_SERVICES_MAX - 1;
}

/* Senders' addresses can be forged in any number: a service that has half of all clients displaces only its own. */
static void make_room(struct udp_relay *r, const struct udp_port *port) {
  const struct share *share = &r->shares[service_of(port)];
  close_client(r, share->count >= r->clients_max / 2 ? TAILQ_FIRST(&share->clients) : r->oldest);
}

static void sweep(void *arg) {
  struct udp_relay *r = arg;
  while (r->oldest && r->oldest->used + IDLE_LIMIT < loop_now(r->loop))
    close_client(r, r->oldest);
  loop_timer_in(r->loop, &r->sweep, SWEEP_EVERY);
}

/* Answers go from the address that the client has sent to. */
static void send_back(struct client *c, const uint8_t *data, size_t len) {
  union {
    struct cmsghdr head;
    uint8_t room[CMSG_SPACE(sizeof c->to6)];
  } control = {0};
  bool v6 = c->place->family == AF_INET6;
  struct iovec iov = {.iov_base = (void *)(uintptr_t)data, .iov_len = len};
  struct msghdr message = {.msg_name = &c->addr,
                           .msg_namelen = c->addr_len,
                           .msg_iov = &iov,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = v6 ? CMSG_SPACE(sizeof c->to6) : CMSG_SPACE(sizeof c->to4)};
  struct cmsghdr *info = CMSG_FIRSTHDR(&message);
  info->cmsg_level = v6 ? IPPROTO_IPV6 : IPPROTO_IP;
  info->cmsg_type = v6 ? IPV6_PKTINFO : IP_PKTINFO;
  info->cmsg_len = v6 ? CMSG_LEN(sizeof c->to6) : CMSG_LEN(sizeof c->to4);
  if (v6)
    memcpy(CMSG_DATA(info), &c->to6, sizeof c->to6);
  else
    memcpy(CMSG_DATA(info), &c->to4, sizeof c->to4);
  (void)sendmsg(c->place->io.fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL); /* one that is lost is lost as on the network */
}

static void on_answer(void *arg, uint32_t events) {
  struct client *c = arg;
  struct udp_relay *r = c->place->relay;
  struct counters *count = &r->counters[c->service];
  (void)events;
  for (int i = 0; i < AT_ONCE; i++) {
    ssize_t n = recv(c->io.fd, r->data, sizeof r->data, MSG_DONTWAIT);
    if (n < 0 && errno != EAGAIN && errno != EINTR) { /* nothing listens there: the next datagram tries again */
      close_client(r, c);
      return;
    }
    if (n < 0)
      break;
    atomic_fetch_add_explicit(&count->bytes_out, (uint64_t)n, memory_order_relaxed);
    send_back(c, r->data, (size_t)n);
  }
  unlink_use(r, c);
  link_use(r, c);
}

/* source: the port from which the instance gets the datagrams; 0: any. */
static int connect_instance(const struct udp_endpoint *e, uint16_t target, uint16_t source) {
  union table_addr to = e->addr;
  bool is4 = to.sa.sa_family == AF_INET;
  if (is4)
    to.in.sin_port = htons(target);
  else
    to.in6.sin6_port = htons(target);
  int fd = socket(to.sa.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  union table_addr own = {.in6 = {.sin6_family = to.sa.sa_family, .sin6_port = htons(source)}}; /* sockaddr_in has its port at the same place */
  if (fd >= 0 && source && bind(fd, &own.sa, is4 ? sizeof own.in : sizeof own.in6) < 0) {
    close(fd);
    return -1;
  }
  if (fd >= 0 && connect(fd, &to.sa, is4 ? sizeof to.in : sizeof to.in6) == 0)
    return fd;
  if (fd >= 0)
    close(fd);
  return -1;
}

static struct client *add_client(struct udp_relay *r, struct place *place, const struct sockaddr_storage *addr, socklen_t len,
                                 const struct udp_port *port, const struct udp_endpoint *e, uint16_t source) {
  int fd = connect_instance(e, port->target, source);
  struct client *c = fd >= 0 ? calloc(1, sizeof *c) : NULL;
  if (c)
    c->io = (struct loop_io){.cb = on_answer, .arg = c};
  if (!c || loop_io_add(r->loop, &c->io, fd, EPOLLIN, NULL) < 0) {
    if (fd >= 0)
      close(fd);
    free(c);
    return NULL;
  }
  c->place = place;
  memcpy(&c->addr, addr, sizeof c->addr);
  c->addr_len = len;
  c->instance = e->instance;
  c->service = service_of(port);
  struct client **bucket = &r->buckets[bucket_of(place, addr, len)];
  c->next_in_bucket = *bucket;
  *bucket = c;
  link_use(r, c);
  r->client_count++;
  return c;
}

static struct client *new_client(struct udp_relay *r, struct place *place, const struct sockaddr_storage *addr, socklen_t len) {
  const struct udp_port *port = port_of(r, place->port);
  const struct sockaddr_in *in = (const void *)addr;
  const struct sockaddr_in6 *in6 = (const void *)addr;
  bool is4 = addr->ss_family == AF_INET, mapped = !is4 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr);
  const uint8_t *ip = is4 ? (const uint8_t *)&in->sin_addr : in6->sin6_addr.s6_addr + (mapped ? 12 : 0);
  int chosen = port ? udp_choose(r->routes.endpoints + port->first, port->count, ip, is4 || mapped ? 4 : 16) : -1;
  if (chosen < 0)
    return NULL;
  if (r->client_count == r->clients_max)
    make_room(r, port);
  struct client *c = add_client(r, place, addr, len, port, &r->routes.endpoints[port->first + (uint32_t)chosen], 0);
  if (c)
    atomic_fetch_add_explicit(&r->counters[c->service].clients, 1, memory_order_relaxed);
  return c;
}

static struct client *client_of(struct udp_relay *r, struct place *place, const struct sockaddr_storage *addr, socklen_t len) {
  for (struct client *c = r->buckets[bucket_of(place, addr, len)]; c; c = c->next_in_bucket)
    if (c->place == place && c->addr_len == len && memcmp(&c->addr, addr, len) == 0) {
      unlink_use(r, c);
      link_use(r, c);
      return c;
    }
  return new_client(r, place, addr, len);
}

static void keep_destination(struct client *c, struct msghdr *message) {
  for (struct cmsghdr *info = CMSG_FIRSTHDR(message); info; info = CMSG_NXTHDR(message, info)) {
    if (info->cmsg_level == IPPROTO_IPV6 && info->cmsg_type == IPV6_PKTINFO)
      memcpy(&c->to6, CMSG_DATA(info), sizeof c->to6);
    if (info->cmsg_level == IPPROTO_IP && info->cmsg_type == IP_PKTINFO) {
      struct in_pktinfo to;
      memcpy(&to, CMSG_DATA(info), sizeof to);
      c->to4 = (struct in_pktinfo){.ipi_spec_dst = to.ipi_addr}; /* the kernel chooses the interface */
    }
  }
  c->to6.ipi6_ifindex = IN6_IS_ADDR_LINKLOCAL(&c->to6.ipi6_addr) ? c->to6.ipi6_ifindex : 0;
}

static void on_datagram(void *arg, uint32_t events) {
  struct place *place = arg;
  struct udp_relay *r = place->relay;
  (void)events;
  for (int i = 0; i < AT_ONCE; i++) {
    struct sockaddr_storage addr = {0};
    alignas(struct cmsghdr) uint8_t control[256];
    struct iovec iov = {.iov_base = r->data, .iov_len = sizeof r->data};
    struct msghdr message = {
        .msg_name = &addr, .msg_namelen = sizeof addr, .msg_iov = &iov, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    ssize_t n = recvmsg(place->io.fd, &message, MSG_DONTWAIT);
    if (n < 0)
      return;
    struct client *c = client_of(r, place, &addr, message.msg_namelen);
    if (!c)
      continue;
    keep_destination(c, &message);
    atomic_fetch_add_explicit(&r->counters[c->service].bytes_in, (uint64_t)n, memory_order_relaxed);
    if (send(c->io.fd, r->data, (size_t)n, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 && errno != EAGAIN)
      close_client(r, c);
  }
}

/* ---- from one process to the next ---- */

static struct in6_addr map4(struct in_addr ip) {
  struct in6_addr mapped = {.s6_addr = {[10] = 0xff, [11] = 0xff}};
  memcpy(mapped.s6_addr + 12, &ip, sizeof ip);
  return mapped;
}

static void save_client(const struct client *c, struct buf *out) {
  const struct sockaddr_in *in = (const void *)&c->addr;
  struct udp_saved saved = {.port = c->place->port, .instance = c->instance, .to = c->to6.ipi6_addr};
  union table_addr own = {.in = {0}};
  socklen_t len = sizeof own;
  if (getsockname(c->io.fd, &own.sa, &len) < 0)
    return;
  saved.source = ntohs(own.in.sin_port);
  memcpy(&saved.from, &c->addr, sizeof saved.from);
  if (c->place->family == AF_INET) {
    saved.from = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = in->sin_port, .sin6_addr = map4(in->sin_addr)};
    saved.to = map4(c->to4.ipi_spec_dst);
  }
  udp_client_write(out, &saved);
}

/* Its instance may have gone, or its port been taken: then its next datagram makes it anew. */
static void restore_client(struct udp_relay *r, struct place *place, const struct udp_saved *saved) {
  const struct udp_port *port = port_of(r, place->port);
  bool is4 = place->family == AF_INET;
  struct sockaddr_storage addr = {0};
  struct sockaddr_in in = {.sin_family = AF_INET, .sin_port = saved->from.sin6_port};
  memcpy(&in.sin_addr, saved->from.sin6_addr.s6_addr + 12, sizeof in.sin_addr);
  memcpy(&addr, is4 ? (const void *)&in : &saved->from, is4 ? sizeof in : sizeof saved->from);
  for (uint32_t i = 0; port && i < port->count; i++) {
    const struct udp_endpoint *e = &r->routes.endpoints[port->first + i];
    struct client *c = e->instance == saved->instance && r->client_count < r->clients_max
                           ? add_client(r, place, &addr, is4 ? sizeof in : sizeof saved->from, port, e, saved->source)
                           : NULL;
    if (!c)
      continue;
    c->to6 = (struct in6_pktinfo){.ipi6_addr = saved->to, .ipi6_ifindex = IN6_IS_ADDR_LINKLOCAL(&saved->to) ? saved->from.sin6_scope_id : 0};
    memcpy(&c->to4.ipi_spec_dst, saved->to.s6_addr + 12, sizeof c->to4.ipi_spec_dst);
    return;
  }
}

static void restore_clients(struct udp_relay *r) {
  char *at = NULL;
  struct udp_saved saved;
  for (char *line = strtok_r((char *)r->before.data, "\n", &at); line; line = strtok_r(NULL, "\n", &at)) {
    bool good = udp_client_read(line, &saved), is4 = good && IN6_IS_ADDR_V4MAPPED(&saved.from.sin6_addr);
    for (size_t i = 0; good && i < r->place_count; i++) {
      struct place *place = r->places[i];
      if (place->port == saved.port && (is4 || place->family == AF_INET6) && (!is4 || place->family == AF_INET || place->dual)) {
        restore_client(r, place, &saved);
        break;
      }
    }
  }
  buf_free(&r->before);
}

/* ---- ports ---- */

static int open_socket(const struct listen_address *a) {
  int on = 1, off = 0, fd = socket(a->addr.sa.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  bool v6 = a->addr.sa.sa_family == AF_INET6;
  bool ok = fd >= 0 && setsockopt(fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_RECVPKTINFO : IP_PKTINFO, &on, sizeof on) == 0 &&
            (!v6 || setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, a->dual ? &off : &on, sizeof on) == 0) &&
            bind(fd, &a->addr.sa, v6 ? sizeof a->addr.in6 : sizeof a->addr.in) == 0;
  if (ok || fd < 0)
    return fd;
  int why = errno;
  close(fd);
  errno = why;
  return -1;
}

static int open_place(struct change *change, const struct listen_address *a, uint16_t port) {
  struct listen_address at = *a;
  int fd = open_socket(&at);
  if (fd < 0 && a->dual && (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL)) { /* a machine without IPv6 */
    at.addr = (union table_addr){.in = {.sin_family = AF_INET, .sin_port = htons(port)}};
    fd = open_socket(&at);
  }
  if (fd < 0)
    return a->optional && errno != EADDRINUSE ? 0 : -1;
  struct place *place = calloc(1, sizeof *place), **more = place ? reallocarray(change->opened, change->opened_count + 1, sizeof *more) : NULL;
  if (!more) {
    free(place);
    close(fd);
    errno = ENOMEM;
    return -1;
  }
  *place = (struct place){.relay = change->relay, .port = port, .family = at.addr.sa.sa_family, .dual = at.dual};
  place->io = (struct loop_io){.cb = on_datagram, .arg = place, .fd = fd};
  change->opened = more;
  more[change->opened_count++] = place;
  return 0;
}

static void close_place(struct udp_relay *r, size_t i) {
  struct place *place = r->places[i];
  for (struct client *c = r->oldest, *next; c; c = next) {
    next = c->newer;
    if (c->place == place)
      close_client(r, c);
  }
  loop_io_remove(r->loop, &place->io);
  close(place->io.fd);
  free(place);
  r->places[i] = r->places[--r->place_count];
}

/* Clients of instances that are gone choose again. */
static void drop_moved_clients(struct udp_relay *r) {
  for (struct client *c = r->oldest, *next; c; c = next) {
    const struct udp_port *port = port_of(r, c->place->port);
    bool there = false;
    next = c->newer;
    for (uint32_t i = 0; port && i < port->count; i++)
      there |= r->routes.endpoints[port->first + i].instance == c->instance;
    if (!there)
      close_client(r, c);
  }
}

static void apply(void *arg) {
  struct change *change = arg;
  struct udp_relay *r = change->relay;
  udp_routes_free(&r->routes);
  r->routes = change->routes;
  for (size_t i = r->place_count; i-- > 0;)
    if (!port_of(r, r->places[i]->port))
      close_place(r, i);
  struct place **all = reallocarray(r->places, r->place_count + change->opened_count + 1, sizeof *all);
  r->places = all ? all : r->places;
  for (size_t i = 0; i < change->opened_count; i++) {
    struct place *place = change->opened[i];
    int fd = place->io.fd;
    if (all && loop_io_add(r->loop, &place->io, fd, EPOLLIN, NULL) == 0) {
      r->places[r->place_count++] = place;
      continue;
    }
    log_error("out of memory for a UDP port", "port", log_u64(place->port));
    close(fd);
    free(place);
  }
  drop_moved_clients(r);
  if (r->before.len && r->place_count)
    restore_clients(r);
  free(change->opened);
  free(change);
}

int udp_relay_set(struct udp_relay *r, struct udp_routes *routes, struct err *err) {
  struct change *change = calloc(1, sizeof *change);
  uint64_t wanted[(UINT16_MAX + 1) / 64] = {0};
  int rc = 0;
  if (!change)
    return err_set(err, ERR_MEMORY, "listen on UDP ports: out of memory");
  *change = (struct change){.relay = r, .routes = *routes};
  *routes = (struct udp_routes){0};
  for (size_t i = 0; i < change->routes.port_count; i++) {
    uint16_t port = change->routes.ports[i].port;
    uint64_t bit = UINT64_C(1) << port % 64;
    struct listen_address at[2];
    unsigned count = r->open[port / 64] & bit ? 0 : listen_http(r->address, port, at);
    bool ok = true;
    for (unsigned k = 0; k < count && ok; k++)
      ok = open_place(change, &at[k], port) == 0;
    if (!ok && rc == 0) {
      rc = err_errno(err, errno, "listen on UDP port %u", port);
      port_owner_explain(err, IPPROTO_UDP, port);
    }
    if (ok)
      wanted[port / 64] |= bit;
  }
  memcpy(r->open, wanted, sizeof wanted);
  if (loop_post(r->loop, apply, change) == 0)
    return rc;
  memset(r->open, 0, sizeof r->open);
  udp_routes_free(&change->routes);
  for (size_t i = 0; i < change->opened_count; i++) {
    close(change->opened[i]->io.fd);
    free(change->opened[i]);
  }
  free(change->opened);
  free(change);
  return err_set(err, ERR_MEMORY, "listen on UDP ports: out of memory");
}

/* ---- life ---- */

static void *run(void *arg) {
  struct udp_relay *r = arg;
  struct err err;
  pthread_setname_np(pthread_self(), "udp");
  if (loop_run(r->loop, &err) < 0)
    log_error("UDP forwarding stopped", "error", err.msg);
  return NULL;
}

static void stop(void *arg) {
  loop_stop(arg);
}

struct udp_relay *udp_relay_new(const char *node_address, const struct buf *clients, struct err *err) {
  struct udp_relay *r = calloc(1, sizeof *r);
  if (!r) {
    err_set(err, ERR_MEMORY, "out of memory for UDP forwarding");
    return NULL;
  }
  snprintf(r->address, sizeof r->address, "%s", node_address);
  struct rlimit files; /* each client has a socket, and HTTP needs some too */
  r->clients_max = getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur / 2 < CLIENTS_MAX ? (unsigned)(files.rlim_cur / 2) : CLIENTS_MAX;
  r->before = BUF_INIT(UDP_CLIENTS_MAX);
  buf_add(&r->before, clients->data, clients->len);
  r->sweep = (struct loop_timer){.cb = sweep, .arg = r};
  r->loop = loop_new(NULL, err);
  if (r->loop) {
    loop_timer_in(r->loop, &r->sweep, SWEEP_EVERY);
    sigset_t all, before; /* signals are for the main thread */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int why = pthread_create(&r->thread, NULL, run, r);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (why == 0)
      return r;
    err_errno(err, why, "starting the UDP forwarding thread");
  }
  if (r->loop)
    loop_free(r->loop);
  buf_free(&r->before);
  free(r);
  return NULL;
}

void udp_relay_free(struct udp_relay *r, struct buf *clients) {
  if (!r)
    return;
  while (loop_post(r->loop, stop, r->loop) < 0) /* out of memory, for a moment */
    usleep(10000);
  pthread_join(r->thread, NULL);
  (void)loop_once(r->loop, 0, NULL); /* takes in the last change, whose sockets are closed with the others */
  for (const struct client *c = r->oldest; c && clients; c = c->newer)
    save_client(c, clients);
  while (r->place_count)
    close_place(r, r->place_count - 1);
  buf_free(&r->before);
  loop_timer_cancel(r->loop, &r->sweep);
  loop_free(r->loop);
  udp_routes_free(&r->routes);
  free(r->places);
  free(r);
}

void udp_routes_free(struct udp_routes *routes) {
  free(routes->ports);
  free(routes->endpoints);
  *routes = (struct udp_routes){0};
}

struct udp_counters udp_relay_counters(const struct udp_relay *r, uint32_t service) {
  const struct counters *c = r ? &r->counters[service < WORKER_SERVICES_MAX ? service : WORKER_SERVICES_MAX - 1] : NULL;
  if (!c)
    return (struct udp_counters){0};
  return (struct udp_counters){atomic_load_explicit(&c->clients, memory_order_relaxed), atomic_load_explicit(&c->bytes_in, memory_order_relaxed),
                               atomic_load_explicit(&c->bytes_out, memory_order_relaxed)};
}
