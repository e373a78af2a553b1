#include "orca-proxy/dns/dns_bridges.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/overlay/local_network.h"

struct bridge {
  struct bridge *next;
  const struct dns_bridges *all;
  uint32_t address;
  struct dns_view view;
  struct dns_server *server;
};

struct dns_bridges {
  struct loop *loop;
  const char *cluster_id;
  struct dns_server_options options;
  void (*changed)(void *arg);
  struct loop_io addresses; /* the kernel reports their changes */
  struct bridge *list;
};

static const struct dns_view *view(void *arg) {
  struct bridge *b = arg;
  const struct dns_view *common = b->all->options.view(b->all->options.arg);
  if (!common)
    return NULL;
  b->view.names = common->names;
  return &b->view;
}

static bool is_bridge(const struct bridge *b, const struct local_bridge *found) {
  return b->address == found->address && b->view.local_network == found->network && b->view.subnet.prefix == found->subnet.prefix;
}

static void close_all_but(struct dns_bridges *all, const struct local_bridge *found, size_t count) {
  for (struct bridge **at = &all->list, *b; (b = *at);) {
    size_t n = 0;
    while (n < count && !is_bridge(b, &found[n]))
      n++;
    if (n < count) {
      at = &b->next;
      continue;
    }
    *at = b->next;
    dns_server_close(b->server);
    free(b);
  }
}

static struct bridge *open_bridge(struct dns_bridges *all, const struct local_bridge *found, struct err *err) {
  for (struct bridge *b = all->list; b; b = b->next)
    if (is_bridge(b, found))
      return b;
  struct bridge *b = xcalloc(1, sizeof *b);
  struct dns_server_options options = all->options;
  *b = (struct bridge){.next = all->list, .all = all, .address = found->address, .view = {.subnet = found->subnet, .local_network = found->network}};
  options.address = b->view.own_address = found->address;
  options.view = view;
  options.arg = b;
  if ((b->server = dns_server_open(all->loop, &options, err)))
    return all->list = b;
  free(b);
  return NULL;
}

int dns_bridges_follow(struct dns_bridges *all, struct err *err) {
  struct local_bridge *found;
  size_t count;
  bool failed = false, waits = false;
  if (local_bridges_read(all->cluster_id, &found, &count, err) < 0)
    return -1;
  close_all_but(all, found, count);
  for (size_t n = 0; n < count; n++) {
    struct err why;
    const struct bridge *b = open_bridge(all, &found[n], &why);
    if (b && dns_server_listen(b->server, &why) == 0)
      continue;
    waits = true;
    if (!b || why.sys_errno != EADDRINUSE) {
      failed = true;
      *err = why;
    }
  }
  free(found);
  return failed ? -1 : waits;
}

/* What has changed does not matter, so neither do messages that were lost. */
static void on_addresses(void *arg, uint32_t events) {
  struct dns_bridges *all = arg;
  char ignored[64];
  (void)events;
  while (recv(all->addresses.fd, ignored, sizeof ignored, 0) > 0 || errno == ENOBUFS)
    continue;
  all->changed(all->options.arg);
}

struct dns_bridges *dns_bridges_open(struct loop *loop, const char *cluster_id, const struct dns_server_options *server, void (*changed)(void *arg),
                                     struct err *err) {
  const struct sockaddr_nl groups = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV4_IFADDR};
  struct dns_bridges *all = xcalloc(1, sizeof *all);
  *all = (struct dns_bridges){loop, cluster_id, *server, changed, {.cb = on_addresses, .arg = all}, NULL};
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
  if (fd < 0 || bind(fd, (const struct sockaddr *)&groups, sizeof groups) < 0)
    err_errno(err, errno, "local_dns: watching the addresses of this machine");
  else if (loop_io_add(loop, &all->addresses, fd, EPOLLIN, err) == 0)
    return all;
  if (fd >= 0)
    close(fd);
  free(all);
  return NULL;
}

void dns_bridges_close(struct dns_bridges *all) {
  if (!all)
    return;
  int fd = all->addresses.fd;
  close_all_but(all, NULL, 0);
  loop_io_remove(all->loop, &all->addresses);
  close(fd);
  free(all);
}
