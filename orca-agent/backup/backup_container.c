#include "orca-agent/backup/backup_container.h"

#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/volume_record.h"
#include "orca-agent/backup/backup_commands.h"
#include "orca-agent/snapshots/snapshot.h"
#include "orca-agent/images/image_backup.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/sqlite_check.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_tasks.h"
#include "orca-agent/volumes/volume_tool.h"

#define LONGEST "86400" /* seconds: a container that its agent has forgotten ends by itself */

void backup_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]) {
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-backup", core->cluster8, core->node);
}

void backup_scratch_name(const struct agent_core *core, const Node__BackupVolume *volume, char out[AGENT_NAME_MAX]) {
  char name[VOLUME_NAME_MAX];
  volume_portable_name(PB_STR(volume->name), name);
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-verify-%s", core->cluster8, core->node, name);
}

/* The node's files are in the only volume, beside the state's copy; orca-storectl finds the keys where node.toml says. */
static json_t *cluster_files(const struct backup_files *files) {
  return json_pack("[o, o, o, o, o]", tool_container_bind(files->node_toml, "/volumes/cluster/node.toml", true),
                   tool_container_bind(files->key_dir, "/volumes/cluster/keys", true),
                   tool_container_bind(files->secret, "/volumes/cluster/backup-secret", true),
                   tool_container_bind(files->key_dir, files->key_dir, true), tool_container_bind(files->storectl, "/bin/orca-storectl", true));
}

/* A volume of the agent itself, which belongs to no project. */
static json_t *own_volume(const struct agent_core *core, const char *name, const char *target) {
  return json_pack("{s:s, s:s, s:s, s:{s:b, s:{s:s}}}", "Type", "volume", "Source", name, "Target", target, "VolumeOptions", "NoCopy", 1, "Labels",
                   AGENT_LABEL_CLUSTER, core->cluster_id);
}

json_t *backup_container_volumes(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err) {
  json_t *mounts = json_array();
  bool write = backup_task_fills_volumes(task);
  for (size_t i = 0; i < task->n_volumes; i++) {
    char name[AGENT_NAME_MAX], path[128];
    const Node__VolumeTask *permit = volume_tasks_permit(ctx->volumes, PB_STR(task->volumes[i]->copy), write);
    backup_volume_path(task, task->volumes[i], path);
    backup_scratch_name(ctx->agent->core, task->volumes[i], name);
    json_t *mount = task->work == NODE__BACKUP_WORK__WORK_VERIFY ? own_volume(ctx->agent->core, name, path)
                    : permit                                     ? volume_docker_mount(ctx->agent->core, permit, path, write)
                                                                 : NULL;
    if (json_array_append_new(mounts, mount) < 0) {
      err_set(err, ERR_DENIED, "the volume %s %s", PB_STR(task->volumes[i]->name),
              permit ? "has a device that the cluster does not allow" : "is no longer locked for this task");
      json_decref(mounts);
      return NULL;
    }
  }
  return mounts;
}

static json_t *volumes(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err) {
  const char *snapshot = snapshot_volume(ctx->snapshot);
  if (!snapshot)
    return backup_container_volumes(ctx, task, err);

  json_t *mount = tool_container_volume(snapshot, "/volumes");
  json_object_set_new(mount, "ReadOnly", json_true());
  return json_pack("[o]", mount);
}

/* Docker creates a missing folder for an item of Binds, and refuses it for one of Mounts. */
static void add_target(const struct agent_core *core, const Node__BackupTask *task, const Keeper__BackupStep *step, json_t *mounts, json_t *host) {
  const char *folder = backup_folder(task, step);
  char cache[AGENT_NAME_MAX];
  snprintf(cache, sizeof cache, "orca-%s-%s-backup-cache", core->cluster8, core->node);
  if (*folder && step->create)
    json_object_set_new(host, "Binds", json_pack("[o]", json_sprintf("%s:" BACKUP_TARGET_MOUNT, folder)));
  else if (*folder)
    json_array_append_new(mounts, tool_container_bind(folder, BACKUP_TARGET_MOUNT, task->work != NODE__BACKUP_WORK__WORK_BACKUP));
  else
    json_array_append_new(mounts, own_volume(core, cache, "/cache"));
  if (!*folder || task->cluster)
    json_object_set_new(host, "NetworkMode", json_string("host"));
}

json_t *backup_container_json(const struct backup_context *ctx, const Node__BackupTask *task, const Keeper__BackupStep *step,
                              const struct backup_files *files, struct err *err) {
  bool fills = backup_task_fills_volumes(task);
  json_t *mounts = task->cluster ? cluster_files(files) : volumes(ctx, task, err);
  if (!mounts)
    return NULL;
  if (task->cluster && task->images && task->images->n_ids)
    json_array_append_new(mounts, tool_container_bind(image_backup_directory(ctx->image_backup), "/volumes/cluster/images", true));
  if (task->postgres_member)
    tool_container_bind_agent(mounts);
  /* DAC_OVERRIDE: files of volumes, and a target's folder, may be any user's. What is not to be changed is mounted read-only. */
  json_t *capabilities = fills ? json_pack("[s, s, s, s]", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID") : json_pack("[s]", "DAC_OVERRIDE");
  json_t *host = json_pack("{s:{s:s, s:s*, s:s*}, s:o}", "Tmpfs", "/tmp", "", "/volumes/cluster", task->cluster ? "" : NULL, BACKUP_RESTORE_ROOT,
                           fills ? "" : NULL, "CapAdd", capabilities);
  if (task->n_repositories)
    add_target(ctx->agent->core, task, step, mounts, host);
  json_t *body = tool_container_json(ctx->agent->core, "/usr/bin/sleep", json_pack("[s]", LONGEST), mounts, host);
  if (!body)
    err_set(err, ERR_INVALID, "a path in the backup container is not valid UTF-8");
  return body;
}

json_t *backup_sqlite_container_json(const struct backup_context *ctx, const Node__BackupTask *task, struct err *err) {
  json_t *mounts = volumes(ctx, task, err);
  if (!mounts)
    return NULL;

  json_t *body = allocated(volume_tool_json(ctx->agent->core, json_pack("[s, s]", "check-sqlite", BACKUP_RESTORE_ROOT "/volumes"), mounts));
  json_object_set_new(json_object_get(body, "HostConfig"), "Memory", json_integer(SQLITE_MEMORY));
  return body;
}
