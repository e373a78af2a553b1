/* Brings a volume to the seed version of a revision whose container is about to be created. Threads: any; blocks, and locks the volume. */
#ifndef ORCA_AGENT_VOLUMES_SEED_APPLY_H
#define ORCA_AGENT_VOLUMES_SEED_APPLY_H

#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"
#include "proto/model.pb-c.h"

/* A file among the contents: the order's owners are the container's user, not those of a checkout. */
#define SEED_CONTAINER_OWNS "container-owns"
/* As the order's revision_ms: the files are older than any version that the volume has. */
#define SEED_SUPERSEDED 0

enum seed_result {
  SEED_FAILED = -1,
  SEED_APPLIED,  /* now or earlier */
  SEED_SKIPPED,  /* another service has applied a newer version, or the revision has no directory */
  SEED_CONFLICT, /* none of the order's files was written */
  SEED_KEPT,     /* applied, and the volume keeps files that the seed no longer has */
};

/* contents: a directory with the files of the order, named by their hashes. err describes the failure, the conflict or the kept files. */
enum seed_result seed_apply(int top, int contents, const Model__SeedOrder *order, struct err *err);
/* Predicts seed_apply() without changing a file. `files` stands in for the order's files and their contents. */
enum seed_result seed_check(int top, const Model__SeedOrder *order, const struct seed_manifest *files, struct err *err);

#endif
