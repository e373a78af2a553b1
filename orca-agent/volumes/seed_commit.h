/* Carries out a merge plan completely or not at all. New files and the new state are first written to .orca-seed.new; the journal
 * in that directory then commits the update, and renames complete it. Threads: any; blocks. */
#ifndef ORCA_AGENT_VOLUMES_SEED_COMMIT_H
#define ORCA_AGENT_VOLUMES_SEED_COMMIT_H

#include "orca-agent/volumes/seed_merge.h"
#include "orca-agent/volumes/seed_volume.h"

#define SEED_FSYNC_MAX 64 /* more files are flushed together, with their whole file system */

/* Opens the volume, completes or discards an interrupted update, and reads the state. */
int seed_commit_open(struct seed_volume *volume, int top, struct err *err);

/* contents: a directory with files that are named by their hashes, or -1. The volume's history is searched too. */
bool seed_commit_lacks_content(const struct seed_volume *volume, int contents, const struct seed_entry *write);
/* Deletes the uploaded contents of these writes. */
int seed_commit_drop_uploads(const struct seed_volume *volume, const struct seed_manifest *writes, struct err *err);
/* header: of the new state. The previous version is saved for rollbacks. */
int seed_commit(struct seed_volume *volume, int contents, const struct seed_plan *plan, Model__SeedState *header, struct err *err);

#endif
