#include "orca-agent/backup/backup_steps.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"

#define WORDS_MAX 32u
#define STAGE ".orca-restore"
#define RESTIC "restic"

/* ---- building ---- */

static void add(struct backup_plan *plan, struct backup_step step, const char *const *words, size_t count) {
  step.argv = xcalloc(count + 1, sizeof(char *));
  for (size_t i = 0; i < count; i++)
    step.argv[i] = xstrdup(words[i]);
  plan->steps = xreallocarray(plan->steps, plan->count + 1, sizeof step);
  plan->steps[plan->count++] = step;
}

/* Adds a command; the words end with NULL, and are copied. */
static void command(struct backup_plan *plan, struct backup_step step, ...) {
  const char *words[WORDS_MAX];
  size_t count = 0;
  va_list list;
  va_start(list, step);
  for (const char *word; count < WORDS_MAX && (word = va_arg(list, const char *));)
    words[count++] = word;
  va_end(list);
  add(plan, step, words, count);
}

static void hook(struct backup_plan *plan, const char *what, bool always, char *const *words, size_t count) {
  const struct backup_step step = {.kind = BACKUP_STEP_HOOK, .repository = BACKUP_NO_REPOSITORY, .always = always, .what = what};
  if (count && plan->task->container)
    add(plan, step, (const char *const *)words, count);
}

static void forget(struct backup_plan *plan, size_t repository) {
  const Model__BackupPolicy *policy = plan->task->policy;
  static const Model__BackupPolicy none = MODEL__BACKUP_POLICY__INIT;
  char within[32], newest[32], daily[32], weekly[32], monthly[32];
  if (!policy)
    policy = &none;
  snprintf(within, sizeof within, "--keep-within=%ud", PB_GET(policy, retention_days, SPEC_BACKUP_RETENTION_DAYS));
  snprintf(newest, sizeof newest, "--keep-last=%u", PB_GET(policy, keep_min, SPEC_BACKUP_KEEP_MIN));
  snprintf(daily, sizeof daily, "--keep-daily=%u", PB_GET(policy, keep_daily, 0));
  snprintf(weekly, sizeof weekly, "--keep-weekly=%u", PB_GET(policy, keep_weekly, 0));
  snprintf(monthly, sizeof monthly, "--keep-monthly=%u", PB_GET(policy, keep_monthly, 0));
  command(plan, (struct backup_step){.kind = BACKUP_STEP_FORGET, .repository = repository, .what = "removing old backups", .last = true}, RESTIC,
          "forget", "--json", "--group-by=host", "--prune", within, newest, daily, weekly, monthly, NULL);
}

static void plan_backup(struct backup_plan *plan) {
  const Node__RunBackup *task = plan->task;
  const Model__ServiceBackup *rules = task->rules;
  if (rules)
    hook(plan, "pre_hook", false, rules->pre_hook, rules->n_pre_hook);
  const struct backup_step copy = {.repository = BACKUP_NO_REPOSITORY, .what = "copying the state"};
  if (PB_GET(task, cluster, false))
    command(plan, copy, "orca-storectl", "-c", "/volumes/cluster/node.toml", "snapshot", "save", "/volumes/cluster/state.snapshot", NULL);
  for (size_t i = 0; i < task->n_repositories; i++) {
    struct backup_step step = {.repository = i, .what = "opening the repository"}, probe = step, init = step, save = step;
    probe.kind = BACKUP_STEP_PROBE;
    init.kind = BACKUP_STEP_INIT;
    init.what = "creating the repository";
    save.kind = BACKUP_STEP_SAVE;
    save.what = "saving";
    command(plan, probe, RESTIC, "cat", "config", NULL);
    command(plan, init, RESTIC, "init", NULL);
    command(plan, step, RESTIC, "unlock", "--remove-all", NULL);
    command(plan, save, RESTIC, "backup", "--json", "--host=orca", "--exclude=/volumes/*/" STAGE, "/volumes", NULL);
    forget(plan, i);
  }
  if (rules)
    hook(plan, "post_hook", true, rules->post_hook, rules->n_post_hook);
}

/* Restores each volume into a folder in itself, and compares every file with the repository. */
static void stage_volumes(struct backup_plan *plan, size_t repository) {
  const Node__RunBackup *task = plan->task;
  for (size_t v = 0; v < task->n_volumes; v++) {
    char stage[256], source[256];
    snprintf(stage, sizeof stage, "/volumes/%s/" STAGE, task->volumes[v]->name);
    snprintf(source, sizeof source, "/volumes/%s", task->volumes[v]->name);
    struct backup_step step = {.repository = repository, .what = "restoring"};
    command(plan, step, "rm", "-rf", stage, NULL);
    step.last = v + 1 == task->n_volumes;
    command(plan, step, RESTIC, "restore", task->repositories[repository]->snapshot, "--verify", "--target", stage, "--include", source, NULL);
  }
}

/* Replaces the content of each volume by what was restored. */
static void replace_content(struct backup_plan *plan) {
  const Node__RunBackup *task = plan->task;
  const struct backup_step step = {.repository = BACKUP_NO_REPOSITORY, .what = "replacing the volume's content"};
  for (size_t v = 0; v < task->n_volumes; v++) {
    char volume[80], restored[200], owner[220], stage[100];
    snprintf(volume, sizeof volume, "/volumes/%.64s", task->volumes[v]->name);
    snprintf(stage, sizeof stage, "%s/" STAGE, volume);
    snprintf(restored, sizeof restored, "%s%s", stage, volume);
    snprintf(owner, sizeof owner, "--reference=%s", restored);
    command(plan, step, "find", volume, "-mindepth", "1", "-maxdepth", "1", "!", "-name", STAGE, "-exec", "rm", "-rf", "{}", "+", NULL);
    command(plan, step, "find", restored, "-mindepth", "1", "-maxdepth", "1", "-exec", "mv", "-t", volume, "{}", "+", NULL);
    command(plan, step, "chown", owner, volume, NULL);
    command(plan, step, "chmod", owner, volume, NULL);
  }
}

static void remove_stages(struct backup_plan *plan) {
  for (size_t v = 0; v < plan->task->n_volumes; v++) {
    char stage[256];
    snprintf(stage, sizeof stage, "/volumes/%s/" STAGE, plan->task->volumes[v]->name);
    const struct backup_step step = {.repository = BACKUP_NO_REPOSITORY, .always = true, .what = "cleaning up"};
    command(plan, step, "rm", "-rf", stage, NULL);
  }
}

static void plan_restore(struct backup_plan *plan) {
  for (size_t i = 0; i < plan->task->n_repositories; i++)
    stage_volumes(plan, i);
  replace_content(plan);
  remove_stages(plan);
}

static void plan_verify(struct backup_plan *plan) {
  for (size_t i = 0; i < plan->task->n_repositories; i++) {
    struct backup_step step = {.repository = i, .what = "opening the repository"}, check = step;
    check.what = "reading every byte";
    command(plan, step, RESTIC, "unlock", "--remove-all", NULL);
    command(plan, check, RESTIC, "check", "--read-data", NULL);
    stage_volumes(plan, i);
  }
  replace_content(plan);
  remove_stages(plan);
}

static void plan_reboot(struct backup_plan *plan) {
  command(plan, (struct backup_step){.repository = BACKUP_NO_REPOSITORY, .what = "rebooting"}, "systemctl", "reboot", NULL);
}

static int check_task(const Node__RunBackup *task, struct err *err) {
  bool backup = PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_BACKUP;
  if (PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_REBOOT)
    return task->n_volumes || task->n_repositories ? err_set(err, ERR_INVALID, "a reboot has no volumes") : 0;
  if (!task->n_repositories || task->n_repositories > BACKUP_REPOSITORIES_MAX)
    return err_set(err, ERR_INVALID, "a backup needs 1 to %u targets", BACKUP_REPOSITORIES_MAX);
  if (!task->n_volumes || task->n_volumes > BACKUP_VOLUMES_MAX)
    return err_set(err, ERR_INVALID, "a backup has 1 to %u volumes", BACKUP_VOLUMES_MAX);
  for (size_t i = 0; i < task->n_volumes; i++)
    if (!spec_volume_name_valid(PB_STR(task->volumes[i]->name)) || (task->volumes[i]->to && !spec_volume_name_valid(task->volumes[i]->to)))
      return err_set(err, ERR_INVALID, "not a volume's name: %.64s", PB_STR(task->volumes[i]->name));
  for (size_t i = 0; !backup && i < task->n_repositories; i++) {
    const char *snapshot = PB_STR(task->repositories[i]->snapshot);
    if (!*snapshot || strspn(snapshot, "0123456789abcdef") != strlen(snapshot))
      return err_set(err, ERR_INVALID, "not a snapshot's id: %.64s", snapshot);
  }
  return 0;
}

int backup_plan_init(struct backup_plan *plan, const Node__RunBackup *task, struct err *err) {
  *plan = (struct backup_plan){.task = task};
  if (check_task(task, err) < 0)
    return -1;
  switch (PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP)) {
  case NODE__BACKUP_WORK__WORK_BACKUP:
    plan_backup(plan);
    break;
  case NODE__BACKUP_WORK__WORK_RESTORE:
    plan_restore(plan);
    break;
  case NODE__BACKUP_WORK__WORK_VERIFY:
    plan_verify(plan);
    break;
  case NODE__BACKUP_WORK__WORK_REBOOT:
    plan_reboot(plan);
    break;
  default:
    return err_set(err, ERR_UNSUPPORTED, "not a backup task that this agent knows");
  }
  return 0;
}

void backup_plan_fini(struct backup_plan *plan) {
  for (size_t i = 0; i < plan->count; i++) {
    for (char **word = plan->steps[i].argv; *word; word++)
      free(*word);
    free(plan->steps[i].argv);
  }
  free(plan->steps);
  plan->steps = NULL;
  plan->count = 0;
}

/* ---- running ---- */

static bool any(const bool *list) {
  for (size_t i = 0; i < BACKUP_REPOSITORIES_MAX; i++)
    if (list[i])
      return true;
  return false;
}

static bool is_due(const struct backup_plan *plan, const struct backup_step *step) {
  bool one_is_enough = PB_GET(plan->task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_RESTORE;
  size_t r = step->repository;
  if (step->always)
    return true;
  if (plan->failed)
    return false;
  if (r == BACKUP_NO_REPOSITORY)
    return one_is_enough ? any(plan->done) : !any(plan->broken);
  if (step->kind == BACKUP_STEP_INIT && !plan->created[r])
    return false;
  return !plan->broken[r] && !(one_is_enough && any(plan->done));
}

/* Nothing was restored: that is no failure of a single step. */
static void conclude(struct backup_plan *plan) {
  bool restore = PB_GET(plan->task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_RESTORE;
  for (size_t r = 0; !plan->error[0] && r < plan->task->n_repositories; r++)
    if (plan->broken[r] && !(restore && any(plan->done)))
      snprintf(plan->error, sizeof plan->error, "%s", plan->errors[r]);
}

const struct backup_step *backup_plan_next(struct backup_plan *plan) {
  while (plan->next < plan->count) {
    const struct backup_step *step = &plan->steps[plan->next++];
    if (is_due(plan, step))
      return step;
  }
  conclude(plan);
  return NULL;
}

#define NO_CONFIG "Is there a repository at the following location?" /* follows every reason why its configuration can't be read */

static bool is_missing(const char *output) {
  return strstr(output, NO_CONFIG) && (strstr(output, "does not exist") || strstr(output, "no such file or directory"));
}

/* restic's own reason begins with "Fatal: ". */
static void reason_of(const char *output, char out[400]) {
  const char *found = output;
  for (const char *next = output; (next = strstr(next, "Fatal: ")); next += 7)
    found = next + 7;
  const char *end = strstr(found, NO_CONFIG);
  if (strstr(found, "wrong password or no key found"))
    found = "the repository there is of another cluster, or its key is damaged";
  else if (!*found)
    found = "no reason was given";
  snprintf(out, 400, "%.*s", end && end - found < 380 ? (int)(end - found) : 380, found);
  for (size_t len = strlen(out); len && out[len - 1] == ' '; len--)
    out[len - 1] = 0;
}

void backup_plan_ended(struct backup_plan *plan, const struct backup_step *step, int exit_code, const char *error, const char *output) {
  size_t r = step->repository;
  if (!*error && exit_code == 0) {
    if (step->last)
      plan->done[r] = true;
    return;
  }
  if (step->kind == BACKUP_STEP_PROBE && !*error && is_missing(output)) {
    plan->created[r] = true;
    return;
  }
  char why[400];
  if (*error)
    snprintf(why, sizeof why, "%.380s", error);
  else if (strcmp(step->argv[0], RESTIC) == 0)
    reason_of(output, why);
  else
    snprintf(why, sizeof why, "exit code %d: %.340s", exit_code, output);
  if (r == BACKUP_NO_REPOSITORY) {
    plan->failed = true;
    if (!plan->error[0])
      snprintf(plan->error, sizeof plan->error, "%s: %s", step->what, why);
  } else {
    plan->broken[r] = true;
    snprintf(plan->errors[r], sizeof plan->errors[r], "%.100s: %s: %.240s", PB_STR(plan->task->repositories[r]->target), step->what, why);
  }
}
