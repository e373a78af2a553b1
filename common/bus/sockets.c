/* The bus's use of czmq: the context of the process, and sockets with their frames and monitors.
 *
 * czmq asserts where libzmq returns an error, and peers can use up a daemon's file descriptors. So nothing that opens a descriptor goes through a
 * call that asserts. What zsock_set_*() asserts on is an invalid value: ours are constants and checked keys. */
#include "common/bus/internal.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/alloc.h"

#define START_DESCRIPTORS 8 /* for the context, its two threads and the first sockets */

/* ---- the context ---- */

static unsigned context_holders; /* buses */

uint64_t bus_unique_number(void) {
  static uint64_t last;
  return ++last;
}

const char *bus_strerror(int code) {
  return zmq_strerror(code); /* libzmq: czmq has no texts for its error numbers */
}

/* Returns 0 when that many descriptors are free, else an errno. For the steps of a daemon's start that assert on a shortage and have no other form.
 */
static int check_descriptors(int wanted) {
  int fds[START_DESCRIPTORS], count = 0;
  while (count < wanted && (fds[count] = eventfd(0, EFD_CLOEXEC)) >= 0)
    count++;
  int code = count < wanted ? errno : 0;
  while (count > 0)
    close(fds[--count]);
  return code;
}

/* zsys_init() takes threads, limits and log targets from ZSYS_* variables that are meant for other programs, and asserts on invalid values. */
static void unset_czmq_variables(void) {
  for (size_t i = 0; environ && environ[i]; i++) {
    char name[64];
    if (strncmp(environ[i], "ZSYS_", 5) != 0)
      continue;
    const char *entry = environ[i];
    snprintf(name, sizeof name, "%.*s", (int)strcspn(entry, "="), entry);
    unsetenv(name);
    if (environ[i] != entry)
      i--; /* the next one has moved here */
  }
}

static int context_hold(struct bus *bus, struct err *err) {
  if (bus->holds_context)
    return 0;
  if (!context_holders) {
    int code = check_descriptors(START_DESCRIPTORS); /* zsys_init() and libzmq's threads assert */
    if (code)
      return err_set(err, ERR_INTERNAL, "start ZeroMQ: %s", bus_strerror(code));
    unset_czmq_variables();
    zsys_handler_set(NULL); /* main.c owns SIGINT and SIGTERM */
    if (!zsys_init())
      out_of_memory();
    zsys_set_logstream(NULL); /* it would be stdout */
  }
  context_holders++;
  bus->holds_context = true;
  return 0;
}

/* Not left to czmq's atexit handler: the proxy forks after it has freed its bus, and no thread may run then. */
void bus_context_release(struct bus *bus) {
  if (bus->holds_context && --context_holders == 0)
    zsys_shutdown();
  bus->holds_context = false;
}

/* ---- sockets ---- */

int bus_socket_open(struct bus *bus, struct bus_socket *s, int type, struct err *err) {
  if (context_hold(bus, err) < 0)
    return -1;
  /* This is zsock_new without its assertion that a descriptor was free. Without a file name, czmq's atexit handler leaves a socket that is still
   * open alone, and does not wait for the context to end. */
  s->handle = zsys_socket(type, NULL, 0);
  if (!s->handle)
    return err_set(err, ERR_INTERNAL, "open a ZeroMQ socket: %s", bus_strerror(errno));
  zsock_set_rcvtimeo(s->handle, 0); /* zframe_recv() has no flag for not waiting */
  s->bus = bus;
  s->check_events = true;
  s->io = (struct loop_io){.cb = bus_on_descriptor, .arg = s};
  if (loop_io_add(bus->loop, &s->io, zsock_fd(s->handle), EPOLLIN, err) == 0)
    return 0;
  zsys_close(s->handle, NULL, 0);
  s->handle = NULL;
  return -1;
}

void bus_socket_common(struct bus_socket *s, const char *endpoint) {
  zsock_set_maxmsgsize(s->handle, (int)BUS_MAX_MESSAGE + 1024); /* CURVE's frame around it */
  zsock_set_linger(s->handle, 0);
  zsock_set_sndhwm(s->handle, 32);
  zsock_set_rcvhwm(s->handle, 32);
  zsock_set_handshake_ivl(s->handle, 5000);
  zsock_set_tcp_keepalive(s->handle, 1);
  zsock_set_tcp_keepalive_idle(s->handle, 30);
  zsock_set_tcp_keepalive_intvl(s->handle, 10);
  zsock_set_tcp_keepalive_cnt(s->handle, 3);
  zsock_set_ipv6(s->handle, strchr(endpoint, '[') != NULL);
  zcert_apply(s->bus->cert, s->handle);
}

int bus_socket_bind(struct bus_socket *s, const char *endpoint) {
  int code = check_descriptors(1); /* libzmq asserts that it can ask for the machine's interfaces */
  if (code)
    return code;
  return zmq_bind(s->handle, endpoint) == 0 ? 0 : errno; /* libzmq: zsock_bind takes only what zsock_new has made */
}

int bus_socket_connect(struct bus_socket *s, const char *endpoint) {
  return zmq_connect(s->handle, endpoint) == 0 ? 0 : errno; /* libzmq: zsock_connect takes only what zsock_new has made */
}

void bus_socket_close(struct bus *bus, struct bus_socket *s, int linger_ms) {
  if (!s->handle)
    return;
  loop_io_remove(bus->loop, &s->io);
  zframe_destroy(&s->scratch);
  zsock_set_linger(s->handle, linger_ms);
  zsys_close(s->handle, NULL, 0);
  s->handle = NULL;
}

bool bus_socket_readable(struct bus_socket *s) {
  if (!s->handle || !s->check_events)
    return false;
  s->check_events = zsock_events(s->handle) & ZMQ_POLLIN;
  return s->check_events;
}

/* ---- frames ---- */

zframe_t *bus_part_new(const void *data, size_t len) {
  return allocated(zframe_new(data, len));
}

void bus_parts_free(zframe_t **parts, unsigned max) {
  for (unsigned i = 0; i < max; i++)
    zframe_destroy(&parts[i]);
}

static int send_part(struct bus_socket *s, zframe_t **part, bool more, int flags) {
  return zframe_send(part, s->handle, flags | ZFRAME_DONTWAIT | (more ? ZFRAME_MORE : 0)) == 0 ? 0 : errno;
}

int bus_socket_send(struct bus_socket *s, zframe_t **part, bool more) {
  return send_part(s, part, more, 0);
}

int bus_socket_send_copy(struct bus_socket *s, const void *data, size_t len, bool more) {
  if (!s->scratch)
    s->scratch = bus_part_new(NULL, 0);
  zframe_reset(s->scratch, data, len);
  return send_part(s, &s->scratch, more, ZFRAME_REUSE);
}

/* Not zmsg_recv, which keeps as many parts as a peer sends. */
unsigned bus_socket_receive(struct bus_socket *s, zframe_t **parts, unsigned max) {
  unsigned count = 0;
  for (unsigned i = 0; i < max; i++)
    parts[i] = NULL;
  for (bool more = true; more; count++) {
    zframe_t *part = zframe_recv(s->handle);
    if (!part) {
      bus_parts_free(parts, max);
      return 0; /* EAGAIN; the parts of one message are never split by it */
    }
    more = zframe_more(part);
    if (count < max)
      parts[count] = part;
    else
      zframe_destroy(&part);
  }
  return count;
}

/* ---- monitors ---- */

/* Has the socket report its events at the endpoint; NULL ends that. Returns 0 or an errno.
 * libzmq: czmq's zmonitor makes this call in an actor, which asserts when descriptors run out and costs a thread for each attempt to connect. */
static int report_events(struct bus_socket *s, const char *endpoint, int events) {
  return zmq_socket_monitor(s->handle, endpoint, events) == 0 ? 0 : errno;
}

int bus_socket_monitor(struct bus *bus, struct bus_socket *s, struct bus_socket *monitor, int events, struct err *err) {
  char name[64];
  snprintf(name, sizeof name, "inproc://monitor-%llu", (unsigned long long)bus_unique_number());
  if (bus_socket_open(bus, monitor, ZMQ_PAIR, err) < 0)
    return -1;
  zsock_set_rcvhwm(monitor->handle, 0);
  int code = report_events(s, name, events);
  if (!code)
    code = bus_socket_connect(monitor, name);
  if (!code)
    return 0;
  report_events(s, NULL, 0);
  bus_socket_close(bus, monitor, 0);
  return err_set(err, ERR_INTERNAL, "watch a socket: %s", bus_strerror(code));
}

/* The I/O thread waits for ever, and holds a lock, when it reports an event to a monitor that is full or gone: so ours is never full, and
 * reporting ends before the monitor does. */
void bus_socket_close_monitored(struct bus *bus, struct bus_socket *s, struct bus_socket *monitor, int linger_ms) {
  if (s->handle)
    report_events(s, NULL, 0);
  bus_socket_close(bus, monitor, 0);
  bus_socket_close(bus, s, linger_ms);
}

unsigned bus_monitor_next(struct bus_socket *monitor) {
  zframe_t *part; /* the event and a value of 32 bits; the second part is the endpoint */
  if (!bus_socket_readable(monitor) || !bus_socket_receive(monitor, &part, 1))
    return 0;
  uint16_t event = 0;
  if (zframe_size(part) == sizeof event + sizeof(uint32_t))
    memcpy(&event, zframe_data(part), sizeof event);
  zframe_destroy(&part);
  return event;
}
