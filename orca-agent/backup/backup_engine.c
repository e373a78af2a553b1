#include "orca-agent/backup/backup_engine.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/log.h"
#include "common/subprocess.h"
#include "orca-agent/backup/backup_commands.h"
#include "orca-agent/backup/backup_container.h"
#include "orca-agent/backup/backup_snapshot.h"
#include "orca-agent/volumes/mount_table.h"
#include "orca-agent/backup/verify_hook.h"
#include "orca-agent/exec/exec_command.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/sqlite_check.h"

#define QUICK (60 * NS_PER_SEC)
#define MOUNT_TABLE_MAX ((size_t)16 << 20)
#define LISTING_MAX ((size_t)256 << 10) /* it must fit into one message */
#define CPU_PERIOD_US 10000
#define INIT_CPU_QUOTA_US 2000
#define NO_CPU_QUOTA (-1)

struct backup_engine_step {
  struct backup_context *ctx;
  const Node__BackupTask *task;
  Keeper__BackupStep *step;
  const struct backup_engine_ops *ops;
  void *arg;
  struct exec_command *command;
  struct exec_command *lister; /* runs beside STEP_SAVE */
  struct buf listing;
  char throttled[AGENT_CONTAINER_ID]; /* the container of STEP_INIT, while it has a CPU quota */
  struct verify_hook *hook;
  struct loop_timer later;
  Keeper__StepEnd end;
  char error[512], output[EXEC_COMMAND_TAIL + 1];
  bool returned; /* backup_engine_run() has */
  bool aborted;
  size_t removed; /* scratch volumes */
};

static void on_end(void *arg) {
  struct backup_engine_step *s = arg;
  pb_make_utf8(s->error);
  s->end.error = s->error;
  s->ops->ended(s->arg, &s->end);
  pb_free(s->step);
  buf_free(&s->listing);
  free(s);
}

static void finish(struct backup_engine_step *s, const char *error) {
  snprintf(s->error, sizeof s->error, "%s", error);
  s->command = NULL;
  s->hook = NULL;
  if (s->lister) /* on_listed() ends the step */
    return;

  if (s->returned)
    on_end(s);
  else
    loop_timer_in(s->ctx->agent->loop, &s->later, 0);
}

/* ---- the container ---- */

/* In run_dir, which is in memory. */
static void secret_path(const struct backup_context *ctx, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%s/backup-secret", ctx->agent->daemon->config.run_dir);
}

/* orca-storectl is beside this program, or installed. */
static void find_storectl(char out[PATH_MAX]) {
  struct err err;
  if (subprocess_beside("orca-storectl", out, &err) < 0 || access(out, X_OK) < 0)
    snprintf(out, PATH_MAX, "/usr/bin/orca-storectl");
}

/* Only Docker looks at the folder: a disk of another machine that hangs would stop this process. */
static void on_started(void *arg, const char *id, const char *error) {
  struct backup_engine_step *s = arg;
  char missing[700];
  s->end.container = *error ? NULL : PB_BORROW(id);
  snprintf(missing, sizeof missing, "bind source path does not exist: %s", backup_folder(s->task, s->step));
  PB_SET(&s->end, missing, *backup_folder(s->task, s->step) && strstr(error, missing));
  finish(s, error);
}

static int read_mounted(struct backup_engine_step *s, struct err *err) {
  const char *folder = backup_folder(s->task, s->step);
  struct buf table = BUF_INIT(MOUNT_TABLE_MAX);
  int rc = *folder ? file_read("/proc/self/mountinfo", 0, &table, err) : 0;
  PB_SET(&s->end, mounted, *folder && rc == 0 && mount_table_is_mounted(buf_str(&table), folder));
  buf_free(&table);
  return rc;
}

static int start_container(struct backup_engine_step *s, struct err *err) {
  char name[AGENT_NAME_MAX], storectl[PATH_MAX], secret[PATH_MAX];
  const struct daemon *daemon = s->ctx->agent->daemon;
  if (s->task->n_repositories && access("/usr/bin/restic", X_OK) < 0 && access("/usr/local/bin/restic", X_OK) < 0)
    return err_set(err, ERR_UNSUPPORTED, "restic is not installed on %s: apt-get install restic", s->ctx->agent->core->node);
  find_storectl(storectl);
  secret_path(s->ctx, secret);
  if (read_mounted(s, err) < 0 ||
      (s->task->cluster && file_write_unsynced(secret, PB_STR(s->task->secret), strlen(PB_STR(s->task->secret)), 0600, err) < 0))
    return -1;
  const struct backup_files files = {daemon->config_file, daemon->config.key_dir, storectl, secret};
  json_t *body = backup_container_json(s->ctx, s->task, s->step, &files, err);
  if (!body)
    return -1;
  backup_container_name(s->ctx->agent->core, name);
  tool_container_start(s->ctx->agent, name, body, on_started, s);
  return 0;
}

static bool is_gone(const struct docker_reply *reply) {
  return reply->code == ERR_NONE || reply->code == ERR_NOT_FOUND;
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  finish(arg, is_gone(reply) ? "" : reply->message);
}

static void on_done(void *arg, const char *error) {
  finish(arg, error);
}

static void on_container_removed(void *arg, const struct docker_reply *reply) {
  struct backup_engine_step *s = arg;
  if (is_gone(reply) && backup_needs_snapshot(s->task))
    backup_snapshot_release(s->ctx, s->task, on_done, s);
  else
    on_removed(s, reply);
}

static int remove_container(struct backup_engine_step *s, struct err *err) {
  char name[AGENT_NAME_MAX], secret[PATH_MAX];
  secret_path(s->ctx, secret);
  if (s->task->cluster && unlink(secret) < 0 && errno != ENOENT)
    return err_errno(err, errno, "%s", secret);
  backup_container_name(s->ctx->agent->core, name);
  docker_ask(s->ctx->agent->docker, on_container_removed, s, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", name);
  return 0;
}

/* After the container of verify_hook, and after each volume. */
static void remove_next_scratch(void *arg, const struct docker_reply *reply) {
  struct backup_engine_step *s = arg;
  char name[AGENT_NAME_MAX];
  if (!is_gone(reply) || s->removed == s->task->n_volumes) {
    on_removed(s, reply);
    return;
  }
  backup_scratch_name(s->ctx->agent->core, s->task->volumes[s->removed++], name);
  docker_ask(s->ctx->agent->docker, remove_next_scratch, s, QUICK, NULL, "DELETE", "/volumes/%s", name);
}

/* ---- commands ---- */

static void on_output(void *arg, int stream, const uint8_t *data, size_t len) {
  struct backup_engine_step *s = arg;
  s->ops->output(s->arg, stream, data, len);
}

static void set_cpu_quota(struct backup_engine_step *s, int quota_us, docker_done_fn *done) {
  json_t *body = json_pack("{s:i, s:i}", "CpuPeriod", CPU_PERIOD_US, "CpuQuota", quota_us);
  docker_ask(s->ctx->agent->docker, done, s, QUICK, body, "POST", "/containers/%s/update", s->throttled);
}

static void on_unthrottled(void *arg, const struct docker_reply *reply) {
  finish(arg, reply->code == ERR_NONE ? "" : reply->message);
}

static void on_command_ended(void *arg, const struct exec_result *result) {
  struct backup_engine_step *s = arg;
  PB_SET(&s->end, exit_code, result->exit_code);
  PB_SET(&s->end, timed_out, result->timed_out);
  snprintf(s->output, sizeof s->output, "%s", PB_STR(result->output));
  s->end.output = s->output;
  s->command = NULL;

  if (*s->throttled && !result->err && !s->ctx->agent->closing)
    set_cpu_quota(s, NO_CPU_QUOTA, on_unthrottled);
  else
    finish(s, result->err ? result->err->msg : "");
}

/* options: the container and the callbacks. */
static struct exec_command *start_command(struct backup_engine_step *s, const Keeper__BackupStep *step, struct exec_command_options options) {
  AUTO(backup_command_fini) struct backup_command command;
  backup_command_init(&command, s->task, step);

  options.argv = command.argv;
  options.argc = command.argc;
  options.env = (const char *const *)command.env;
  options.timeout_ns = command.timeout_ms * NS_PER_MS;
  options.errors_only = !backup_step_is_hook(step);
  options.arg = s;
  return exec_command_start(s->ctx->exec, &options);
}

static void run_command(struct backup_engine_step *s, const char *container) {
  const struct exec_command_options options = {
      .container = container, .output = backup_step_is_hook(s->step) ? NULL : on_output, .done = on_command_ended};
  s->command = start_command(s, s->step, options);
}

static void on_throttled(void *arg, const struct docker_reply *reply) {
  struct backup_engine_step *s = arg;
  if (s->aborted || s->ctx->agent->closing) {
    finish(s, "the backup was canceled");
    return;
  }

  run_command(s, s->throttled);
  if (reply->code != ERR_NONE) {
    log_info("using restic's default key derivation cost for a backup repository", "error", reply->message);
    s->throttled[0] = 0;
  }
}

/* `restic init` calibrates scrypt to half a second, which every later command pays, and has no option for that. A service's password has 256 random
 * bits, so stretching adds no security. Under a CPU quota, restic chooses a proportionally lower cost. */
static void init_repository(struct backup_engine_step *s, const char *container) {
  if (s->task->cluster) {
    run_command(s, container);
    return;
  }

  snprintf(s->throttled, sizeof s->throttled, "%s", container);
  set_cpu_quota(s, INIT_CPU_QUOTA_US, on_throttled);
}

static void on_listing(void *arg, int stream, const uint8_t *data, size_t len) {
  struct backup_engine_step *s = arg;
  if (stream == 1)
    buf_add(&s->listing, data, len);
}

/* Without a listing, the keeper requests STEP_LIST, which reports any error. */
static void on_listed(void *arg, const struct exec_result *result) {
  struct backup_engine_step *s = arg;
  if (!result->err && !result->timed_out && !result->exit_code && !*result->output && !buf_failed(&s->listing))
    PB_SET(&s->end, listing, ((ProtobufCBinaryData){.len = s->listing.len, .data = s->listing.data}));

  s->lister = NULL;
  if (!s->command)
    on_end(s);
}

/* Lists the snapshots in parallel with the save, so that restic's two slow key derivations overlap. */
static void save_and_list(struct backup_engine_step *s, const char *container) {
  Keeper__BackupStep list = KEEPER__BACKUP_STEP__INIT;
  PB_SET(&list, kind, KEEPER__STEP_KIND__STEP_LIST);
  PB_SET(&list, repository, s->step->repository);
  PB_SET(&s->end, started_ms, loop_wall(s->ctx->agent->loop) / NS_PER_MS);
  s->listing = BUF_INIT(LISTING_MAX);

  run_command(s, container);
  s->lister = start_command(s, &list, (struct exec_command_options){.container = container, .output = on_listing, .done = on_listed});
}

static void on_snapshot_taken(void *arg, const char *error) {
  struct backup_engine_step *s = arg;
  PB_SET(&s->end, pause_ms, snapshot_pause_ms(s->ctx->snapshot));
  finish(s, error);
}

/* A check that could not run says nothing about the backup. */
static void on_sqlite_checked(void *arg, const char *line) {
  struct backup_engine_step *s = arg;
  if (strncmp(line, SQLITE_CHECK_CORRUPT, strlen(SQLITE_CHECK_CORRUPT)) == 0) {
    finish(s, line + strlen(SQLITE_CHECK_CORRUPT));
    return;
  }

  snprintf(s->output, sizeof s->output, "%s%s", tool_answer_error(line) ? "0 the SQLite check could not run: " : "", line);
  s->end.output = s->output;
  finish(s, "");
}

/* Its container has the name of verify_hook's, so that STEP_REMOVE_SCRATCH removes either. */
static int check_sqlite(struct backup_engine_step *s, struct err *err) {
  json_t *body = backup_sqlite_container_json(s->ctx, s->task, err);
  if (!body)
    return -1;

  char name[AGENT_NAME_MAX];
  verify_hook_container_name(s->ctx->agent->core, name);
  tool_answer_ask(s->ctx->agent, name, body, false, on_sqlite_checked, s);
  return 0;
}

static void on_sqlite_killed(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (!is_gone(reply) && reply->code != ERR_CONFLICT)
    log_warn("failed to stop the SQLite check of a canceled verification", "error", reply->message);
}

static void abort_sqlite_check(const struct backup_engine_step *s) {
  char name[AGENT_NAME_MAX];
  verify_hook_container_name(s->ctx->agent->core, name);
  docker_ask(s->ctx->agent->docker, on_sqlite_killed, NULL, QUICK, NULL, "POST", "/containers/%s/kill", name);
}

struct backup_engine_step *backup_engine_run(struct backup_context *ctx, const Node__BackupTask *task, const Keeper__BackupStep *step,
                                             const char *container, const struct backup_engine_ops *ops, void *arg) {
  struct backup_engine_step *s = xcalloc(1, sizeof *s);
  char name[AGENT_NAME_MAX];
  struct err err;
  int rc = 0;
  *s =
      (struct backup_engine_step){.ctx = ctx, .task = task, .ops = ops, .arg = arg, .later = {.cb = on_end, .arg = s}, .end = KEEPER__STEP_END__INIT};
  s->step = (Keeper__BackupStep *)pb_clone(&step->base);
  switch (step->kind) {
  case KEEPER__STEP_KIND__STEP_START:
    rc = start_container(s, &err);
    break;
  case KEEPER__STEP_KIND__STEP_REMOVE:
    rc = remove_container(s, &err);
    break;
  case KEEPER__STEP_KIND__STEP_REMOVE_SCRATCH:
    verify_hook_container_name(ctx->agent->core, name);
    docker_ask(ctx->agent->docker, remove_next_scratch, s, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", name);
    break;
  case KEEPER__STEP_KIND__STEP_VERIFY_HOOK:
    s->hook = verify_hook_run(ctx->agent, task, on_done, s);
    break;
  case KEEPER__STEP_KIND__STEP_CHECK_SQLITE:
    rc = check_sqlite(s, &err);
    break;
  case KEEPER__STEP_KIND__STEP_SNAPSHOT:
    rc = backup_snapshot_take(ctx, task, on_snapshot_taken, s, &err);
    break;
  case KEEPER__STEP_KIND__STEP_CHECK_UNCHANGED:
    rc = snapshot_check_unchanged(ctx->snapshot, on_done, s, &err);
    break;
  case KEEPER__STEP_KIND__STEP_INIT:
    init_repository(s, container);
    break;
  case KEEPER__STEP_KIND__STEP_SAVE:
    save_and_list(s, container);
    break;
  default:
    run_command(s, container);
  }
  if (rc < 0)
    finish(s, err.msg);
  s->returned = true;
  return s;
}

void backup_engine_abort(struct backup_engine_step *s) {
  s->aborted = true;
  if (s->step->kind == KEEPER__STEP_KIND__STEP_CHECK_SQLITE)
    abort_sqlite_check(s);
  if (s->command)
    exec_command_end(s->command);
  if (s->lister)
    exec_command_end(s->lister);
  if (s->hook)
    verify_hook_abort(s->hook);
  snapshot_abort(s->ctx->snapshot);
}
