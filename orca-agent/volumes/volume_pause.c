#include "orca-agent/volumes/volume_pause.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/list.h"
#include "orca-agent/node/blocked_execs.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/volumes/pause_tool.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_tasks.h"

#define QUICK (60 * NS_PER_SEC)
#define DEFAULT_LIMIT_MS UINT64_C(10000)
#define START_MARGIN (10 * NS_PER_SEC) /* for the tool's container to start, and to undo the pause */
#define STUCK_AFTER (60 * NS_PER_SEC)  /* a pause that exceeds its deadline by this much makes the instance unready */
#define OVERDUE_INTERVAL NS_PER_SEC
#define BLOCKED_EXEC_SECONDS 2     /* `runc exec` normally exits within 100 ms, once the command has started */
#define LABEL_PAUSED "orca.paused" /* of the tool's container: the ids, with a space after each */

enum state { QUEUED, STARTING, HOLDING, ENDING, OVER };

struct volume_pause {
  struct volume_context *ctx;
  enum state state;
  struct bus_call *call; /* waits for the beginning, or for the end */
  volume_pause_fn *done; /* likewise, for a pause of the agent itself */
  void *arg;
  json_t *copies;
  char operation[AGENT_NAME_MAX], name[AGENT_NAME_MAX], error[400];
  struct buf paused; /* as LABEL_PAUSED */
  uint64_t limit_ms;
  int64_t until;             /* no container is paused any more then */
  struct loop_timer overdue; /* kills blocked execs, once the limit has passed or the resume is late */
  bool unwanted, expired;
  bool for_standby; /* [service.standby] applies */
  struct volume_pause *next;
};

static struct volume_pause *find(const struct volume_context *ctx, const char *operation) {
  struct volume_pause *p = ctx->pauses;
  while (p && strcmp(p->operation, operation) != 0)
    p = p->next;
  return p;
}

static void forget(struct volume_pause *p) {
  LIST_UNLINK(p->ctx->pauses, p);
  loop_timer_cancel(p->ctx->agent->loop, &p->overdue);
  buf_free(&p->paused);
  json_decref(p->copies);
  free(p);
}

static void answer(struct volume_pause *p, enum err_code code) {
  volume_pause_fn *done = p->done;
  struct err err;
  p->done = NULL;

  err_set(&err, code, "%s", p->error);
  if (done)
    done(p->arg, *p->error ? &err : NULL);
  else if (*p->error)
    reply_error(&p->call, code, "%s", p->error);
  else
    reply_done(&p->call);
}

static void start_queued(struct volume_context *ctx);

static int64_t time_left(const struct volume_context *ctx, const char *container, int64_t margin) {
  int64_t now = loop_now(ctx->agent->loop);
  for (struct volume_pause *p = ctx->pauses; p && *container; p = p->next)
    if (p->state != OVER && p->until + margin > now && strstr(buf_str(&p->paused), container))
      return p->until + margin - now;
  return 0;
}

int64_t volume_pause_left(const struct volume_context *ctx, const char *container) {
  return time_left(ctx, container, 0);
}

bool volume_pause_includes(const struct volume_context *ctx, const char *container) {
  return time_left(ctx, container, STUCK_AFTER) > 0;
}

/* ---- the end ---- */

static void ignore_reply(void *arg, const struct docker_reply *reply) {
  (void)arg;
  (void)reply; /* a container that is not paused refuses; one that stays is found by the next list */
}

/* In place of a tool that was killed, or did not reach Docker. */
static void unpause(struct volume_context *ctx, const char *ids) {
  blocked_execs_kill(ids, 0); /* there is no later attempt */
  for (size_t len; (len = strspn(ids, "0123456789abcdef")) && ids[len] == ' '; ids += len + 1)
    docker_ask(ctx->agent->docker, ignore_reply, NULL, QUICK, NULL, "POST", "/containers/%.*s/unpause", (int)len, ids);
}

static void on_overdue(void *arg) {
  struct volume_pause *p = arg;
  blocked_execs_kill(buf_str(&p->paused), BLOCKED_EXEC_SECONDS);
  loop_timer_in(p->ctx->agent->loop, &p->overdue, OVERDUE_INTERVAL);
}

static void expect_end_in(struct volume_pause *p, int64_t delay) {
  p->overdue.cb = on_overdue;
  p->overdue.arg = p;
  loop_timer_in(p->ctx->agent->loop, &p->overdue, delay);
}

static bool has_undone_it(json_int_t code) {
  return code == PAUSE_TOOL_HELD || code == PAUSE_TOOL_EXPIRED || code == PAUSE_TOOL_BROKEN || code == PAUSE_TOOL_HOOK_FAILED;
}

static void answer_end(struct volume_pause *p) {
  LIST_UNLINK(p->ctx->pauses, p); /* the callback may end the pause again */
  answer(p, p->expired && !p->for_standby ? ERR_TIMEOUT : ERR_CONFLICT);
  forget(p);
}

static void note_exit(struct volume_pause *p, json_int_t code) {
  p->expired = code == PAUSE_TOOL_EXPIRED;
  if (p->expired)
    snprintf(p->error, sizeof p->error, "the last changes were not copied within %g s: raise `max_pause` in [service.standby]",
             (double)p->limit_ms / 1000);
  else if (code == PAUSE_TOOL_HOOK_FAILED)
    snprintf(p->error, sizeof p->error, "post_hook failed");
  else if (code != PAUSE_TOOL_HELD)
    snprintf(p->error, sizeof p->error, "a container was stopped or resumed during the pause");
}

static void on_tool_ended(void *arg, const struct docker_reply *reply) {
  struct volume_pause *p = arg;
  struct volume_context *ctx = p->ctx;
  json_int_t code = reply->code == ERR_NONE ? json_int(reply->json, "StatusCode") : -1;
  p->state = OVER;
  loop_timer_cancel(ctx->agent->loop, &p->overdue);
  if (ctx->agent->closing)
    return;
  if (!has_undone_it(code))
    unpause(ctx, buf_str(&p->paused));
  if (code >= 0)
    docker_ask(ctx->agent->docker, ignore_reply, NULL, QUICK, NULL, "DELETE", "/containers/%s", p->name);
  if (!*p->error)
    note_exit(p, code);
  ctx->pauses_changed(ctx->arg);
  if (p->call || p->done || p->unwanted)
    answer_end(p);
  start_queued(ctx);
}

static void resume(struct volume_pause *p) {
  if (p->state == OVER) {
    answer_end(p);
  } else if (p->state == HOLDING) {
    p->state = ENDING;
    expect_end_in(p, OVERDUE_INTERVAL);
    docker_ask(p->ctx->agent->docker, ignore_reply, NULL, QUICK, NULL, "POST", "/containers/%s/kill?signal=TERM", p->name);
  }
}

void volume_pause_end(struct volume_context *ctx, const char *operation) {
  struct volume_pause *p = find(ctx, operation);
  if (!p || ctx->agent->closing)
    return;
  p->unwanted = true;
  resume(p);
}

/* ---- the beginning ---- */

static void on_begun(void *arg, const char *line) {
  struct volume_pause *p = arg;
  const char *error = tool_answer_error(line);
  if (p->ctx->agent->closing)
    return;
  p->state = HOLDING;
  snprintf(p->error, sizeof p->error, "%s", PB_STR(error));
  p->unwanted |= error || (!p->call && !p->done);
  answer(p, ERR_CONFLICT);
  docker_ask(p->ctx->agent->docker, on_tool_ended, p, 0, NULL, "POST", "/containers/%s/wait", p->name);
  if (p->unwanted)
    resume(p);
}

static bool has_copy(const json_t *copies, const char *copy) {
  json_each(item, copies) {
    if (strcmp(json_as_text(item), copy) == 0)
      return true;
  }
  return false;
}

static bool is_writer(const struct agent_instance *i, const json_t *copies) {
  char copy[VOLUME_COPY_MAX];
  const Model__ServiceSpec *spec = agent_instance_spec(i);
  if (!spec || *i->sidecar || i->c.state != AGENT_C_RUNNING)
    return false;

  struct volume_use use;
  for (size_t at = 0; spec_next_volume(spec, &at, &use);) {
    if (use.volume)
      agent_assignment_copy(i->assigned, use.name, copy);
    else
      volume_host_copy(copy, i->project, use.name);
    /* A sidecar may write to what its instance only reads. */
    if (has_copy(copies, copy) && (!use.volume || !use.volume->read_only || spec->n_containers))
      return true;
  }
  return false;
}

bool volume_pause_has_writers(const struct volume_context *ctx, const json_t *copies) {
  for (size_t n = 0; n < ctx->agent->core->count; n++)
    if (is_writer(ctx->agent->core->instances[n], copies))
      return true;
  return false;
}

static void add_container(struct volume_pause *p, json_t *plan, const struct agent_instance *i) {
  if (i->c.state != AGENT_C_RUNNING || !*i->c.id)
    return;
  buf_printf(&p->paused, "%s ", i->c.id);
  json_array_append_new(json_object_get(plan, "pause"), json_string(i->c.id));
}

static void add_instance(struct volume_pause *p, json_t *plan, const struct agent_instance *i) {
  const Model__ServiceStandby *rules = p->for_standby ? agent_instance_spec(i)->standby : NULL;
  size_t at = 0;
  if (rules && rules->max_pause_ms && (!p->limit_ms || rules->max_pause_ms < p->limit_ms))
    p->limit_ms = rules->max_pause_ms;
  if (rules && rules->n_pre_hook) {
    json_array_append_new(json_object_get(plan, "hooks"),
                          json_pack("{s:s, s:s, s:o, s:o}", "id", i->c.id, "name", i->id, "pre", json_strings(rules->pre_hook, rules->n_pre_hook),
                                    "post", json_strings(rules->post_hook, rules->n_post_hook)));
    return;
  }
  add_container(p, plan, i);
  for (const struct agent_instance *sidecar; (sidecar = agent_core_next_sidecar(p->ctx->agent->core, i, &at));)
    add_container(p, plan, sidecar);
}

/* NULL: nothing writes to the volumes. A container that starts later is not paused: the sender notices what it changes. */
static json_t *plan_of(struct volume_pause *p) {
  const struct agent_core *core = p->ctx->agent->core;
  json_t *plan = json_pack("{s:[], s:[]}", "pause", "hooks");
  for (size_t n = 0; n < core->count; n++)
    if (is_writer(core->instances[n], p->copies))
      add_instance(p, plan, core->instances[n]);
  size_t hooks = json_array_size(json_object_get(plan, "hooks"));
  p->limit_ms = p->limit_ms ? p->limit_ms : DEFAULT_LIMIT_MS;
  p->until = loop_now(p->ctx->agent->loop) + (int64_t)p->limit_ms * NS_PER_MS + (int64_t)hooks * PAUSE_TOOL_HOOK_S * NS_PER_SEC + START_MARGIN;
  json_object_set_new(plan, "limit_ms", json_integer((json_int_t)p->limit_ms));
  if (hooks || p->paused.len)
    return plan;
  json_decref(plan);
  return NULL;
}

static json_t *container_json(struct volume_pause *p, const json_t *plan) {
  const struct volume_context *ctx = p->ctx;
  char *text = json_dumps(plan, JSON_COMPACT);
  json_t *mounts = json_pack("[o]", tool_container_bind(ctx->agent->daemon->config.docker, PAUSE_TOOL_SOCKET, false));
  json_t *body = tool_container_json(ctx->agent->core, NULL, json_pack("[s, s, s]", "volume", "pause", text), mounts, json_object());
  json_object_update_new(json_object_get(body, "Labels"),
                         json_pack("{s:s, s:s}", AGENT_LABEL_NODE, ctx->agent->core->node, LABEL_PAUSED, buf_str(&p->paused)));
  free(text);
  return body;
}

/* Docker refuses to pause a paused container, so a backup and a standby pass take turns. */
static bool must_wait(const struct volume_pause *p) {
  const struct agent_core *core = p->ctx->agent->core;
  for (const struct volume_pause *other = p->ctx->pauses; other; other = other->next)
    for (size_t n = 0; other->state != OVER && other->paused.len && n < core->count; n++)
      if (is_writer(core->instances[n], p->copies) &&
          memmem(other->paused.data, other->paused.len, core->instances[n]->c.id, strlen(core->instances[n]->c.id)))
        return true;
  return false;
}

static void start(struct volume_pause *p) {
  if (p->unwanted) {
    snprintf(p->error, sizeof p->error, "the pause was canceled");
    answer_end(p);
    return;
  }

  AUTO_JSON json_t *plan = plan_of(p);
  p->state = plan ? STARTING : OVER;
  if (!plan) {
    answer(p, ERR_NONE);
    return;
  }

  expect_end_in(p, (int64_t)p->limit_ms * NS_PER_MS);
  p->ctx->pauses_changed(p->ctx->arg);
  tool_answer_ask(p->ctx->agent, p->name, container_json(p, plan), true, on_begun, p);
}

static void start_queued(struct volume_context *ctx) {
  for (struct volume_pause *p = ctx->pauses, *next; p; p = next) {
    next = p->next;
    if (p->state == QUEUED && !must_wait(p))
      start(p);
  }
}

/* Takes copies. */
static struct volume_pause *enqueue(struct volume_context *ctx, const char *operation, json_t *copies) {
  struct volume_pause *p = xmalloc(sizeof *p);
  *p = (struct volume_pause){.ctx = ctx, .copies = copies, .paused = BUF_INIT(AGENT_MAX_INSTANCES * AGENT_CONTAINER_ID), .next = ctx->pauses};
  ctx->pauses = p;

  snprintf(p->operation, sizeof p->operation, "%s", operation);
  /* The container of the operation's previous pause may still be being removed. */
  snprintf(p->name, sizeof p->name, "orca-%s-%s-pause-%08x", ctx->agent->core->cluster8, ctx->agent->core->node,
           crypto_crc32c((uint32_t)loop_now(ctx->agent->loop), operation, strlen(operation)));
  return p;
}

static void begin(struct volume_context *ctx, struct bus_call *call, const char *operation, uint64_t limit_ms) {
  struct volume_pause *p = enqueue(ctx, operation, json_array());
  size_t at = 0;
  for (const Node__VolumeTask *permit; (permit = volume_tasks_next_permit(ctx, operation, &at));)
    json_array_append_new(p->copies, json_string(permit->copy));

  p->limit_ms = limit_ms;
  p->for_standby = !limit_ms;
  reply_later(&p->call, call);
  start_queued(ctx);
}

bool volume_pause_exists(const struct volume_context *ctx, const char *operation) {
  return find(ctx, operation) != NULL;
}

void volume_pause_begin(struct volume_context *ctx, const char *operation, json_t *copies, uint64_t limit_ms, volume_pause_fn *done, void *arg) {
  assert(!find(ctx, operation));

  struct volume_pause *p = enqueue(ctx, operation, json_incref(copies));
  p->limit_ms = limit_ms;
  p->done = done;
  p->arg = arg;
  start_queued(ctx);
}

void volume_pause_resume(struct volume_context *ctx, const char *operation, volume_pause_fn *done, void *arg) {
  struct volume_pause *p = find(ctx, operation);
  assert(p && !p->done);

  p->done = done;
  p->arg = arg;
  resume(p);
}

void volume_pause_answer(struct volume_context *ctx, struct bus_call *call, const Node__PauseVolumes *request) {
  const char *operation = PB_STR(request->operation);
  struct volume_pause *p = find(ctx, operation);
  if (!volume_hold_container(ctx, operation)) {
    reply_error(&call, ERR_NOT_FOUND, "the node no longer holds the volume locks");
  } else if (request->resume ? !p || p->call : p != NULL) {
    reply_error(&call, ERR_CONFLICT, "the containers are %s", p ? "already paused" : "not paused");
  } else if (p) {
    reply_later(&p->call, call);
    resume(p);
  } else {
    begin(ctx, call, operation, request->max_pause_ms);
  }
}

/* ---- what is left ---- */

static bool is_followed(const struct volume_context *ctx, const json_t *container) {
  const char *name = json_as_text(json_array_get(json_object_get(container, "Names"), 0));
  for (const struct volume_pause *p = ctx->pauses; p; p = p->next)
    if (strcmp(name + (*name == '/'), p->name) == 0)
      return true;
  return false;
}

/* Ends the pause as one that is no longer wanted. */
static void adopt(struct volume_context *ctx, const json_t *container, const char *ids) {
  const char *name = json_as_text(json_array_get(json_object_get(container, "Names"), 0));
  struct volume_pause *p = xmalloc(sizeof *p);
  *p = (struct volume_pause){.ctx = ctx,
                             .state = HOLDING,
                             .paused = BUF_INIT(AGENT_MAX_INSTANCES * AGENT_CONTAINER_ID),
                             .until = loop_now(ctx->agent->loop) + START_MARGIN,
                             .unwanted = true,
                             .next = ctx->pauses};
  ctx->pauses = p;
  snprintf(p->name, sizeof p->name, "%s", name + (*name == '/'));
  buf_add_str(&p->paused, ids);
  docker_ask(ctx->agent->docker, on_tool_ended, p, 0, NULL, "POST", "/containers/%s/wait", p->name);
  resume(p);
}

void volume_pauses_remove_leftovers(struct volume_context *ctx, const json_t *containers) {
  json_each(container, containers) {
    const char *ids = json_text_or_null(json_object_get(container, "Labels"), LABEL_PAUSED);
    if (ids && !json_object_get(json_object_get(container, "Labels"), AGENT_LABEL_INSTANCE) && !is_followed(ctx, container))
      adopt(ctx, container, ids);
  }
}

void volume_pauses_close(struct volume_context *ctx) {
  while (ctx->pauses) {
    reply_error(&ctx->pauses->call, ERR_UNAVAILABLE, "the agent was stopped");
    forget(ctx->pauses);
  }
}
