/* Shared by the files that implement backup_core.h. Threads: pure functions. */
#ifndef ORCA_KEEPER_BACKUP_BACKUP_CORE_INTERNAL_H
#define ORCA_KEEPER_BACKUP_BACKUP_CORE_INTERNAL_H

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/backup_method.h"
#include "orca-keeper/backup/backup_core.h"

#define STEP(name) KEEPER__STEP_KIND__STEP_##name
#define WORK(name) NODE__BACKUP_WORK__WORK_##name

static inline void run(struct backup_core *c, Keeper__StepKind kind) {
  free_strings(c->step.words, c->step.n_words);
  c->step.words = NULL;
  c->step.n_words = 0;
  c->step.has_create = c->step.has_last_try = false;
  c->step.create = c->step.last_try = false;
  c->delay_ms = 0;
  PB_SET(&c->step, kind, kind);
}

static inline void add_word(struct backup_core *c, char *taken) {
  c->step.words = xreallocarray(c->step.words, c->step.n_words + 1, sizeof *c->step.words);
  c->step.words[c->step.n_words++] = taken;
}

static inline void run_with(struct backup_core *c, Keeper__StepKind kind, const char *word) {
  run(c, kind);
  add_word(c, xstrdup(word));
}

static inline bool is_work(const struct backup_core *c, Node__BackupWork work) {
  return c->task->work == work;
}

static inline bool reads_backup(const struct backup_core *c) {
  return is_work(c, WORK(RESTORE)) || is_work(c, WORK(VERIFY));
}

static inline const Node__BackupSnapshot *label(const struct backup_core *c) {
  static const Node__BackupSnapshot none = NODE__BACKUP_SNAPSHOT__INIT;
  return c->task->label ? c->task->label : &none;
}

static inline const Node__BackupRepository *repository(const struct backup_core *c) {
  return c->task->repositories[c->step.repository];
}

static inline bool succeeded(const Keeper__StepEnd *end) {
  return !*PB_STR(end->error) && !end->timed_out && !end->exit_code;
}

/* Retention and restores accept such a backup, so an inconsistency must override its gap. */
static inline bool counts_as_whole(const struct backup_core *c) {
  return !c->gap || backup_gap_is_inherent(c->gap);
}

/* Returns the gap for files that changed while they were read. With GAP_INCONSISTENT, a restore loads the fallback dump instead of them. */
static inline Model__BackupGap live_gap(const struct backup_core *c) {
  return c->stale_dump ? MODEL__BACKUP_GAP__GAP_HOOK : MODEL__BACKUP_GAP__GAP_INCONSISTENT;
}

/* backup_core.c */
char *backup_core_failure(const struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_note_target_error(struct backup_core *c, char *text);
void backup_core_next_target(struct backup_core *c);
void backup_core_fail_target(struct backup_core *c, char *text);

/* backup_open.c */
void backup_core_not_found(struct backup_core *c);
void backup_core_repository_missing(struct backup_core *c, bool folder_exists);
void backup_core_witness_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_config_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_open_repository(struct backup_core *c);
void backup_core_config_hashed(struct backup_core *c, const Keeper__StepEnd *end);

/* backup_save.c */
void backup_core_save(struct backup_core *c);
void backup_core_begin_saving(struct backup_core *c);
void backup_core_check_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_consistency_step_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_save_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_files_found(struct backup_core *c, const Keeper__StepEnd *end);

/* backup_listing.c */
void backup_core_forget_ended(struct backup_core *c, const Keeper__StepEnd *end);
void backup_core_complete_catalogue(struct backup_core *c);
void backup_core_begin_restore(struct backup_core *c);
void backup_core_list_ended(struct backup_core *c);
void backup_core_take_listing(struct backup_core *c, const Keeper__StepEnd *end);

#endif
