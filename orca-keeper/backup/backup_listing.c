/* Reads a repository's snapshot list, then applies retention or chooses the snapshot to restore. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/ids.h"
#include "orca-keeper/backup/backup_core_internal.h"
#include "orca-keeper/backup/retention.h"

#define INVALID_LIST "cannot parse restic's snapshot list"
#define UNTAGGED_MAX 100u /* snapshots that one task looks into: each takes a second */
#define FORGOTTEN_MAX 500u
#define CLOCK_SLACK_MS (INT64_C(24) * 3600 * 1000) /* a backup may be saved so long after its request */

static void forget(struct backup_core *c) {
  Node__RepositoryState *r = c->opened;
  bool *expired = xcalloc(r->n_snapshots, sizeof *expired);
  retention_choose(c->task->policy, r->snapshots, r->n_snapshots, PB_STR(label(c)->slot), label(c)->requested_ms + CLOCK_SLACK_MS, expired);
  run(c, STEP(FORGET));
  for (size_t i = 0; i < r->n_snapshots && c->step.n_words < FORGOTTEN_MAX; i++)
    if (expired[i] && strcmp(r->snapshots[i]->id, PB_STR(c->result->copies[c->step.repository]->snapshot)) != 0)
      add_word(c, xstrdup(r->snapshots[i]->id));
  free(expired);
  if (!c->step.n_words)
    backup_core_next_target(c);
}

void backup_core_forget_ended(struct backup_core *c, const Keeper__StepEnd *end) {
  for (size_t i = 0; succeeded(end) && i < c->opened->n_snapshots; i++)
    if (names_contain(c->step.words, c->step.n_words, c->opened->snapshots[i]->id))
      PB_SET(c->opened->snapshots[i], forgotten, true);
  if (!succeeded(end))
    backup_core_note_target_error(c, backup_core_failure(c, end));
  backup_core_next_target(c);
}

/* Looks into snapshots that have neither tags nor a record, newest first. */
void backup_core_complete_catalogue(struct backup_core *c) {
  bool passed = !c->chosen;
  for (size_t i = c->opened->n_snapshots; i-- > 0 && c->listed_volumes < UNTAGGED_MAX;) {
    Node__BackupSnapshot *s = c->opened->snapshots[i];
    if (passed && !s->n_volumes && !names_contain(c->task->snapshots, c->task->n_snapshots, s->id)) {
      c->chosen = s;
      c->listed_volumes++;
      run_with(c, STEP(LIST_VOLUMES), s->id);
      return;
    }
    passed = passed || s == c->chosen;
  }
  if (is_work(c, WORK(BACKUP)) && !c->damaged)
    forget(c);
  else
    backup_core_next_target(c);
}

/* restic restores a path that the snapshot lacks as nothing, and succeeds. */
void backup_core_begin_restore(struct backup_core *c) {
  for (size_t i = 0; i < c->task->n_volumes; i++)
    if (!names_contain(c->chosen->volumes, c->chosen->n_volumes, PB_STR(c->task->volumes[i]->name))) {
      backup_core_fail_target(c, xasprintf("snapshot %s has no volume %s", c->chosen->id, PB_STR(c->task->volumes[i]->name)));
      return;
    }
  run(c, is_work(c, WORK(VERIFY)) ? STEP(CHECK) : STEP(CLEAR));
}

static void choose_snapshot(struct backup_core *c) {
  for (size_t i = 0; i < c->opened->n_snapshots; i++)
    if (names_contain(c->task->snapshots, c->task->n_snapshots, c->opened->snapshots[i]->id))
      c->chosen = c->opened->snapshots[i];
  if (!c->chosen)
    backup_core_not_found(c);
  else if (!c->chosen->n_volumes)
    run_with(c, STEP(LIST_VOLUMES), c->chosen->id);
  else
    backup_core_begin_restore(c);
}

/* A tag gives a snapshot another id. */
static void follow_tagged_snapshot(struct backup_core *c) {
  Model__BackupCopy *copy = c->result->copies[c->step.repository];
  for (size_t i = 0; copy->snapshot && c->retagged && i < c->opened->n_snapshots; i++) {
    const Node__BackupSnapshot *s = c->opened->snapshots[i];
    if (s->number == label(c)->number && s->requested_ms == label(c)->requested_ms) {
      free(copy->snapshot);
      copy->snapshot = xstrdup(s->id);
    }
  }
}

void backup_core_list_ended(struct backup_core *c) {
  if (buf_failed(&c->out) || !restic_read_snapshots(buf_str(&c->out), c->opened)) {
    backup_core_fail_target(c, xstrdup(INVALID_LIST));
    return;
  }
  /* restic leaves out snapshots that it can't read, with a warning. */
  PB_SET(c->opened, listed, !strstr(buf_str(&c->errors), "Ignoring") && !strstr(buf_str(&c->errors), "could not load"));
  follow_tagged_snapshot(c);
  if (reads_backup(c))
    choose_snapshot(c);
  else
    backup_core_complete_catalogue(c);
}

void backup_core_take_listing(struct backup_core *c, const Keeper__StepEnd *end) {
  assert(c->step.kind == STEP(SAVE));
  AUTO_FREE char *text = xstrndup((const char *)end->listing.data, end->listing.len);
  if (!restic_read_snapshots(text, c->opened)) {
    backup_core_fail_target(c, xstrdup(INVALID_LIST));
    return;
  }

  restic_add_saved(&c->save, c->step.words, c->step.n_words, end->started_ms, c->opened);
  PB_SET(c->opened, listed, true);
  backup_core_complete_catalogue(c);
}
