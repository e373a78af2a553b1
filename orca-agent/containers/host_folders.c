#include "orca-agent/containers/host_folders.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-agent/host_path.h"
#include "orca-agent/tools/tool_run.h"

struct making {
  struct agent_context *agent;
  const Node__Assignment *assigned;
  size_t next, seen; /* of the mounts; of `path` */
  char name[AGENT_NAME_MAX], path[PATH_MAX];
  link_check_fn *done;
  void *arg;
};

static void make_next(struct making *m);

static void finish(struct making *m, enum err_code code, const char *why) {
  m->done(m->arg, code, why);
  free(m);
}

static void on_made(void *arg, int exit_code, const char *error) {
  struct making *m = arg;
  struct err err;
  if (exit_code == 0) {
    log_info("created a directory for a bind mount", "path", m->path);
    make_next(m);
    return;
  }
  err_set(&err, m->agent->closing ? ERR_CANCELLED : ERR_IO, "%.200s does not exist and cannot be created%s%s: create the directory on the node",
          m->path, *error ? ": " : "", error);
  finish(m, err.code, err.msg);
}

static void on_tested(void *arg, int exit_code, const char *error) {
  struct making *m = arg;
  if (exit_code < 0) {
    on_made(m, exit_code, error);
  } else if (exit_code) {
    make_next(m);
  } else {
    json_t *args = json_pack("[s, o]", "-p", json_sprintf(LINK_CHECK_FOLDER "%s", m->path + m->seen));
    tool_run(m->agent, m->name, link_check_tool(m->agent->core, m->path, m->seen, "/usr/bin/mkdir", args, false), on_made, m);
  }
}

static bool is_new(const Node__Assignment *assigned, const char *path) {
  for (size_t n = 0; n < assigned->n_new_paths; n++)
    if (strcmp(assigned->new_paths[n], path) == 0)
      return true;
  return false;
}

static void make_next(struct making *m) {
  const Model__ServiceSpec *spec = m->assigned->revision->spec;
  while (m->next < spec->n_mounts) {
    const Model__Mount *mount = spec->mounts[m->next++];
    const char *source = PB_STR(mount->source);
    if (is_new(m->assigned, source) && host_path_may_be_missing(source, m->agent->core->cluster, m->path, &m->seen)) {
      tool_run(m->agent, m->name, link_check_test(m->agent->core, m->path, m->seen, false), on_tested, m);
      return;
    }
  }
  finish(m, ERR_NONE, "");
}

void host_folders_make(struct agent_context *agent, const char *owner, const Node__Assignment *assigned, link_check_fn *done, void *arg) {
  struct making *m = xmalloc(sizeof *m);
  *m = (struct making){.agent = agent, .assigned = assigned, .done = done, .arg = arg};
  snprintf(m->name, sizeof m->name, "folders-%.*s", (int)sizeof m->name - 10, owner); /* no container of a service begins so */
  make_next(m);
}
