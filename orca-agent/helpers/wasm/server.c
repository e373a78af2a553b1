#include "orca-agent/helpers/wasm/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "orca-agent/helpers/wasm/connection.h"
#include "orca-agent/helpers/wasm/request_log.h"

#define STACK_SIZE ((size_t)2 << 20) /* of a thread: the module's stack lies on it */
#define END_TIMEOUT_MS 60000         /* calls end earlier by their own timeout, and Docker's grace may be shorter */

struct listener {
  int fd;
  bool trigger;
};

struct server {
  struct wasm_module *module;
  struct cgi_env env;
  int epoll;
  struct listener listeners[2];
  atomic_bool stops;
  atomic_uint busy;
};

static int listen_on(const char *address, uint16_t port, struct err *err) {
  struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), on = 1;
  if (fd < 0 || inet_pton(AF_INET, address, &v4.sin_addr) != 1 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) < 0 ||
      bind(fd, (const struct sockaddr *)&v4, sizeof v4) < 0 || listen(fd, 1024) < 0) {
    err_errno(err, errno, "listen on %s:%u", address, port);
    if (fd >= 0)
      close(fd);
    return -1;
  }
  return fd;
}

static int add_listener(struct server *s, size_t n, const char *address, uint16_t port, struct err *err) {
  struct listener *l = &s->listeners[n];
  *l = (struct listener){.fd = -1, .trigger = n == 1};
  if (!port)
    return 0;
  if ((l->fd = listen_on(address, port, err)) < 0)
    return -1;
  struct epoll_event ev = {.events = EPOLLIN | EPOLLEXCLUSIVE, .data.ptr = l};
  return epoll_ctl(s->epoll, EPOLL_CTL_ADD, l->fd, &ev) < 0 ? err_errno(err, errno, "epoll") : 0;
}

static void serve(struct server *s, struct connection *c, int operation) {
  atomic_fetch_add(&s->busy, 1);
  enum connection_state state = connection_run(c, s->module, &s->env, atomic_load(&s->stops));
  struct epoll_event ev = {.events = (state == CONNECTION_WRITES ? EPOLLOUT : EPOLLIN) | EPOLLONESHOT | EPOLLRDHUP, .data.ptr = c};
  if (state == CONNECTION_ENDED || epoll_ctl(s->epoll, operation, connection_fd(c), &ev) < 0)
    connection_free(c);
  atomic_fetch_sub(&s->busy, 1);
}

static void accept_one(struct server *s, const struct listener *l) {
  int fd = accept4(l->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK), on = 1;
  if (fd < 0)
    return;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  struct connection *c = connection_new(fd, l->trigger);
  if (c)
    serve(s, c, EPOLL_CTL_ADD);
}

static void *run(void *arg) {
  struct server *s = arg;
  for (;;) {
    struct epoll_event ev;
    if (epoll_wait(s->epoll, &ev, 1, -1) != 1)
      continue;
    if (ev.data.ptr == &s->listeners[0] || ev.data.ptr == &s->listeners[1])
      accept_one(s, ev.data.ptr);
    else
      serve(s, ev.data.ptr, EPOLL_CTL_MOD);
  }
  return NULL;
}

/* The process ends afterwards, and its threads with it. */
static void wait_for_end(struct server *s) {
  sigset_t set;
  int signo;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  sigwait(&set, &signo);
  atomic_store(&s->stops, true);
  for (size_t n = 0; n < 2; n++)
    if (s->listeners[n].fd >= 0)
      shutdown(s->listeners[n].fd, SHUT_RD); /* refuses new connections */
  for (int ms = 0; atomic_load(&s->busy) && ms < END_TIMEOUT_MS; ms += 5)
    nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
}

int server_run(struct wasm_module *module, const struct server_options *o, struct err *err) {
  static struct server s; /* threads use it until the process ends */
  sigset_t set;
  pthread_attr_t attributes;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  s.module = module;
  if (cgi_env_own(environ, &s.env, err) < 0)
    return -1;
  if ((s.epoll = epoll_create1(EPOLL_CLOEXEC)) < 0)
    return err_errno(err, errno, "epoll");
  if (add_listener(&s, 0, o->address, o->port, err) < 0 || add_listener(&s, 1, o->address, o->trigger_port, err) < 0)
    return -1;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, STACK_SIZE);
  for (uint32_t n = 0; n < o->threads; n++) {
    pthread_t thread;
    int why = pthread_create(&thread, &attributes, run, &s);
    if (why)
      return err_errno(err, why, "start thread %u of %u", n + 1, o->threads);
    pthread_detach(thread);
  }
  pthread_attr_destroy(&attributes);
  wait_for_end(&s);
  request_log_flush();
  return 0;
}
