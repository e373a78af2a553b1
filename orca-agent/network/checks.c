#include "orca-agent/network/checks.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/network/check_core.h"
#include "orca-agent/node/earlier_faults.h"
#include "orca-agent/node/faults.h"

#define TUN "/dev/net/tun"
#define PACKETS_AT_ONCE 256

struct checks {
  struct agent_context *agent;
  struct loop_io io;
  struct loop_timer timer;
  char device[NETWORK_DEVICE_SIZE];
  bool has_warned;
  struct check_actions actions;
  struct check_facts facts;
  struct check_core core;
};

/* ---- the device ---- */

static void close_device(struct checks *c) {
  c->facts.can_send = false;
  if (!c->io.active)
    return;
  int fd = c->io.fd;
  loop_io_remove(c->agent->loop, &c->io);
  close(fd);
}

static int open_device(struct checks *c, const char name[NETWORK_DEVICE_SIZE], struct err *err) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  memcpy(request.ifr_name, name, NETWORK_DEVICE_SIZE);
  memcpy(c->device, name, NETWORK_DEVICE_SIZE);
  int fd = open(TUN, O_RDWR | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0)
    return err_errno(err, errno, TUN);
  int rc = ioctl(fd, TUNSETIFF, &request) < 0 ? err_errno(err, errno, "creating the TUN device %s", name)
                                              : loop_io_add(c->agent->loop, &c->io, fd, EPOLLIN, err);
  if (rc < 0)
    close(fd);
  return rc;
}

static bool has_route(const struct kernel_state *has, const struct kernel_entry *route) {
  for (size_t n = 0; n < has->entry_count; n++)
    if (has->entries[n].kind == KERNEL_ROUTE && has->entries[n].link == route->link && has->entries[n].range.address == route->range.address)
      return true;
  return false;
}

static int set_up_device(struct checks *c, const struct network_plan *plan, struct rtnetlink *rtnetlink, const struct kernel_state *has,
                         struct err *err) {
  struct kernel_link link = {.mtu = CHECK_PACKET_MAX};
  network_bridge_name(overlay_network(plan->subnet, plan->node, 0).address, link.name);
  if (strcmp(c->device, link.name) != 0)
    close_device(c);
  if (!c->io.active && open_device(c, link.name, err) < 0)
    return -1;
  link.index = (int)if_nametoindex(link.name);
  struct kernel_entry route = {.kind = KERNEL_ROUTE, .link = link.index, .range = {check_address(plan->subnet, plan->node), 32}};
  if (has_route(has, &route)) /* a device that is down has none */
    return 0;
  return rtnetlink_change_link(rtnetlink, &link, err) < 0 ? -1 : rtnetlink_add(rtnetlink, &route, 0, err);
}

/* ---- rounds ---- */

static void send_packet(void *arg, const uint8_t *packet, size_t len) {
  const struct checks *c = arg;
  if (write(c->io.fd, packet, len) < 0)
    log_debug("the packet of a check was not sent", "error", strerror(errno)); /* counts as lost */
}

static void report(void *arg, Model__NodeFaultKind kind, const char *peer, const char *text, const char *remedy) {
  const struct checks *c = arg;
  if (text)
    node_fault_set(c->agent, kind, peer, text, remedy);
  else
    node_fault_clear(c->agent, kind, peer);
}

static void on_passed(void *agent, Model__NodeFaultKind kind, const char *peer) {
  earlier_faults_drop(agent, kind, peer);
}

static void receive(struct checks *c) {
  uint8_t packet[CHECK_PACKET_MAX];
  for (int n = 0; n < PACKETS_AT_ONCE && c->io.active; n++) {
    ssize_t len = read(c->io.fd, packet, sizeof packet);
    if (len < 0 && errno != EAGAIN && errno != EINTR) /* somebody has deleted the device: the next comparison makes another */
      close_device(c);
    if (len < 0)
      return;
    check_receive(&c->core, &c->facts, packet, (size_t)len, &c->actions);
  }
}

static void on_readable(void *arg, uint32_t events) {
  (void)events;
  receive(arg);
}

static bool forwarding_is_off(void) {
  char value = 0;
  int fd = open("/proc/sys/net/ipv4/ip_forward", O_RDONLY | O_CLOEXEC);
  bool off = fd >= 0 && read(fd, &value, 1) == 1 && value == '0';
  if (fd >= 0)
    close(fd);
  return off;
}

static void on_round(void *arg) {
  struct checks *c = arg;
  receive(c);
  c->facts.docker_runs = c->agent->core->docker == AGENT_DOCKER_UP;
  c->facts.forwarding_is_off = forwarding_is_off();
  check_round(&c->core, &c->facts, &c->actions);
  check_each_passed(&c->core, on_passed, c->agent);
  if (c->facts.overlay || c->core.overlay.failed || c->core.address.failed)
    loop_timer_in(c->agent->loop, &c->timer, NS_PER_SEC);
}

/* ---- life ---- */

void checks_set_up(struct checks *c, const struct network_plan *plan, struct rtnetlink *rtnetlink, const struct kernel_state *has) {
  struct err err;
  c->facts.encrypted = plan->encrypted;
  c->facts.error = plan->overlap;
  c->facts.missing_address = plan->has_address || c->agent->daemon->config.behind_nat ? 0 : plan->members[0];
  c->facts.can_send = set_up_device(c, plan, rtnetlink, has, &err) == 0;
  if (!c->facts.can_send && !c->has_warned)
    log_warn("DNS and connectivity checks are disabled on this node", "error", err.msg);
  c->has_warned = !c->facts.can_send;
}

/* Other nodes check the path to this one once they know its MTU. */
static void report_mtu(struct agent_context *agent, uint32_t mtu) {
  agent->report.node_dirty |= agent->node.overlay_mtu != mtu;
  agent->node.overlay_mtu = mtu;
  agent->node.has_overlay_mtu = mtu != 0;
}

void checks_follow(struct checks *c, const Node__Overlay *wanted, const struct agent_overlay *overlay, const struct err *error) {
  if (!overlay->subnet.prefix) {
    close_device(c);
    c->facts = (struct check_facts){0};
  }
  c->facts.overlay = wanted;
  c->facts.subnet = overlay->subnet;
  c->facts.node = overlay->node;
  c->facts.mtu = overlay->mtu;
  if (error)
    c->facts.error = *error;
  report_mtu(c->agent, overlay->mtu);
  if (wanted && !loop_timer_is_set(&c->timer))
    loop_timer_in(c->agent->loop, &c->timer, 0);
}

struct checks *checks_open(struct agent_context *agent) {
  struct checks *c = xcalloc(1, sizeof *c);
  c->agent = agent;
  c->io = (struct loop_io){.cb = on_readable, .arg = c};
  c->timer = (struct loop_timer){.cb = on_round, .arg = c};
  c->actions = (struct check_actions){send_packet, report, c};
  return c;
}

void checks_close(struct checks *c) {
  if (!c)
    return;
  loop_timer_cancel(c->agent->loop, &c->timer);
  close_device(c);
  free(c);
}
