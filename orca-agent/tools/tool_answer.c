#include "orca-agent/tools/tool_answer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-agent/docker/docker_frames.h"

#define QUICK (60 * NS_PER_SEC)
#define LONGEST (3600 * NS_PER_SEC)
#define LOOK_AGAIN (20 * NS_PER_MS) /* at the output of a program that stays */

struct question {
  struct agent_context *agent;
  char name[AGENT_NAME_MAX], line[400];
  size_t len;
  struct docker_frames frames;
  bool stays, ended, whole;
  int64_t deadline;
  tool_answer_fn *done;
  void *arg;
};

const char *tool_answer_error(const char *line) {
  return strncmp(line, TOOL_ERROR, strlen(TOOL_ERROR)) == 0 ? line + strlen(TOOL_ERROR) : NULL;
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct question *q = arg;
  (void)reply; /* one that stays is removed before the next with its name */
  pb_make_utf8(q->line);
  q->done(q->arg, q->line);
  free(q);
}

static void finish(struct question *q, const char *error) {
  if (error)
    text_format_elided(q->line, sizeof q->line, TOOL_ERROR "%s", error);
  if (q->stays || q->agent->closing)
    on_removed(q, NULL);
  else
    docker_ask(q->agent->docker, on_removed, q, QUICK, NULL, "DELETE", "/containers/%s?force=1", q->name);
}

static void on_text(void *arg, int stream, const uint8_t *data, size_t len) {
  struct question *q = arg;
  for (size_t i = 0; stream == 1 && i < len && !q->whole; i++) {
    q->whole = data[i] == '\n';
    if (!q->whole && q->len < sizeof q->line - 1)
      q->line[q->len++] = (char)data[i];
  }
  q->line[q->len] = 0;
}

static bool on_output(void *arg, const uint8_t *data, size_t len) {
  struct question *q = arg;
  return docker_frames_feed(&q->frames, data, len, on_text, q);
}

static void wait_for_it(struct question *q);

static void on_output_read(void *arg, const struct docker_reply *reply) {
  struct question *q = arg;
  if (q->whole)
    finish(q, NULL);
  else if (reply->code != ERR_NONE)
    finish(q, reply->message);
  else if (q->ended || loop_now(q->agent->loop) > q->deadline)
    finish(q, "the agent's helper container returned no result");
  else
    wait_for_it(q);
}

static void on_waited(void *arg, const struct docker_reply *reply) {
  struct question *q = arg;
  char path[AGENT_NAME_MAX + 64];
  if (q->agent->closing || (reply->code != ERR_NONE && reply->code != ERR_TIMEOUT)) {
    finish(q, reply->message);
    return;
  }
  q->ended = reply->code == ERR_NONE;
  q->frames = (struct docker_frames){0};
  q->len = 0;
  snprintf(path, sizeof path, "/containers/%s/logs?stdout=1", q->name);
  docker_call(q->agent->docker,
              &(struct docker_options){.method = "GET", .path = path, .timeout_ns = QUICK, .data = on_output, .done = on_output_read, .arg = q});
}

/* Following the log instead can miss the last line of a program that ends at once. */
static void wait_for_it(struct question *q) {
  docker_ask(q->agent->docker, on_waited, q, q->stays ? LOOK_AGAIN : LONGEST, NULL, "POST", "/containers/%s/wait", q->name);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct question *q = arg;
  (void)id;
  q->deadline = loop_now(q->agent->loop) + QUICK;
  if (*error || q->agent->closing)
    finish(q, error);
  else
    wait_for_it(q);
}

void tool_answer_ask(struct agent_context *agent, const char *name, json_t *body, bool stays, tool_answer_fn *done, void *arg) {
  struct question *q = xmalloc(sizeof *q);
  *q = (struct question){.agent = agent, .stays = stays, .done = done, .arg = arg};
  snprintf(q->name, sizeof q->name, "%s", name);
  /* Docker's default may be a driver that can't be read. */
  json_object_set_new(json_object_get(body, "HostConfig"), "LogConfig", json_pack("{s:s}", "Type", "json-file"));
  tool_container_start(agent, name, body, on_started, q);
}
