#include "orca-apiserver/controllers/repositories/sync_due.h"

#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/string_match.h"
#include "orca-apiserver/views/repository_view.h"

static bool was_interrupted(const Model__RepositoryStatus *status) {
  return status->state == MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING ||
         (status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING && !status->applied);
}

static bool has_received_secrets(const struct api_cache *cache, const char *project, const Model__RepositoryStatus *status) {
  for (size_t i = 0; i < status->n_missing_secrets; i++)
    if (!secrets_find(cache, project, status->missing_secrets[i]))
      return false;
  return status->state == MODEL__REPOSITORY_STATE__REPOSITORY_HELD && status->n_missing_secrets;
}

enum sync_due sync_due(const struct api_cache *cache, const Model__RepositoryLink *link, int64_t idle_ms) {
  const Model__RepositoryStatus *status = repository_status(link);
  bool is_unfinished = was_interrupted(status) || has_received_secrets(cache, link->project, status) || link->configured > status->fetched;
  bool poll_is_due = idle_ms >= (link->preview_of ? SYNC_PREVIEW_POLL_MS : SYNC_POLL_MS);

  /* After a failed fetch, unfinished work waits for the next poll. */
  if (!repository_is_requested(link) && !poll_is_due && !(is_unfinished && !*PB_STR(status->fetch_error)))
    return SYNC_NOT_DUE;
  if (repository_awaits_recovery(cache, link))
    return SYNC_NOT_DUE;
  return is_unfinished || link->forced > status->handled ? SYNC_FORCED : SYNC_IF_NEW;
}

int64_t sync_request_time(const Model__RepositoryLink *link, int64_t seen_ms, int64_t now_ms) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (seen_ms && (repository_is_requested(link) || link->requested > status->fetched))
    return seen_ms;
  if (!was_interrupted(status))
    return now_ms;

  /* The branch may have moved at any time since the interruption. */
  return seen_ms > status->updated_ms ? seen_ms : status->updated_ms;
}

int64_t sync_commit_time(const struct api_cache *cache, const Model__RepositoryLink *link, const char *commit, int64_t requested_ms) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (repository_is_requested(link) && link->forced == link->requested)
    return requested_ms;

  bool is_unfinished = was_interrupted(status) || has_received_secrets(cache, link->project, status);
  bool is_resumed = is_unfinished && strcmp(PB_STR(status->commit), commit) == 0;
  return is_resumed && status->updated_ms < requested_ms ? status->updated_ms : requested_ms;
}

bool sync_build_lost_node(const Model__Build *build, bool is_retry) {
  if (strcmp(PB_STR(build->error), BUILD_MASTER_LOST) == 0)
    return true;

  AUTO_FREE char *connection_error = xasprintf("node %s: ", PB_STR(build->node));
  return starts_with(PB_STR(build->error), connection_error) || (is_retry && starts_with(PB_STR(build->error), "no build node is available"));
}
