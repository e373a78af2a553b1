#include "orca-apiserver/checkpoints/default_checkpoint.h"

#include "common/alloc.h"
#include "orca-apiserver/checkpoints/replaced_volumes.h"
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

/* Returns a stopped service that has kept `first` as the default while other clients were deployed again, or NULL. `first` then predates the
 * client's last deploy, and the data of `latest` may not match that service's revision. */
static const char *stopped_owner(const struct api_cache *cache, const Model__Checkpoint *first, const Model__Checkpoint *latest, const char *client) {
  if (is_pending(cache, first, latest, client) || !has_later_deploy(cache, first, latest))
    return NULL;

  for (size_t i = 0; i < first->n_members; i++) {
    const Model__CheckpointMember *member = first->members[i];
    if (member->owner && member->stopped && is_pending(cache, first, latest, member->name))
      return member->name;
  }
  return NULL;
}

/* Returns whether the client was deployed at `latest`, but not at `first`. A rollback to `first` would discard writes from before its own deploy. */
static bool was_deployed_only_later(const struct api_cache *cache, const Model__Checkpoint *first, const Model__Checkpoint *latest,
                                    const char *client) {
  const Model__CheckpointMember *before = checkpoint_member(cache, first, client), *after = checkpoint_member(cache, latest, client);
  return before && !before->owner && !before->target && after && after->target;
}

char *checkpoint_default_problem(const struct api_cache *cache, const Model__Checkpoint *latest, const char *client) {
  const Model__Checkpoint *first = checkpoint_get(cache, latest->project, latest->follows);
  if (!first)
    return NULL;

  const char *stopped = stopped_owner(cache, first, latest, client);
  if (stopped)
    return xasprintf("%s stayed stopped with a new revision during later deploys", stopped);
  if (was_deployed_only_later(cache, first, latest, client))
    return xstrdup("an earlier deploy of another service did not complete");

  /* `first` has the content that the user has discarded, and the other volumes of `latest` may be partly migrated. */
  struct replaced_volumes replaced;
  checkpoint_replaced_volumes(cache, first, &replaced);
  return replaced.recovered ? xasprintf("volume %s was reverted or restored after a failed deploy", replaced.recovered->name) : NULL;
}
