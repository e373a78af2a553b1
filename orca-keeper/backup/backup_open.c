/* Opens a repository, or creates it if the target is known to be the right one. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/mutant.h"
#include "orca-keeper/backup/backup_core_internal.h"

static bool is_folder(const struct backup_core *c) {
  return *PB_STR(repository(c)->target) == '/';
}

static void refuse_target(struct backup_core *c, const char *what) {
  const Node__BackupRepository *r = repository(c);
  const char *node = PB_STR(c->task->node);
  backup_core_fail_target(c, xasprintf("%s%s%s: %s. If the target is intentionally new or empty, run `orcactl backup init %s%s%s`", what,
                                       is_folder(c) ? " on " : "", is_folder(c) ? node : "", is_folder(c) ? "mount its disk" : "check the bucket",
                                       PB_STR(r->target), r->declare_for_node ? " --node " : "", r->declare_for_node ? node : ""));
}

static void refuse_repository(struct backup_core *c, const char *what) {
  char text[240];
  snprintf(text, sizeof text, "the repository %.130s %s", PB_STR(c->task->path), what);
  refuse_target(c, text);
}

void backup_core_not_found(struct backup_core *c) {
  const char *saver = PB_STR(label(c)->node), *node = PB_STR(c->task->node), *path = PB_STR(c->task->path);
  if (!is_folder(c))
    backup_core_fail_target(c, xasprintf("backup not found in %s on the target", path));
  else if (*saver && strcmp(saver, node) != 0)
    backup_core_fail_target(c, xasprintf("backup not found in this directory on %s: mount the directory that %s used, or copy %s/%s from that node",
                                         node, saver, repository(c)->target, path));
  else
    backup_core_fail_target(
        c, xasprintf("backup not found in this directory on %s: mount the disk that contains %s/%s", node, repository(c)->target, path));
}

static void create_repository(struct backup_core *c, bool folder_exists) {
  c->created = folder_exists;
  run(c, folder_exists ? STEP(INIT) : STEP(START));
  if (!folder_exists)
    PB_SET(&c->step, create, true);
}

void backup_core_repository_missing(struct backup_core *c, bool folder_exists) {
  const Node__BackupRepository *r = repository(c);
  bool guarded = !MUTANT(MISSING_IS_NEW);
  if (reads_backup(c))
    backup_core_not_found(c);
  else if ((guarded && r->expected) || c->created)
    refuse_repository(c, "is missing");
  else if (is_work(c, WORK(SCAN)))
    backup_core_next_target(c);
  else if (guarded && r->needs_mount && !c->mounted)
    refuse_target(c, "no disk is mounted for this directory");
  else if (guarded && r->n_witnesses && !folder_exists)
    refuse_target(c, "the directory is missing");
  else if (guarded && r->n_witnesses)
    run_with(c, STEP(FIND_WITNESS), r->witnesses[0]);
  else
    create_repository(c, folder_exists);
}

void backup_core_witness_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  const char *errors = *PB_STR(end->error) || end->timed_out ? "" : PB_STR(end->output);
  if (restic_says_wrong_password(errors))
    create_repository(c, true);
  else if (!restic_says_missing(errors))
    backup_core_fail_target(c, backup_core_failure(c, end));
  else if (++c->tries < repository(c)->n_witnesses)
    run_with(c, STEP(FIND_WITNESS), repository(c)->witnesses[c->tries]);
  else
    refuse_target(c, "the repositories of other services are missing");
}

static void use_repository(struct backup_core *c, const char *id) {
  c->opened = c->result->repositories[c->result->n_repositories++] = pb_new(&node__repository_state__descriptor);
  c->opened->target = xstrdup(PB_STR(repository(c)->target));
  c->opened->id = xstrdup(id);
  PB_SET(c->opened, mounted, c->mounted);
  run(c, is_work(c, WORK(BACKUP)) ? STEP(UNLOCK) : STEP(LIST));
}

void backup_core_config_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  const Node__BackupRepository *r = repository(c);
  Node__BackupResult *result = c->result;
  char id[RESTIC_ID_LEN + 1];
  if (end->timed_out)
    result->silent_targets[result->n_silent_targets++] = xstrdup(PB_STR(r->target));
  if (!succeeded(end)) {
    if (!*PB_STR(end->error) && !end->timed_out && restic_says_missing(PB_STR(end->output)))
      backup_core_repository_missing(c, true);
    else
      backup_core_fail_target(c, backup_core_failure(c, end));
    return;
  }
  if (!restic_read_config(buf_str(&c->out), id)) {
    backup_core_fail_target(c, xstrdup("restic reported no repository ID"));
    return;
  }
  /* A restore takes its snapshot from any repository that has it. */
  bool must_be_known = is_work(c, WORK(SCAN)) || (is_work(c, WORK(BACKUP)) && !MUTANT(MISSING_IS_NEW));
  if (must_be_known && *PB_STR(r->id) && strcmp(r->id, id) != 0) {
    refuse_repository(c, "has been replaced");
    return;
  }
  if (*c->config_hash)
    json_object_set_new(c->known_configs, id, json_string(c->config_hash));
  use_repository(c, id);
}

void backup_core_open_repository(struct backup_core *c) {
  bool may_be_known = is_work(c, WORK(BACKUP)) && is_folder(c) && *PB_STR(repository(c)->id);
  run(c, may_be_known ? STEP(HASH_CONFIG) : STEP(READ_CONFIG));
}

/* restic needs half a second to derive its key. The same encrypted config file has the same ID; in every other case, restic decides. */
void backup_core_config_hashed(struct backup_core *c, const Keeper__StepEnd *end) {
  if (end->timed_out) {
    backup_core_config_ended(c, end);
    return;
  }

  if (succeeded(end) && strspn(buf_str(&c->out), "0123456789abcdef") == sizeof c->config_hash - 1)
    snprintf(c->config_hash, sizeof c->config_hash, "%.64s", buf_str(&c->out));

  if (*c->config_hash && strcmp(c->config_hash, json_text(c->known_configs, repository(c)->id)) == 0)
    use_repository(c, repository(c)->id);
  else
    run(c, STEP(READ_CONFIG));
}
