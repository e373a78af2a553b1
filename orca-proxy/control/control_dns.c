#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/daemon/fdstore.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"
#include "orca-proxy/dns/dns_bridges.h"

#define PORT 53
#define STORED "dns" /* the socket's name in systemd */
#define RESOLV_CONF "/etc/resolv.conf"
#define OPEN_AGAIN (1 * NS_PER_SEC) /* retry for a port in use: the previous proxy may be ending */

/* Returns false where there is no private network, or this node is not in it (yet). */
static bool find_node(const struct control *c, struct overlay_range *ret_subnet, uint32_t *ret_node) {
  const Node__Overlay *overlay = routes_overlay(c->routes);
  struct err err;
  *ret_node = 0;
  for (size_t i = 0; overlay && i < overlay->n_nodes; i++)
    if (strcmp(PB_STR(overlay->nodes[i]->name), c->daemon->config.name) == 0)
      *ret_node = PB_GET(overlay->nodes[i], index, 0);
  return *ret_node && *ret_node < OVERLAY_NODES && overlay_parse(overlay->subnet, ret_subnet, &err) == 0;
}

/* The names are sorted when they are first asked for: several changes of routes may come before. */
static const struct dns_view *view(void *arg) {
  struct control *c = arg;
  if (!c->dns.names)
    c->dns.names = dns_names_new(routes_list(c->routes), routes_count(c->routes), routes_overlay(c->routes));
  c->dns.view.names = c->dns.names;
  return c->dns.names ? &c->dns.view : NULL;
}

static void set_fault(struct control *c, const char *fault) {
  if (strcmp(c->dns.fault, fault) == 0)
    return;
  snprintf(c->dns.fault, sizeof c->dns.fault, "%.250s", fault);
  if (*fault)
    log_error("containers cannot resolve some names", "error", fault);
  control_link_ack(c);
}

void control_dns_routes_changed(struct control *c) {
  dns_names_free(c->dns.names);
  c->dns.names = NULL;
}

/* Queries that come while no proxy runs wait in the socket. */
bool control_dns_adopt(struct control *c, int fd) {
  int type = 0;
  socklen_t len = sizeof type;
  if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) < 0 || type != SOCK_DGRAM)
    return false;
  if (c->dns.adopted >= 0)
    close(c->dns.adopted);
  c->dns.adopted = fd;
  return true;
}

static void close_adopted(struct control *c) {
  if (c->dns.adopted >= 0)
    close(c->dns.adopted);
  c->dns.adopted = -1;
}

static void close_server(struct control *c) {
  dns_server_close(c->dns.server);
  c->dns.server = NULL;
  c->dns.address = 0;
}

static int open_server(struct control *c, uint32_t address, struct err *err) {
  const struct dns_server_options options = {
      .address = address, .port = PORT, .udp_socket = c->dns.adopted, .resolv_conf = RESOLV_CONF, .view = view, .arg = c};
  char text[16];
  if (!(c->dns.server = dns_server_open(c->loop, &options, err)))
    return -1;
  c->dns.address = address;
  fdstore_put(STORED, dns_server_socket(c->dns.server));
  overlay_print_address(address, text);
  log_info("serving DNS", "address", text);
  return 0;
}

static void on_open_again(void *arg) {
  control_dns_follow(arg);
}

static void follow_bridges(struct control *c) {
  const struct dns_server_options options = {.port = PORT, .udp_socket = -1, .resolv_conf = RESOLV_CONF, .view = view, .arg = c};
  struct err err;
  if (!c->dns.bridges)
    c->dns.bridges = dns_bridges_open(c->loop, c->daemon->config.cluster_id, &options, on_open_again, &err);
  int rc = c->dns.bridges ? dns_bridges_follow(c->dns.bridges, &err) : -1;
  set_fault(c, rc < 0 ? err.msg : "");
  if (rc != 0)
    loop_timer_in(c->loop, &c->dns.again, OPEN_AGAIN);
}

void control_dns_follow(struct control *c) {
  struct err err;
  struct dns_view at = {0};
  bool inside = find_node(c, &at.subnet, &at.node);
  uint32_t address = inside ? overlay_node_address(at.subnet, at.node) : 0;
  loop_timer_cancel(c->loop, &c->dns.again);
  if (c->daemon->config.local_dns) {
    follow_bridges(c);
    return;
  }
  c->dns.view = at;
  if (address != c->dns.address) {
    close_server(c);
    fdstore_remove(STORED);
  }
  bool works = !address || ((c->dns.server || open_server(c, address, &err) == 0) && dns_server_listen(c->dns.server, &err) == 0);
  close_adopted(c);
  set_fault(c, works ? "" : err.msg);
  if (!works)
    loop_timer_in(c->loop, &c->dns.again, OPEN_AGAIN);
}

void control_dns_init(struct control *c) {
  c->dns.again = (struct loop_timer){.cb = on_open_again, .arg = c};
  c->dns.adopted = -1;
}

void control_dns_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->dns.again);
  close_server(c);
  dns_bridges_close(c->dns.bridges);
  c->dns.bridges = NULL;
  close_adopted(c);
  control_dns_routes_changed(c);
}

const char *control_dns_fault(const struct control *c) {
  return c->dns.fault;
}
