#include "orca-agent/snapshots/sandbox_guard.h"

#include <mntent.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "common/spec/sandbox_name.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/node/node_checks.h"
#include "orca-agent/snapshot_space.h"
#include "orca-agent/tools/tool_run.h"

#define DISKS 3u
#define WATCH_SECONDS "15"
#define WATCH_EVERY (10 * NS_PER_SEC) /* the watchers overlap, so that one is always measuring */
#define RETRY_DELAY (2 * NS_PER_SEC)
#define WATCHER_NAMES 4u
#define FAILURES_MAX 3u
#define DISK_LOW "Docker's disk is almost full; free disk space and retry"

struct sandbox_guard {
  struct agent_context *agent;
  struct loop_timer timer;
  uint64_t last_free[DISKS];
  int64_t watch_at;
  unsigned watchers_started;
  unsigned failures; /* consecutive watcher failures */
  bool is_same_disk; /* a watcher found the volumes on the disk of Docker's data directory */
};

static bool has_sandbox(const struct agent_core *core) {
  for (size_t i = 0; i < core->count; i++)
    if (project_is_sandbox(core->instances[i]->project) && !core->instances[i]->sandbox_stop && !core->instances[i]->gone)
      return true;
  return false;
}

static void stop_sandboxes(const struct sandbox_guard *guard, const char *cause) {
  if (!has_sandbox(guard->agent->core))
    return;

  log_warn("stopping sandboxes", "reason", cause);
  agent_event(guard->agent, &(struct agent_event){.kind = AGENT_EV_STOP_SANDBOXES, .text = cause});
}

/* ---- a volume disk that only root can reach ---- */

static bool may_be_mount_point(const char *path) {
  FILE *table = setmntent("/proc/self/mounts", "re");
  if (!table)
    return true;

  struct mntent entry;
  char line[2 * PATH_MAX];
  bool found = false;
  while (!found && getmntent_r(table, &entry, line, sizeof line))
    found = strcmp(entry.mnt_dir, path) == 0;

  endmntent(table);
  return found;
}

static void on_watched(void *arg, int exit_code, const char *error) {
  struct sandbox_guard *guard = arg;
  if (guard->agent->closing)
    return;

  guard->is_same_disk = exit_code == SNAPSHOT_TOOL_SAME_DISK;
  if (exit_code == SNAPSHOT_TOOL_OK || guard->is_same_disk) {
    guard->failures = 0;
    return;
  }

  if (exit_code == SNAPSHOT_TOOL_NO_SPACE) {
    guard->failures = 0;
    guard->watch_at = 0;
    stop_sandboxes(guard, DISK_LOW);
    return;
  }

  log_warn("failed to measure the volume disk", "exit_code", log_i64(exit_code), "error", error);
  guard->watch_at = loop_now(guard->agent->loop) + RETRY_DELAY;
  if (++guard->failures >= FAILURES_MAX)
    stop_sandboxes(guard, "the volume disk cannot be measured; see `journalctl -u orca-agent`");
}

/* Only a watcher can tell whether `volumes` is a symlink to another disk. A mount is always watched, because it may have its own quota. */
static json_t *watch_argument(const char *root, const char *volumes) {
  struct stat st;
  if (may_be_mount_point(volumes) || stat(root, &st) < 0)
    return json_string(WATCH_SECONDS);
  return json_sprintf(WATCH_SECONDS ":%ju", (uintmax_t)st.st_dev);
}

static void watch_from_container(struct sandbox_guard *guard, const char *root, const char *volumes) {
  const struct agent_core *core = guard->agent->core;
  int64_t now = loop_now(guard->agent->loop);
  if (guard->is_same_disk || now < guard->watch_at)
    return;

  struct statvfs fs;
  guard->watch_at = now + WATCH_EVERY;
  if (statvfs(volumes, &fs) == 0)
    return;

  AUTO_FREE char *name = xasprintf("orca-%s-%s-disk-watch-%u", core->cluster8, core->node, guard->watchers_started++ % WATCHER_NAMES);
  json_t *args = json_pack("[s, s, s, o]", "snapshot", "watch", "/volumes", watch_argument(root, volumes));
  json_t *mounts = json_pack("[o]", tool_container_bind(volumes, "/volumes", true));
  tool_run(guard->agent, name, tool_container_json(core, NULL, args, mounts, json_object()), on_watched, guard);
}

/* ---- polling ---- */

static void on_timer(void *arg) {
  struct sandbox_guard *guard = arg;
  if (guard->agent->closing || !has_sandbox(guard->agent->core))
    return;

  loop_timer_in(guard->agent->loop, &guard->timer, SNAPSHOT_SPACE_POLL_MS * NS_PER_MS);
  if (guard->agent->core->docker != AGENT_DOCKER_UP)
    return;

  const struct docker_engine *engine = docker_engine(guard->agent->docker);
  AUTO_FREE char *volumes = xasprintf("%s/volumes", engine->root);
  const char *paths[DISKS] = {volumes, engine->root, engine->image_root};
  bool is_low = false;
  for (size_t i = 0; i < DISKS; i++) {
    struct statvfs fs;
    is_low |= disk_measure(paths[i], &fs) && snapshot_space_is_running_out(&fs, &guard->last_free[i]);
  }

  if (is_low)
    stop_sandboxes(guard, DISK_LOW);
  else
    watch_from_container(guard, engine->root, volumes);
}

void sandbox_guard_follow(struct sandbox_guard *guard) {
  if (!guard || loop_timer_is_set(&guard->timer) || !has_sandbox(guard->agent->core))
    return;

  memset(guard->last_free, 0, sizeof guard->last_free);
  guard->failures = 0;
  guard->is_same_disk = false;
  loop_timer_in(guard->agent->loop, &guard->timer, 0);
}

struct sandbox_guard *sandbox_guard_open(struct agent_context *agent) {
  struct sandbox_guard *guard = xmalloc(sizeof *guard);
  *guard = (struct sandbox_guard){.agent = agent, .timer = {.cb = on_timer, .arg = guard}};
  return guard;
}

void sandbox_guard_close(struct sandbox_guard *guard) {
  if (!guard)
    return;

  loop_timer_cancel(guard->agent->loop, &guard->timer);
  free(guard);
}
