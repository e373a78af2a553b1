/* The commands that make, restore or verify a backup, in their order, and what follows from the failure of one.
 *
 * restic and a few programs of the node run in a container that has nothing but the service's volumes, at /volumes/NAME, and the folders of local
 * targets, at /repositories/N. Hooks run in the service's own container. Each service has a repository of its own in each target, and orca runs one
 * command at a time on it: a lock that is found there was left by a dead process.
 *
 * - backup: pre_hook, then each target, then post_hook, which runs in any case. A target that fails doesn't keep the others from getting theirs.
 * - restore: into a folder of the volume first. Its content is replaced only after everything was read and compared. The first target that has the
 *   whole is enough.
 * - verify: every byte of each target is read, and the newest backup restored into scratch volumes.
 *
 * Threads: pure functions. */
#ifndef ORCA_AGENT_BACKUP_BACKUP_STEPS_H
#define ORCA_AGENT_BACKUP_BACKUP_STEPS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"
#include "proto/node.pb-c.h"

#define BACKUP_REPOSITORIES_MAX 8u
#define BACKUP_VOLUMES_MAX 64u
#define BACKUP_NO_REPOSITORY SIZE_MAX

enum backup_step_kind {
  BACKUP_STEP_COMMAND,
  BACKUP_STEP_PROBE, /* whether the repository exists */
  BACKUP_STEP_INIT,  /* only when it does not */
  BACKUP_STEP_SAVE,
  BACKUP_STEP_FORGET, /* removes old backups, and lists those that stay */
  BACKUP_STEP_HOOK,   /* in the service's container */
};

struct backup_step {
  enum backup_step_kind kind;
  size_t repository; /* or BACKUP_NO_REPOSITORY */
  bool always;       /* also after a failure */
  bool last;         /* of this repository */
  const char *what;  /* "saving"; static text */
  char **argv;       /* ends with NULL */
};

struct backup_plan {
  const Node__RunBackup *task; /* borrowed */
  struct backup_step *steps;
  size_t count, next;
  bool failed, created[BACKUP_REPOSITORIES_MAX]; /* created: there is no repository yet */
  bool done[BACKUP_REPOSITORIES_MAX], broken[BACKUP_REPOSITORIES_MAX];
  char error[512];                           /* the first one */
  char errors[BACKUP_REPOSITORIES_MAX][400]; /* of each repository */
};

/* -1: the task is invalid. */
int backup_plan_init(struct backup_plan *plan, const Node__RunBackup *task, struct err *err);
void backup_plan_fini(struct backup_plan *plan);
/* The step to run now; NULL: it is over, and plan->error says why it failed ("": it didn't). */
const struct backup_step *backup_plan_next(struct backup_plan *plan);
/* The step of the last backup_plan_next() has ended. error: "" when it went well; output: the end of what it wrote to stderr. */
void backup_plan_ended(struct backup_plan *plan, const struct backup_step *step, int exit_code, const char *error, const char *output);

#endif
