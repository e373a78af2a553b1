#include "orca-agent/backup/backup_commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/backup_method.h"
#include "common/spec/ids.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-agent/snapshots/mirror_tree.h"
#include "orca-agent/tools/tool_container.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name
#define REPOSITORIES_MAX 8u
#define VOLUMES_MAX 64u
#define STEP_WORDS_MAX 500u
#define OPEN_MS (INT64_C(60) * 1000)           /* restic 0.17 tries a server that is away for 15 minutes */
#define LONGEST_MS (INT64_C(20) * 3600 * 1000) /* of one command */

/* ---- what is allowed ---- */

enum { IN_BACKUP = 1, IN_RESTORE = 2, IN_VERIFY = 4, IN_SCAN = 8, IN_LOAD = 16, IN_READING = 15, IN_ALL = 31, IN_INTERRUPTED = 32 };

static const struct {
  unsigned works;
  size_t least_words, most_words;
} allowed[] = {
    [STEP(START)] = {IN_ALL, 0, 0},
    [STEP(REMOVE)] = {IN_ALL | IN_INTERRUPTED, 0, 0},
    [STEP(REMOVE_SCRATCH)] = {IN_VERIFY | IN_INTERRUPTED, 0, 0},
    [STEP(PRE_HOOK)] = {IN_BACKUP, 0, 0},
    [STEP(POST_HOOK)] = {IN_BACKUP | IN_INTERRUPTED, 0, 0},
    [STEP(RESTORE_HOOK)] = {IN_LOAD, 0, 0},
    [STEP(VERIFY_HOOK)] = {IN_VERIFY, 0, 0},
    [STEP(READ_CONFIG)] = {IN_READING, 0, 0},
    [STEP(HASH_CONFIG)] = {IN_BACKUP, 0, 0},
    [STEP(FIND_WITNESS)] = {IN_BACKUP, 1, 1},
    [STEP(INIT)] = {IN_BACKUP, 0, 0},
    [STEP(UNLOCK)] = {IN_BACKUP, 0, 0},
    [STEP(COPY_STATE)] = {IN_BACKUP, 0, 0},
    [STEP(SAVE)] = {IN_BACKUP, 0, STEP_WORDS_MAX},
    [STEP(FIND_FILES)] = {IN_BACKUP, 1, STEP_WORDS_MAX},
    [STEP(TAG)] = {IN_BACKUP, 2, 2},
    [STEP(UNTAG)] = {IN_BACKUP, 2, 2},
    [STEP(SNAPSHOT)] = {IN_BACKUP, 0, 0},
    [STEP(CHECK_UNCHANGED)] = {IN_BACKUP, 0, 0},
    [STEP(LIST)] = {IN_READING, 0, 0},
    [STEP(LIST_VOLUMES)] = {IN_READING, 1, 1},
    [STEP(FORGET)] = {IN_BACKUP, 1, STEP_WORDS_MAX},
    [STEP(CHECK)] = {IN_VERIFY | IN_BACKUP, 0, 0},
    [STEP(CLEAR)] = {IN_RESTORE | IN_VERIFY, 0, 0},
    [STEP(RESTORE)] = {IN_RESTORE | IN_VERIFY, 1, 1},
    [STEP(SYNC)] = {IN_RESTORE | IN_LOAD, 0, 0},
    [STEP(CHECK_SQLITE)] = {IN_VERIFY, 0, 0},
};

static unsigned work_bit(const Node__BackupTask *task) {
  switch (task->work) {
  case WORK(BACKUP):
    return IN_BACKUP;
  case WORK(RESTORE):
    return IN_RESTORE;
  case WORK(VERIFY):
    return IN_VERIFY;
  case WORK(SCAN):
    return IN_SCAN;
  case WORK(LOAD):
    return IN_LOAD;
  default:
    return 0;
  }
}

int backup_task_check(const Node__BackupTask *task, struct err *err) {
  if (!work_bit(task))
    return err_set(err, ERR_INVALID, "this agent does not support the backup task");
  if (task->n_repositories > REPOSITORIES_MAX || (task->work == WORK(LOAD)) != !task->n_repositories)
    return err_set(err, ERR_INVALID, "a backup requires 1 to %u targets", REPOSITORIES_MAX);
  if (task->n_volumes > VOLUMES_MAX || (task->work == WORK(SCAN)) != !task->n_volumes)
    return err_set(err, ERR_INVALID, "a backup requires 1 to %u volumes", VOLUMES_MAX);
  for (size_t i = 0; i < task->n_volumes; i++)
    if (!volume_name_valid(PB_STR(task->volumes[i]->name)))
      return err_set(err, ERR_INVALID, "invalid volume name: %.64s", PB_STR(task->volumes[i]->name));
  return 0;
}

static size_t hook_words(const Node__BackupTask *task, Keeper__StepKind kind, char ***ret) {
  const Model__ServiceBackup *r = task->rules;
  if (!r)
    return 0;
  *ret = kind == STEP(PRE_HOOK)       ? r->pre_hook
         : kind == STEP(POST_HOOK)    ? r->post_hook
         : kind == STEP(RESTORE_HOOK) ? r->restore_hook
                                      : r->verify_hook;
  return kind == STEP(PRE_HOOK)       ? r->n_pre_hook
         : kind == STEP(POST_HOOK)    ? r->n_post_hook
         : kind == STEP(RESTORE_HOOK) ? r->n_restore_hook
                                      : r->n_verify_hook;
}

static bool is_snapshot(const char *word) {
  size_t len = strspn(word, "0123456789abcdef");
  return len >= 8 && len <= 64 && !word[len];
}

static bool changes_tag(const Keeper__BackupStep *step) {
  return step->kind == STEP(TAG) || step->kind == STEP(UNTAG);
}

static bool is_word_allowed(const Node__BackupTask *task, const Keeper__BackupStep *step, size_t at) {
  const char *word = step->words[at];
  const Node__BackupRepository *r = task->repositories[step->repository];
  if (step->kind == STEP(FIND_WITNESS))
    return names_contain(r->witnesses, r->n_witnesses, word);
  if (step->kind == STEP(FIND_FILES))
    return strncmp(word, "/volumes/", 9) == 0;
  if (step->kind == STEP(SAVE) || (changes_tag(step) && at == 1))
    return strncmp(word, "orca.", 5) == 0;
  return is_snapshot(word) && (step->kind != STEP(RESTORE) || names_contain(task->snapshots, task->n_snapshots, word));
}

int backup_step_check(const Node__BackupTask *task, const Keeper__BackupStep *step, struct err *err) {
  size_t kind = (size_t)step->kind;
  char **hook;
  if (kind >= sizeof allowed / sizeof *allowed || !(allowed[kind].works & work_bit(task)) ||
      (task->interrupted && !(allowed[kind].works & IN_INTERRUPTED)) || (kind == STEP(COPY_STATE) && !task->cluster) ||
      (kind == STEP(SNAPSHOT) && !backup_needs_snapshot(task)) || (step->create && task->work != WORK(BACKUP)) ||
      ((backup_step_is_hook(step) || kind == STEP(VERIFY_HOOK)) && !hook_words(task, step->kind, &hook)))
    return err_set(err, ERR_DENIED, "step %zu is not valid for this task", kind);
  if (step->repository >= (task->n_repositories ? task->n_repositories : 1) || step->n_words < allowed[kind].least_words ||
      step->n_words > allowed[kind].most_words)
    return err_set(err, ERR_INVALID, "step %zu has an invalid target or argument count", kind);
  for (size_t i = 0; i < step->n_words; i++)
    if (!is_word_allowed(task, step, i))
      return err_set(err, ERR_DENIED, "argument %zu of step %zu is not allowed", i, kind);
  return 0;
}

bool backup_step_is_hook(const Keeper__BackupStep *step) {
  return step->kind == STEP(PRE_HOOK) || step->kind == STEP(POST_HOOK) || step->kind == STEP(RESTORE_HOOK);
}

bool backup_needs_snapshot(const Node__BackupTask *task) {
  return task->work == WORK(BACKUP) && !task->cluster && task->label && backup_method_needs_snapshot(task->label->method, task->n_volumes);
}

bool backup_task_fills_volumes(const Node__BackupTask *task) {
  return task->work == WORK(RESTORE) || task->work == WORK(VERIFY);
}

const char *backup_folder(const Node__BackupTask *task, const Keeper__BackupStep *step) {
  const char *target = task->n_repositories ? PB_STR(task->repositories[step->repository]->target) : "";
  return *target == '/' ? target : "";
}

void backup_volume_path(const Node__BackupTask *task, const Node__BackupVolume *volume, char out[128]) {
  snprintf(out, 128, "%s/volumes/%.64s", backup_task_fills_volumes(task) ? BACKUP_RESTORE_ROOT : "", PB_STR(volume->name));
}

/* ---- commands ---- */

static void add_taken(struct backup_command *c, char *word) {
  c->argv = xreallocarray(c->argv, c->argc + 1, sizeof *c->argv);
  c->argv[c->argc++] = word;
}

/* Words that spaces separate. */
static void add_words(struct backup_command *c, const char *text) {
  for (size_t len; (len = strcspn(text, " ")); text += len + (text[len] != 0))
    add_taken(c, xstrndup(text, len));
}

static void add_each(struct backup_command *c, const char *before, char *const *words, size_t count) {
  for (size_t i = 0; i < count; i++)
    add_taken(c, xasprintf("%s%s", before, words[i]));
}

static void add_volume_paths(struct backup_command *c, const Node__BackupTask *task) {
  for (size_t i = 0; i < task->n_volumes; i++) {
    char path[128];
    backup_volume_path(task, task->volumes[i], path);
    add_taken(c, xstrdup(path));
  }
}

static void set_environment(struct backup_command *c, const Node__BackupTask *task, const Keeper__BackupStep *step) {
  const Node__BackupRepository *r = task->repositories[step->repository];
  const char *path = step->kind == STEP(FIND_WITNESS) ? step->words[0] : PB_STR(task->path);
  const struct {
    const char *name, *value;
  } all[] = {
      {"RESTIC_PASSWORD", task->password},  {"RESTIC_CACHE_DIR", "/cache"},           {"RESTIC_PROGRESS_FPS", "1"},
      {"AWS_ACCESS_KEY_ID", r->access_key}, {"AWS_SECRET_ACCESS_KEY", r->secret_key}, {"AWS_DEFAULT_REGION", r->region},
  };
  size_t count = 1;
  c->env[count++] = *backup_folder(task, step) ? xasprintf("RESTIC_REPOSITORY=" BACKUP_TARGET_MOUNT "/%s", path)
                                               : xasprintf("RESTIC_REPOSITORY=s3:%s/%s", PB_STR(r->target), path);
  for (size_t i = 0; i < sizeof all / sizeof *all; i++)
    if (*PB_STR(all[i].value))
      c->env[count++] = xasprintf("%s=%s", all[i].name, all[i].value);
}

/* A folder needs no cache. A proof must read the target, and not what the node remembers of it. */
static void add_restic(struct backup_command *c, const Node__BackupTask *task, const Keeper__BackupStep *step, const char *words) {
  add_words(c, *backup_folder(task, step) || task->work == WORK(VERIFY) || step->kind == STEP(CHECK) ? "restic --no-cache" : "restic");
  add_words(c, words);
  set_environment(c, task, step);
}

static void add_restic_step(struct backup_command *c, const Node__BackupTask *task, const Keeper__BackupStep *step) {
  static const char *const commands[] = {
      [STEP(READ_CONFIG)] = "cat config --no-lock",
      [STEP(FIND_WITNESS)] = "cat config --no-lock",
      [STEP(INIT)] = "init",
      [STEP(UNLOCK)] = "unlock --remove-all",
      [STEP(SAVE)] = "backup --json --host=orca --exclude=/volumes/*/.orca-restore /volumes", /* an earlier release's restore may have left it */
      [STEP(TAG)] = "tag",
      [STEP(UNTAG)] = "tag",
      [STEP(LIST)] = "snapshots --json --no-lock",
      [STEP(LIST_VOLUMES)] = "ls --json --no-lock",
      [STEP(FORGET)] = "forget --prune --quiet",
      [STEP(CHECK)] = "check --read-data --no-lock --quiet",
      [STEP(RESTORE)] = ("restore --verify --no-lock --quiet --target=" BACKUP_RESTORE_ROOT),
  };
  Keeper__StepKind kind = step->kind;
  add_restic(c, task, step, commands[kind]);
  if (kind == STEP(READ_CONFIG) || kind == STEP(FIND_WITNESS))
    c->timeout_ms = OPEN_MS;
  else if (kind == STEP(SAVE))
    add_each(c, "--tag=", step->words, step->n_words);
  else
    add_each(c, "", step->words, changes_tag(step) ? 1 : step->n_words);
  if (kind == STEP(SAVE) && backup_needs_snapshot(task))
    add_words(c, "--exclude=/volumes/" MIRROR_INDEX);
  if (changes_tag(step))
    add_each(c, kind == STEP(TAG) ? "--add=" : "--remove=", step->words + 1, 1);
  if (kind == STEP(LIST_VOLUMES))
    add_words(c, "/volumes");
  for (size_t i = 0; kind == STEP(RESTORE) && i < task->n_volumes; i++)
    add_each(c, "--include=/volumes/", &task->volumes[i]->name, 1);
}

/* Each run of restic spends half a second on deriving its key. In a directory, deleting the lock files needs no key. */
static void add_unlock(struct backup_command *c, const Node__BackupTask *task, const Keeper__BackupStep *step) {
  if (!*backup_folder(task, step)) {
    add_restic_step(c, task, step);
    return;
  }

  add_words(c, "find -H");
  add_taken(c, xasprintf(BACKUP_TARGET_MOUNT "/%s", PB_STR(task->path)));
  add_words(c, "-maxdepth 2 -path");
  add_taken(c, xasprintf(BACKUP_TARGET_MOUNT "/%s/locks/*", PB_STR(task->path)));
  add_words(c, "-type f -delete");
}

static void add_sync(struct backup_command *c, const Node__BackupTask *task) {
  if (task->postgres_member) {
    add_words(c, TOOL_CONTAINER_AGENT " snapshot finish-restore - " BACKUP_RESTORE_ROOT "/volumes");
    return;
  }

  add_words(c, "sync --file-system");
  add_volume_paths(c, task);
}

void backup_command_init(struct backup_command *c, const Node__BackupTask *task, const Keeper__BackupStep *step) {
  char **hook = NULL;
  *c = (struct backup_command){.timeout_ms = LONGEST_MS};
  if (backup_step_is_hook(step)) {
    size_t count = hook_words(task, step->kind, &hook);
    add_each(c, "", hook, count);
    c->timeout_ms = (int64_t)PB_GET(task->rules, hook_timeout_ms, SPEC_BACKUP_HOOK_TIMEOUT_MS);
    return;
  }
  c->env[0] = xstrdup("PATH=/usr/local/bin:/usr/bin:/bin");
  switch (step->kind) {
  case STEP(COPY_STATE):
    add_words(c, "orca-storectl -c /volumes/cluster/node.toml --timeout 60 snapshot save --require-quorum /volumes/cluster/state.snapshot");
    break;
  case STEP(FIND_FILES):
    add_words(c, "stat --format=%W:%Y:%n /dev");
    add_each(c, "", step->words, step->n_words);
    break;
  case STEP(HASH_CONFIG):
    add_words(c, "sha256sum");
    add_taken(c, xasprintf(BACKUP_TARGET_MOUNT "/%s/config", PB_STR(task->path)));
    c->timeout_ms = OPEN_MS;
    break;
  case STEP(UNLOCK):
    add_unlock(c, task, step);
    break;
  case STEP(CLEAR):
    add_words(c, "find");
    add_volume_paths(c, task);
    add_words(c, "-mindepth 1 -delete");
    break;
  case STEP(SYNC):
    add_sync(c, task);
    break;
  default:
    add_restic_step(c, task, step);
  }
}

void backup_command_fini(struct backup_command *c) {
  for (size_t i = 0; c->env[i]; i++) {
    crypto_wipe(c->env[i], strlen(c->env[i]));
    free(c->env[i]);
  }
  free_strings(c->argv, c->argc);
  *c = (struct backup_command){0};
}
