#include "orca-proxy/worker.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "orca-proxy/h2/h2.h"
#include "orca-proxy/h2/h2_link.h"
#include "orca-proxy/http/ask.h"

#define EVENTS 256
#define EVENT_US 10 /* what one takes, roughly */
#define ACCEPTS 64  /* in one turn */
#define REST_US 50  /* of a round, for what can wait until its events have been handled; besides, for about as long as they took */
#define FREE_EXCHANGES_MAX 1024
#define ACCEPT_PAUSE_MS 100

static void read_clock(struct worker *w) {
  w->now_us = worker_clock_us();
  w->now_ms = w->now_us / 1000;
}

/* ---- counters, endpoints, tables ---- */

struct service_counters *counters_of(struct worker *w, uint32_t service) {
  if (service >= WORKER_SERVICES_MAX)
    service = WORKER_SERVICES_MAX - 1;
  struct counters_page *page = atomic_load_explicit(&w->counters[service / 64], memory_order_relaxed);
  if (!page) {
    if (!(page = calloc(1, sizeof *page)))
      return NULL;
    atomic_store_explicit(&w->counters[service / 64], page, memory_order_release);
  }
  return &page->of[service % 64];
}

struct service_state *state_of(struct worker *w, uint32_t service) {
  if (service >= WORKER_SERVICES_MAX)
    service = WORKER_SERVICES_MAX - 1;
  if (!counters_of(w, service))
    return NULL;
  return &atomic_load_explicit(&w->counters[service / 64], memory_order_relaxed)->state[service % 64];
}

const struct service_counters *worker_counters(const struct worker *w, uint32_t service) {
  if (service >= WORKER_SERVICES_MAX)
    return NULL;
  const struct counters_page *page = atomic_load_explicit(&w->counters[service / 64], memory_order_acquire);
  return page ? &page->of[service % 64] : NULL;
}

uint64_t worker_connections(const struct worker *w) {
  return atomic_load_explicit(&w->clients, memory_order_relaxed);
}

uint64_t worker_accepted(const struct worker *w) {
  return atomic_load_explicit(&w->accepted, memory_order_relaxed);
}

static void forget_endpoint(struct worker *w, struct endpoint *e) {
  upstream_close_idle(w, e);
  w->endpoints[e->slot] = NULL;
  free(e->instance);
  free(e);
}

static bool grow_endpoints(struct worker *w, uint32_t slot) {
  if (slot < w->endpoint_count)
    return true;
  size_t count = w->endpoint_count ? w->endpoint_count : 64;
  while (count <= slot)
    count *= 2;
  struct endpoint **list = reallocarray(w->endpoints, count, sizeof(struct endpoint *));
  if (!list)
    return false;
  memset(list + w->endpoint_count, 0, (count - w->endpoint_count) * sizeof(struct endpoint *));
  w->endpoints = list;
  w->endpoint_count = count;
  return true;
}

static struct endpoint *make_endpoint(struct worker *w, const struct table_endpoint *te) {
  struct endpoint *e = calloc(1, sizeof *e);
  char *instance = strdup(te->instance);
  if (!e || !instance || !grow_endpoints(w, te->slot)) {
    free(e);
    free(instance);
    return NULL;
  }
  e->slot = te->slot;
  e->service = te->service;
  e->incarnation = te->incarnation;
  e->revision_id = te->revision_id;
  e->sticky = te->sticky;
  e->h2 = te->h2;
  e->tls = te->tls;
  e->addr = te->addr;
  e->instance = instance;
  const char *dot = strrchr(instance, '.');
  e->number = dot ? (uint32_t)strtoul(dot + 1, NULL, 10) : 0;
  e->in_table = true;
  w->endpoints[e->slot] = e;
  return e;
}

struct endpoint *endpoint_of(struct worker *w, const struct table_endpoint *te) {
  struct endpoint *e = te->slot < w->endpoint_count ? w->endpoints[te->slot] : NULL;
  return e ? e : make_endpoint(w, te);
}

static bool is_busy(const struct endpoint *e) {
  return e->balance.outstanding || e->streams.outstanding;
}

void endpoint_release(struct worker *w, struct endpoint *e, struct balance_endpoint *of) {
  of->outstanding--;
  if (is_busy(e) || e->in_table)
    return;
  uint32_t slot = e->slot;
  forget_endpoint(w, e);
  w->shared->events.idle(w->shared->events.arg, w->index, slot);
}

static void switch_table(struct worker *w, const struct table *t) {
  const struct table *old = w->table;
  w->table = t;
  read_clock(w);
  waiting_table_changed(w, old);
  exchange_abort_anonymous_streams(w);
  for (size_t i = 0; i < w->endpoint_count; i++)
    if (w->endpoints[i])
      w->endpoints[i]->in_table = false;
  for (size_t i = 0; i < t->endpoint_count; i++) {
    const struct table_endpoint *te = &t->endpoints[i];
    struct endpoint *e = te->slot < w->endpoint_count ? w->endpoints[te->slot] : NULL;
    if (e && e->incarnation != te->incarnation) /* the slot is only reused after control has learned that the endpoint is idle here */
      forget_endpoint(w, e);
    else if (e) {
      e->in_table = true;
      e->closing_since = 0;
      e->revision_id = te->revision_id;
      e->sticky = te->sticky;
      e->h2 = te->h2;
      e->tls = te->tls;
    }
  }
  size_t busy_count = 0;
  uint32_t *busy = w->endpoint_count ? calloc(w->endpoint_count, sizeof *busy) : NULL;
  for (size_t i = 0; i < w->endpoint_count; i++) {
    struct endpoint *e = w->endpoints[i];
    if (!e || e->in_table)
      continue;
    if (!is_busy(e))
      forget_endpoint(w, e);
    else {
      upstream_close_idle(w, e);
      leaving_table_changed(w, e);
      if (busy)
        busy[busy_count++] = e->slot;
    }
  }
  w->shared->events.switched(w->shared->events.arg, w->index, t->seq, busy, busy_count);
  free(busy);
}

/* ---- passwords ---- */

void worker_checked(struct password_check *c) {
  struct worker *w = c->worker;
  c->next = atomic_load_explicit(&w->checked, memory_order_relaxed);
  while (!atomic_compare_exchange_weak_explicit(&w->checked, &c->next, c, memory_order_release, memory_order_relaxed))
    ;
  worker_wake(w);
}

static void take_checked(struct worker *w) {
  struct password_check *c = atomic_exchange_explicit(&w->checked, NULL, memory_order_acquire);
  for (struct password_check *next; c; c = next) {
    next = c->next;
    struct exchange *x = c->exchange;
    if (c->right)
      password_cache_add(&w->passwords, c->digest);
    if (x)
      exchange_checked(w, x);
    else
      password_check_free(c);
  }
}

/* ---- the round ---- */

void worker_again(struct worker *w, struct client *c) {
  if (c->again || c->sock.closed)
    return;
  if (w->again_count == w->again_size) {
    size_t size = w->again_size ? w->again_size * 2 : 64;
    struct client **again = reallocarray(w->again, size, sizeof(struct client *));
    if (!again) {
      c->sock.failed = true; /* no memory to continue it: its next event or its timeout ends it */
      return;
    }
    w->again = again;
    w->again_size = size;
  }
  c->again = true;
  w->again[w->again_count++] = c;
}

int64_t worker_clock_us(void) {
  struct timespec ts;
  clock_gettime(CLOCK_MONOTONIC, &ts);
  return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

static void run_again(struct worker *w, int64_t end) {
  size_t count = w->again_count, done = 0;
  for (; done < count && (done == 0 || worker_clock_us() < end); done++) {
    struct client *c = w->again[done];
    if (!c)
      continue;
    c->again = false;
    client_run(w, c);
  }
  w->again_count -= done;
  memmove(w->again, w->again + done, w->again_count * sizeof(struct client *));
}

static void close_fd(struct worker *w, const struct sock *s) {
  /* Closing removes a socket from epoll only if no other process has it. After a fork the parent still does for a moment, and shares the epoll:
   * remove it explicitly. */
  if (atomic_load_explicit(&w->shared->draining, memory_order_relaxed))
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, s->fd, NULL);
  close(s->fd);
}

/* A socket with data that nobody has read takes as long as several requests to close. */
static void free_deferred(struct worker *w, int64_t end) {
  unsigned enough = w->closing_count - w->closing_count / 32; /* keeps up with any number */
  while (w->deferred_free) {
    struct sock *s = w->deferred_free;
    if (s->fd >= 0 && w->closing_count < enough && worker_clock_us() >= end)
      break;
    w->deferred_free = s->next;
    if (s->fd >= 0) {
      close_fd(w, s);
      w->closing_count--;
    }
    if ((s->kind == SOCK_CLIENT || s->kind == SOCK_H2) && ((struct client *)s)->again)
      for (size_t i = 0; i < w->again_count; i++)
        if (w->again[i] == (struct client *)s)
          w->again[i] = NULL;
    if (s->kind == SOCK_LINK)
      h2_link_free(s);
    else if (s->kind == SOCK_H2 || s->kind == SOCK_CALL)
      recycler_put(&w->h2_memory, s);
    else
      free(s); /* a client or an upstream begins with its sock */
  }
  while (w->free_exchange_count > FREE_EXCHANGES_MAX) {
    struct exchange *x = w->free_exchanges;
    w->free_exchanges = x->next;
    w->free_exchange_count--;
    free(x);
  }
}

static void set_accepting(struct worker *w, bool on) {
  if (w->accepting == on)
    return;
  w->accepting = on;
  for (unsigned i = 0; w->listeners && i < w->listeners->count; i++) {
    struct epoll_event ev = {.events = on ? EPOLLIN : 0, .data.ptr = &w->listeners->list[i].sock};
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_MOD, w->listeners->list[i].sock.fd, &ev);
  }
}

static void take_sites(struct worker *w) {
  sites_free(w->sites);
  w->sites = atomic_exchange_explicit(&w->next_sites, NULL, memory_order_acquire);
}

static void accept_clients(struct worker *w, struct listener *l) {
  for (unsigned i = 0; i < ACCEPTS; i++) {
    if (worker_connections(w) >= w->shared->clients_max) {
      /* At the limit, close the client that has been idle longest, else the one that has been sending its head for the longest time. When all are
       * busy, new clients wait in the kernel. */
      struct client *last = w->idle.idle_next != &w->idle ? w->idle.idle_next : w->heads.idle_next;
      if (last == &w->heads) {
        w->accept_again_ms = w->now_ms + ACCEPT_PAUSE_MS;
        set_accepting(w, false);
        return;
      }
      client_close(w, last);
    }
    union {
      struct sockaddr sa;
      struct sockaddr_storage room;
    } peer;
    socklen_t len = sizeof peer;
    int fd = accept4(l->sock.fd, &peer.sa, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
      if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
        w->accept_again_ms = w->now_ms + ACCEPT_PAUSE_MS;
        set_accepting(w, false);
      }
      return;
    }
    atomic_store_explicit(&w->accepted, worker_accepted(w) + 1, memory_order_relaxed);
    /* A challenge was acknowledged before this connection began, but perhaps after this round did. */
    if (atomic_load_explicit(&w->next_sites, memory_order_relaxed))
      take_sites(w);
    if (l->front == FRONT_PORT)
      stream_accept(w, fd, l->service, l->target);
    else
      client_accept(w, fd, &peer.sa, l->front);
  }
}

static struct listener_set *set_new(const struct worker_listener *from, unsigned count) {
  struct listener_set *set = malloc(sizeof *set + count * sizeof set->list[0]);
  for (unsigned i = 0; !set && i < count; i++)
    close(from[i].fd);
  if (!set)
    return NULL;
  set->count = count;
  for (unsigned i = 0; i < count; i++)
    set->list[i] = (struct listener){
        .sock = {.kind = SOCK_LISTENER, .fd = from[i].fd}, .front = from[i].front, .service = from[i].service, .target = from[i].target};
  return set;
}

static void set_free(struct listener_set *set) {
  for (unsigned i = 0; set && i < set->count; i++)
    close(set->list[i].sock.fd);
  free(set);
}

/* Control has duplicates of these sockets, so closing them does not remove them from epoll: do it explicitly. */
static void set_remove(struct worker *w, struct listener_set *set) {
  for (unsigned i = 0; set && i < set->count; i++)
    (void)epoll_ctl(w->epoll_fd, EPOLL_CTL_DEL, set->list[i].sock.fd, NULL);
  set_free(set);
}

static int set_add(struct worker *w, struct listener_set *set) {
  for (unsigned i = 0; i < set->count; i++) {
    struct epoll_event ev = {.events = w->accepting ? EPOLLIN : 0, .data.ptr = &set->list[i].sock};
    if (epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, set->list[i].sock.fd, &ev) < 0)
      return -1;
  }
  return 0;
}

/* Replaces the listeners between two rounds, when no event of the old ones is pending. Clients in their queues are accepted first. */
static void take_listeners(struct worker *w) {
  struct listener_set *next = atomic_exchange_explicit(&w->next_listeners, NULL, memory_order_acquire);
  for (unsigned i = 0; w->listeners && i < w->listeners->count; i++) {
    uint64_t before;
    do {
      before = worker_accepted(w);
      accept_clients(w, &w->listeners->list[i]);
    } while (worker_accepted(w) - before == ACCEPTS);
  }
  if (set_add(w, next) < 0) { /* on failure the old ones stay */
    set_remove(w, next);
    return;
  }
  set_remove(w, w->listeners);
  w->listeners = next;
}

static void take_tls(struct worker *w) {
  tls_server_free(w->tls);
  w->tls = atomic_exchange_explicit(&w->next_tls, NULL, memory_order_acquire);
}

static void begin_drain(struct worker *w) {
  w->stopping = w->draining = true;
  w->stop_by_ms = w->now_ms + WORKER_DRAIN_MS;
  set_remove(w, w->listeners);
  w->listeners = NULL;
  client_drain(w);
  h2_drain(w);
  waiting_stop(w);
}

static void begin_stop(struct worker *w) {
  w->stopping = true;
  w->stop_by_ms = w->now_ms + WORKER_STOP_MS;
  set_remove(w, w->listeners);
  w->listeners = NULL;
  while (w->idle.idle_next != &w->idle)
    client_close(w, w->idle.idle_next);
  h2_drain(w);
  waiting_stop(w);
}

static void dispatch(struct worker *w, struct sock *s, uint32_t events) {
  if (s->kind == SOCK_LISTENER) {
    if (!w->stopping)
      accept_clients(w, (struct listener *)s);
    return;
  }
  if (s->kind == SOCK_WAKE || s->closed)
    return;
  if (events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR))
    s->readable = true;
  if (events & EPOLLRDHUP)
    s->hung_up = true;
  if (events & EPOLLOUT)
    s->writable = true;
  if (s->kind == SOCK_CLIENT) {
    if (s->tls) /* either may have waited for the other */
      s->readable = s->writable = true;
    if (events & EPOLLERR || (events & EPOLLHUP && ((struct client *)s)->state != CLIENT_PORT)) /* there data may be left to read */
      s->failed = true;
    client_run(w, (struct client *)s);
  } else if (s->kind == SOCK_ASK) {
    ask_event(w, s);
  } else if (s->kind == SOCK_LINK) {
    h2_link_event(w, s);
  } else {
    upstream_event(w, (struct upstream *)s);
  }
}

static void dispatch_all(struct worker *w, const struct epoll_event *events, int count) {
  batch_begin(w, events, count);
  for (int i = 0; i < count; i++) {
    struct sock *s = events[i].data.ptr;
    dispatch(w, s, events[i].events);
    assert(!s->early || s->closed); /* the next round stores the data of other connections in its place */
  }

  unsigned writers = batch_end(w);
  for (unsigned i = 0; i < writers; i++)
    dispatch(w, w->batch.writers[i], EPOLLOUT);
}

static void run_timers(struct worker *w, struct wheel_timer *t) {
  struct sock *s = (struct sock *)((char *)t - offsetof(struct sock, timer));
  if (s->kind == SOCK_CLIENT || s->kind == SOCK_H2)
    client_timeout(w, (struct client *)s);
  else if (s->kind == SOCK_LINK)
    h2_link_timeout(w, s);
  else if (s->kind == SOCK_ASK)
    ask_timeout(w, s);
  else
    upstream_timeout(w, (struct upstream *)s);
}

static void run_rounds(struct worker *w) {
  struct epoll_event events[EVENTS];
  for (;;) {
    const struct table *t = atomic_load_explicit(&w->shared->table, memory_order_acquire);
    if (t != w->table)
      switch_table(w, t);
    if (!w->stopping && atomic_load_explicit(&w->next_listeners, memory_order_relaxed))
      take_listeners(w);
    if (atomic_load_explicit(&w->next_tls, memory_order_relaxed))
      take_tls(w);
    if (atomic_load_explicit(&w->next_sites, memory_order_relaxed))
      take_sites(w);
    if (atomic_load_explicit(&w->shared->pausing, memory_order_acquire))
      return;
    if (!w->stopping && atomic_load_explicit(&w->shared->stopping, memory_order_acquire))
      begin_stop(w);
    if (!w->stopping && atomic_load_explicit(&w->shared->draining, memory_order_acquire))
      begin_drain(w);
    if (w->stopping && (worker_connections(w) == 0 || w->now_ms >= w->stop_by_ms))
      return;
    int wait = w->again_count || w->h2_dirty || w->deferred_free ? 0 : wheel_wait(&w->wheel, w->now_ms);
    if (!w->accepting && !w->stopping && (wait < 0 || wait > ACCEPT_PAUSE_MS))
      wait = ACCEPT_PAUSE_MS;
    if (w->stopping && (wait < 0 || wait > 100))
      wait = 100;
    int n = (int)syscall(SYS_epoll_pwait, w->epoll_fd, events, EVENTS, wait, NULL, (size_t)8);
    read_clock(w);
    if (!w->accepting && w->now_ms >= w->accept_again_ms)
      set_accepting(w, true);
    if (atomic_load_explicit(&w->checked, memory_order_relaxed))
      take_checked(w);
    if (atomic_load_explicit(&w->handshakes.done, memory_order_relaxed))
      client_handshakes_done(w);
    dispatch_all(w, events, n);
    for (struct wheel_timer *timer; (timer = wheel_due(&w->wheel, w->now_ms));)
      run_timers(w, timer);
    int64_t end = w->again_count || w->deferred_free ? worker_clock_us() + REST_US + n * EVENT_US : 0;
    if (w->again_count)
      run_again(w, end);
    if (w->h2_dirty)
      h2_flush(w);
    if (blocks_are_scarce(w))
      h2_make_room(w);
    if (w->deferred_free)
      free_deferred(w, end);
  }
}

static void *run(void *arg) {
  struct worker *w = arg;
  read_ring_open(&w->batch.ring); /* a paused worker continues on a new thread */
  run_rounds(w);
  read_ring_close(&w->batch.ring);
  return NULL;
}

/* ---- life ---- */

struct worker *worker_new(struct worker_shared *shared, unsigned index, const struct worker_listener *listeners, unsigned count, struct err *err) {
  struct worker *w = calloc(1, sizeof *w);
  struct listener_set *set = set_new(listeners, count);
  if (!w || !set) {
    err_set(err, ERR_MEMORY, "out of memory for a worker");
    goto fail;
  }
  w->shared = shared;
  w->index = index;
  handshakes_init(&w->handshakes);
  w->idle.idle_next = w->idle.idle_prev = &w->idle;
  w->heads.idle_next = w->heads.idle_prev = &w->heads;
  w->handshaking.idle_next = w->handshaking.idle_prev = &w->handshaking;
  w->accepting = true;
  w->wake = (struct sock){.kind = SOCK_WAKE, .fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  w->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
  struct epoll_event ev = {.events = EPOLLIN | EPOLLET, .data.ptr = &w->wake}; /* each write is an edge, so the counter is never read */
  if (w->epoll_fd < 0 || w->wake.fd < 0 || epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, w->wake.fd, &ev) < 0) {
    err_errno(err, errno, "worker %u", index);
    goto fail;
  }
  if (set_add(w, set) < 0) {
    err_errno(err, errno, "worker %u", index);
    goto fail;
  }
  w->listeners = set;
  read_clock(w);
  wheel_init(&w->wheel, w->now_ms);
  w->table = NULL;
  return w;
fail:
  if (w && w->epoll_fd > 0)
    close(w->epoll_fd);
  if (w && w->wake.fd > 0)
    close(w->wake.fd);
  set_free(set);
  free(w);
  return NULL;
}

int worker_start(struct worker *w, struct err *err) {
  if (handshakes_start(w, err) < 0)
    return -1;
  int rc = pthread_create(&w->thread, NULL, run, w);
  if (rc)
    return err_errno(err, rc, "worker thread");
  w->started = true;
  return 0;
}

int worker_listen(struct worker *w, const struct worker_listener *listeners, unsigned count, struct err *err) {
  struct listener_set *set = set_new(listeners, count);
  if (!set)
    return err_set(err, ERR_MEMORY, "out of memory while updating listeners");
  set_free(atomic_exchange_explicit(&w->next_listeners, set, memory_order_acq_rel)); /* a set that the worker had not taken yet */
  worker_wake(w);
  return 0;
}

void worker_tls(struct worker *w, struct tls_server *tls) {
  tls_server_free(atomic_exchange_explicit(&w->next_tls, tls, memory_order_acq_rel));
  worker_wake(w);
}

void worker_sites(struct worker *w, struct sites *sites) {
  sites_free(atomic_exchange_explicit(&w->next_sites, sites, memory_order_acq_rel));
  worker_wake(w);
}

void worker_wake(struct worker *w) {
  uint64_t one = 1;
  ssize_t n = write(w->wake.fd, &one, sizeof one);
  (void)n; /* it fails only after 2^64 writes */
}

void worker_join(struct worker *w) {
  if (w->started)
    pthread_join(w->thread, NULL);
  w->started = false;
  handshakes_stop(&w->handshakes);
}

/* The process ends after this, which closes the remaining clients. */
void worker_free(struct worker *w) {
  if (!w)
    return;
  for (struct password_check *c = atomic_load(&w->checked), *next; c; c = next) {
    next = c->next;
    password_check_free(c);
  }
  set_free(w->listeners);
  set_free(atomic_load(&w->next_listeners));
  tls_server_free(w->tls);
  tls_server_free(atomic_load(&w->next_tls));
  sites_free(w->sites);
  sites_free(atomic_load(&w->next_sites));
  for (size_t i = 0; i < w->endpoint_count; i++)
    if (w->endpoints[i])
      forget_endpoint(w, w->endpoints[i]);
  w->again_count = 0;
  h2_flush(w); /* frees closed connections of HTTP/2 */
  free_deferred(w, INT64_MAX);
  recycler_fini(&w->h2_memory);
  while (w->free_exchanges) {
    struct exchange *x = w->free_exchanges;
    w->free_exchanges = x->next;
    free(x);
  }
  while (w->free_blocks) {
    struct block *b = w->free_blocks;
    w->free_blocks = b->next;
    free(b);
  }
  while (w->free_pipes) {
    struct pipe_pair *p = w->free_pipes;
    w->free_pipes = p->next;
    close(p->fd[0]);
    close(p->fd[1]);
    free(p);
  }
  for (size_t i = 0; i < WORKER_SERVICES_MAX / 64; i++)
    free(atomic_load(&w->counters[i]));
  free(w->endpoints);
  free(w->again);
  close(w->epoll_fd);
  close(w->wake.fd);
  free(w);
}
