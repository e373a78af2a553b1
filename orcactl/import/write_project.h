/* Writes what an import has made into the infra directory. Threads: none. */
#ifndef ORCA_ORCACTL_WRITE_PROJECT_H
#define ORCA_ORCACTL_WRITE_PROJECT_H

#include "common/spec/import/to_toml.h"

/* The secrets with a value, as a .env file for `orcactl secrets import`. */
void import_to_env(const struct import_project *project, struct buf *to);

/* Writes services/PROJECT/ below dir, and a cluster.toml if there is none. Without `force` it refuses to replace files. ret_written: the paths, which
 * the caller decrefs, also after a failure. */
int import_write(const struct import_project *project, const struct file_source *source, const char *dir, bool force, json_t **ret_written,
                 struct err *err);
/* Its .env file, and cluster.toml if there is none. Adds the paths to `written`. */
int import_write_shared(const struct import_project *project, const char *dir, json_t *written, struct err *err);
/* Where to write: `given` (-C), $ORCA_DIR, the infra directory around this folder, or a new one, ./infra. The caller frees it. */
char *import_target_dir(const char *given);
/* What the checks of `orcactl plan` find in the infra directory: lines, or "" */
void import_check(const char *dir, struct buf *to);

#endif
