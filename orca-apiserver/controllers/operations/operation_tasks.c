#include "orca-apiserver/controllers/operations/operation_tasks.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orca-apiserver/access/operation_access.h"
#include "orca-apiserver/access/quoted_output.h"
#include "orca-apiserver/git/build_fetch.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/operations/operation.h"

#define RETRY NS_PER_SEC
#define COMMAND_TIMEOUT_S 120
#define DISCONNECTED_MAX_S 300 /* the agents keep a pipe's commands for longer */
#define LOG_TIMEOUT (10 * NS_PER_SEC)
#define LOG_MAX ((size_t)256 << 10)
#define RESPONSE_MAX ((size_t)64 << 10)

struct task {
  struct controller *controller;
  char *phase, *name;
  enum task_state state;
  char *output, *error, *log;
  uint64_t bytes;
  int64_t started, not_before, last_running; /* by the loop's clock */

  struct command_pipe *pipe;
  struct own_request *request;
  struct bus_call *log_call;
  struct git_task *git;
  bool is_short; /* a command or deploy that is running now */
  bool resumes;  /* the commands of a pipe may already be running */
};

static void task_free(void *arg) {
  struct task *task = arg;
  if (!task)
    return;

  command_pipe_free(task->pipe);
  own_request_free(task->request);
  git_task_cancel(task->git);
  free(task->phase);
  free(task->name);
  free(task->output);
  bus_call_cancel(task->log_call);
  free(task->error);
  free(task->log);
  free(task);
}

static int64_t now_of(const struct task *task) {
  return loop_now(task->controller->ctx->loop);
}

static struct task *task_named(struct operation_tasks *all, const Model__Operation *operation, const char *name) {
  void **slot = api_smap_slot(&all->by_operation, operation->id);
  struct task *task = *slot;
  if (task && strcmp(task->name, name) == 0 && strcmp(task->phase, PB_STR(operation->phase)) == 0)
    return task;

  task_free(task);
  task = xmalloc(sizeof *task);
  *task = (struct task){.controller = all->controller, .phase = xstrdup(PB_STR(operation->phase)), .name = xstrdup(name)};
  task->last_running = now_of(task);
  *slot = task;
  return task;
}

static struct task_result result_of(const struct task *task) {
  return (struct task_result){task->state, PB_STR(task->output), PB_STR(task->error), task->bytes, PB_STR(task->log)};
}

static void repeat_later(struct task *task) {
  task->state = TASK_PENDING;
  task->not_before = now_of(task) + RETRY;
}

char *task_quote(const struct operation_tasks *all, const char *project, const char *message, ProtobufCBinaryData output) {
  const struct controller_context *ctx = all->controller->ctx;
  return with_quoted_output(ctx->cache, ctx->keyring, project, message, output);
}

/* ---- commands ---- */

static void start_pipe(struct task *task, const struct command_pipe_request *request) {
  if (task->state != TASK_PENDING || task->pipe || now_of(task) < task->not_before)
    return;

  struct err err;
  task->started = now_of(task);
  task->pipe = command_pipe_start(task->controller, request, &err);
  task->is_short = task->pipe && !request->producer && !request->consumer->timeout_ms;
  if (!task->pipe)
    api_set_text(&task->error, err.msg);
}

static void drop_pipe(struct task *task) {
  command_pipe_free(TAKE(task->pipe));
  task->is_short = false;
}

static void take_result(struct operation_tasks *all, struct task *task, const char *project, const char *what) {
  const struct command_pipe_status *status = command_pipe_status(task->pipe);
  const struct command_output *output = status->output;
  free(task->log);
  task->log = xasprintf("%.*s%.*s", (int)output->out.len, output->out.text, (int)output->errors.len, output->errors.text);

  if (!output->has_exit_code) {
    task->state = TASK_INTERRUPTED;
    api_set_text(&task->error, status->interruption.msg);
  } else if (output->exit_code) {
    AUTO_FREE char *error = task_quote(all, project, what, (ProtobufCBinaryData){output->errors.len, PB_BORROW(output->errors.text)});
    task->state = TASK_FAILED;
    api_set_text(&task->error, error);
  } else {
    size_t len = output->out.len;
    AUTO_FREE char *text = xstrndup(output->out.text, len - (len && output->out.text[len - 1] == '\n'));
    task->state = TASK_SUCCEEDED;
    api_set_text(&task->output, text);
  }
  drop_pipe(task);
}

static bool has_timed_out(const struct task *task, int64_t timeout_s) {
  return now_of(task) - task->started > timeout_s * NS_PER_SEC;
}

struct task_result task_command(struct operation_tasks *all, const Model__Operation *operation, const struct instance_command *command,
                                const char *what, bool until_success) {
  const Model__Instance *instance = command->instance;
  AUTO_FREE char *name = xasprintf("command %d %s/%s.%" PRIu64 " %s", (int)command->action, instance->project, instance->service, instance->number,
                                   command->argc ? what : "");
  struct task *task = task_named(all, operation, name);
  int64_t timeout_s = command->timeout_ms ? command->timeout_ms / 1000 : COMMAND_TIMEOUT_S;

  if (task->pipe && command_pipe_status(task->pipe)->ended) {
    take_result(all, task, instance->project, what);
  } else if (task->pipe && has_timed_out(task, timeout_s)) {
    AUTO_FREE char *error = xasprintf("%s: timed out after %" PRId64 " s", what, timeout_s);
    drop_pipe(task);
    task->state = TASK_FAILED;
    api_set_text(&task->error, error);
  }

  if ((task->state == TASK_INTERRUPTED && !command->once) || (task->state == TASK_FAILED && until_success))
    repeat_later(task);
  start_pipe(task, &(struct command_pipe_request){.operation = operation->id, .consumer = command});
  return result_of(task);
}

static void follow_pipe(struct operation_tasks *all, struct task *task, const struct instance_command *dump, const struct instance_command *load) {
  const struct command_pipe_status *status = command_pipe_status(task->pipe);
  if (status->running) {
    task->last_running = now_of(task);
    task->bytes = status->bytes;
    api_set_text(&task->error, NULL);
  }
  if (!status->ended)
    return;

  const Model__Instance *instance = status->of_producer ? dump->instance : load->instance;
  AUTO_FREE char *what = xasprintf("%s %s/%s failed", status->of_producer ? "the dump of" : "loading into", instance->project, instance->service);
  bool is_disconnected = status->interruption.code == ERR_UNAVAILABLE;
  take_result(all, task, instance->project, what);

  if (is_disconnected) {
    task->resumes = true;
    repeat_later(task);
  }
}

struct task_result task_pipe(struct operation_tasks *all, const Model__Operation *operation, const struct instance_command *dump,
                             const struct instance_command *load, bool took_over) {
  uint32_t attempt = operation->database->attempts;
  AUTO_FREE char *name = xasprintf("pipe %u", attempt);
  struct task *task = task_named(all, operation, name);
  task->resumes |= took_over;

  if (task->pipe)
    follow_pipe(all, task, dump, load);
  start_pipe(task, &(struct command_pipe_request){operation->id, dump, load, attempt, task->resumes});

  if (task->state == TASK_PENDING && now_of(task) - task->last_running > DISCONNECTED_MAX_S * NS_PER_SEC) {
    AUTO_FREE char *error = xasprintf("the copy made no progress for %d s (%s): check `orcactl nodes`, then run the command again",
                                      DISCONNECTED_MAX_S, task->error ? task->error : "its commands did not start");
    drop_pipe(task);
    task->state = TASK_FAILED;
    api_set_text(&task->error, error);
  }
  return result_of(task);
}

/* ---- logs ---- */

static void on_log_chunk(void *arg, const uint8_t *item, size_t len) {
  struct task *task = arg;
  AUTO_PB Node__Item *message = (void *)pb_unpack(&node__item__descriptor, item, len, NULL);
  const Node__LogChunk *chunk = message && message->body_case == NODE__ITEM__BODY_LOG ? message->log : NULL;

  for (size_t i = 0; chunk && i < chunk->n_lines && task->bytes < LOG_MAX; i++) {
    const Node__LogLine *line = chunk->lines[i];
    AUTO_FREE char *before = task->log;
    task->log =
        xasprintf("%s%.*s%s", PB_STR(before), (int)line->text.len, line->text.len ? (const char *)line->text.data : "", line->partial ? "" : "\n");
    task->bytes += line->text.len + 1;
  }
}

static void end_log(struct task *task, const char *error) {
  task->log_call = NULL;
  task->state = error ? TASK_FAILED : TASK_SUCCEEDED;
  api_set_text(&task->error, error);
  controller_run_within(task->controller, 0);
}

static void on_log_done(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  end_log(arg, NULL);
}

static void on_log_failed(void *arg, const struct err *why) {
  end_log(arg, why->msg);
}

struct task_result task_log(struct operation_tasks *all, const Model__Operation *operation, const Model__Instance *instance, unsigned lines) {
  static const struct bus_call_ops ops = {.done = on_log_done, .failed = on_log_failed, .item = on_log_chunk};
  const struct controller_context *ctx = all->controller->ctx;
  char id[INSTANCE_ID_MAX];
  instance_id(id, instance->project, instance->service, instance->number);

  struct task *task = task_named(all, operation, id);
  if (task->state != TASK_PENDING || task->log_call)
    return result_of(task);

  Node__ReadLogs read = NODE__READ_LOGS__INIT;
  read.instance = id;
  PB_SET(&read, tail, lines);

  struct bus_conn *agent = ctx->nodes->agent(ctx->host, PB_STR(instance->node));
  if (agent)
    task->log_call = bus_call(agent, NODE_CALL(READ_LOGS, read_logs, &read), LOG_TIMEOUT, &ops, task);
  else
    end_log(task, "its node is not connected");
  return result_of(task);
}

/* ---- branches ---- */

static void on_branch_head(void *arg, json_t *answer, const struct err *err) {
  struct task *task = arg;
  const char *error = err ? err->msg : json_text_or_null(answer, "error");
  task->git = NULL;
  if (err && err->code == ERR_BUSY) {
    repeat_later(task);
    return;
  }

  task->state = error ? TASK_FAILED : TASK_SUCCEEDED;
  api_set_text(&task->error, error);
  api_set_text(&task->output, json_text(answer, "commit"));
  controller_run_within(task->controller, 0);
}

struct task_result task_branch_head(struct operation_tasks *all, const Model__Operation *operation, const Model__ServiceSpec *spec, uint64_t build) {
  AUTO_FREE char *name = xasprintf("head after build %" PRIu64, build);
  struct task *task = task_named(all, operation, name);
  if (task->state != TASK_PENDING || task->git || now_of(task) < task->not_before)
    return result_of(task);

  struct err err;
  json_t *request = build_fetch_request(all->controller->ctx, spec, NULL, &err);
  if (request) {
    json_object_set_new(json_object_get(request, "build"), "only_head", json_true());
    task->git = git_task_start(all->controller->ctx->loop, request, on_branch_head, task, &err);
  }

  if (!task->git)
    on_branch_head(task, NULL, &err);
  return result_of(task);
}

/* ---- deploys ---- */

static void on_deployed(void *arg, int status, const json_t *answer) {
  struct task *task = arg;
  task->is_short = false;
  controller_run_within(task->controller, 0);

  if (status < 300) {
    task->state = TASK_SUCCEEDED;
    task->output = json_dumpb(answer, NULL, 0, JSON_COMPACT) <= RESPONSE_MAX ? json_dumps(answer, JSON_COMPACT) : NULL;
    return;
  }

  char refusal[400];
  own_request_refusal(answer, refusal);
  api_set_text(&task->error, refusal);
  task->state = status >= 500 ? TASK_INTERRUPTED : TASK_FAILED;
}

static void start_deploy(struct task *task, const Model__Operation *operation, json_t *service, bool replaces_source) {
  const struct controller_context *ctx = task->controller->ctx;
  struct api_principal who;
  if (!operation_caller(ctx->cache, operation, controller_now_ms(ctx), &who)) {
    api_set_text(&task->error, "the operation's token was deleted, has expired or no longer has the required permissions");
    task->state = TASK_FAILED;
    return;
  }

  const char *const query[] = {replaces_source ? NULL : "only_new", NULL};
  const struct controller_request request = {.who = &who,
                                             .method = "POST",
                                             .path = "/api/v1/deploy",
                                             .body = allocated(json_pack("{s:[O]}", "services", service)),
                                             .query = query,
                                             .stopped_service = replaces_source ? operation->database->source : NULL,
                                             .stopped_ms = operation->database->stopped_ms,
                                             .done = on_deployed,
                                             .arg = task};
  struct err err;
  task->started = now_of(task);
  task->request = ctx->requests->start(ctx->host, &request, &err);
  task->is_short = task->request != NULL;
  if (!task->request) {
    task->state = TASK_FAILED;
    api_set_text(&task->error, err.msg);
  }
}

struct task_result task_deploy(struct operation_tasks *all, const Model__Operation *operation, json_t *service, bool replaces_source) {
  struct task *task = task_named(all, operation, "deploy");

  if (task->state == TASK_INTERRUPTED) {
    own_request_free(TAKE(task->request));
    repeat_later(task);
  }
  if (task->state == TASK_PENDING && !task->request && now_of(task) >= task->not_before)
    start_deploy(task, operation, service, replaces_source);
  return result_of(task);
}

const char *task_deploy_response(const struct operation_tasks *all, const Model__Operation *operation) {
  const struct task *task = api_smap_get(&all->by_operation, operation->id);
  return task && task->request ? task->output : NULL;
}

/* ---- all tasks ---- */

bool tasks_must_wait(const struct operation_tasks *all, const Model__Operation *operation) {
  const struct task *task = api_smap_get(&all->by_operation, operation->id);
  if (!task || !task->is_short || has_timed_out(task, COMMAND_TIMEOUT_S))
    return false;
  return !task->pipe || !command_pipe_status(task->pipe)->ended;
}

void tasks_sweep(struct operation_tasks *all) {
  for (size_t i = all->by_operation.count; i-- > 0;) {
    const struct api_smap_entry *entry = &all->by_operation.list[i];
    const struct task *task = entry->value;
    const Model__Operation *operation = api_record(all->controller->ctx->cache, API_OPERATIONS, entry->key, NULL);
    if (operation && operation->state == OPERATION(RUNNING) && strcmp(PB_STR(operation->phase), task->phase) == 0)
      continue;

    AUTO_FREE char *id = xstrdup(entry->key);
    task_free(api_smap_take(&all->by_operation, id));
  }
}

void tasks_drop(struct operation_tasks *all, const Model__Operation *operation) {
  task_free(api_smap_take(&all->by_operation, operation->id));
}

void tasks_clear(struct operation_tasks *all) {
  api_smap_clear(&all->by_operation, task_free);
}
