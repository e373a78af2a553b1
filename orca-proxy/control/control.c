#include "orca-proxy/control/control.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/daemon/fdstore.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/handover.h"
#include "orca-proxy/http/passwords.h"
#include "orca-proxy/http/request_log.h"
#include "orca-proxy/http/spans.h"
#include "orca-proxy/routing/rate.h"

#define HANDOVER_WAIT_MS 3000 /* for a process that takes the listening sockets */

/* Returns how many clients the limit of descriptors allows: each may need a connection to an instance, and both may need a pipe. */
static unsigned clients_for(unsigned workers) {
  struct rlimit r;
  if (getrlimit(RLIMIT_NOFILE, &r) < 0)
    return 256;
  r.rlim_cur = r.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &r) < 0)
    log_warn("failed to raise the open file limit");
  rlim_t files = r.rlim_cur > 1048576 ? 1048576 : r.rlim_cur;
  rlim_t n = (files > 256 ? files - 192 : 64) / 3 / workers;
  return n > 65536 ? 65536 : (unsigned)n;
}

static struct tls_server *server_of_api(const struct control *c) {
  struct tls_server *server = certificate_server(c->certificate);
  if (server)
    tls_server_use_tickets(server, c->tickets);
  return server;
}

static int start_workers(struct control *c, unsigned count, struct err *err) {
  struct worker_listener list[LISTEN_MAX];
  struct tls_server *server = server_of_api(c);
  for (unsigned i = 0; i < count; i++) {
    int n = listen_share(&c->sockets, i, count, list, err);
    if (n < 0 || !(c->workers[i] = worker_new(&c->shared, i, list, (unsigned)n, err)))
      return -1;
    c->worker_count++;
    if (server)
      worker_tls(c->workers[i], tls_server_ref(server));
  }
  control_sites_publish(c);
  for (unsigned i = 0; i < count; i++)
    if (worker_start(c->workers[i], err) < 0)
      return -1;
  control_listen_store(c);
  return 0;
}

static void on_certificate(void *arg) {
  struct control *c = arg;
  struct tls_server *server = server_of_api(c);
  if (c->ending)
    return;
  for (unsigned i = 0; server && i < c->worker_count; i++)
    worker_tls(c->workers[i], tls_server_ref(server));
  control_listen_follow(c);
  control_link_ack(c); /* the status contains the end of the certificate */
}

struct control *control_start(struct daemon *d, const struct control_options *o, struct err *err) {
  struct control *c = calloc(1, sizeof *c);
  if (!c) {
    err_set(err, ERR_MEMORY, "out of memory");
    return NULL;
  }
  unsigned workers = o->workers < WORKER_MAX ? o->workers : WORKER_MAX;
  c->daemon = d;
  c->loop = d->loop;
  control_listen_init(c);
  control_link_init(c);
  control_dns_init(c);
  control_visitors_init(c);
  c->shared.state_dir = d->config.state_dir;
  c->shared.node = d->config.name;
  c->shared.events = (struct worker_events){control_tables_switched, control_tables_idle, control_stats_waiting, control_visitors_ask, c};
  c->shared.clients_max = clients_for(workers);
  c->shared.api_socket.sun_family = AF_UNIX;
  if (!node_api_socket(&d->config, c->shared.api_socket.sun_path, sizeof c->shared.api_socket.sun_path)) {
    err_set(err, ERR_INVALID, "run_dir is too long");
    goto fail;
  }
  c->routes = routes_new();
  c->drain = drain_new(workers);
  c->ids = service_ids_new();
  c->shared.waiting = calloc(WORKER_SERVICES_MAX, sizeof *c->shared.waiting);
  c->shared.rates = rate_table_new();
  c->shared.requests = request_log_new();
  c->shared.spans = spans_new(); /* without it there are no spans */
  c->shared.passwords = passwords_new(worker_checked);
  if (!c->routes || !c->drain || !c->ids || !c->shared.waiting || !c->shared.rates || !c->shared.passwords || !c->shared.requests) {
    err_set(err, ERR_MEMORY, "out of memory");
    goto fail;
  }
  if (!(c->state = state_open(d->config.state_dir, err)))
    goto fail;
  control_predecessor_open(c);
  if (control_tables_open(c, err) < 0)
    goto fail;
  if (o->log != ACCESSLOG_OFF && !(c->shared.log = accesslog_new(o->log, STDOUT_FILENO, err)))
    goto fail;
  if (control_tickets_open(c, err) < 0)
    goto fail;
  control_sites_open(c);
  c->worker_most = workers;
  if (!(c->certificate = certificate_new(c->loop, c->state, on_certificate, c, err)) || control_listen_open(c, err) < 0 ||
      start_workers(c, workers, err) < 0)
    goto fail;
  control_dns_follow(c);
  return c;
fail:
  control_stop(c);
  return NULL;
}

void control_describe(const struct control *c, char *out, size_t size) {
  snprintf(out, size, "serving %zu routes on port %u with %u workers", routes_count(c->routes), control_listen_port(c), c->worker_count);
}

/* Handles events that workers have posted after the end of the loop. */
static void run_pending_events(struct control *c) {
  struct err err;
  if (loop_once(c->loop, 0, &err) < 0)
    log_error("stopping", "error", err.msg);
}

/* Wakes the workers, which check the flags just set, and waits for them. */
static void join_workers(struct control *c) {
  for (unsigned i = 0; i < c->worker_count; i++)
    worker_wake(c->workers[i]);
  for (unsigned i = 0; i < c->worker_count; i++)
    worker_join(c->workers[i]);
}

/* Completes the requests in flight while another process takes over. */
static void drain(struct control *c, int ask, uint64_t connections) {
  struct err err;
  atomic_store_explicit(&c->shared.pausing, false, memory_order_release);
  atomic_store_explicit(&c->shared.draining, true, memory_order_release);
  if (c->shared.log && accesslog_resume(c->shared.log, &err) < 0)
    log_error("failed to flush the access log", "error", err.msg);
  for (unsigned i = 0; i < c->worker_count; i++)
    if (worker_start(c->workers[i], &err) < 0)
      log_error("connections were dropped", "error", err.msg);
  if (ask >= 0)
    handover_give(c->daemon->config.run_dir, ask, &c->sockets, HANDOVER_WAIT_MS);
  log_info("handed over", "connections", log_u64(connections), "process", log_i64(getpid()));
  listen_close_all(&c->sockets);
  join_workers(c);
  control_requests_flush(c);
  if (c->shared.log)
    accesslog_pause(c->shared.log);
}

static uint64_t connections_of(const struct control *c) {
  uint64_t n = 0;
  for (unsigned i = 0; i < c->worker_count; i++)
    n += worker_connections(c->workers[i]);
  return n;
}

void control_hand_over(struct control *c) {
  struct err err;
  c->ending = true;
  int ask = fdstore_has() ? -1 : handover_open(c->daemon->config.run_dir, &err);
  if (ask < 0 && !fdstore_has())
    log_warn("failed to hand over the listening sockets", "error", err.msg);
  control_link_close(c); /* the next process connects with the same identity */
  control_dns_close(c);  /* and answers at the same address */
  control_udp_hand_over(c);
  control_tables_save_due(c);
  control_predecessor_become(c);
  state_release(c->state);
  atomic_store_explicit(&c->shared.pausing, true, memory_order_release);
  join_workers(c);
  control_visitors_release(c);
  passwords_wait(c->shared.passwords);
  control_requests_flush(c);
  if (c->shared.log)
    accesslog_pause(c->shared.log);
  uint64_t connections = connections_of(c);
  if (ask < 0 && connections == 0)
    return;
  /* No other thread runs, so the child's copy of the memory is consistent. This process ends, and the next one can start at once. */
  pid_t pid = fork();
  if (pid > 0)
    _exit(0);
  if (pid < 0)
    log_error("failed to fork: draining connections before exiting", "error", strerror(errno));
  sigset_t all;
  sigfillset(&all);
  signal(SIGTERM, SIG_DFL); /* a second signal ends it at once */
  signal(SIGINT, SIG_DFL);
  sigprocmask(SIG_UNBLOCK, &all, NULL);
  drain(c, ask, connections);
  log_info("all connections drained", "cut", log_u64(connections_of(c)));
  _exit(0);
}

void control_stop(struct control *c) {
  if (!c)
    return;
  c->ending = true;
  atomic_store_explicit(&c->shared.stopping, true, memory_order_release);
  atomic_store_explicit(&c->shared.pausing, false, memory_order_release);
  control_visitors_release(c);
  join_workers(c);
  if (c->shared.passwords) /* its thread hands checks to workers */
    passwords_wait(c->shared.passwords);
  run_pending_events(c);
  control_visitors_close(c);
  control_tables_save_due(c);
  control_listen_close(c);
  control_dns_close(c);
  udp_relay_free(c->udp, NULL);
  control_link_close(c);
  control_stats_close(c);
  control_requests_close(c);
  control_predecessor_close(c);
  loop_timer_cancel(c->loop, &c->spans_timer);
  certificate_free(c->certificate);
  sites_free(c->sites);
  listen_close_all(&c->sockets);
  accesslog_free(c->shared.log);
  for (unsigned i = 0; i < c->worker_count; i++)
    worker_free(c->workers[i]);
  control_tickets_close(c);
  control_tables_close(c);
  state_close(c->state);
  service_ids_free(c->ids);
  free(c->shared.waiting);
  spans_free(c->shared.spans);
  rate_table_free(c->shared.rates);
  passwords_free(c->shared.passwords);
  drain_free(c->drain);
  routes_free(c->routes);
  free(c);
}
