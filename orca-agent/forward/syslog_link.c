#include "orca-agent/forward/syslog_link.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/socket_address.h"

#define CHECK_MIN (NS_PER_MS / 2) /* for what the other machine has acknowledged; twice as long each time */
#define CHECK_MAX (20 * NS_PER_MS)
#define TIMEOUT (30 * NS_PER_SEC)

struct syslog_link {
  struct loop *loop;
  struct loop_io io; /* fd -1: not connected */
  struct loop_timer timer;
  union socket_address address;
  const struct buf *body; /* NULL: none is on its way */
  size_t sent;
  bool started;
  int64_t deadline, check;
  syslog_done_fn *done;
  void *arg;
};

/* url: "tcp://10.0.0.5:514", "tcp://[fd00::5]:514". */
static int syslog_address(const char *url, union socket_address *ret) {
  char host[64];
  const char *at = strncmp(url, "tcp://", 6) == 0 ? url + 6 : "", *end = *at == '[' ? strchr(at, ']') : strchr(at, ':');
  const char *colon = end && *end == ']' ? end + 1 : end;
  if (!end || *colon != ':' || end - at >= (int)sizeof host || strspn(colon + 1, "0123456789") != strlen(colon + 1))
    return -1;
  unsigned long port = strtoul(colon + 1, NULL, 10);
  bool v6 = *at == '[';
  snprintf(host, sizeof host, "%.*s", (int)(end - at) - v6, at + v6);
  return socket_address_set(ret, host, port) && v6 == (ret->sa.sa_family == AF_INET6) ? 0 : -1;
}

static void disconnect(struct syslog_link *l) {
  loop_io_remove(l->loop, &l->io);
  if (l->io.fd >= 0)
    close(l->io.fd);
  l->io.fd = -1;
}

static void finish(struct syslog_link *l, const struct err *why) {
  l->body = NULL;
  loop_timer_cancel(l->loop, &l->timer);
  if (why)
    disconnect(l);
  else
    loop_io_remove(l->loop, &l->io);
  l->done(l->arg, why);
}

static void fail(struct syslog_link *l, int number) {
  struct err err;
  err_errno(&err, number, "syslog");
  finish(l, &err);
}

static void check_later(struct syslog_link *l) {
  l->check = l->check * 2 < CHECK_MAX ? l->check * 2 : CHECK_MAX;
  loop_timer_in(l->loop, &l->timer, l->check);
}

static void on_io(void *arg, uint32_t events) {
  struct syslog_link *l = arg;
  int failed = 0;
  socklen_t len = sizeof failed;
  if (getsockopt(l->io.fd, SOL_SOCKET, SO_ERROR, &failed, &len) < 0 || failed || events & (EPOLLHUP | EPOLLERR)) {
    fail(l, failed ? failed : ECONNRESET);
    return;
  }
  ssize_t n = send(l->io.fd, l->body->data + l->sent, l->body->len - l->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (n < 0 && errno != EAGAIN && errno != EINTR) {
    fail(l, errno);
    return;
  }
  l->sent += n > 0 ? (size_t)n : 0;
  if (l->sent < l->body->len)
    return;
  loop_io_remove(l->loop, &l->io);
  check_later(l);
}

static int start_connection(struct syslog_link *l, struct err *err) {
  int fd = socket(l->address.sa.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 || (connect(fd, &l->address.sa, socket_address_len(&l->address)) < 0 && errno != EINPROGRESS)) {
    err_errno(err, errno, "syslog");
    if (fd >= 0)
      close(fd);
    return -1;
  }
  l->io.fd = fd;
  return 0;
}

/* A server that has ended its side reads nothing more. */
static bool is_closed(const struct syslog_link *l) {
  char byte;
  ssize_t n = recv(l->io.fd, &byte, 1, MSG_DONTWAIT | MSG_PEEK);
  return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

static void on_timer(void *arg) {
  struct syslog_link *l = arg;
  struct err err;
  int unsent = 0;
  if (!l->started) {
    l->started = true;
    if (l->io.fd >= 0 && is_closed(l))
      disconnect(l);
    if ((l->io.fd < 0 && start_connection(l, &err) < 0) || loop_io_add(l->loop, &l->io, l->io.fd, EPOLLOUT, &err) < 0)
      finish(l, &err);
    else
      loop_timer_at(l->loop, &l->timer, l->deadline);
  } else if (loop_now(l->loop) >= l->deadline) {
    fail(l, ETIMEDOUT);
  } else if (is_closed(l)) {
    fail(l, ECONNRESET);
  } else if (l->sent == l->body->len && ioctl(l->io.fd, SIOCOUTQ, &unsent) == 0 && !unsent) {
    finish(l, NULL);
  } else {
    check_later(l);
  }
}

void syslog_link_send(struct syslog_link *l, const struct buf *body) {
  l->body = body;
  l->sent = 0;
  l->started = false;
  l->check = CHECK_MIN;
  l->deadline = loop_now(l->loop) + TIMEOUT;
  loop_timer_in(l->loop, &l->timer, 0);
}

struct syslog_link *syslog_link_new(struct loop *loop, const char *url, syslog_done_fn *done, void *arg, struct err *err) {
  struct syslog_link *l = xcalloc(1, sizeof *l);
  *l = (struct syslog_link){.loop = loop, .io = {.cb = on_io, .arg = l, .fd = -1}, .timer = {.cb = on_timer, .arg = l}, .done = done, .arg = arg};
  if (syslog_address(url, &l->address) == 0)
    return l;
  err_set(err, ERR_INVALID, "%.200s: expected a URL such as tcp://10.0.0.5:514", url);
  free(l);
  return NULL;
}

void syslog_link_free(struct syslog_link *l) {
  if (!l)
    return;
  disconnect(l);
  loop_timer_cancel(l->loop, &l->timer);
  free(l);
}
