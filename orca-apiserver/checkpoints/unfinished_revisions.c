#include "orca-apiserver/checkpoints/unfinished_revisions.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"

uint64_t unfinished_revision(const Model__CheckpointMember *member) {
  return !member->job && member->revision && member->target > member->revision ? member->target : 0;
}

void unfinished_revisions_note(const struct api_cache *cache, const Model__Checkpoint *checkpoint, const Model__DataRollbackWork *work,
                               struct api_smap *notes) {
  for (size_t i = 0; i < work->n_members; i++) {
    const Model__CheckpointMember *current = work->members[i], *restored = checkpoint_member(cache, checkpoint, current->name);

    if (unfinished_revision(current) && !(restored && restored->revision == current->target)) {
      AUTO_FREE char *note = xasprintf("%s: revision %" PRIu64 " (a canary or incomplete rollout) is removed, "
                                       "and an undo restores its data changes with only revision %" PRIu64,
                                       current->name, current->target, current->revision);
      api_smap_slot(notes, note);
    }

    if (restored && checkpoint_kind(checkpoint) == CHECKPOINT_UNDO && unfinished_revision(restored)) {
      AUTO_FREE char *note = xasprintf("%s: revision %" PRIu64 " (a canary or incomplete rollout) is not restored, "
                                       "but its data changes are: deploy it again if revision %" PRIu64 " cannot use that data",
                                       restored->name, restored->target, restored->revision);
      api_smap_slot(notes, note);
    }
  }
}
