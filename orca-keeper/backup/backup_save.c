/* Saves a backup, and tags it if it is incomplete. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-keeper/backup/backup_core_internal.h"
#include "orca-keeper/backup/snapshot_tags.h"

#define EXIT_UNREADABLE 3 /* of restic backup: the snapshot was saved without some files */

/* A backup that reads the volumes directly is saved as inconsistent, so that no interruption can leave it marked as complete. */
void backup_core_save(struct backup_core *c) {
  Node__BackupSnapshot tags = *label(c);
  tags.method = c->result->method;
  tags.node_started_ms = c->result->node_started_ms;
  tags.gap = c->gap;
  tags.damaged = c->damaged;

  restic_save_fini(&c->save);
  run(c, STEP(SAVE));
  c->step.words = snapshot_tags(&tags, &c->step.n_words);
  if (c->live && counts_as_whole(c))
    add_word(c, snapshot_gap_tag(live_gap(c)));
}

void backup_core_begin_saving(struct backup_core *c) {
  if (c->task->cluster)
    run(c, STEP(COPY_STATE));
  else
    backup_core_save(c);
}

/* A backup is still saved into a damaged repository, because it may not need the damaged data. */
void backup_core_check_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  c->damaged = !succeeded(end);
  if (c->damaged) {
    AUTO_FREE char *cause = backup_core_failure(c, end);
    backup_core_note_target_error(
        c, xasprintf("%.160s. If this persists, new backups may reuse damaged data: move %s out of the target, then run `orcactl backup "
                     "init %s%s%s`",
                     cause, PB_STR(c->task->path), PB_STR(repository(c)->target), repository(c)->declare_for_node ? " --node " : "",
                     repository(c)->declare_for_node ? PB_STR(c->task->node) : ""));
  }

  if (is_work(c, WORK(BACKUP)))
    backup_core_begin_saving(c);
  else if (c->damaged)
    backup_core_next_target(c);
  else
    run(c, STEP(CLEAR));
}

/* Handles STEP_CHECK_UNCHANGED and STEP_UNTAG. */
void backup_core_consistency_step_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  if (succeeded(end) && c->step.kind == STEP(CHECK_UNCHANGED) && counts_as_whole(c)) {
    c->retagged = true;
    run_with(c, STEP(UNTAG), c->save.snapshot);
    add_word(c, snapshot_gap_tag(live_gap(c)));
    return;
  }

  if (!succeeded(end) && !c->result->gap)
    PB_SET(c->result, gap, live_gap(c));
  run(c, STEP(LIST));
}

static void judge_files(struct backup_core *c) {
  if (!c->save.unreadable) {
    run(c, c->live ? STEP(CHECK_UNCHANGED) : STEP(LIST));
    return;
  }
  c->retagged = true;
  backup_core_note_target_error(
      c, xasprintf("saving: %zu of the files could not be read, starting with %s", c->save.unreadable, c->save.first_unreadable));
  PB_SET(c->result, gap, MODEL__BACKUP_GAP__GAP_FILES);
  run_with(c, STEP(TAG), c->save.snapshot);
  add_word(c, snapshot_gap_tag(MODEL__BACKUP_GAP__GAP_FILES));
}

/* A file that was deleted while restic read its folder is no loss, but restic before 0.18 ends with an error for it. */
void backup_core_save_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  struct restic_save *s = &c->save;
  bool partial = !*PB_STR(end->error) && !end->timed_out && end->exit_code == EXIT_UNREADABLE;
  if ((!succeeded(end) && !partial) || !*s->snapshot) {
    backup_core_note_target_error(c, succeeded(end) ? xstrdup("saving: restic reported no snapshot ID") : backup_core_failure(c, end));
    run(c, STEP(LIST)); /* retention may make room in a full target */
    return;
  }
  Model__BackupCopy *copy = c->result->copies[c->step.repository];
  copy->snapshot = xstrdup(s->snapshot);
  copy->repository = xstrdup(c->opened->id);
  PB_SET(c->result, size, s->size);
  if (!c->result->has_added)
    PB_SET(c->result, added, s->added);
  if (!partial && !c->live && end->listing.len) { /* its tags are final */
    backup_core_take_listing(c, end);
    return;
  }
  if (!partial)
    s->unreadable = 0;
  else if (!s->vanished && !s->doubt_count && !s->unreadable++)
    restic_reason(PB_STR(end->output), s->first_unreadable);
  if (!partial || s->unreadable || !s->doubt_count) {
    judge_files(c);
    return;
  }
  run(c, STEP(FIND_FILES));
  for (size_t i = 0; i < s->doubt_count; i++)
    add_word(c, xstrdup(s->doubts[i]));
}

/* A file that was born after the container is another one than that which restic has listed. A birth that is not known is 0. */
void backup_core_files_found(struct backup_core *c, const Keeper__StepEnd *end) {
  const char *line = buf_str(&c->out), *modified = strchr(line, ':'), *unreadable = NULL;
  long long started = modified && !*PB_STR(end->error) && !end->timed_out ? strtoll(modified + 1, NULL, 10) : 0;
  while (!unreadable && (line = strchr(line, '\n')) && *++line)
    if (strtoll(line, NULL, 10) < started)
      unreadable = line + strcspn(line, "/\n");
  if (unreadable || started <= 0 || (end->exit_code && !strstr(PB_STR(end->output), "No such file or directory"))) {
    unreadable = unreadable ? unreadable : c->save.doubts[0];
    c->save.unreadable = 1;
    snprintf(c->save.first_unreadable, sizeof c->save.first_unreadable, "%.*s", (int)strcspn(unreadable, "\n"), unreadable);
  }
  judge_files(c);
}
