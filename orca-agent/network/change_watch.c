#include "orca-agent/network/change_watch.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <sys/epoll.h>

#define SOURCES 2u

/* Returns whether there were any. */
static bool drop_messages(struct mnl_socket *socket) {
  char ignored[32768];
  bool any = false;
  while (mnl_socket_recvfrom(socket, ignored, sizeof ignored) > 0 || errno == ENOBUFS || errno == ENOSPC || errno == EINTR)
    any = true;
  return any;
}

/* What has changed does not matter: everything is compared. So messages that were lost, or did not fit, are no error. */
static void on_input(void *arg, uint32_t events) {
  struct change_watch *watch = arg;
  (void)events;
  if (drop_messages(watch->sockets[0]))
    watch->links_changed = true;
  if (drop_messages(watch->sockets[1]))
    watch->rules_changed = true;
  watch->changed(watch->arg);
}

static int subscribe(struct change_watch *watch, size_t n, int protocol, const unsigned *groups, size_t count, struct err *err) {
  watch->sockets[n] = mnl_socket_open2(protocol, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (!watch->sockets[n] || mnl_socket_bind(watch->sockets[n], 0, MNL_SOCKET_AUTOPID) < 0)
    return err_errno(err, errno, "netlink");
  for (size_t g = 0; g < count; g++) {
    unsigned group = groups[g];
    if (mnl_socket_setsockopt(watch->sockets[n], NETLINK_ADD_MEMBERSHIP, &group, sizeof group) < 0)
      return err_errno(err, errno, "netlink group %u", group);
  }
  watch->io[n] = (struct loop_io){.cb = on_input, .arg = watch};
  return loop_io_add(watch->loop, &watch->io[n], mnl_socket_get_fd(watch->sockets[n]), EPOLLIN, err);
}

int change_watch_open(struct change_watch *watch, struct loop *loop, void (*changed)(void *arg), void *arg, struct err *err) {
  static const unsigned routes[] = {RTNLGRP_LINK, RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV4_ROUTE}, rules[] = {NFNLGRP_NFTABLES};
  *watch = (struct change_watch){.loop = loop, .changed = changed, .arg = arg};
  if (subscribe(watch, 0, NETLINK_ROUTE, routes, sizeof routes / sizeof *routes, err) == 0 &&
      subscribe(watch, 1, NETLINK_NETFILTER, rules, sizeof rules / sizeof *rules, err) == 0)
    return 0;
  change_watch_close(watch);
  return err_context(err, "watching this machine's network");
}

void change_watch_close(struct change_watch *watch) {
  for (size_t n = 0; n < SOURCES; n++) {
    loop_io_remove(watch->loop, &watch->io[n]);
    if (watch->sockets[n])
      mnl_socket_close(watch->sockets[n]);
  }
  *watch = (struct change_watch){0};
}
