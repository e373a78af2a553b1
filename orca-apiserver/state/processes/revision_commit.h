/* The commit that a revision's image was built from. Threads: pure functions of the cache; results are borrowed from it. */
#ifndef ORCA_APISERVER_STATE_PROCESSES_REVISION_COMMIT_H
#define ORCA_APISERVER_STATE_PROCESSES_REVISION_COMMIT_H

#include "orca-apiserver/state/cache.h"
#include "orca-apiserver/state/json_out.h"

struct commit {
  const char *id, *subject; /* "": unknown */
};

/* Falls back to other records of the image, because new revisions and those of earlier releases have no commit. revision may be NULL. */
struct commit revision_commit(const struct api_cache *cache, const Model__Revision *revision);
/* Stores the commit in a new revision, which outlives the records of builds. */
void revision_set_commit(Model__Revision *revision, struct commit commit);
/* Writes "commit" and "subject", if the commit is known. */
void commit_json(struct commit commit, struct api_json *json);

#endif
