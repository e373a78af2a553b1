#include "orca-apiserver/controllers/backups/backup_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/spec/roles.h"
#include "common/text_elide.h"
#include "orca-apiserver/exec/command_output.h"
#include "orca-apiserver/rest/calls.h"

#define TIMEOUT_MS UINT64_C(600000)
#define QUOTED 350u /* bytes of the output in an error */
#define NAME_MAX_LEN 128

struct command_run {
  struct command_output output;
  uint64_t timeout_ms;
  int64_t until; /* the loop's time */
};

static const char *key_of(const struct backup_run *run) {
  return run->kind == NODE__BACKUP_WORK__WORK_VERIFY ? "verify_command" : "command";
}

/* ---- its output ---- */

static size_t trimmed(const char *text, size_t len) {
  while (len && (unsigned char)text[len - 1] <= ' ')
    len--;
  return len;
}

/* As one line. */
static void quote(const struct command_output *c, char out[QUOTED + 1]) {
  const struct command_tail *t = trimmed(c->errors.text, c->errors.len) ? &c->errors : &c->out;
  size_t end = trimmed(t->text, t->len), len = end < QUOTED ? end : QUOTED;
  for (size_t i = 0; i < len; i++) {
    char letter = t->text[end - len + i];
    out[i] = (char)((unsigned char)letter < ' ' || letter == 0x7f ? ' ' : letter);
  }
  out[len] = 0;
  pb_make_utf8(out);
}

void backup_command_read_output(const char *text, size_t len, Model__Backup *b) {
  char name[NAME_MAX_LEN];
  size_t end = trimmed(text, len), begin = end;
  while (begin && text[begin - 1] != '\n')
    begin--;
  json_t *said = json_loadb(text + begin, end - begin, 0, NULL);
  api_text_copy(name, sizeof name, json_text(said, "name"));
  if (*name)
    api_set_text(&b->own_name, name);
  if (json_int(said, "size") > 0)
    PB_SET(b, size, (uint64_t)json_int(said, "size"));
  if (json_int(said, "added") > 0)
    PB_SET(b, added, (uint64_t)json_int(said, "added"));
  json_decref(said);
}

void backup_command_take_result(const struct backup_run *run, Model__Backup *b) {
  if (run->command)
    backup_command_read_output(run->command->output.out.text, run->command->output.out.len, b);
}

/* ---- the call ---- */

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct backup_run *run = arg;
  if (command_output_add(&run->command->output, body, len))
    run->waits_since_ms = 0;
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct backup_run *run = arg;
  const struct command_output *c = &run->command->output;
  char output[QUOTED + 1], error[500] = "";
  (void)body;
  (void)len;
  run->call = NULL;
  quote(c, output);
  if (!c->has_exit_code)
    snprintf(error, sizeof error, "its %s terminated without an exit code", key_of(run));
  else if (c->exit_code)
    text_format_elided(error, sizeof error, "its %s failed with exit code %d%s%s", key_of(run), c->exit_code, *output ? ": " : "", output);
  backup_run_end(run, error);
}

static void on_failed(void *arg, const struct err *why) {
  struct backup_run *run = arg;
  struct err cause = *why;
  if (run->command->output.has_exit_code) {
    on_done(run, NULL, 0);
    return;
  }
  if (cause.code == ERR_CONFLICT || cause.code == ERR_NOT_FOUND) /* the instance has just ended */
    cause.code = ERR_BUSY;
  backup_run_on_failed(run, &cause);
}

static void call(const Model__Backup *b, struct backup_run *run, const Model__ServiceBackup *rules, const Model__Instance *instance) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  const struct controller_context *ctx = run->all->controller->ctx;
  char id[INSTANCE_ID_MAX], backup[BACKUP_ID_MAX], variables[2][200], *env[] = {variables[0], variables[1]};
  bool proves = run->kind == NODE__BACKUP_WORK__WORK_VERIFY;
  Node__StartExec start = NODE__START_EXEC__INIT;
  struct err err;
  backup_run_reset(run);
  if (crypto_random(&start.session, sizeof start.session, &err) < 0) {
    backup_run_end(run, err.msg);
    return;
  }
  PB_SET(&start, session, start.session | 1);
  instance_id(id, run->project, run->service, instance->number);
  backup_id(b, backup);
  snprintf(variables[0], sizeof variables[0], "ORCA_BACKUP=%s", backup);
  snprintf(variables[1], sizeof variables[1], "ORCA_BACKUP_NAME=%.*s", NAME_MAX_LEN, PB_STR(b->own_name));
  start.instance = id;
  start.argv = proves ? rules->verify_command : rules->command;
  start.n_argv = proves ? rules->n_verify_command : rules->n_command;
  start.env = env;
  start.n_env = proves ? 2 : 1;
  run->command = xcalloc(1, sizeof *run->command);
  run->command->timeout_ms = PB_GET(rules, hook_timeout_ms, TIMEOUT_MS);
  run->command->until = loop_now(ctx->loop) + (int64_t)run->command->timeout_ms * NS_PER_MS;
  run->interrupted = false;
  snprintf(run->step, sizeof run->step, "running %s in %.200s", key_of(run), id);
  run->call = bus_call(ctx->nodes->agent(ctx->host, instance->node), NODE_CALL(START_EXEC, start_exec, &start), 0, &ops, run);
}

void backup_command_advance(const Model__Backup *b, struct backup_run *run) {
  const struct api_cache *cache = run->all->controller->ctx->cache;
  struct backup_subject subject;
  run->by_command = true;
  backup_subject_find(cache, b->project, b->service, &subject);
  const Model__Instance *instance = backup_command_instance(cache, &subject);
  if (!backup_is_by_command(subject.spec) || (run->kind == NODE__BACKUP_WORK__WORK_VERIFY && !subject.spec->backup->n_verify_command))
    backup_run_end(run, "the service was removed or no longer defines that command");
  else if (!instance && (subject.service->stopped || !subject.service->replicas))
    backup_run_end(run, "the service is stopped, and its command requires a running instance");
  else if (!instance)
    backup_run_wait(run, spec_own_role(subject.spec) ? "no instance has the role %s" : "no instance of %s is ready", subject.name);
  else if (backup_run_may_call(run, instance->node))
    call(b, run, subject.spec->backup, instance);
}

void backup_command_check_time(struct backup_run *run) {
  char error[200];
  if (!run->call || !run->command || loop_now(run->all->controller->ctx->loop) < run->command->until)
    return;
  snprintf(error, sizeof error, "its %s timed out after %" PRIu64 " s: increase hook_timeout if it needs longer", key_of(run),
           run->command->timeout_ms / 1000);
  backup_run_reset(run);
  backup_run_end(run, error);
}
