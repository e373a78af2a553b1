/* Copies of volumes as Docker has them: names, labels, mounts, and the calls that carry out a task. Threads: the loop's. */
#ifndef ORCA_AGENT_VOLUMES_VOLUME_DOCKER_H
#define ORCA_AGENT_VOLUMES_VOLUME_DOCKER_H

#include "orca-agent/volumes/volume_context.h"

void volume_docker_name(const struct agent_core *core, const char *copy, char out[AGENT_NAME_MAX]);
const char *volume_docker_copy(const struct agent_core *core, const char *name); /* the reverse, borrowed from name; NULL: it is no copy's */

/* The path of the host that a volume with these options binds, borrowed from them; NULL: none. */
const char *volume_docker_host_path(const json_t *options);
/* The options of a definition, which may be NULL, with such a path after host_path_resolve(). NULL: err. */
json_t *volume_docker_options(const struct agent_core *core, const Model__Volume *definition, struct err *err);
/* The body of POST /volumes/create. volume: PROJECT/NAME[@SLOT]. definition NULL: in Docker's own folder. A device that is a path of the host is
 * checked and resolved like that of a mount. NULL: err. */
json_t *volume_docker_json(const struct agent_core *core, const char *copy, const char *volume, const Model__Volume *definition, struct err *err);
/* An item of HostConfig.Mounts with the task's copy, which Docker creates if it is missing, unless it is read and has no definition. NULL: the
 * cluster does not allow its device, or the device is hidden from the agent; the log says which. */
json_t *volume_docker_mount(const struct agent_core *core, const Node__VolumeTask *permit, const char *target, bool write);

/* Fails if the contents of the task's host path could not be replaced safely. */
int volume_docker_check_host_path(const struct volume_context *ctx, const Node__VolumeTask *task, struct err *err);

void volume_docker_list(struct volume_context *ctx, docker_done_fn *done, void *arg); /* GET /volumes, at least of this cluster */

typedef void volume_docker_fn(void *arg, const char *error); /* "": it has succeeded */
/* Carries out a TASK_CREATE, TASK_MIRROR, TASK_SCRUB or TASK_REMOVE. The task is borrowed until the callback, which is never called before this
 * returns. */
void volume_docker_run(struct volume_context *ctx, const Node__VolumeTask *task, volume_docker_fn *done, void *arg);

#endif
