#include "common/http/post_link.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/subprocess.h"

#define PROGRAM "orca-post"
#define TIMEOUT (45 * NS_PER_SEC) /* the program gives up before */

struct post_link {
  struct loop *loop;
  char url[1100];
  const char *path;
  struct subprocess process;
  bool running;
  struct loop_io in, out; /* its stdin and stdout; fd -1 */
  struct loop_timer timer;
  struct buf head, answer;
  const struct buf *body; /* NULL: none is on its way */
  size_t sent;            /* bytes of head and body */
  bool asks, freed;       /* a master for the login; freed meanwhile */
  const struct post_link_ops *ops;
  void *arg;
};

static void stop(struct post_link *l) {
  loop_io_remove(l->loop, &l->in);
  loop_io_remove(l->loop, &l->out);
  if (l->in.fd >= 0)
    close(l->in.fd);
  l->in.fd = l->out.fd = -1;
  if (l->running)
    subprocess_finish(&l->process, &l->answer);
  l->running = false;
  buf_wipe(&l->head);
  buf_reset(&l->answer);
}

static void finish(struct post_link *l, int status, const char *why) {
  char text[256];
  snprintf(text, sizeof text, "%s", why);
  pb_make_utf8(text);
  loop_timer_cancel(l->loop, &l->timer);
  l->body = NULL;
  if (status < 200 || status >= 300)
    stop(l); /* another login, or another address of the name, may help */
  buf_reset(&l->answer);
  l->ops->done(l->arg, status, text);
}

/* Writes what the pipe takes of head and body. */
static void on_writable(void *arg, uint32_t events) {
  struct post_link *l = arg;
  (void)events;
  while (l->body && l->sent < l->head.len + l->body->len) {
    bool first = l->sent < l->head.len;
    const struct buf *from = first ? &l->head : l->body;
    size_t at = first ? l->sent : l->sent - l->head.len;
    ssize_t n = write(l->in.fd, from->data + at, from->len - at);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
      return;
    if (n < 0) {
      finish(l, 0, "orca-post exited");
      return;
    }
    l->sent += (size_t)n;
  }
  loop_io_remove(l->loop, &l->in);
}

static void on_readable(void *arg, uint32_t events) {
  struct post_link *l = arg;
  char data[512];
  (void)events;
  ssize_t n = read(l->out.fd, data, sizeof data);
  if (n < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  if (n <= 0 || buf_add(&l->answer, data, (size_t)n) < 0 || !l->body) {
    if (l->body)
      finish(l, 0, "orca-post exited");
    else
      stop(l);
    return;
  }
  char *line = (char *)l->answer.data, *end = memchr(line, '\n', l->answer.len);
  if (!end)
    return;
  *end = 0;
  const char *why = strchr(line, ' ');
  finish(l, atoi(line), why ? why + 1 : "");
}

static int start_program(struct post_link *l, struct err *err) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) < 0)
    return err_errno(err, errno, "%s", PROGRAM);
  int rc = fcntl(ends[1], F_SETFL, O_NONBLOCK) < 0
               ? err_errno(err, errno, "%s", PROGRAM)
               : subprocess_start(&l->process, &(struct subprocess_options){.helper = PROGRAM, .input_fd = ends[0], .pipe = true}, err);
  close(ends[0]);
  if (rc < 0) {
    close(ends[1]);
    return -1;
  }
  l->running = true;
  l->in.fd = ends[1];
  return loop_io_add(l->loop, &l->out, l->process.output, EPOLLIN, err);
}

static void send_now(struct post_link *l) {
  struct err err;
  buf_printf(&l->head, "%zu %s\n", l->body->len, l->path);
  l->sent = 0;
  if (buf_failed(&l->head))
    finish(l, 0, "out of memory");
  else if (loop_io_add(l->loop, &l->in, l->in.fd, EPOLLOUT, &err) < 0)
    finish(l, 0, err.msg);
}

void post_link_login(struct post_link *l, const char *user, const char *password) {
  struct err err;
  l->asks = false;
  if (l->freed) {
    free(l);
    return;
  }
  if (!l->body)
    return; /* the deadline has passed */
  int len = (int)strlen(l->url);
  while (len && l->url[len - 1] == '/')
    len--;
  buf_printf(&l->head, "%.*s\n%s\n%s\n", len, l->url, PB_STR(user), PB_STR(password));
  if (start_program(l, &err) < 0)
    finish(l, 0, err.msg);
  else
    send_now(l);
}

/* The first one starts the program; the deadline ends what takes too long. */
static void on_timer(void *arg) {
  struct post_link *l = arg;
  struct err err;
  if (l->sent != SIZE_MAX) {
    finish(l, 0, "the request timed out");
    return;
  }
  l->sent = 0;
  loop_timer_in(l->loop, &l->timer, TIMEOUT);
  if (l->running) {
    buf_wipe(&l->head); /* the login */
    send_now(l);
  } else if (!l->asks) {
    l->asks = true; /* it may answer at once */
    if (l->ops->login(l->arg, l, l->url, &err) < 0) {
      l->asks = false;
      finish(l, 0, err.msg);
    }
  }
}

void post_link_send(struct post_link *l, const char *path, const struct buf *body) {
  l->path = path;
  l->body = body;
  l->sent = SIZE_MAX;
  loop_timer_in(l->loop, &l->timer, 0);
}

struct post_link *post_link_new(struct loop *loop, const char *url, const struct post_link_ops *ops, void *arg) {
  struct post_link *l = xcalloc(1, sizeof *l);
  *l = (struct post_link){.loop = loop,
                          .in = {.cb = on_writable, .arg = l, .fd = -1},
                          .out = {.cb = on_readable, .arg = l, .fd = -1},
                          .timer = {.cb = on_timer, .arg = l},
                          .head = BUF_INIT(8192),
                          .answer = BUF_INIT(8192),
                          .ops = ops,
                          .arg = arg};
  snprintf(l->url, sizeof l->url, "%s", url);
  return l;
}

void post_link_free(struct post_link *l) {
  if (!l)
    return;
  stop(l);
  loop_timer_cancel(l->loop, &l->timer);
  buf_free(&l->head);
  buf_free(&l->answer);
  l->freed = true;
  if (!l->asks)
    free(l);
}
