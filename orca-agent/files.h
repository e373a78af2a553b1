/* Files of the infra directory on the node, the sources of mounts, and the lock that prevents a second agent.
 *
 *   STATE_DIR/agent/lock                   held while the agent runs; contains its process id
 *   STATE_DIR/agent/content/SHA256         fetched content, named by its hash
 *   STATE_DIR/agent/mounts/CONTAINER/N/…   the tree of an instance's Nth mount, with modes; bind-mounted read-only
 *   STATE_DIR/agent/compiled/PROJECT.NAME  the compiled WebAssembly of one service, which its containers write
 *
 * Threads: one owner. Blocking file I/O of small files. */
#ifndef ORCA_AGENT_FILES_H
#define ORCA_AGENT_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"
#include "proto/model.pb-c.h"

#define FILES_MAX ((size_t)1 << 20) /* bytes of one stored file or part */
#define FILES_UNUSED_S 3600         /* how long unused content is kept */
#define FILES_COMPILED_UNUSED_S (7 * 24 * 3600)

struct files;
struct files *files_open(const char *state_dir, struct err *err); /* makes the folders */
void files_close(struct files *f);
const char *files_dir(const struct files *f); /* STATE_DIR/agent */

bool files_have(const struct files *f, const char *sha256);
/* Stores content. Fails when its hash is not sha256. */
int files_put(struct files *f, const char *sha256, const void *content, size_t len, struct err *err);
/* Creates the files of one mount of the spec, replacing earlier ones. container: the container's name. */
int files_lay(struct files *f, const char *container, const Model__ServiceSpec *spec, size_t index, struct err *err);
/* Creates a file with the content of the first entry and of the parts that follow it. sha256 (may be NULL) gets the hash of the whole. */
int files_join(const struct files *f, Model__MountFile *const *entries, size_t count, const char *path, mode_t mode, char sha256[65],
               struct err *err);
/* Sets `out` to a path where nothing is, and which goes with the container's files. name: does not begin with a digit, unless it is a mount's. */
int files_scratch(const struct files *f, const char *container, const char *name, char out[PATH_MAX], struct err *err);
/* Sets `out` to the path for Docker to bind: the created files, or an allowed host path after host_path_resolve(). */
int files_source(const struct files *f, const char *container, size_t index, const Model__Mount *mount, const Model__ClusterSpec *cluster,
                 char out[PATH_MAX], struct err *err);
/* Makes the service's folder for compiled code, which stays while the container does, and sets `out` to it. */
int files_compiled(struct files *f, const char *container, const char *project, const char *service, char out[PATH_MAX], struct err *err);
void files_drop(struct files *f, const char *container); /* deletes the files of a removed container */
/* Deletes the files of unknown containers (removed while no agent ran), and content and compiled code that were not used for their time. */
void files_sweep(struct files *f, bool (*known)(void *arg, const char *container), void *arg, int64_t now_s);

#endif
