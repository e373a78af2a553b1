/* Decides when a linked branch is read. Threads: pure function of the cache. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPOSITORIES_SYNC_DUE_H
#define ORCA_APISERVER_CONTROLLERS_REPOSITORIES_SYNC_DUE_H

#include "orca-apiserver/state/cache.h"

#define SYNC_POLL_MS INT64_C(60000)
#define SYNC_PREVIEW_POLL_MS INT64_C(300000)

enum sync_due {
  SYNC_NOT_DUE,
  SYNC_IF_NEW, /* deploy only a commit other than the last one, so that a rollback stays */
  SYNC_FORCED,
};

/* For a link without a running sync. idle_ms: the time since this master's last one. */
enum sync_due sync_due(const struct api_cache *cache, const Model__RepositoryLink *link, int64_t idle_ms);

/* Returns when the link's next sync was requested. seen_ms: when this master saw the link's last request or a newer commit, or 0. */
int64_t sync_request_time(const Model__RepositoryLink *link, int64_t seen_ms, int64_t now_ms);
/* Returns when the commit was requested. An unfinished commit keeps its earlier time, unless a user has asked for it again. */
int64_t sync_commit_time(const struct api_cache *cache, const Model__RepositoryLink *link, const char *commit, int64_t requested_ms);

/* Returns whether a build has failed because of its node, so that the same commit may succeed. is_retry: the node may not have returned yet. */
bool sync_build_lost_node(const Model__Build *build, bool is_retry);

#endif
