#include "orca-agent/backup/backup_run.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/subprocess.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-agent/backup/backup_container.h"
#include "orca-agent/backup/backup_steps.h"
#include "orca-agent/backup/restic_output.h"
#include "orca-agent/backup/verify_hook.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/exec/exec_command.h"

#define QUICK (60 * NS_PER_SEC)
#define LONGEST (20 * 3600 * NS_PER_SEC) /* of one command of restic */

struct backup_run {
  struct agent *a;
  struct bus_call *call; /* NULL: nobody waits for it any more */
  Node__RunBackup *task;
  struct backup_plan plan;
  const struct backup_step *step;
  struct exec_command *command;
  struct restic_output output;
  char name[AGENT_NAME_MAX], container[AGENT_CONTAINER_ID];
  char error[512]; /* outside of the plan's steps */
  size_t scratch;  /* volumes that are removed */
};

static void next_step(struct backup_run *run);
static void clean_up(struct backup_run *run);

/* ---- answers ---- */

static void run_free(struct backup_run *run) {
  static const struct bus_answer_ops none = {0};
  if (run->call)
    bus_answer_on(run->call, &none, NULL);
  run->a->backup = NULL;
  restic_output_fini(&run->output);
  backup_plan_fini(&run->plan);
  pb_free(run->task);
  free(run);
}

/* Progress may be left out while the master has given no credit. */
static void report_progress(struct backup_run *run, unsigned percent) {
  char what[300];
  Node__BackupItem item = NODE__BACKUP_ITEM__INIT;
  size_t r = run->step->repository;
  snprintf(what, sizeof what, "%s%s%.200s", run->step->what, r == BACKUP_NO_REPOSITORY ? "" : ": ",
           r == BACKUP_NO_REPOSITORY ? "" : PB_STR(run->task->repositories[r]->target));
  item.step = what;
  PB_SET(&item, percent, percent);
  if (run->call)
    bus_push(run->call, NODE_ITEM(BACKUP, .backup = &item));
}

static void answer(struct backup_run *run) {
  Model__BackupCopy copies[BACKUP_REPOSITORIES_MAX], *list[BACKUP_REPOSITORIES_MAX];
  Node__BackupResult result = NODE__BACKUP_RESULT__INIT;
  Node__BackupItem item = NODE__BACKUP_ITEM__INIT;
  const struct restic_output *out = &run->output;
  for (size_t r = 0; r < run->task->n_repositories; r++) {
    model__backup_copy__init(&copies[r]);
    copies[r].target = run->task->repositories[r]->target;
    copies[r].snapshot = out->snapshots[r][0] ? run->output.snapshots[r] : NULL;
    copies[r].error = run->plan.errors[r][0] ? run->plan.errors[r] : NULL;
    list[r] = &copies[r];
  }
  result.copies = list;
  result.n_copies = run->task->n_repositories;
  result.error = run->error[0] ? run->error : run->plan.error;
  pb_make_utf8(result.error);
  for (size_t r = 0; r < run->task->n_repositories; r++)
    pb_make_utf8(run->plan.errors[r]);
  PB_SET(&result, size, out->size);
  PB_SET(&result, added, out->added);
  result.kept = out->kept;
  result.n_kept = out->kept_count;
  item.result = &result;
  if (bus_push(run->call, NODE_ITEM(BACKUP, .backup = &item)) == 1)
    return; /* on_credit() sends it again */
  struct bus_call *call = run->call;
  run_free(run);
  bus_reply(call, NULL);
}

static void on_credit(void *arg) {
  struct backup_run *run = arg;
  if (!run->step && !run->container[0] && run->scratch == SIZE_MAX)
    answer(run);
}

static void on_cancelled(void *arg) {
  struct backup_run *run = arg;
  run->call = NULL;
  run->plan.failed = true;        /* only what must run in any case follows */
  if (run->scratch == SIZE_MAX) { /* only the answer was left */
    run_free(run);
    return;
  }
  log_warn("a backup was cancelled", "service", PB_STR(run->task->service));
  if (run->command)
    exec_command_end(run->command);
}

/* ---- the end ---- */

static void finish(struct backup_run *run) {
  const char *error = run->error[0] ? run->error : run->plan.error;
  log_at(*error ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, "backup task ended", "project", PB_STR(run->task->project), "service", PB_STR(run->task->service),
         "error", *error ? error : NULL);
  run->scratch = SIZE_MAX;
  if (run->call && !run->a->closing)
    answer(run);
  else
    run_free(run);
}

static void on_volume_removed(void *arg, const struct docker_reply *reply) {
  struct backup_run *run = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    log_warn("a scratch volume stays", "error", reply->message);
  run->scratch++;
  clean_up(run);
}

static void on_container_removed(void *arg, const struct docker_reply *reply) {
  struct backup_run *run = arg;
  (void)reply; /* one that stays is removed before the next backup, and ends by itself */
  run->container[0] = 0;
  clean_up(run);
}

static bool is_work(const struct backup_run *run, Node__BackupWork work) {
  return PB_GET(run->task, work, NODE__BACKUP_WORK__WORK_BACKUP) == work;
}

/* Removes the container, then the scratch volumes of a proof. */
static void clean_up(struct backup_run *run) {
  char name[AGENT_NAME_MAX];
  run->step = NULL;
  if (!run->a->closing && run->container[0]) {
    docker_ask(run->a->docker, on_container_removed, run, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", run->container);
  } else if (!run->a->closing && is_work(run, NODE__BACKUP_WORK__WORK_VERIFY) && run->scratch < run->task->n_volumes) {
    backup_volume_name(&run->a->core, run->task, run->task->volumes[run->scratch], name);
    docker_ask(run->a->docker, on_volume_removed, run, QUICK, NULL, "DELETE", "/volumes/%s", name);
  } else {
    finish(run);
  }
}

static void end_with(void *arg, const char *error) {
  struct backup_run *run = arg;
  snprintf(run->error, sizeof run->error, "%s", error);
  clean_up(run);
}

/* ---- steps ---- */

static void on_output(void *arg, int stream, const uint8_t *data, size_t len) {
  struct backup_run *run = arg;
  size_t r = run->step->repository;
  if (stream == 1 && r != BACKUP_NO_REPOSITORY && restic_output_feed(&run->output, r, data, len))
    report_progress(run, run->output.percent);
}

static void on_command_ended(void *arg, const struct exec_result *result) {
  struct backup_run *run = arg;
  const struct backup_step *step = run->step;
  const char *error = result->err ? result->err->msg : result->timed_out ? run->call ? "it took too long, and was ended" : "it was cancelled" : "";
  run->command = NULL;
  if (run->a->closing) {
    finish(run);
    return;
  }
  backup_plan_ended(&run->plan, step, result->exit_code, error, result->output);
  next_step(run);
}

/* restic is told not to keep a cache of what is on this node anyway. */
static size_t words_of(const struct backup_run *run, char *words[], size_t max) {
  static char no_cache[] = "--no-cache";
  char **argv = run->step->argv;
  size_t count = 0, r = run->step->repository;
  words[count++] = *argv++;
  if (r != BACKUP_NO_REPOSITORY && strcmp(words[0], "restic") == 0 && *PB_STR(run->task->repositories[r]->folder))
    words[count++] = no_cache;
  while (*argv && count < max)
    words[count++] = *argv++;
  return count;
}

static void next_step(struct backup_run *run) {
  const struct backup_step *step = run->step = backup_plan_next(&run->plan);
  const Model__ServiceBackup *rules = run->task->rules;
  char *words[512], *env[BACKUP_ENV_MAX] = {NULL};
  if (!step) {
    if (!run->plan.error[0] && is_work(run, NODE__BACKUP_WORK__WORK_VERIFY) && rules && rules->n_verify_hook)
      verify_hook_run(run->a, run->task, end_with, run);
    else
      clean_up(run);
    return;
  }
  bool hook = step->kind == BACKUP_STEP_HOOK;
  uint64_t hook_ms = rules ? PB_GET(rules, hook_timeout_ms, SPEC_BACKUP_HOOK_TIMEOUT_MS) : SPEC_BACKUP_HOOK_TIMEOUT_MS;
  struct exec_command_options options = {.container = hook ? run->task->container : run->container,
                                         .argv = words,
                                         .argc = words_of(run, words, sizeof words / sizeof *words),
                                         .env = (const char *const *)env,
                                         .timeout_ns = hook ? (int64_t)hook_ms * NS_PER_MS : LONGEST,
                                         .errors_only = !hook,
                                         .output = on_output,
                                         .done = on_command_ended,
                                         .arg = run};
  report_progress(run, 0);
  if (step->repository != BACKUP_NO_REPOSITORY)
    backup_environment(run->task, step->repository, env);
  run->command = exec_command_start(run->a, &options);
  backup_environment_free(env);
}

/* ---- the container ---- */

static void on_started(void *arg, const char *id, const char *error) {
  struct backup_run *run = arg;
  snprintf(run->container, sizeof run->container, "%s", id);
  if (*error) {
    end_with(run, error);
    return;
  }
  next_step(run);
}

/* orca-storectl is beside this program, or installed. */
static void find_storectl(char out[PATH_MAX]) {
  struct err err;
  if (subprocess_beside("orca-storectl", out, &err) < 0 || access(out, X_OK) < 0)
    snprintf(out, PATH_MAX, "/usr/bin/orca-storectl");
}

static void create(struct backup_run *run) {
  char storectl[PATH_MAX];
  const struct daemon *daemon = run->a->daemon;
  find_storectl(storectl);
  const struct backup_files files = {daemon->config_file, daemon->config.key_dir, storectl};
  tool_container_start(run->a, run->name, backup_container_json(&run->a->core, run->task, &files), on_started, run);
}

/* ---- the start ---- */

static bool has_volume(const struct agent *a, const char *project, const char *source) {
  char name[200];
  snprintf(name, sizeof name, "%s/%s", project, source);
  for (size_t i = 0; i < a->node.n_volumes; i++)
    if (strcmp(a->node.volumes[i], name) == 0)
      return true;
  return false;
}

static int check(const struct agent *a, const Node__RunBackup *task, struct err *err) {
  if (a->backup)
    return err_set(err, ERR_BUSY, "another backup runs on this node");
  if (PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_REBOOT) {
    struct in_addr v4;
    bool loopback =
        inet_pton(AF_INET, a->daemon->config.address, &v4) == 1 ? ntohl(v4.s_addr) >> 24 == 127 : strcmp(a->daemon->config.address, "::1") == 0;
    return loopback ? err_set(err, ERR_CONFLICT, "other nodes may share this machine") : 0;
  }
  if (access("/usr/bin/restic", X_OK) < 0 && access("/usr/local/bin/restic", X_OK) < 0)
    return err_set(err, ERR_UNSUPPORTED, "restic is not installed on %s: apt-get install restic", a->core.node);
  bool reads = PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_BACKUP && !PB_GET(task, cluster, false);
  for (size_t i = 0; reads && i < task->n_volumes; i++)
    if (!has_volume(a, PB_STR(task->project), PB_STR(task->volumes[i]->name))) /* Docker would make an empty one */
      return err_set(err, ERR_NOT_FOUND, "%s has no volume %s/%s", a->core.node, PB_STR(task->project), PB_STR(task->volumes[i]->name));
  return 0;
}

static struct backup_run *run_new(struct agent *a, const Node__RunBackup *task, struct err *err) {
  struct backup_run *run = xcalloc(1, sizeof *run);
  run->task = (Node__RunBackup *)(void *)pb_clone(&task->base);
  run->a = a;
  restic_output_init(&run->output);
  backup_container_name(&a->core, run->name);
  if (backup_plan_init(&run->plan, run->task, err) == 0)
    return run;
  pb_free(run->task);
  free(run);
  return NULL;
}

void backup_run(struct agent *a, struct bus_call *call, const Node__RunBackup *task) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_credit};
  struct err err;
  struct backup_run *run = check(a, task, &err) < 0 ? NULL : run_new(a, task, &err);
  if (!run) {
    bus_fail(call, &err);
    return;
  }
  a->backup = run;
  run->call = call;
  bus_answer_on(call, &ops, run);
  create(run);
}
