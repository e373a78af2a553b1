#include "orca-agent/logs/docker_logs.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/alloc.h"
#include "orca-agent/docker/docker_parse.h"

#define CONNECT_RETRY (20 * NS_PER_MS)
#define BATCH_DELAY (2 * NS_PER_MS) /* Docker fills the socket's buffer in about this time */
#define HEAD_TIMEOUT (30 * NS_PER_SEC)

struct docker_logs {
  struct loop *loop;
  struct loop_io io; /* fd -1: not connected yet, or `file` is read */
  struct log_file *file;
  struct loop_timer timer; /* retries the connection; then limits the wait for the response's head; then resumes after a pause */
  const struct docker_logs_ops *ops;
  void *arg;
  const char *socket_path; /* of the node's configuration */
  struct err why;
  bool have_head, over, batched;
  struct log_lines lines;
  char request[512];
  uint8_t buf[LOG_LINES_BUFFER];
};

static void finish(struct docker_logs *d) {
  loop_io_remove(d->loop, &d->io);
  loop_timer_cancel(d->loop, &d->timer);
  d->over = true;
  d->ops->done(d->arg, d, &d->why);
}

static void fail(struct docker_logs *d, enum err_code code, const char *what) {
  err_set(&d->why, code, "failed to read the Docker log: %s", what);
  finish(d);
}

/* ---- the response's head ---- */

/* Returns whether the head is complete and announces a log. Any other status ends the read. */
static bool accept_head(struct docker_logs *d) {
  const struct http_response *response = &d->lines.response;
  if (response->state == HTTP_RESPONSE_HEAD)
    return false;

  if (response->status != 200) {
    char text[64];
    snprintf(text, sizeof text, "status %d", response->status);
    fail(d, docker_error_code(response->status, ERR_INTERNAL), text);
    return false;
  }

  d->have_head = true;
  loop_timer_cancel(d->loop, &d->timer);
  return true;
}

/* ---- reading ---- */

static void hand_on(struct docker_logs *d) {
  bool complete = d->lines.response.state == HTTP_RESPONSE_DONE;
  if (!d->ops->readable(d->arg, d)) /* d may have been freed */
    return;
  if (complete && log_lines_over(&d->lines)) {
    d->why.code = ERR_NONE;
    finish(d);
  } else if (complete) {
    fail(d, ERR_INVALID, "the last message is truncated");
  } else if (!d->io.active && loop_io_add(d->loop, &d->io, d->io.fd, EPOLLIN, &d->why) < 0) {
    finish(d);
  }
}

static void on_received(struct docker_logs *d, bool socket_is_empty) {
  if (!d->batched || !socket_is_empty || d->lines.response.state == HTTP_RESPONSE_DONE) {
    hand_on(d);
    return;
  }

  loop_io_remove(d->loop, &d->io);
  loop_timer_in(d->loop, &d->timer, BATCH_DELAY);
}

static void on_io(void *arg, uint32_t events) {
  (void)events;
  struct docker_logs *d = arg;
  size_t room;
  uint8_t *to = log_lines_room(&d->lines, &room);
  ssize_t got = room ? recv(d->io.fd, to, room, MSG_DONTWAIT) : 0;
  if (got < 0 && (errno == EAGAIN || errno == EINTR))
    return;
  if (!room) {
    fail(d, ERR_INVALID, "a message is too long");
  } else if (got < 0) {
    fail(d, ERR_UNAVAILABLE, strerror(errno));
  } else if (got == 0) {
    fail(d, ERR_UNAVAILABLE, "the connection was lost");
  } else if (!log_lines_received(&d->lines, (size_t)got)) {
    fail(d, ERR_INVALID, d->lines.response.status ? d->lines.fault : "the socket is not a Docker socket");
  } else if (d->have_head || accept_head(d)) {
    on_received(d, (size_t)got < room);
  }
}

void docker_logs_batch(struct docker_logs *d) {
  d->batched = true;
}

struct log_lines *docker_logs_lines(struct docker_logs *d) {
  return &d->lines;
}

void docker_logs_pause(struct docker_logs *d) {
  loop_io_remove(d->loop, &d->io);
}

void docker_logs_resume(struct docker_logs *d) {
  if (!d->over)
    loop_timer_in(d->loop, &d->timer, 0);
}

/* ---- connecting ---- */

static int begin(struct docker_logs *d, struct err *err) {
  if ((d->io.fd = docker_connect(d->socket_path, err)) < 0) {
    if (err->sys_errno != EAGAIN) /* else Docker's queue of connections is full */
      return err->sys_errno ? err_set(err, ERR_UNAVAILABLE, "Docker: %s", strerror(err->sys_errno)) : -1;
    loop_timer_in(d->loop, &d->timer, CONNECT_RETRY);
    return 0;
  }
  size_t len = strlen(d->request);
  if (send(d->io.fd, d->request, len, MSG_NOSIGNAL) != (ssize_t)len) /* the buffer of a new socket takes all of it */
    return err_set(err, ERR_UNAVAILABLE, "Docker: %s", strerror(errno));
  loop_timer_in(d->loop, &d->timer, HEAD_TIMEOUT);
  return loop_io_add(d->loop, &d->io, d->io.fd, EPOLLIN, err);
}

/* One piece for each round of the loop. */
static void read_file(struct docker_logs *d) {
  size_t room, rest;
  ssize_t got;
  if (!d->ops->readable(d->arg, d)) /* d may have been freed */
    return;
  uint8_t *to = log_lines_room(&d->lines, &room);
  rest = d->lines.have;
  if ((got = log_file_read(d->file, to, room, rest, &d->why)) <= 0) {
    d->why.code = got ? d->why.code : ERR_NONE;
    finish(d);
  } else if (!log_lines_received(&d->lines, (size_t)got)) {
    finish(d);
  } else
    loop_timer_in(d->loop, &d->timer, 0);
}

static void on_timer(void *arg) {
  struct docker_logs *d = arg;
  if (d->file) {
    read_file(d);
  } else if (d->have_head) {
    hand_on(d);
  } else if (d->io.fd >= 0) {
    fail(d, ERR_TIMEOUT, "Docker is not responding");
  } else if (begin(d, &d->why) < 0) {
    finish(d);
  }
}

struct docker_logs *docker_logs_open(struct loop *loop, const struct docker_logs_options *o, struct err *err) {
  struct docker_logs *d = xmalloc(sizeof *d);
  memset(d, 0, offsetof(struct docker_logs, buf));
  d->loop = loop;
  d->ops = o->ops;
  d->arg = o->arg;
  d->io = (struct loop_io){.cb = on_io, .arg = d, .fd = -1};
  d->timer = (struct loop_timer){.cb = on_timer, .arg = d};
  log_lines_init(&d->lines, d->buf);
  if (o->file) {
    d->file = o->file;
    d->lines.records = true;
    loop_timer_in(loop, &d->timer, 0);
    return d;
  }
  char tail[32] = "all", since[64] = "", api[DOCKER_API_PREFIX];
  docker_api_prefix(o->docker, api);
  if (o->tail != DOCKER_LOGS_ALL)
    snprintf(tail, sizeof tail, "%" PRIu64, o->tail);
  if (o->since_ns > 0)
    snprintf(since, sizeof since, "&since=%" PRId64 ".%09" PRId64, o->since_ns / NS_PER_SEC, o->since_ns % NS_PER_SEC);
  snprintf(d->request, sizeof d->request,
           "GET %s/containers/%s/logs?stdout=1&stderr=1&timestamps=1&tail=%s%s%s HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n", api,
           o->container, tail, since, o->follow ? "&follow=1" : "");
  d->socket_path = o->socket_path;
  if (begin(d, err) < 0) {
    docker_logs_close(d);
    return NULL;
  }
  return d;
}

void docker_logs_close(struct docker_logs *d) {
  if (!d)
    return;
  loop_io_remove(d->loop, &d->io);
  loop_timer_cancel(d->loop, &d->timer);
  if (d->file)
    d->file->at -= (off_t)(d->lines.have - d->lines.at);
  else if (d->io.fd >= 0)
    close(d->io.fd);
  free(d);
}
