/* Brings a volume to the seed version of a revision whose container is about to be created. Threads: any; blocks, and locks the volume. */
#ifndef ORCA_AGENT_VOLUMES_SEED_APPLY_H
#define ORCA_AGENT_VOLUMES_SEED_APPLY_H

#include "common/err.h"
#include "proto/model.pb-c.h"

/* A file among the contents: the order's owners are the container's user, not those of a checkout. */
#define SEED_CONTAINER_OWNS "container-owns"
/* As the order's revision_ms: the files are older than any version that the volume has. */
#define SEED_SUPERSEDED 0

enum seed_result {
  SEED_FAILED = -1,
  SEED_APPLIED,  /* now or earlier */
  SEED_SKIPPED,  /* another service has applied a newer version */
  SEED_CONFLICT, /* nothing was changed */
  SEED_KEPT,     /* applied, and the volume keeps files that the seed no longer has */
};

/* contents: a directory with the files of the order, named by their hashes. err describes the failure, the conflict or the kept files. */
enum seed_result seed_apply(int top, int contents, const Model__SeedOrder *order, struct err *err);

#endif
