#include "orca-agent/node/node_checks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/node/earlier_faults.h"
#include "orca-agent/node/faults.h"

#define EVERY (5 * NS_PER_SEC)
#define DOCKER_SILENCE_S 12
#define DISK_SIZE_ROUNDING ((UINT64_C(64) << 20) - 1) /* the size varies slightly on some file systems */
#define FAILURES 2u                                   /* in a row make a fault: a restart of the keeper is none */
#define FULL_BYTES (UINT64_C(256) << 20)              /* and less than a fiftieth of the disk */
#define FULL_INODES 1000u                             /* the same */
#define DISKS 4u

struct node_checks {
  struct agent_context *agent;
  bool (*keeper_probes)(void *arg);
  void *arg;
  struct loop_timer timer, silence;
  struct docker_call *question; /* NULL: none is open */
  unsigned disk_failures, keeper_failures;
};

/* ---- disks ---- */

static bool is_scarce(uint64_t left, uint64_t all, uint64_t enough) {
  return all && left < enough && left < all / 50;
}

bool disk_is_full(const struct statvfs *fs, bool was_full) {
  return is_scarce((uint64_t)fs->f_bavail * fs->f_frsize >> was_full, (uint64_t)fs->f_blocks * fs->f_frsize, FULL_BYTES) ||
         is_scarce(fs->f_favail >> was_full, fs->f_files, FULL_INODES);
}

/* As df(1) counts. */
static unsigned used_percent(const struct statvfs *fs) {
  uint64_t used = fs->f_blocks - fs->f_bfree, usable = used + fs->f_bavail;
  return usable ? (unsigned)((used * 100 + usable - 1) / usable) : 0;
}

/* The agent may not enter Docker's root, and with remapped users that has a further folder: the nearest one that can be measured counts. */
bool disk_measure(const char *path, struct statvfs *ret) {
  char folder[PATH_MAX];
  snprintf(folder, sizeof folder, "%s", path);
  for (char *slash; statvfs(folder, ret) < 0; *slash = 0)
    if (!(slash = strrchr(folder, '/')) || slash == folder)
      return false;
  return true;
}

static void check_disks(struct node_checks *c) {
  struct agent_context *agent = c->agent;
  const struct docker_engine *engine = docker_engine(agent->docker);
  char store[PATH_MAX];
  snprintf(store, sizeof store, "%.4000s/store", agent->daemon->config.state_dir);
  const char *paths[DISKS] = {*engine->root ? engine->root : "/var/lib/docker", agent->daemon->config.state_dir, store,
                              *engine->image_root ? engine->image_root : NULL};
  const char *full = NULL;
  unsigned most = 0;
  for (size_t i = 0; i < DISKS; i++) {
    struct statvfs fs;
    if (!paths[i] || !disk_measure(paths[i], &fs))
      continue;
    most = used_percent(&fs) > most ? used_percent(&fs) : most;
    if (i == 0) /* the disk of volumes */
      PB_SET(&agent->node, docker_disk_size, (uint64_t)(fs.f_blocks - fs.f_bfree + fs.f_bavail) * fs.f_frsize & ~DISK_SIZE_ROUNDING);
    full = !full && disk_is_full(&fs, c->disk_failures >= FAILURES) ? paths[i] : full;
  }
  agent->report.node_dirty |= PB_GET(&agent->node, disk_percent, 0) != most;
  PB_SET(&agent->node, disk_percent, most);
  c->disk_failures = full ? c->disk_failures + 1 : 0;
  if (!full) {
    node_fault_clear(agent, MODEL__NODE_FAULT_KIND__FAULT_DISK, NULL);
  } else if (c->disk_failures >= FAILURES) {
    char text[256];
    snprintf(text, sizeof text, "the disk containing %.200s is full", full);
    node_fault_set(agent, MODEL__NODE_FAULT_KIND__FAULT_DISK, "", text, "free some disk space: `orcactl cleanup` removes unused images");
  }

  if (!full && *engine->root) /* Docker's data directory is unknown until Docker has connected */
    earlier_faults_drop(agent, MODEL__NODE_FAULT_KIND__FAULT_DISK, "");
}

/* ---- Docker ---- */

static void on_silence(void *arg) {
  const struct node_checks *c = arg;
  struct agent_context *agent = c->agent;
  snprintf(agent->docker_error, sizeof agent->docker_error, "a request has been pending for more than %d s", DOCKER_SILENCE_S);
  log_error("Docker is not responding", "error", agent->docker_error);
  agent->node.docker_ok = false;
  agent->report.node_dirty = true;
}

static void on_answer(void *arg, const struct docker_reply *reply) {
  struct node_checks *c = arg;
  struct agent_context *agent = c->agent;
  c->question = NULL;
  loop_timer_cancel(agent->loop, &c->silence);
  if (!reply->status || agent->node.docker_ok || !docker_is_up(agent->docker)) /* a lost connection is reported by the link */
    return;
  log_info("Docker is responding again");
  agent->docker_error[0] = 0;
  agent->node.docker_ok = true;
  agent->report.node_dirty = true;
}

/* An engine that hangs keeps its connections, and one in a deadlock still answers /_ping. Other calls stay open: it may only be slow. */
static void check_docker(struct node_checks *c) {
  if (c->question || !docker_is_up(c->agent->docker))
    return;
  c->question = docker_ask(c->agent->docker, on_answer, c, 0, NULL, "GET", "/networks/none");
  loop_timer_in(c->agent->loop, &c->silence, DOCKER_SILENCE_S * NS_PER_SEC);
}

/* ---- the keeper ---- */

static void check_keeper(struct node_checks *c) {
  c->keeper_failures = c->keeper_probes(c->arg) ? 0 : c->keeper_failures + 1;
  if (!c->keeper_failures)
    node_fault_clear(c->agent, MODEL__NODE_FAULT_KIND__FAULT_PROBES, "");
  else if (c->keeper_failures > FAILURES)
    node_fault_set(c->agent, MODEL__NODE_FAULT_KIND__FAULT_PROBES, "", "the keeper is not connected, so health checks and backups are not running",
                   "run `systemctl restart orca-keeper` on the node; see `journalctl -u orca-keeper` for the cause");
}

static void on_timer(void *arg) {
  struct node_checks *c = arg;
  check_disks(c);
  check_docker(c);
  check_keeper(c);
  loop_timer_in(c->agent->loop, &c->timer, EVERY);
}

struct node_checks *node_checks_open(struct agent_context *agent, bool (*keeper_probes)(void *arg), void *arg) {
  struct node_checks *c = xmalloc(sizeof *c);
  *c = (struct node_checks){
      .agent = agent, .keeper_probes = keeper_probes, .arg = arg, .timer = {.cb = on_timer, .arg = c}, .silence = {.cb = on_silence, .arg = c}};
  loop_timer_in(agent->loop, &c->timer, NS_PER_SEC);
  return c;
}

void node_checks_close(struct node_checks *c) {
  if (!c)
    return;
  docker_cancel(c->question);
  loop_timer_cancel(c->agent->loop, &c->timer);
  loop_timer_cancel(c->agent->loop, &c->silence);
  free(c);
}
