#include "orca-agent/builds/build_limiter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "orca-agent/builds/build_limits.h"
#include "orca-agent/docker/docker_frames.h"
#include "orca-agent/tools/tool_container.h"

#define QUICK (60 * NS_PER_SEC)
#define OUTPUT_MAX ((size_t)16 << 10)

struct build_limiter {
  struct agent_context *agent;
  const struct build_limiter_ops *ops;
  void *arg;
  struct docker_call *logs;
  struct docker_frames frames;
  struct buf lines;        /* for the callbacks */
  struct loop_timer timer; /* calls them, for one line each time */
  bool started, ready, stopped;
  char name[AGENT_NAME_MAX];
};

static json_t *body(const struct agent_core *core, const struct build_limits *limits) {
  json_t *args = json_pack("[s, o, o, o]", "limit-builds", json_sprintf("%" PRIu64, limits->memory), json_sprintf("%u", limits->cpu_milli),
                           json_sprintf("%" PRIu64, limits->timeout_ms));
  json_t *mounts = json_pack("[o]", tool_container_bind("/sys/fs/cgroup", BUILD_LIMITS_ROOT, false));
  return tool_container_json(core, NULL, args, mounts,
                             json_pack("{s:b, s:s, s:s, s:s, s:{s:s}}", "AutoRemove", 1, "PidMode", "host", "CgroupnsMode", "host", "UsernsMode",
                                       "host", "LogConfig", "Type", "json-file"));
}

/* ---- what it prints ---- */

static void on_timer(void *arg) {
  struct build_limiter *l = arg;
  char line[600];
  size_t len = strcspn(buf_str(&l->lines), "\n");
  if (len == l->lines.len)
    return;
  snprintf(line, sizeof line, "%.*s", (int)len, buf_str(&l->lines));
  buf_consume(&l->lines, len + 1);
  loop_timer_in(l->agent->loop, &l->timer, 0);
  if (strcmp(line, BUILD_LIMITS_READY) != 0) {
    l->ops->warn(l->arg, line);
  } else if (!l->ready) {
    l->ready = true;
    l->ops->ready(l->arg);
  }
}

static void give_up(struct build_limiter *l, const char *why) {
  buf_printf(&l->lines, "[build] memory and cpu are not applied: %.400s\n" BUILD_LIMITS_READY "\n", why);
  loop_timer_in(l->agent->loop, &l->timer, 0);
}

static void on_text(void *arg, int stream, const uint8_t *data, size_t len) {
  struct build_limiter *l = arg;
  (void)stream;
  if (l->lines.len + len <= OUTPUT_MAX / 2) /* give_up() has room in any case */
    buf_add(&l->lines, data, len);
  loop_timer_in(l->agent->loop, &l->timer, 0);
}

static bool on_logs(void *arg, const uint8_t *data, size_t len) {
  struct build_limiter *l = arg;
  return docker_frames_feed(&l->frames, data, len, on_text, l);
}

static void on_logs_done(void *arg, const struct docker_reply *reply) {
  struct build_limiter *l = arg;
  l->logs = NULL;
  give_up(l, reply->code == ERR_NONE ? "the container that applies the limits exited" : reply->message);
}

/* ---- its life ---- */

static void on_removed(void *arg, const struct docker_reply *reply) {
  (void)reply; /* it removes itself, too */
  free(arg);
}

/* A container that has never started is still there. */
static void on_stopped(void *arg, const struct docker_reply *reply) {
  struct build_limiter *l = arg;
  (void)reply;
  if (l->agent->closing)
    free(l);
  else
    docker_ask(l->agent->docker, on_removed, l, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", l->name);
}

static void stop_container(struct build_limiter *l) {
  if (l->agent->closing)
    free(l);
  else
    docker_ask(l->agent->docker, on_stopped, l, QUICK, NULL, "POST", "/containers/%s/stop?t=5", l->name);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct build_limiter *l = arg;
  char path[AGENT_NAME_MAX + 64];
  l->started = true;
  snprintf(path, sizeof path, "/containers/%.100s/logs?follow=1&stdout=1&stderr=1", id);
  if (l->stopped)
    stop_container(l);
  else if (*error)
    give_up(l, error);
  else
    l->logs = docker_call(l->agent->docker, &(struct docker_options){.method = "GET", .path = path, .data = on_logs, .done = on_logs_done, .arg = l});
}

struct build_limiter *build_limiter_start(struct agent_context *agent, const struct build_limits *limits, const struct build_limiter_ops *ops,
                                          void *arg) {
  struct build_limiter *l = xcalloc(1, sizeof *l);
  *l = (struct build_limiter){.agent = agent, .ops = ops, .arg = arg, .lines = BUF_INIT(OUTPUT_MAX), .timer = {.cb = on_timer, .arg = l}};
  /* The container of the build before may still be being removed. */
  snprintf(l->name, sizeof l->name, "orca-%s-%s-build-limits-%" PRId64, agent->core->cluster8, agent->core->node, loop_now(agent->loop) / NS_PER_MS);
  tool_container_start(agent, l->name, body(agent->core, limits), on_started, l);
  return l;
}

void build_limiter_stop(struct build_limiter *l) {
  if (!l)
    return;
  l->stopped = true;
  docker_cancel(l->logs);
  loop_timer_cancel(l->agent->loop, &l->timer);
  buf_free(&l->lines);
  if (l->started) /* else on_started() does it */
    stop_container(l);
}
