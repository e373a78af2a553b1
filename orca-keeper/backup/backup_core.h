/* Decides the steps of a task (node.proto: BackupTask), one after another, from the ends of the steps before.
 *
 *   backup    pre_hook; snapshot; in each target: open or create, unlock, save, list, forget; post_hook, which follows in any case
 *   restore   open, list, clear, restore, sync: the first target that has the whole backup is enough
 *   verify    in each target: open, list, check, clear, restore; then verify_hook, and the scratch volumes are removed
 *   scan      in each target: open, list
 *   load      restore_hook, sync
 *
 * A target that fails does not keep the others from getting their turn. Every task ends with the removal of its container. Of an interrupted task
 * only this end is done; the master then begins it again, and every step can be repeated.
 *
 * A missing repository is created only if it is not expected and its target is known to be the right one. The master runs one task at a time on
 * a repository, so a lock that a backup finds was left by a dead process; all other tasks only read, and ignore locks.
 *
 * Threads: pure functions. */
#ifndef ORCA_KEEPER_BACKUP_BACKUP_CORE_H
#define ORCA_KEEPER_BACKUP_BACKUP_CORE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "orca-keeper/backup/restic_output.h"
#include "proto/keeper.pb-c.h"

#define BACKUP_HOOK_WAIT_MS 500u /* between two tries of a hook whose instance is not ready */
#define BACKUP_HOOK_TRIES 120u

struct backup_core {
  const Node__BackupTask *task; /* borrowed */
  Keeper__BackupStep step;      /* to be run now, after delay_ms */
  uint32_t delay_ms;
  bool over; /* there is no further step, and the result is whole */
  Node__BackupResult *result;
  json_t *known_configs;

  const char *target_error; /* the first one; in the result */
  size_t tries;             /* of the hook; or witnesses that were missing */
  struct buf out, errors;
  bool no_space; /* the step has said so; the end of restic's errors may be only a stack trace */
  struct restic_save save;
  Model__BackupGap gap; /* known before the volumes are read */
  bool live;            /* the snapshot has failed */
  bool stale_dump;      /* the snapshot's fallback dump has failed or was skipped */
  /* Of the current target: */
  bool mounted, created, retagged, damaged;
  char config_hash[65];          /* empty: unknown */
  Node__RepositoryState *opened; /* in the result; NULL: not yet */
  Node__BackupSnapshot *chosen;  /* in `opened`: the one that is looked into or restored */
  size_t listed_volumes;         /* snapshots without tags that were looked into */
  bool restored;
};

/* known_configs is a borrowed object that outlives the task. It maps a repository's ID to the hash of its config file, which saves a later backup
 * one run of restic. */
void backup_core_init(struct backup_core *core, const Node__BackupTask *task, json_t *known_configs);
void backup_core_fini(struct backup_core *core);
/* Takes what the step has written. With its end, the core has the next step, or is over. */
void backup_core_feed(struct backup_core *core, const Keeper__StepOutput *output);
/* What the step does: "saving: /mnt/backups". */
void backup_core_describe(const struct backup_core *core, char *out, size_t size);

#endif
