#include "orca-agent/logs/log_files.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-agent/tools/tool_container.h"

#define FIRST (5 * NS_PER_SEC) /* after the start: instances are known then */
#define EVERY (600 * NS_PER_SEC)
#define LONGEST (3600 * NS_PER_SEC)
#define WHOLE "/subpaths/%zu" /* a volume of which the service has only a folder */
#define FOLDER "/files"       /* where the container has the volumes */

struct log_files {
  struct agent_context *agent;
  struct loop_timer timer;
  size_t at; /* the next instance of this round */
};

static json_t *volumes(const struct agent_core *core, const Node__Assignment *assigned) {
  const Model__ServiceSpec *spec = assigned->revision->spec;
  json_t *mounts = json_array();
  for (size_t i = 0; i < spec->n_volumes; i++) {
    char name[AGENT_NAME_MAX], target[PATH_MAX];
    agent_volume_name(core, assigned, PB_STR(spec->volumes[i]->source), name);
    if (spec->volumes[i]->subpath)
      snprintf(target, sizeof target, WHOLE, i);
    else
      snprintf(target, sizeof target, FOLDER "%s", PB_STR(spec->volumes[i]->target));
    json_array_append_new(mounts, tool_container_volume(name, target));
  }
  return mounts;
}

/* Where the tool container has the files that the service has at `pattern`. */
static json_t *place_of(const Model__ServiceSpec *spec, const char *pattern) {
  size_t innermost = 0, longest = 0;
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const char *target = PB_STR(spec->volumes[i]->target);
    size_t len = strlen(target);
    while (len && target[len - 1] == '/')
      len--;
    if (len > longest && strncmp(pattern, target, len) == 0 && pattern[len] == '/') {
      innermost = i;
      longest = len;
    }
  }
  const char *subpath = longest ? spec->volumes[innermost]->subpath : NULL;
  return subpath ? json_sprintf(WHOLE "/%s%s", innermost, subpath, pattern + longest) : json_sprintf(FOLDER "%s", pattern);
}

static json_t *body(const struct agent_core *core, const Node__Assignment *assigned) {
  const Model__LogFiles *rules = assigned->revision->spec->log_files;
  char size[24], keep[16];
  snprintf(size, sizeof size, "%" PRIu64, PB_GET(rules, max_size, SPEC_LOG_FILE_SIZE));
  snprintf(keep, sizeof keep, "%u", PB_GET(rules, keep, SPEC_LOG_FILES_KEPT));
  json_t *words = json_pack("[s, s, s]", "rotate", size, keep);
  for (size_t i = 0; i < rules->n_files; i++)
    json_array_append_new(words, place_of(assigned->revision->spec, rules->files[i]));
  json_t *host = json_pack("{s:b, s:[s, s, s]}", "AutoRemove", 1, "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER");
  return tool_container_json(core, NULL, words, volumes(core, assigned), host);
}

static void wait_for(struct log_files *f, int64_t delay) {
  if (!f->agent->closing)
    loop_timer_in(f->agent->loop, &f->timer, delay);
}

static void on_ended(void *arg, const struct docker_reply *reply) {
  struct log_files *f = arg;
  if (json_int(reply->json, "StatusCode"))
    log_warn("some log files could not be rotated: is the disk full?");
  wait_for(f, 0);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct log_files *f = arg;
  if (*error && !f->agent->closing)
    log_warn("failed to rotate log files", "error", error);
  if (*error || f->agent->closing)
    wait_for(f, EVERY);
  else
    docker_ask(f->agent->docker, on_ended, f, LONGEST, NULL, "POST", "/containers/%s/wait", id);
}

static bool is_ready(const Node__Assignment *assigned) {
  for (size_t i = 0; i < assigned->n_volumes; i++)
    if (assigned->volumes[i]->wait || !volume_copy_name_valid(PB_STR(assigned->volumes[i]->copy)))
      return false;
  return true;
}

static void on_timer(void *arg) {
  struct log_files *f = arg;
  char name[AGENT_NAME_MAX];
  const struct agent_core *core = f->agent->core;
  while (f->at < core->count) {
    const struct agent_instance *i = core->instances[f->at++];
    const Model__ServiceSpec *spec = agent_instance_spec(i);
    if (!spec || !spec->log_files || *i->sidecar || i->c.state != AGENT_C_RUNNING || !is_ready(i->assigned))
      continue;
    snprintf(name, sizeof name, "orca-%s-%s-log-files", core->cluster8, core->node);
    tool_container_start(f->agent, name, body(core, i->assigned), on_started, f);
    return;
  }
  f->at = 0;
  wait_for(f, EVERY);
}

struct log_files *log_files_open(struct agent_context *agent) {
  struct log_files *f = xcalloc(1, sizeof *f);
  f->agent = agent;
  f->timer = (struct loop_timer){.cb = on_timer, .arg = f};
  wait_for(f, FIRST);
  return f;
}

void log_files_close(struct log_files *f) {
  if (f)
    loop_timer_cancel(f->agent->loop, &f->timer);
  free(f);
}
