#include "orca-agent/containers/stop_delay.h"

#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/file.h"
#include "orca-agent/balancer/balancer.h"

#define LOOK_EVERY (50 * NS_PER_MS)
#define SOCKETS_MAX ((size_t)4 << 20) /* bytes: some 25,000 sockets; with more it has clients */
#define PORTS 65536u

struct stop_delay {
  struct stop_delay *next;
  struct container_context *ctx;
  struct agent_action act;
  void (*stop)(struct container_context *ctx, const struct agent_action *act);
  pid_t pid;
  int64_t until;
  struct loop_timer timer;
};

struct socket_line {
  char own[33], peer[33]; /* addresses */
  unsigned long port, state;
};

/* "   0: 0100007F:1F90 00000000:0000 0A …". Returns the next line; NULL: there is none. */
static const char *read_socket(const char *line, struct socket_line *ret) {
  char text[128], port[5], state[3];
  size_t len = strcspn(line, "\n");
  snprintf(text, sizeof text, "%.*s", (int)len, line);
  bool valid = sscanf(text, "%*s %32[0-9A-F]:%4[0-9A-F] %32[0-9A-F]:%*s %2[0-9A-F]", ret->own, port, ret->peer, state) == 4;
  ret->port = valid ? strtoul(port, NULL, 16) : 0;
  ret->state = valid ? strtoul(state, NULL, 16) : 0;
  return *line ? line + len + (line[len] != 0) : NULL;
}

bool sockets_have_clients(const char *sockets) {
  uint8_t listens[PORTS / 8] = {0};
  struct socket_line s;
  for (const char *line = sockets; (line = read_socket(line, &s));)
    if (s.state == TCP_LISTEN)
      listens[s.port / 8] |= (uint8_t)(1u << s.port % 8);
  for (const char *line = sockets; (line = read_socket(line, &s));)
    if ((s.state == TCP_ESTABLISHED || s.state == TCP_SYN_RECV) && listens[s.port / 8] >> s.port % 8 & 1 && strcmp(s.own, s.peer) != 0)
      return true;
  return false;
}

/* A file that can't be read is of a process that has ended, or of a kernel without IPv6. */
static bool has_clients(pid_t pid) {
  static const char *const files[] = {"tcp", "tcp6"};
  struct buf sockets = BUF_INIT(SOCKETS_MAX);
  bool many = false;
  for (size_t i = 0; i < sizeof files / sizeof *files && !many; i++) {
    char path[64];
    struct err err;
    snprintf(path, sizeof path, "/proc/%d/net/%s", (int)pid, files[i]);
    many = file_read(path, 0, &sockets, &err) < 0 && err.code == ERR_TOO_LARGE;
  }
  bool found = many || sockets_have_clients(buf_str(&sockets));
  buf_free(&sockets);
  return found;
}

static void look_again(void *arg) {
  struct stop_delay *d = arg, **at = &d->ctx->stop_delays;
  if (loop_now(d->ctx->agent->loop) < d->until && has_clients(d->pid)) {
    loop_timer_in(d->ctx->agent->loop, &d->timer, LOOK_EVERY);
    return;
  }
  while (*at != d)
    at = &(*at)->next;
  *at = d->next;
  d->stop(d->ctx, &d->act);
  free(d);
}

void stop_delay(struct container_context *ctx, const struct agent_action *act,
                void (*stop)(struct container_context *ctx, const struct agent_action *act)) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  if (!i || i->want != AGENT_WANT_STOP || *i->sidecar || !i->c.pid || !balancer_has_service(ctx->balancer, i->project, i->service) ||
      !has_clients(i->c.pid)) {
    stop(ctx, act);
    return;
  }
  struct stop_delay *d = xmalloc(sizeof *d);
  *d = (struct stop_delay){ctx->stop_delays, ctx, *act, stop, i->c.pid, loop_now(ctx->agent->loop) + STOP_DELAY_MAX, {.cb = look_again, .arg = d}};
  ctx->stop_delays = d;
  loop_timer_in(ctx->agent->loop, &d->timer, LOOK_EVERY);
}

void stop_delays_end(struct container_context *ctx) {
  for (struct stop_delay *d; (d = ctx->stop_delays);) {
    ctx->stop_delays = d->next;
    loop_timer_cancel(ctx->agent->loop, &d->timer);
    free(d);
  }
}
