/* orcactl restore-cluster: makes an empty machine the master of a lost cluster, from a backup of its state and keys. */
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/spec/faults.h"
#include "common/spec/image_cache_dir.h"
#include "common/spec/node_config.h"
#include "common/subprocess.h"
#include "orcactl/commands/data/recovery.h"
#include "orcactl/core/api.h"
#include "orcactl/setup/init.h"
#include "orcactl/setup/run_program.h"
#include "orcactl/setup/systemd_units.h"
#include "orcactl/terminal/prompt.h"

#define KEY_ID_LEN 8
#define IMAGES "/volumes/cluster/images" /* in the snapshot */
#define RESTIC "restic", "--quiet", "--no-cache", "--no-lock"
#define START_LIMIT 60 /* seconds until the API answers */

struct lost {
  char folder[64]; /* of what was restored; removed at the end */
  char files[128]; /* node.toml, keys/ and state.snapshot */
  struct node_config config;
};

#define RUN(err, ...) run_program((const char *const[]){__VA_ARGS__, NULL}, err)

static void say(const struct ctl *ctl, const char *what) {
  ctl_say(ctl, "%s\n", what);
  fflush(stdout); /* before what a program writes */
}

/* Names the repository and its password to restic, by the environment. */
static int open_repository(const char *target, const char *key, struct err *err) {
  char repository[1024];
  bool remote = strncmp(target, "https://", 8) == 0 || strncmp(target, "http://", 7) == 0;
  if (strlen(key) <= KEY_ID_LEN + 1 || key[KEY_ID_LEN] != '-')
    return err_set(err, ERR_INVALID, "invalid recovery key: enter the key that `orcactl backup key` printed");
  int len = snprintf(repository, sizeof repository, "%s%s/_cluster/%.*s", remote ? "s3:" : "", target, KEY_ID_LEN, key);
  if (len < 0 || (size_t)len >= sizeof repository)
    return err_set(err, ERR_INVALID, "the target name is too long");
  if (!remote && access(repository, R_OK) < 0)
    return err_set(err, ERR_NOT_FOUND, "%.300s has no backup for this recovery key", target);
  return setenv("RESTIC_REPOSITORY", repository, 1) == 0 && setenv("RESTIC_PASSWORD", key, 1) == 0 ? 0 : err_set(err, ERR_MEMORY, "out of memory");
}

static int fetch(struct lost *lost, struct err *err) {
  char path[200];
  struct spec_faults faults = {0};
  snprintf(lost->folder, sizeof lost->folder, "/var/tmp/orca-restore-XXXXXX");
  if (!mkdtemp(lost->folder)) {
    lost->folder[0] = 0;
    return err_errno(err, errno, "failed to create a directory in /var/tmp");
  }
  snprintf(lost->files, sizeof lost->files, "%s/volumes/cluster", lost->folder);
  snprintf(path, sizeof path, "%s/node.toml", lost->files);
  if (RUN(err, RESTIC, "restore", "latest", "--verify", "--exclude", IMAGES, "--target", lost->folder) < 0)
    return -1;
  int rc = node_config_read(path, &lost->config, &faults, err);
  spec_faults_free(&faults);
  return rc;
}

/* restic checks each blob that it reads. */
static int read_whole_backup(struct err *err) {
  AUTO_CLOSE int sink = open("/dev/null", O_WRONLY | O_CLOEXEC);
  if (sink < 0)
    return err_errno(err, errno, "/dev/null");
  return run_program_into((const char *const[]){RESTIC, "dump", "latest", "/volumes/cluster", NULL}, sink, err);
}

static int install_image_cache(const struct node_setup *setup, const char *restored, struct err *err) {
  AUTO_FREE char *agent = xasprintf("%s/agent", setup->state_dir);
  AUTO_FREE char *cache = xasprintf("%s/" NODE_IMAGE_CACHE_DIR, agent);

  if (file_mkdir_p(agent, 0711, err) < 0)
    return -1;
  if (RUN(err, "rm", "-rf", cache) < 0)
    return -1;
  if (RUN(err, "mv", restored, cache) < 0)
    return -1;
  if (setup->system_wide && getpwnam("orca-agent") && RUN(err, "chown", "-R", "orca-agent:", cache) < 0)
    return -1;
  return RUN(err, "sync", "--file-system", cache);
}

/* The images go into the agent's image cache, from which nodes fetch them. */
static int restore_images(const struct node_setup *setup, struct err *err) {
  AUTO_FREE char *staging = xasprintf("%s/restored-images", setup->state_dir);
  AUTO_FREE char *restored = xasprintf("%s" IMAGES, staging);
  if (file_mkdir_p(staging, 0700, err) < 0)
    return -1;

  if (RUN(err, RESTIC, "restore", "latest", "--verify", "--include", IMAGES, "--target", staging) < 0)
    return err_context(err, "restoring the images (run the command again, or add --skip-images)");
  if (access(restored, F_OK) == 0 && install_image_cache(setup, restored, err) < 0)
    return -1;
  return RUN(err, "rm", "-rf", staging);
}

/* Keys that are there already are kept by init_run(), so the daemons and nodes know each other again. */
static int copy_keys(const struct lost *lost, const struct node_setup *setup, struct err *err) {
  char from[200];
  snprintf(from, sizeof from, "%s/keys/.", lost->files);
  return RUN(err, "mkdir", "-p", setup->key_dir) < 0 ? -1 : RUN(err, "cp", "-a", from, setup->key_dir);
}

/* The restored state has tokens, but nobody may know their text any more: init's new one is added to them. */
static int keep_token(const struct node_setup *setup, struct err *err) {
  char from[PATH_MAX], to[PATH_MAX];
  if (node_setup_exists(setup->api_dir, "first-token", from, err) < 0 || node_setup_exists(setup->api_dir, "restored-token", to, err) < 0)
    return -1;
  if (rename(from, to) < 0)
    return err_errno(err, errno, "%s", to);
  return node_setup_exists(setup->api_dir, "restored-state", to, err) < 0 ? -1 : RUN(err, "touch", to); /* the apiserver starts held */
}

static int restore_state(const struct lost *lost, const char *node_toml, struct err *err) {
  char program[PATH_MAX], snapshot[200];
  if (subprocess_beside("orca-storectl", program, err) < 0)
    return -1;
  snprintf(snapshot, sizeof snapshot, "%s/state.snapshot", lost->files);
  return RUN(err, program, "-c", node_toml, "snapshot", "restore", snapshot);
}

static int wait_for_api(struct ctl *ctl, struct err *err) {
  for (int i = 0; i < START_LIMIT; i++) {
    if (api_call(ctl, "GET", "/api/v1/health", NULL, NULL, err) == 0)
      return 0;
    nanosleep(&(struct timespec){.tv_sec = 1}, NULL);
  }
  return err_context(err, "the daemons started but are not ready");
}

static int start(struct ctl *ctl, const struct lost *lost, bool system_wide, struct err *err) {
  if (!system_wide || !systemd_units_installed()) {
    say(ctl, "Start the daemons. The cluster is on hold and starts no services until you run: orcactl backup restore --all");
    return CTL_OK;
  }
  say(ctl, "Starting the daemons");
  if (RUN(err, "systemd-tmpfiles", "--create", "orca.conf") < 0 || /* gives each key to its daemon's user on this machine */
      RUN(err, "systemctl", "enable", "--now", "--quiet", "orca-master.target") < 0 || wait_for_api(ctl, err) < 0)
    return ctl_fail(ctl, err);
  return recovery_continue(ctl, lost->config.name);
}

static int rebuild(struct ctl *ctl, const struct lost *lost, struct err *err) {
  const char *address = ctl_value(ctl, "address");
  struct init_options options = {.node = {.name = lost->config.name,
                                          .address = address ? address : lost->config.address,
                                          .behind_nat = lost->config.behind_nat,
                                          .public_address = !address && *lost->config.public_address ? lost->config.public_address : NULL,
                                          .root = ctl_value(ctl, "root"),
                                          .docker = ctl_value(ctl, "docker"),
                                          .http_port = lost->config.port_http,
                                          .https_port = lost->config.port_https},
                                 .context = ctl->context_name,
                                 .cluster_id = lost->config.cluster_id};
  struct node_setup setup;
  struct init_result made;
  if (node_setup_plan(&options.node, &setup, err) < 0)
    return ctl_fail(ctl, err);

  if (!ctl_flag(ctl, "skip-images")) {
    say(ctl, "Restoring the images");
    if (restore_images(&setup, err) < 0)
      return ctl_fail(ctl, err);
  }

  say(ctl, "Writing keys and node.toml");
  if (copy_keys(lost, &setup, err) < 0 || init_run(&options, &made, err) < 0 || keep_token(&setup, err) < 0)
    return ctl_fail(ctl, err);
  say(ctl, "Restoring the state");
  if (restore_state(lost, made.node_toml, err) < 0)
    return ctl_fail(ctl, err);
  return start(ctl, lost, setup.system_wide, err);
}

static bool is_restored_master(const struct lost *lost, const char *node_toml) {
  struct node_config config;
  struct spec_faults faults = {0};
  struct err err;
  int rc = node_config_read(node_toml, &config, &faults, &err);
  spec_faults_free(&faults);
  if (rc < 0)
    return false;

  bool same = strcmp(config.cluster_id, lost->config.cluster_id) == 0 && strcmp(config.name, lost->config.name) == 0;
  node_config_free(&config);
  return same;
}

/* Continues an earlier run on this machine, and never overwrites its state. */
static int resume(struct ctl *ctl, const struct lost *lost, const struct node_setup *setup, struct err *err) {
  AUTO_FREE char *never_started = xasprintf("%s/restored-state", setup->api_dir);
  AUTO_FREE char *store_log = xasprintf("%s/store/log", setup->state_dir);
  if (access(never_started, F_OK) == 0) {
    if (access(store_log, F_OK) < 0 && restore_state(lost, setup->node_toml, err) < 0)
      return ctl_fail(ctl, err);
    return start(ctl, lost, setup->system_wide, err);
  }

  bool unfinished;
  AUTO_JSON json_t *failed = NULL;
  if (recovery_read(ctl, &unfinished, &failed, err) < 0) {
    err_context(err, "%s exists, so this server is already a node", setup->node_toml);
    return ctl_fail(ctl, err);
  }
  if (!unfinished)
    return ctl_error(ctl, ERR_CONFLICT, "%.200s exists, and the cluster has no unfinished recovery: see `orcactl status`", setup->node_toml);
  return recovery_continue(ctl, lost->config.name);
}

static int restore(struct ctl *ctl, struct lost *lost, struct err *err) {
  char question[400];
  say(ctl, "Reading the backup");
  if (fetch(lost, err) < 0)
    return ctl_fail(ctl, err);
  snprintf(question, sizeof question, "Restore this server as %.64s (%.64s), the master of cluster %.40s?", lost->config.name,
           ctl_value(ctl, "address") ? ctl_value(ctl, "address") : lost->config.address, lost->config.cluster_id);
  if (ctl_flag(ctl, "dry-run")) {
    if (read_whole_backup(err) < 0)
      return ctl_fail(ctl, err);
    printf("The backup is intact. This server would be restored as %s (%s), the master of cluster %s, followed by any missing volumes.\n",
           lost->config.name, lost->config.address, lost->config.cluster_id);
    return CTL_OK;
  }

  struct node_setup setup = {0};
  if (node_setup_paths(&setup, ctl_value(ctl, "root"), err) < 0)
    return ctl_fail(ctl, err);
  if (is_restored_master(lost, setup.node_toml))
    return resume(ctl, lost, &setup, err);

  int rc = ctl_confirm(ctl, question);
  return rc == CTL_OK ? rebuild(ctl, lost, err) : rc;
}

int cmd_restore_cluster(struct ctl *ctl) {
  struct buf key = BUF_INIT(256);
  struct lost lost = {0};
  struct err err;
  int rc = prompt_hidden("Recovery key: ", &key, &err) < 0 || open_repository(ctl->argv[0], buf_str(&key), &err) < 0 ? ctl_fail(ctl, &err)
                                                                                                                     : restore(ctl, &lost, &err);
  unsetenv("RESTIC_PASSWORD");
  buf_wipe(&key);
  if (lost.folder[0] && RUN(&err, "rm", "-rf", lost.folder) < 0) /* it has the cluster's keys */
    rc = ctl_fail(ctl, &err);
  node_config_free(&lost.config);
  return rc;
}
