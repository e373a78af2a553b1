#include "orca-agent/backup/backup_container.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-agent/tools/tool_container.h"

#define LONGEST "86400" /* seconds: a container that its agent has forgotten ends by itself */

void backup_container_name(const struct agent_core *core, char out[AGENT_NAME_MAX]) {
  snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-backup", core->cluster8, core->node);
}

void backup_volume_name(const struct agent_core *core, const Node__RunBackup *task, const Node__BackupVolume *volume, char out[AGENT_NAME_MAX]) {
  if (PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_VERIFY)
    snprintf(out, AGENT_NAME_MAX, "orca-%s-%s-verify-%s", core->cluster8, core->node, PB_STR(volume->name));
  else
    snprintf(out, AGENT_NAME_MAX, "orca-%s-%s.%s", core->cluster8, PB_STR(task->project), volume->to ? volume->to : PB_STR(volume->name));
}

/* The node's files are in the only volume, beside the state's copy; orca-storectl finds the keys where node.toml says. */
static json_t *cluster_files(const struct backup_files *files) {
  return json_pack("[o, o, o, o]", tool_container_bind(files->node_toml, "/volumes/cluster/node.toml", true),
                   tool_container_bind(files->key_dir, "/volumes/cluster/keys", true), tool_container_bind(files->key_dir, files->key_dir, true),
                   tool_container_bind(files->storectl, "/bin/orca-storectl", true));
}

/* A restore may go to a volume that isn't there yet: it gets the labels of a service's volume. A scratch volume belongs to no project. */
static json_t *labels(const struct agent_core *core, const Node__RunBackup *task, const Node__BackupVolume *volume) {
  if (PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_VERIFY)
    return json_pack("{s:s}", AGENT_LABEL_CLUSTER, core->cluster_id);
  return json_pack("{s:s, s:s, s:s, s:s}", AGENT_LABEL_CLUSTER, core->cluster_id, AGENT_LABEL_NODE, core->node, AGENT_LABEL_PROJECT,
                   PB_STR(task->project), AGENT_LABEL_VOLUME, volume->to ? volume->to : PB_STR(volume->name));
}

/* systemd's sockets, by which systemctl reaches the machine's own one. */
static json_t *systemd_sockets(void) {
  json_t *mounts = json_array();
  static const char *const folders[] = {"/run/systemd", "/run/dbus"};
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
    if (access(folders[i], F_OK) == 0)
      json_array_append_new(mounts, tool_container_bind(folders[i], folders[i], false));
  return mounts;
}

static json_t *volumes(const struct agent_core *core, const Node__RunBackup *task) {
  json_t *mounts = json_array();
  bool read_only = PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_BACKUP;
  for (size_t i = 0; i < task->n_volumes; i++) {
    char name[AGENT_NAME_MAX], target[256];
    backup_volume_name(core, task, task->volumes[i], name);
    snprintf(target, sizeof target, "/volumes/%s", PB_STR(task->volumes[i]->name));
    json_array_append_new(mounts, json_pack("{s:s, s:s, s:s, s:b, s:{s:b, s:o}}", "Type", "volume", "Source", name, "Target", target, "ReadOnly",
                                            read_only, "VolumeOptions", "NoCopy", 1, "Labels", labels(core, task, task->volumes[i])));
  }
  return mounts;
}

/* Folders of local targets are binds, which Docker creates when they are missing. */
static json_t *folders(const Node__RunBackup *task, bool *ret_remote) {
  json_t *binds = json_array();
  *ret_remote = false;
  for (size_t i = 0; i < task->n_repositories; i++) {
    const char *folder = PB_STR(task->repositories[i]->folder);
    *ret_remote = *ret_remote || !*folder;
    if (*folder)
      json_array_append_new(binds, json_sprintf("%s:/repositories/%zu", folder, i));
  }
  return binds;
}

json_t *backup_container_json(const struct agent_core *core, const Node__RunBackup *task, const struct backup_files *files) {
  bool reboot = PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) == NODE__BACKUP_WORK__WORK_REBOOT;
  bool cluster = PB_GET(task, cluster, false), remote, writes = PB_GET(task, work, NODE__BACKUP_WORK__WORK_BACKUP) != NODE__BACKUP_WORK__WORK_BACKUP;
  json_t *mounts = reboot ? systemd_sockets() : cluster ? cluster_files(files) : volumes(core, task), *binds = folders(task, &remote);
  char cache[AGENT_NAME_MAX];
  snprintf(cache, sizeof cache, "orca-%s-%s-backup-cache", core->cluster8, core->node);
  if (remote)
    json_array_append_new(mounts, json_pack("{s:s, s:s, s:s, s:{s:{s:s}}}", "Type", "volume", "Source", cache, "Target", "/cache", "VolumeOptions",
                                            "Labels", AGENT_LABEL_CLUSTER, core->cluster_id));
  json_t *capabilities = reboot   ? json_pack("[s, s]", "SYS_BOOT", "SYS_ADMIN")
                         : writes ? json_pack("[s, s, s, s]", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID")
                                  : json_pack("[s]", "DAC_READ_SEARCH");
  json_t *host = json_pack("{s:o, s:s, s:b, s:{s:s, s:s*}, s:o}", "Binds", binds, "NetworkMode", remote || cluster ? "host" : "none", "AutoRemove", 1,
                           "Tmpfs", "/tmp", "", "/volumes/cluster", cluster ? "" : NULL, "CapAdd", capabilities);
  return tool_container_json(core, "/usr/bin/sleep", json_pack("[s]", LONGEST), mounts, host);
}

/* ---- the environment of restic ---- */

void backup_environment_free(char *env[BACKUP_ENV_MAX]) {
  for (size_t i = 0; i < BACKUP_ENV_MAX && env[i]; i++) {
    crypto_wipe(env[i], strlen(env[i]));
    free(env[i]);
    env[i] = NULL;
  }
}

void backup_environment(const Node__RunBackup *task, size_t repository, char *env[BACKUP_ENV_MAX]) {
  const Node__BackupRepository *r = task->repositories[repository];
  char folder[64];
  snprintf(folder, sizeof folder, "/repositories/%zu", repository);
  const struct {
    const char *name, *value;
  } all[] = {
      {"RESTIC_REPOSITORY", *PB_STR(r->folder) ? folder : PB_STR(r->url)},
      {"RESTIC_PASSWORD", PB_STR(task->password)},
      {"RESTIC_CACHE_DIR", *PB_STR(r->folder) ? "/tmp" : "/cache"},
      {"RESTIC_PROGRESS_FPS", "1"},
      {"AWS_ACCESS_KEY_ID", PB_STR(r->access_key)},
      {"AWS_SECRET_ACCESS_KEY", PB_STR(r->secret_key)},
      {"AWS_DEFAULT_REGION", PB_STR(r->region)},
      {"PATH", "/usr/local/bin:/usr/bin"},
  };
  size_t count = 0;
  memset(env, 0, BACKUP_ENV_MAX * sizeof *env);
  for (size_t i = 0; i < sizeof all / sizeof *all; i++)
    if (*all[i].value)
      env[count++] = xasprintf("%s=%s", all[i].name, all[i].value);
}
