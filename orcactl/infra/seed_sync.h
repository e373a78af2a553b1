/* Before a deploy, compares mounted directories with their existing volumes, stages the changes, and selects each `seed_version`. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_SYNC_H
#define ORCA_ORCACTL_INFRA_SEED_SYNC_H

#include "common/spec/seed/seed_manifest.h"
#include "common/spec/spec.h"
#include "orcactl/core/ctl.h"

struct seed_directory {
  const char *project, *path; /* borrowed, like the volume; the path is absolute */
  const Model__Volume *volume;
  json_t *rows; /* of GET /volumes: one for each member or node, and none for a new volume */

  /* Set by seed_sync(). */
  struct seed_manifest files;
  json_t *reports;
  char *version;
  bool delete_files, not_compared, replaces_stored;
};

struct seed_directories {
  struct seed_directory *list;
  size_t count, capacity;
};

void seed_directories_free(struct seed_directories *directories);

/* Only fills in the directory's reports. */
int seed_sync_compare(struct ctl *ctl, struct seed_directory *directory, struct err *err);
/* Prints the changes and conflicts, and writes the versions into the deploy's body. A conflict is an error, except in a dry run. */
int seed_sync(struct ctl *ctl, struct seed_directories *directories, bool dry_run, json_t *body, struct err *err);

#endif
