/* Scans a local directory. File hashes are cached in ~/.cache/orca/seeds, so that only changed files are read. Threads: none. */
#ifndef ORCA_ORCACTL_INFRA_SEED_INDEX_H
#define ORCA_ORCACTL_INFRA_SEED_INDEX_H

#include "common/err.h"
#include "common/spec/seed/seed_manifest.h"

/* directory: an absolute path. The caller frees the manifest, also after an error. */
int seed_index_scan(const char *directory, struct seed_manifest *manifest, struct err *err);

#endif
