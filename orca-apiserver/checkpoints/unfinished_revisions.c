#include "orca-apiserver/checkpoints/unfinished_revisions.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/failed_output.h"

uint64_t unfinished_revision(const Model__CheckpointMember *member) {
  return !member->job && member->revision && member->target > member->revision ? member->target : 0;
}

void unfinished_revision_mark_inactive(const struct api_cache *cache, const struct workload *workload, Model__CheckpointMember *member) {
  if (!unfinished_revision(member))
    return;

  const char *project = workload->service->project;
  struct api_records all = api_records_of(cache, API_INSTANCES, project, member->name);
  for (const Model__Instance *instance; (instance = api_next(&all));)
    if (instance->revision == member->target && !instance->release)
      return;

  if (workload->gate != CHECKPOINT_GATE_OPEN || api_revision_failed(cache, project, member->name, member->target))
    PB_SET(member, inactive, true);
}

static bool has_active_rollout(const Model__CheckpointMember *member) {
  return unfinished_revision(member) && !member->inactive;
}

void unfinished_revisions_note(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const Model__DataRollbackWork *work,
                               struct api_smap *notes) {
  for (size_t i = 0; i < work->n_members; i++) {
    const Model__CheckpointMember *current = work->members[i], *restored = checkpoint_member(cache, checkpoint, current->name);

    if (has_active_rollout(current) && !(restored && restored->revision == current->target)) {
      AUTO_FREE char *note = xasprintf("%s: revision %" PRIu64 " (a canary or incomplete rollout) is removed, "
                                       "and an undo restores its data changes with only revision %" PRIu64,
                                       current->name, current->target, current->revision);
      api_smap_slot(notes, note);
    }

    if (restored && checkpoint_kind(checkpoint) == CHECKPOINT_UNDO && has_active_rollout(restored)) {
      AUTO_FREE char *note = xasprintf("%s: revision %" PRIu64 " (a canary or incomplete rollout) is not restored, "
                                       "but its data changes are: deploy it again if revision %" PRIu64 " cannot use that data",
                                       restored->name, restored->target, restored->revision);
      api_smap_slot(notes, note);
    }
  }
}
