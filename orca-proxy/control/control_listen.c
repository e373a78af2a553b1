#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "common/daemon/fdstore.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/handover.h"

#define LOOK_AGAIN (30 * NS_PER_SEC)  /* retry for API addresses that this machine does not have yet */
#define LISTEN_AGAIN (1 * NS_PER_SEC) /* retry for a port in use */

uint16_t control_https_port(const struct control *c) {
  uint16_t port = routes_https_port(c->routes);
  return port ? port : c->daemon->config.port_https;
}

uint16_t control_http_port(const struct control *c) {
  uint16_t port = routes_http_port(c->routes);
  return port ? port : c->daemon->config.port_http;
}

static int give_sockets(struct control *c, struct err *err) {
  struct worker_listener list[LISTEN_MAX];
  int rc = 0;
  for (unsigned i = 0; i < c->worker_count; i++) {
    int n = listen_share(&c->sockets, i, c->worker_count, list, err);
    if (n < 0 || worker_listen(c->workers[i], list, (unsigned)n, err) < 0)
      rc = -1;
  }
  return rc;
}

void control_listen_store(const struct control *c) {
  char name[LISTEN_NAME_MAX];
  for (unsigned i = 0; i < c->sockets.count; i++) {
    listen_name(&c->sockets.list[i].addr, name);
    fdstore_put(name, c->sockets.list[i].fd);
  }
}

/* Opens an HTTP or HTTPS port on all addresses, or on none. */
static int open_port(struct control *c, enum front front, uint16_t port, bool wait_if_taken, struct err *err) {
  uint16_t previous = front == FRONT_HTTPS ? c->listen.https_port : c->listen.port;
  struct listen_address now[2], before[2];
  unsigned count = listen_http(c->daemon->config.address, port, now);
  for (unsigned i = 0; i < count; i++) {
    if (wait_if_taken)
      listen_close_conflicts(&c->sockets, &now[i], fdstore_remove);
    if (listen_ensure(&c->sockets, front, &now[i], c->worker_most, wait_if_taken, err) < 0) {
      listen_close_others(&c->sockets, front, before, previous ? listen_http(c->daemon->config.address, previous, before) : 0, fdstore_remove);
      return -1;
    }
  }
  return 0;
}

/* Applies [proxy] http_port. Returns whether the sockets have changed. */
static bool follow_http(struct control *c, struct err *fault) {
  struct listen_address keep[2];
  uint16_t port = control_http_port(c), before = c->listen.port;
  if (port == c->listen.port || open_port(c, FRONT_HTTP, port, false, fault) < 0)
    return false;
  c->listen.port = port;
  listen_close_others(&c->sockets, FRONT_HTTP, keep, listen_http(c->daemon->config.address, port, keep), fdstore_remove);
  log_info("listening", "port", log_u64(port), "before", log_u64(before));
  control_tables_save(c); /* save now: after a restart the proxy must use the same port */
  return true;
}

/* Listens for HTTPS once there is a certificate or a service for other names, and keeps listening. Returns whether the sockets have changed. */
static bool follow_https(struct control *c, uint16_t port, bool wait_if_taken, struct err *fault) {
  struct listen_address list[2];
  bool wanted = (c->sites && sites_tls(c->sites)) || (c->tables.newest && c->tables.newest->tls_default.port);
  if (!wanted || port == c->listen.https_port)
    return false;
  if (open_port(c, FRONT_HTTPS, port, wait_if_taken, fault) < 0)
    return false;

  c->listen.https_port = port;
  listen_close_others(&c->sockets, FRONT_HTTPS, list, listen_http(c->daemon->config.address, port, list), fdstore_remove);
  log_info("listening for HTTPS", "port", log_u64(port));
  return true;
}

static bool find_api_address(const struct node_config *config, const char *listen, const char *host, struct listen_address *ret) {
  bool may_be_translated = (config->behind_nat && strcmp(host, config->address) == 0) || strcmp(host, config->public_address) == 0;
  return listen_api(listen, ret) || (may_be_translated && listen_api_behind_nat(listen, ret));
}

/* Applies [api] listen and its certificate. Returns whether the sockets have changed. */
static bool follow_api(struct control *c, bool wait_if_taken, struct err *fault) {
  struct listen_address keep[LISTEN_API_MAX], a;
  char hosts[LISTEN_API_MAX][64];
  const char *own[LISTEN_API_MAX];
  char *const *list;
  struct err err;
  /* Only a master has an apiserver to forward requests to. */
  size_t count = c->daemon->config.role == NODE_MASTER ? routes_api_listen(c->routes, &list) : 0;
  unsigned n = 0, kept = 0;
  bool changed = false;
  for (size_t i = 0; i < count && n < LISTEN_API_MAX; i++)
    if (spec_listen_host(list[i], hosts[n], sizeof hosts[n]) && find_api_address(&c->daemon->config, list[i], hosts[n], &a)) {
      keep[n] = a;
      own[n] = hosts[n];
      n++;
    }
  if (certificate_want(c->certificate, own, n, &err) < 0)
    *fault = err;
  else if (*certificate_fault(c->certificate))
    err_set(fault, ERR_UNAVAILABLE, "listen for the API: %s", certificate_fault(c->certificate));
  for (unsigned i = 0; i < n; i++) {
    bool had = listen_has(&c->sockets, FRONT_API, &keep[i]);
    if (!had && (!certificate_covers(c->certificate, own[i]) || listen_ensure(&c->sockets, FRONT_API, &keep[i], 1, wait_if_taken, fault) < 0))
      continue;
    if (!had)
      log_info("listening for the API", "address", own[i], "port", log_u64(ntohs(keep[i].addr.in.sin_port)));
    changed |= !had;
    keep[kept++] = keep[i];
  }
  if (n < count)
    loop_timer_in(c->loop, &c->listen.again, LOOK_AGAIN);
  return listen_close_others(&c->sockets, FRONT_API, keep, kept, fdstore_remove) || changed;
}

static void set_fault(struct control *c, const char *fault) {
  if (strcmp(c->listen.fault, fault) == 0)
    return;
  snprintf(c->listen.fault, sizeof c->listen.fault, "%.250s", fault);
  if (*fault)
    log_error("failed to open some listeners", "port", log_u64(c->listen.port), "error", fault);
  control_link_ack(c);
}

void control_listen_follow(struct control *c) {
  struct err api = {0}, http = {0}, err;
  loop_timer_cancel(c->loop, &c->listen.again);
  bool changed = control_ports_follow(c, false, &http); /* first: another service of this node may need a port that has become free */
  control_udp_follow(c, &http);
  changed |= follow_api(c, false, &api);
  changed |= follow_https(c, control_https_port(c), false, &http);
  changed |= follow_http(c, &http);

  /* Publish after the HTTPS port opens, because workers redirect to it, and before give_sockets(), because handshakes need the certificates. */
  control_sites_publish(c);
  if (changed && give_sockets(c, &err) < 0)
    http = err;
  if (changed)
    control_listen_store(c);
  const struct err *fault = http.code != ERR_NONE ? &http : &api;
  set_fault(c, fault->code != ERR_NONE ? fault->msg : "");
  if (fault->code != ERR_NONE)
    loop_timer_in(c->loop, &c->listen.again, LISTEN_AGAIN);
}

static void on_listen_again(void *arg) {
  control_listen_follow(arg);
}

static void take_sockets(struct control *c) {
  int fds[LISTEN_MAX];
  unsigned n = fdstore_take(fds, LISTEN_MAX);
  for (unsigned i = 0; i < n; i++)
    if (!control_dns_adopt(c, fds[i]))
      listen_adopt(&c->sockets, fds[i]);
  if (n)
    log_info("inherited sockets from systemd", "sockets", log_u64(c->sockets.count));
  else
    handover_ask(c->daemon->config.run_dir, &c->sockets);
}

/* Like HTTP, falls back to the port in node.toml. `fault` is always about the configured port. */
static void open_https(struct control *c, struct err *fault) {
  uint16_t port = control_https_port(c), fallback = c->daemon->config.port_https;
  if (follow_https(c, port, true, fault) || port == fallback)
    return;

  struct err ignored;
  (void)follow_https(c, fallback, true, &ignored);
}

int control_listen_open(struct control *c, struct err *err) {
  struct err api = {0};
  uint16_t port = control_http_port(c);
  take_sockets(c);
  int rc = open_port(c, FRONT_HTTP, port, true, err);
  if (rc < 0 && port != c->daemon->config.port_http) { /* the saved port is in use by another process: use the one of node.toml */
    snprintf(c->listen.fault, sizeof c->listen.fault, "%.250s", err->msg);
    log_error("not listening on the port set in cluster.toml", "port", log_u64(port), "error", err->msg);
    port = c->daemon->config.port_http;
    rc = open_port(c, FRONT_HTTP, port, true, err);
    if (rc == 0)
      loop_timer_in(c->loop, &c->listen.again, LISTEN_AGAIN);
  }
  if (rc < 0)
    return -1;
  c->listen.port = port;
  (void)follow_api(c, true, &api);
  open_https(c, &api);
  (void)control_ports_follow(c, true, &api);
  control_udp_follow(c, &api);
  if (api.code != ERR_NONE && !*c->listen.fault) {
    snprintf(c->listen.fault, sizeof c->listen.fault, "%.250s", api.msg);
    loop_timer_in(c->loop, &c->listen.again, LISTEN_AGAIN);
  }
  listen_close_unclaimed(&c->sockets, fdstore_remove);
  return 0;
}

void control_listen_init(struct control *c) {
  c->listen.again = (struct loop_timer){.cb = on_listen_again, .arg = c};
}

void control_listen_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->listen.again);
}

uint16_t control_listen_port(const struct control *c) {
  return c->listen.port;
}

const char *control_listen_fault(const struct control *c) {
  return c->listen.fault;
}
