/* The one target of the simulation's backups: a disk that all machines mount at RESTIC_TARGET, and restic's answers about it. Threads: one. */
#ifndef ORCA_TESTS_SIM_HOUSE_RESTIC_H
#define ORCA_TESTS_SIM_HOUSE_RESTIC_H

#include <jansson.h>

#include "proto/keeper.pb-c.h"
#include "tests/sim/house/engine.h"

#define RESTIC_TARGET "/mnt/backups"

struct restic_snapshot {
  char id[9], path[32];
  bool on_disk; /* else below its mount point */
  bool forgotten;
  uint64_t content;
  json_t *listed;
};

void restic_end(void);
void restic_mount(bool mounted);
/* Carries out a step in the task's container. copy: its volume; NULL: none. Returns what the step prints, or NULL; the caller frees it. */
json_t *restic_run(const Node__BackupTask *task, const Keeper__BackupStep *step, struct engine_volume *copy, int64_t wall_ms, Keeper__StepEnd *end);
const struct restic_snapshot *restic_find(const char *id); /* NULL: there never was one */

#endif
