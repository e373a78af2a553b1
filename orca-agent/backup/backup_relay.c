#include "orca-agent/backup/backup_relay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/list.h"
#include "common/log.h"
#include "common/spec/backup_method.h"
#include "common/spec/sandbox_name.h"
#include "orca-agent/backup/backup_commands.h"
#include "orca-agent/backup/backup_engine.h"
#include "orca-agent/backup/backup_journal.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/host_directory.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_tasks.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define KEEPER_ITEM(kind, body)                                                                                                                      \
  (&(Keeper__Item){PROTOBUF_C_MESSAGE_INIT(&keeper__item__descriptor), .body_case = KEEPER__ITEM__BODY_##kind, body}.base)
#define UNSENT_MAX ((size_t)32 << 20) /* bytes of a step's output that wait for the keeper */
#define PIECE_MAX ((size_t)256 << 10)
#define DOCKER_WAIT (500 * NS_PER_MS)
#define REMOVAL_WAIT (5 * NS_PER_SEC) /* before what could not be removed is tried again */
#define DETACHED_MAX (120 * NS_PER_SEC)

/* A successful restore, kept until its volumes are released: the master may not have received the result. */
struct finished_restore {
  struct finished_restore *next;
  Node__BackupTask *task; /* without secrets */
  Node__BackupItem *result;
};

struct backup_relay {
  struct backup_context *ctx;
  struct bus_call *orders; /* the keeper's stream; NULL: no keeper takes backups */
  struct loop_timer timer, detached_timer;
  struct finished_restore *finished;

  Node__BackupTask *task; /* NULL: there is none */
  uint64_t run;
  bool ordered;             /* the keeper has the task, under the number `run` */
  struct bus_call *master;  /* NULL: nobody waits for the task */
  Node__BackupItem *result; /* waits for the master's credit */
  char container[AGENT_CONTAINER_ID];
  uint32_t repository; /* of that container */
  bool left_container, left_scratch, owes_hook;

  struct backup_engine_step *running;
  Keeper__StepKind running_kind;
  struct bus_call *step; /* NULL: nobody waits for it */
  struct buf out, errors;
  Keeper__StepEnd *end; /* waits for the keeper's credit */
};

/* ---- the task ---- */

static void forget_secret(char **text) {
  if (*text)
    crypto_wipe(*text, strlen(*text));
  free(*text);
  *text = NULL;
}

static void forget_secrets(Node__BackupTask *task) {
  forget_secret(&task->password);
  forget_secret(&task->secret);
  for (size_t i = 0; i < task->n_repositories; i++) {
    forget_secret(&task->repositories[i]->access_key);
    forget_secret(&task->repositories[i]->secret_key);
  }
}

static Node__BackupTask *without_secrets(const Node__BackupTask *task) {
  Node__BackupTask *copy = (Node__BackupTask *)(void *)pb_clone(&task->base);
  forget_secrets(copy);
  return copy;
}

static bool has_post_hook(const Node__BackupTask *task) {
  return task->work == WORK(BACKUP) && task->rules && task->rules->n_post_hook;
}

static void drop_post_hook(Node__BackupTask *task) {
  if (!task->rules)
    return;
  free_strings(task->rules->post_hook, task->rules->n_post_hook);
  task->rules->post_hook = NULL;
  task->rules->n_post_hook = 0;
}

/* Without the journal a post_hook or scratch volumes could be forgotten. A container alone is replaced by the next task's. */
static int write_journal(const struct backup_relay *r, const Node__BackupTask *task, struct err *err) {
  Node__BackupTask *plain = without_secrets(task);
  int rc = backup_journal_write(r->ctx->agent->daemon->config.state_dir, plain, err);
  pb_free(plain);
  if (rc == 0 || has_post_hook(task) || task->work == WORK(VERIFY))
    return rc;
  log_warn("running a backup task without a journal", "error", err->msg);
  return 0;
}

static void drop_task(struct backup_relay *r) {
  if (r->task)
    forget_secrets(r->task);
  pb_free(r->task);
  r->task = NULL;
}

static bool is_restore(const Node__BackupTask *task) {
  return task && task->work == WORK(RESTORE);
}

static void set_ordered(struct backup_relay *r, bool ordered) {
  r->ordered = ordered;
  loop_timer_cancel(r->ctx->agent->loop, &r->detached_timer);
  if (r->orders)
    bus_conn_set_timeout(bus_call_conn(r->orders), ordered && is_restore(r->task) ? RESTORE_SILENCE_MAX_S * NS_PER_SEC : 0);
}

static void order(struct backup_relay *r) {
  Keeper__BackupOrder message = KEEPER__BACKUP_ORDER__INIT;
  PB_SET(&message, run, ++r->run);
  message.task = without_secrets(r->task);
  set_ordered(r, bus_push(r->orders, KEEPER_ITEM(ORDER, .order = &message)) == 0);
  pb_free(message.task);
}

static bool has_docker(const struct backup_context *ctx) {
  return ctx->agent->core->docker == AGENT_DOCKER_UP && ctx->agent->node.storage && ctx->agent->node.storage->listed;
}

/* Once a task is over for its master: forgets it, or has the keeper end what it has left. */
static void tidy_up(void *arg) {
  struct backup_relay *r = arg;
  struct err err;
  if (!r->task || r->ordered || r->running || r->ctx->agent->closing)
    return;
  if (!r->left_container && !r->left_scratch && !r->owes_hook) {
    if (backup_journal_write(r->ctx->agent->daemon->config.state_dir, NULL, &err) < 0)
      log_warn("failed to delete the backup task journal", "error", err.msg);
    drop_task(r);
    return;
  }
  forget_secrets(r->task);
  PB_SET(r->task, interrupted, true);
  if (!r->owes_hook)
    drop_post_hook(r->task);
  if (r->orders && has_docker(r->ctx))
    order(r);
  if (r->orders && !r->ordered)
    loop_timer_in(r->ctx->agent->loop, &r->timer, DOCKER_WAIT);
}

static void drop_step(struct backup_relay *r) {
  r->step = NULL;
  buf_free(&r->out);
  buf_free(&r->errors);
  r->out = r->errors = BUF_INIT(UNSENT_MAX);
  pb_free(r->end);
  r->end = NULL;
}

/* A post_hook that runs is left to its end. The master begins the task again after ERR_UNAVAILABLE. */
static void interrupt(struct backup_relay *r, const char *why) {
  if (r->ordered)
    log_warn("backup task interrupted", "project", PB_STR(r->task->project), "service", PB_STR(r->task->service), "reason", why);
  if (!r->result)
    reply_error(&r->master, ERR_UNAVAILABLE, "%s", why);
  reply_error(&r->step, ERR_CANCELLED, "%s", why);
  drop_step(r);
  set_ordered(r, false);
  if (r->running && r->running_kind != STEP(POST_HOOK) && !r->ctx->agent->closing)
    backup_engine_abort(r->running);
  tidy_up(r);
}

void backup_relay_interrupt(struct backup_relay *r, const char *why) {
  interrupt(r, why);
}

/* ---- the master ---- */

static void abandon(void *arg) {
  interrupt(arg, "the master canceled the task or disconnected");
}

static bool is_detached(const struct backup_relay *r) {
  return loop_timer_is_set(&r->detached_timer);
}

static void remember_finished(struct backup_relay *r, const Node__BackupItem *result) {
  struct finished_restore *f = xmalloc(sizeof *f);
  *f = (struct finished_restore){r->finished, without_secrets(r->task), (Node__BackupItem *)(void *)pb_clone(&result->base)};
  r->finished = f;
}

static void forget_finished(struct backup_relay *r, struct finished_restore *f) {
  LIST_UNLINK(r->finished, f);
  pb_free(f->task);
  pb_free(f->result);
  free(f);
}

/* A service may be down until its restore ends. Tasks that write to a repository or to a driver's storage must stop without a master, because it
 * may repeat them on another node. */
static bool may_run_detached(const struct backup_context *ctx, const Node__BackupTask *task) {
  if (!is_restore(task))
    return false;

  for (size_t i = 0; i < task->n_volumes; i++) {
    const Node__VolumeTask *permit = volume_tasks_permit(ctx->volumes, PB_STR(task->volumes[i]->copy), true);
    if (!permit || permit->definition)
      return false;
  }
  return true;
}

static void on_master_cancelled(void *arg) {
  struct backup_relay *r = arg;
  r->master = NULL;

  if (r->result)
    pb_free(TAKE(r->result));
  else if (may_run_detached(r->ctx, r->task))
    loop_timer_in(r->ctx->agent->loop, &r->detached_timer, DETACHED_MAX);
  else
    abandon(r);
}

void backup_relay_follow(struct backup_relay *r) {
  if (!r)
    return;

  if (is_detached(r) && !may_run_detached(r->ctx, r->task))
    abandon(r);

  for (struct finished_restore *f = r->finished, *next; f; f = next) {
    next = f->next;
    if (!may_run_detached(r->ctx, f->task))
      forget_finished(r, f);
  }
}

static void send_result(void *arg) {
  struct backup_relay *r = arg;
  int rc = r->result ? bus_push(r->master, NODE_ITEM(BACKUP, .backup = r->result)) : 1;
  if (rc == 1)
    return;
  pb_free(r->result);
  r->result = NULL;
  if (rc < 0) {
    reply_error(&r->master, ERR_TOO_LARGE, "the result is too large");
    return;
  }
  bus_reply(r->master, NULL);
  r->master = NULL;
}

static int check_volumes(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err) {
  bool write = backup_task_fills_volumes(task);
  for (size_t i = 0; !task->cluster && task->work != WORK(VERIFY) && i < task->n_volumes; i++) {
    const char *copy = PB_STR(task->volumes[i]->copy), *name = PB_STR(task->volumes[i]->name);
    const Node__VolumeTask *permit = volume_tasks_permit(ctx->volumes, copy, write);
    if (!permit)
      return err_set(err, ERR_BUSY, "the node has not yet received the lock on volume %s/%s", PB_STR(task->project), name);
    if (host_directory_is_copy_of(permit) && host_directory_check_contents(permit, ctx->agent->core->cluster, docker_engine(ctx->agent->docker)->root,
                                                                           ctx->agent->daemon->config.state_dir, err) < 0)
      return -1;
    if (!write && !permit->definition && !volume_list_has(ctx->volumes, copy))
      return err_set(err, ERR_NOT_FOUND, "volume %s/%s does not exist on the node", PB_STR(task->project), name);
  }
  return 0;
}

/* After ERR_BUSY nothing has begun, and the master asks again. */
static int check_assignment(const struct backup_relay *r, const Node__BackupTask *task, struct err *err) {
  if (!r)
    return err_set(err, ERR_UNSUPPORTED, "this agent does not support backups");
  if (backup_task_check(task, err) < 0)
    return -1;
  if (!r->orders)
    return err_set(err, ERR_BUSY, "the keeper is not connected: run `systemctl status orca-keeper` on the node");
  if (!has_docker(r->ctx))
    return err_set(err, ERR_BUSY, "Docker is not responding");
  if (backup_relay_is_busy(r))
    return err_set(err, ERR_BUSY,
                   r->master || is_detached(r) ? "another backup is in progress on the node"
                                               : "the node is cleaning up an interrupted backup: see the keeper's log");
  return check_volumes(r->ctx, task, err);
}

static void attach(struct backup_relay *r, struct bus_call *call) {
  static const struct bus_answer_ops ops = {.cancelled = on_master_cancelled, .ready = send_result};
  r->master = call;
  bus_answer_on(call, &ops, r);
}

static bool is_same_task(const Node__BackupTask *a, const Node__BackupTask *b) {
  AUTO_PB Node__BackupTask *plain_a = without_secrets(a), *plain_b = without_secrets(b);
  return pb_equal(&plain_a->base, &plain_b->base);
}

static bool is_same_service(const Node__BackupTask *a, const Node__BackupTask *b) {
  return strcmp(PB_STR(a->project), PB_STR(b->project)) == 0 && strcmp(PB_STR(a->service), PB_STR(b->service)) == 0;
}

/* Takes the call, and returns true, if the task is a finished or the detached restore. */
static bool resume(struct backup_relay *r, struct bus_call *call, const Node__BackupTask *task) {
  const struct finished_restore *f = r->finished;
  while (f && !is_same_task(task, f->task))
    f = f->next;

  if (f) {
    if (bus_push(call, NODE_ITEM(BACKUP, .backup = f->result)) == 0)
      bus_reply(call, NULL);
    else
      reply_error(&call, ERR_BUSY, "the connection to the master is congested");
    return true;
  }
  if (!is_detached(r) || !is_same_task(task, r->task))
    return false;

  loop_timer_cancel(r->ctx->agent->loop, &r->detached_timer);
  attach(r, call);

  Node__BackupItem item = NODE__BACKUP_ITEM__INIT;
  item.step = PB_BORROW("restoring");
  PB_SET(&item, resumed, true);
  bus_push(call, NODE_ITEM(BACKUP, .backup = &item)); /* left out without credit, like other progress */
  return true;
}

/* The tasks of other services wait for a detached restore, unless it only fills a sandbox. */
static void supersede(struct backup_relay *r, const Node__BackupTask *task) {
  if (is_detached(r) && (is_same_service(task, r->task) || project_is_sandbox(r->task->project)))
    abandon(r);

  for (struct finished_restore *f = r->finished, *next; f; f = next) {
    next = f->next;
    if (is_same_service(task, f->task))
      forget_finished(r, f);
  }
}

void backup_relay_assign(struct backup_relay *r, struct bus_call *call, const Node__BackupTask *task) {
  if (r && resume(r, call, task))
    return;
  if (r)
    supersede(r, task);

  struct err err;
  if (check_assignment(r, task, &err) < 0 || write_journal(r, task, &err) < 0) {
    bus_fail(call, &err);
    return;
  }
  r->task = (Node__BackupTask *)(void *)pb_clone(&task->base);
  r->task->has_interrupted = r->task->interrupted = false;
  attach(r, call);
  order(r);
  if (!r->ordered)
    interrupt(r, "the keeper is not accepting tasks");
}

bool backup_relay_is_busy(const struct backup_relay *r) {
  return r && (r->task || r->master);
}

/* ---- steps ---- */

static ProtobufCBinaryData piece_of(const struct buf *b) {
  return (ProtobufCBinaryData){.len = b->len < PIECE_MAX ? b->len : PIECE_MAX, .data = b->data};
}

static void send_output(void *arg) {
  struct backup_relay *r = arg;
  while (r->step && (r->out.len || r->errors.len || r->end)) {
    Keeper__StepOutput output = KEEPER__STEP_OUTPUT__INIT;
    PB_SET(&output, out, piece_of(&r->out));
    PB_SET(&output, errors, piece_of(&r->errors));
    output.end = output.out.len == r->out.len && output.errors.len == r->errors.len ? r->end : NULL;
    if (bus_push(r->step, KEEPER_ITEM(OUTPUT, .output = &output)) != 0)
      return;
    buf_consume(&r->out, output.out.len);
    buf_consume(&r->errors, output.errors.len);
    if (output.end) {
      bus_reply(r->step, NULL);
      drop_step(r);
    }
  }
}

static void on_output(void *arg, int stream, const uint8_t *data, size_t len) {
  struct backup_relay *r = arg;
  if (r->step && buf_add(stream == 1 ? &r->out : &r->errors, data, len) < 0)
    interrupt(r, "the keeper is not reading restic's output");
  send_output(r);
}

static void answer_step(struct backup_relay *r, const Keeper__StepEnd *end) {
  r->end = r->step ? (Keeper__StepEnd *)(void *)pb_clone(&end->base) : NULL;
  send_output(r);
}

/* It runs once more after a power cut between its end and this, and never less than once. */
static void hook_is_paid(struct backup_relay *r) {
  struct err err;
  r->owes_hook = false;
  drop_post_hook(r->task);
  if (write_journal(r, r->task, &err) < 0)
    log_warn("failed to write the backup task journal", "error", err.msg);
}

static void on_ended(void *arg, const Keeper__StepEnd *end) {
  struct backup_relay *r = arg;
  bool failed = *PB_STR(end->error), docker_lost = failed && (r->ctx->agent->closing || r->ctx->agent->core->docker != AGENT_DOCKER_UP);
  r->running = NULL;
  if (r->running_kind == STEP(START))
    snprintf(r->container, sizeof r->container, "%s", PB_STR(end->container));
  else if (r->running_kind == STEP(REMOVE))
    r->left_container = failed;
  else if (r->running_kind == STEP(REMOVE_SCRATCH))
    r->left_scratch = failed;
  else if (r->running_kind == STEP(POST_HOOK) && !docker_lost)
    hook_is_paid(r);
  if (failed && (r->running_kind == STEP(REMOVE) || r->running_kind == STEP(REMOVE_SCRATCH)))
    log_warn("failed to clean up after a backup task", "error", end->error);
  if (docker_lost)
    interrupt(r, "Docker or the agent was stopped");
  answer_step(r, end);
  tidy_up(r);
}

/* A running container of the service, a ready one if there is any. Only the loader of a restore runs restore_hook, and it runs no other hook.
 * NULL: there is none; *ret_expected: one may still come. */
static const struct agent_instance *hook_instance(const struct backup_relay *r, bool loader, bool *ret_expected) {
  const struct agent_core *core = r->ctx->agent->core;
  const struct agent_instance *found = NULL;
  *ret_expected = !core->have_desired;
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    const Model__Instance *assigned = i->assigned ? i->assigned->instance : NULL;
    if (i->sidecar[0] || strcmp(i->project, PB_STR(r->task->project)) != 0 || strcmp(i->service, PB_STR(r->task->service)) != 0 ||
        (assigned && assigned->job) || (assigned && assigned->loading) != loader)
      continue;
    *ret_expected = true;
    if (i->c.state == AGENT_C_RUNNING && i->c.id[0] && (!found || i->ready))
      found = i;
  }
  return found;
}

/* The container that the step's command runs in. NULL: the step is answered. */
static const char *container_for(struct backup_relay *r, const Keeper__BackupStep *step) {
  Keeper__StepEnd end = KEEPER__STEP_END__INIT;
  bool expected, post = step->kind == STEP(POST_HOOK);
  if (!backup_step_is_hook(step))
    return r->container;
  const struct agent_instance *i = hook_instance(r, step->kind == STEP(RESTORE_HOOK), &expected);
  /* pre_hook may have made the instance not ready; one that was started after an interruption needs its time. */
  if (i && (i->ready || step->last_try || (post && !r->task->interrupted)))
    return i->c.id;
  PB_SET(&end, not_ready, expected);
  end.error = PB_BORROW("the service has no running container");
  if (post && (!expected || step->last_try))
    hook_is_paid(r);
  answer_step(r, &end);
  return NULL;
}

static void on_step_cancelled(void *arg) {
  struct backup_relay *r = arg;
  r->step = NULL;
  interrupt(r, "the keeper was stopped");
}

static int check_step(const struct backup_relay *r, const Keeper__BackupStep *step, struct err *err) {
  if (!r->ordered || step->run != r->run)
    return err_set(err, ERR_CANCELLED, "the task has already finished");
  if (r->running || r->step)
    return err_set(err, ERR_BUSY, "another step is in progress");
  if (step->kind >= STEP(READ_CONFIG) && step->kind != STEP(SNAPSHOT) && step->kind != STEP(CHECK_SQLITE) &&
      (!r->container[0] || step->repository != r->repository))
    return err_set(err, ERR_CONFLICT, "the task has no container for this target");
  return backup_step_check(r->task, step, err);
}

static void run_step(struct backup_relay *r, struct bus_call *call, const Keeper__BackupStep *step) {
  static const struct bus_answer_ops answer_ops = {.cancelled = on_step_cancelled, .ready = send_output};
  static const struct backup_engine_ops ops = {.output = on_output, .ended = on_ended};
  struct err err;
  if (check_step(r, step, &err) < 0) {
    bus_fail(call, &err);
    return;
  }
  r->step = call;
  bus_answer_on(call, &answer_ops, r);
  const char *container = container_for(r, step);
  if (!container)
    return;
  if (step->kind == STEP(START) || step->kind == STEP(REMOVE) || step->kind == STEP(SNAPSHOT)) {
    r->container[0] = 0;
    r->repository = step->repository;
    r->left_container = true;
  }
  r->left_scratch |= step->kind == STEP(START) && r->task->work == WORK(VERIFY);
  r->owes_hook |= has_post_hook(r->task);
  r->running_kind = step->kind;
  r->running = backup_engine_run(r->ctx, r->task, step, container, &ops, r);
}

/* ---- the keeper ---- */

/* Progress is left out while the master has given no credit. */
static void take_report(struct backup_relay *r, const Keeper__BackupReport *report) {
  if (!r->ordered || report->run != r->run || !report->item)
    return;
  if (!report->item->result) {
    if (r->master && !r->result)
      bus_push(r->master, NODE_ITEM(BACKUP, .backup = report->item));
    return;
  }
  set_ordered(r, false);
  if (may_run_detached(r->ctx, r->task) && !r->task->interrupted && !*PB_STR(report->item->result->error))
    remember_finished(r, report->item);

  if (r->master && !r->result) {
    r->result = (Node__BackupItem *)(void *)pb_clone(&report->item->base);
    send_result(r);
  }
  if (r->left_container || r->left_scratch || r->owes_hook)
    loop_timer_in(r->ctx->agent->loop, &r->timer, REMOVAL_WAIT);
  else
    tidy_up(r);
}

static void on_keeper_gone(void *arg) {
  struct backup_relay *r = arg;
  r->orders = NULL;
  interrupt(r, "the keeper was stopped");
}

static void take_keeper(struct backup_relay *r, struct bus_call *call) {
  static const struct bus_answer_ops ops = {.cancelled = on_keeper_gone};
  reply_error(&r->orders, ERR_CONFLICT, "another keeper has connected");
  interrupt(r, "the keeper was restarted");
  r->orders = call;
  bus_answer_on(call, &ops, r);
  tidy_up(r);
}

void backup_relay_serve(struct backup_relay *r, struct bus_call *call, const Keeper__Call *m) {
  Keeper__Done done = KEEPER__DONE__INIT;
  Keeper__Reply reply = {PROTOBUF_C_MESSAGE_INIT(&keeper__reply__descriptor), .body_case = KEEPER__REPLY__BODY_DONE, .done = &done};
  if (!r) {
    reply_error(&call, ERR_UNSUPPORTED, "this agent does not support backups");
  } else if (m->body_case == KEEPER__CALL__BODY_TAKE_BACKUPS) {
    take_keeper(r, call);
  } else if (m->body_case == KEEPER__CALL__BODY_BACKUP_STEP) {
    run_step(r, call, m->backup_step);
  } else {
    take_report(r, m->backup_report);
    bus_reply(call, &reply.base);
  }
}

struct backup_relay *backup_relay_open(struct backup_context *ctx) {
  struct backup_relay *r = xcalloc(1, sizeof *r);
  struct err err;
  *r = (struct backup_relay){.ctx = ctx, .timer = {.cb = tidy_up, .arg = r}, .out = BUF_INIT(UNSENT_MAX), .errors = BUF_INIT(UNSENT_MAX)};
  r->detached_timer = (struct loop_timer){.cb = abandon, .arg = r};
  if (backup_journal_read(ctx->agent->daemon->config.state_dir, &r->task, &err) < 0 || (r->task && backup_task_check(r->task, &err) < 0)) {
    log_warn("failed to load the backup task journal", "error", err.msg);
    drop_task(r);
  }
  r->left_container = r->task != NULL;
  r->left_scratch = r->task && r->task->work == WORK(VERIFY);
  r->owes_hook = r->task && has_post_hook(r->task);
  return r;
}

void backup_relay_close(struct backup_relay *r) {
  if (!r)
    return;
  loop_timer_cancel(r->ctx->agent->loop, &r->timer);
  reply_error(&r->master, ERR_UNAVAILABLE, "the agent was stopped");
  reply_error(&r->step, ERR_UNAVAILABLE, "the agent was stopped");
  reply_error(&r->orders, ERR_UNAVAILABLE, "the agent was stopped");
  loop_timer_cancel(r->ctx->agent->loop, &r->detached_timer);
  while (r->finished)
    forget_finished(r, r->finished);
  drop_step(r);
  drop_task(r);
  pb_free(r->result);
  free(r);
}
