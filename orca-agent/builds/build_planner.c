#include "orca-agent/builds/build_planner.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/context/context.h"
#include "common/file.h"
#include "common/json.h"
#include "common/subprocess.h"
#include "orca-agent/tools/tool_container.h"

#define ARCHIVE "/context.tar"
#define SOURCES "/tmp/sources"
#define EXPLAINED 3 /* the exit code with which the archive is replaced by the text of an error */
#define UNPACK_MS 600000
#define QUICK (60 * NS_PER_SEC)

/* ---- in the container ---- */

static int unpack(struct err *err) {
  const char *const argv[] = {"tar", "--extract", "--same-permissions", "--no-same-owner", "--file", ARCHIVE, "--directory", SOURCES, NULL};
  struct subprocess tar;
  if (mkdir(SOURCES, 0700) < 0)
    return err_errno(err, errno, SOURCES);
  if (subprocess_start(&tar, &(struct subprocess_options){.argv = argv, .output_max = 4096}, err) < 0)
    return -1;
  return subprocess_wait(&tar, UNPACK_MS, NULL) == 0 ? 0 : err_set(err, ERR_IO, "failed to unpack the build context for nixpacks");
}

int build_planner_main(void) {
  struct build_files files;
  struct err err;
  int rc = unpack(&err), out = open(ARCHIVE, O_WRONLY | O_TRUNC | O_CLOEXEC);
  if (out < 0)
    return 1;
  if (rc == 0 && context_pack(&(struct context_source){.folder = SOURCES}, out, &files, &err) == 0 && context_packed(&files, &err) == 0)
    return 0;
  return ftruncate(out, 0) == 0 && lseek(out, 0, SEEK_SET) == 0 && dprintf(out, "%s", err.msg) > 0 ? EXPLAINED : 1;
}

/* ---- the container ---- */

struct build_planner {
  struct agent_context *agent;
  build_planner_fn *done;
  void *arg;
  const char *archive; /* borrowed until it is stopped */
  struct docker_call *wait;
  struct loop_timer timer; /* reports an error of the start */
  bool started, stopped;
  char name[AGENT_NAME_MAX], error[500];
};

static json_t *body(const struct agent_core *core, const char *archive, uint64_t memory) {
  json_t *host = json_pack("{s:I, s:I, s:i, s:i, s:s, s:{s:o}}", "Memory", (json_int_t)memory, "MemorySwap", (json_int_t)memory, "CpuShares", 2,
                           "PidsLimit", 128, "UsernsMode", "host", "Tmpfs", "/tmp", json_sprintf("mode=1777,size=%" PRIu64, memory));
  json_t *json =
      tool_container_json(core, NULL, json_pack("[s]", "plan-build"), json_pack("[o]", tool_container_bind(archive, ARCHIVE, false)), host);
  json_object_set_new(json, "User", json_sprintf("%u:%u", (unsigned)getuid(), (unsigned)getgid())); /* the archive's owner */
  return json;
}

static void on_timer(void *arg) {
  struct build_planner *p = arg;
  p->done(p->arg, p->error);
}

static void on_ended(void *arg, const struct docker_reply *reply) {
  struct build_planner *p = arg;
  char error[500];
  json_int_t status = json_int(reply->json, "StatusCode");
  p->wait = NULL;
  if (reply->code != ERR_NONE)
    snprintf(error, sizeof error, "failed to wait for nixpacks: %.400s", reply->message);
  else if (status && (status != EXPLAINED || file_read_start(p->archive, error, sizeof error) <= 0))
    snprintf(error, sizeof error, "the nixpacks container exited with code %lld: check that the build context fits in [build] memory", status);
  p->done(p->arg, reply->code != ERR_NONE || status ? error : NULL);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  (void)reply; /* the cleanup takes what is left */
  free(arg);
}

static void remove_container(struct build_planner *p) {
  if (p->agent->closing)
    free(p);
  else
    docker_ask(p->agent->docker, on_removed, p, QUICK, NULL, "DELETE", "/containers/%s?force=1&v=1", p->name);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct build_planner *p = arg;
  p->started = true;
  if (p->stopped) {
    remove_container(p);
  } else if (*error) {
    snprintf(p->error, sizeof p->error, "failed to start nixpacks: %.400s", error);
    loop_timer_in(p->agent->loop, &p->timer, 0);
  } else {
    p->wait = docker_ask(p->agent->docker, on_ended, p, 0, NULL, "POST", "/containers/%s/wait", id); /* the build has a deadline */
  }
}

bool build_planner_is_installed(void) {
  return access("/usr/local/bin/nixpacks", X_OK) == 0 || access("/usr/bin/nixpacks", X_OK) == 0;
}

struct build_planner *build_planner_start(struct agent_context *agent, const char *archive, uint64_t memory, build_planner_fn *done, void *arg) {
  struct build_planner *p = xcalloc(1, sizeof *p);
  *p = (struct build_planner){.agent = agent, .done = done, .arg = arg, .archive = archive, .timer = {.cb = on_timer, .arg = p}};
  snprintf(p->name, sizeof p->name, "orca-%s-%s-build-plan-%" PRId64, agent->core->cluster8, agent->core->node, loop_now(agent->loop) / NS_PER_MS);
  tool_container_start(agent, p->name, body(agent->core, archive, memory), on_started, p);
  return p;
}

void build_planner_stop(struct build_planner *p) {
  if (!p)
    return;
  p->stopped = true;
  docker_cancel(p->wait);
  loop_timer_cancel(p->agent->loop, &p->timer);
  if (p->started) /* else on_started() does it */
    remove_container(p);
}
