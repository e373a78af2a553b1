#include "orca-apiserver/checkpoints/stopped_owner.h"

#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

/* Returns whether the member's deploy at `first` was still incomplete at `latest`. */
static bool is_pending(const struct api_cache *cache, const Model__Checkpoint *first, const Model__Checkpoint *latest, const char *name) {
  const Model__CheckpointMember *before = checkpoint_member(cache, first, name), *after = checkpoint_member(cache, latest, name);
  return before && after && after->revision < before->target;
}

static bool has_later_deploy(const struct api_cache *cache, const Model__Checkpoint *first, const Model__Checkpoint *latest) {
  for (size_t i = 0; i < latest->n_members; i++) {
    const Model__CheckpointMember *after = latest->members[i], *before = checkpoint_member(cache, first, after->name);
    uint64_t wanted = after->target ? after->target : after->revision;
    bool is_newer = !before || (wanted > before->target && wanted > before->revision);
    if (is_newer && !is_pending(cache, first, latest, after->name))
      return true;
  }
  return false;
}

const char *checkpoint_stopped_owner(const struct api_cache *cache, const Model__Checkpoint *latest, const char *client) {
  const Model__Checkpoint *first = checkpoint_get(cache, latest->project, latest->follows);
  if (!first || is_pending(cache, first, latest, client) || !has_later_deploy(cache, first, latest))
    return NULL;

  for (size_t i = 0; i < first->n_members; i++) {
    const Model__CheckpointMember *member = first->members[i];
    if (member->owner && member->stopped && is_pending(cache, first, latest, member->name))
      return member->name;
  }
  return NULL;
}
