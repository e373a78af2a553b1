/* Plans the three-way merge of a directory into its volume, and changes nothing. Per path, compared with the last deployed version:
 *
 *   user        container   result
 *   unchanged   any         the volume is not read
 *   changed     unchanged   write
 *   changed     changed     conflict, unless both are equal
 *   deleted     any         kept as an orphan; with confirmation, like a change
 *
 * A rollback has no conflicts: the container's changes stay. Threads: any; blocks. */
#ifndef ORCA_AGENT_VOLUMES_SEED_MERGE_H
#define ORCA_AGENT_VOLUMES_SEED_MERGE_H

#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"
#include "proto/model.pb-c.h"

struct seed_merge {
  int top;
  const struct seed_manifest *base, *wanted;
  const Model__SeedRequest *choices;
  const struct seed_manifest *restore; /* only for a rollback: seed_plan.overrides from when the wanted version was replaced */
  bool volume_is_empty;
  bool applies_owners;  /* changed owners need no --use-local */
  bool base_is_unknown; /* a file that the volume lacks may be new, or deleted by a container */
};

/* Borrows strings from the merge's manifests. */
struct seed_plan {
  struct seed_manifest writes;
  struct seed_manifest displaced;   /* the volume's entries that are deleted or overwritten */
  struct seed_manifest base;        /* for the next merge */
  struct seed_manifest overrides;   /* what a rollback must aim for instead of the previous base */
  struct seed_manifest kept;        /* orphans that a confirmation would delete */
  struct seed_manifest undeletable; /* confirmed deletions that belong to a database */
  struct seed_manifest conflicts;   /* `content` is the reason, which orcactl/infra/seed_report.c explains */
  const char *keeps_access;         /* the first path whose new owner or stricter mode is not applied, or NULL */
  bool database_absent;             /* the volume is a data directory that the user's directory no longer has */
};

bool seed_has_choices(const Model__SeedRequest *request);

/* The caller frees the zero-initialized plan, also after an error. */
int seed_merge_plan(const struct seed_merge *merge, struct seed_plan *plan, struct err *err);
void seed_plan_free(struct seed_plan *plan);

#endif
