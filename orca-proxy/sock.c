/* Reads and writes of plain sockets, of TLS, and of streams that HTTP/2 carries. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "orca-proxy/conn.h"
#include "orca-proxy/h2/h2.h"
#include "orca-proxy/h2/h2_link.h"
#include "orca-proxy/http/body_buffer.h"

int sock_register(struct worker *w, struct sock *s) {
  struct epoll_event ev = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = s};
  return epoll_ctl(w->epoll_fd, EPOLL_CTL_ADD, s->fd, &ev);
}

void sock_close(struct worker *w, struct sock *s) {
  if (s->closed)
    return;
  s->closed = true;
  wheel_remove(&w->wheel, &s->timer);
  tls_stream_free(s->tls);
  s->tls = NULL;
  sock_free_later(w, s);
}

void sock_free_later(struct worker *w, struct sock *s) {
  s->next = NULL;
  *(w->deferred_free ? &w->last_deferred->next : &w->deferred_free) = s;
  w->last_deferred = s;
  w->closing_count += s->fd >= 0;
}

/* After a short read the socket is empty, or the connection has ended (`hung_up`). */
static ssize_t read_result(struct sock *s, ssize_t n, bool all) {
  if (n > 0) {
    if (!all && !s->hung_up)
      s->readable = false;
    return n;
  }
  s->readable = false;
  if (n == 0) {
    s->hung_up = true;
    return 0;
  }
  if (errno != EAGAIN && errno != EINTR)
    s->failed = true;
  else if (errno == EINTR)
    s->readable = true;
  return -1;
}

/* Use syscall(): libc's wrappers are cancellation points, which cost two atomic operations per call in a process with threads, about 15 % of a
 * request's time. */
static ssize_t plain_recv(int fd, void *data, size_t len) {
  return syscall(SYS_recvfrom, fd, data, len, 0, NULL, NULL);
}

static ssize_t plain_send(int fd, const void *data, size_t len, int flags) {
  return syscall(SYS_sendto, fd, data, len, flags, NULL, 0);
}

static ssize_t sock_tls_read(struct sock *s, void *data, size_t len) {
  ssize_t n = tls_read(s->tls, data, len);
  if (n > 0) {
    if (!s->hung_up && tls_has_emptied_socket(s->tls))
      s->readable = false;
    return n;
  }
  s->readable = false;
  if (n == 0)
    s->hung_up = true;
  else if (errno != EAGAIN)
    s->failed = true;
  return n;
}

static ssize_t take_early_read(struct sock *s, void *data, size_t len) {
  const struct ring_read *early = s->early;
  assert(len >= FIRST_READ);

  s->early = NULL;
  if (early->len > 0)
    memcpy(data, early->data, (size_t)early->len);
  else
    errno = early->sys_errno;
  return read_result(s, early->len, early->len == (ssize_t)FIRST_READ);
}

ssize_t sock_read(struct sock *s, void *data, size_t len) {
  if (__builtin_expect(s->layered, 0))
    return s->tls                 ? sock_tls_read(s, data, len)
           : s->kind == SOCK_CALL ? h2_call_read(s, data, len)
           : s->kind == SOCK_H2   ? h2_read(s, data, len)
                                  : body_buffer_read(s, data, len);
  if (s->early)
    return take_early_read(s, data, len);
  ssize_t n = plain_recv(s->fd, data, len);
  return read_result(s, n, n == (ssize_t)len);
}

static ssize_t put(struct sock *s, ssize_t n, bool all) {
  if (n >= 0) {
    if (!all)
      s->writable = false;
    return n;
  }
  if (errno == EAGAIN) {
    s->writable = false;
    return 0;
  }
  if (errno == EINTR)
    return 0;
  s->failed = true;
  return -1;
}

/* Writes one piece after another; the caller has combined small ones. A partly written piece is continued at the same position. */
static ssize_t sock_tls_write(struct sock *s, const struct iovec *iov, int count) {
  ssize_t total = 0;
  for (int i = 0; i < count; i++)
    for (size_t at = 0; at < iov[i].iov_len;) {
      ssize_t n = tls_write(s->tls, (const uint8_t *)iov[i].iov_base + at, iov[i].iov_len - at);
      if (n > 0) {
        at += (size_t)n;
        total += n;
        continue;
      }
      s->writable = false;
      if (errno == EAGAIN)
        return total;
      s->failed = true;
      return -1;
    }
  return total;
}

void sock_end(struct sock *s) {
  if (s->kind == SOCK_H2) {
    h2_end(s);
    return;
  }
  if (s->tls)
    tls_end(s->tls);
  shutdown(s->fd, SHUT_WR);
}

ssize_t sock_write(struct sock *s, const struct iovec *iov, int count, bool more) {
  if (__builtin_expect(s->layered, 0))
    return s->tls                 ? sock_tls_write(s, iov, count)
           : s->kind == SOCK_CALL ? h2_call_write(s, iov, count)
           : s->kind == SOCK_H2   ? h2_write(s, iov, count)
                                  : body_buffer_write(s, iov, count);
  int flags = MSG_NOSIGNAL | (more ? MSG_MORE : 0);
  if (count == 1) {
    ssize_t n = plain_send(s->fd, iov->iov_base, iov->iov_len, flags);
    return put(s, n, n == (ssize_t)iov->iov_len);
  }
  size_t total = 0;
  for (int i = 0; i < count; i++)
    total += iov[i].iov_len;
  struct msghdr msg = {.msg_iov = (struct iovec *)(uintptr_t)iov, .msg_iovlen = (size_t)count};
  ssize_t n = syscall(SYS_sendmsg, s->fd, &msg, flags);
  return put(s, n, n == (ssize_t)total);
}

ssize_t sock_splice_in(struct sock *s, int pipe, size_t len) {
  return read_result(s, splice(s->fd, NULL, pipe, NULL, len, SPLICE_F_MOVE | SPLICE_F_NONBLOCK), true);
}

ssize_t sock_splice_out(struct sock *s, int pipe, size_t len, bool more) {
  ssize_t n = splice(pipe, NULL, s->fd, NULL, len, SPLICE_F_MOVE | SPLICE_F_NONBLOCK | (more ? SPLICE_F_MORE : 0));
  return put(s, n, n > 0);
}
