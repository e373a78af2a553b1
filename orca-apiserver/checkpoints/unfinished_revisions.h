/* A checkpoint has one revision of each service, so an undo cannot restore a canary. Threads: pure functions. */
#ifndef ORCA_APISERVER_CHECKPOINTS_UNFINISHED_REVISIONS_H
#define ORCA_APISERVER_CHECKPOINTS_UNFINISHED_REVISIONS_H

#include "orca-apiserver/checkpoints/workloads.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

/* Returns the revision that was replacing the service's running one, or 0. */
uint64_t unfinished_revision(const Model__CheckpointMember *member);
/* Sets `inactive` if that revision has no instances, and its rollout has failed or not started. It then gets no note. */
void unfinished_revision_mark_inactive(const struct api_cache *cache, const struct workload *workload, Model__CheckpointMember *member);
/* Adds a note for each such revision that a rollback to the checkpoint removes or does not restore. */
void unfinished_revisions_note(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const Model__DataRollbackWork *work,
                               struct api_smap *notes);

#endif
