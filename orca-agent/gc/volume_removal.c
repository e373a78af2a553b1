#include "orca-agent/gc/volume_removal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-agent/replies.h"

#define TIMEOUT (60 * NS_PER_SEC)

struct removal {
  struct agent *a;
  struct bus_call *call; /* NULL: nobody waits any more */
  Node__CleanUp *what;
  size_t at;
};

static void remove_next(struct removal *r);

static void finish(struct removal *r, const struct err *why) {
  Node__Cleaned cleaned = NODE__CLEANED__INIT;
  if (r->call && why)
    bus_fail(r->call, why);
  else if (r->call)
    bus_reply(r->call, NODE_REPLY(CLEANED, .cleaned = &cleaned));
  pb_free(r->what);
  free(r);
}

static void on_removed(void *arg, const struct docker_reply *reply) {
  struct removal *r = arg;
  const char *name = r->what->volumes[r->at];
  struct err err;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND) {
    err_set(&err, reply->code, "volume %s: %.300s", name, reply->message);
    finish(r, &err);
    return;
  }
  log_info("a volume was removed with its preview", "volume", name);
  agent_node_status_remove_volume(r->a, name);
  r->at++;
  remove_next(r);
}

static void remove_next(struct removal *r) {
  char project[64], docker_name[AGENT_NAME_MAX];
  struct err err;
  if (r->at == r->what->n_volumes) {
    finish(r, NULL);
    return;
  }
  const char *name = r->what->volumes[r->at], *slash = strchr(name, '/');
  snprintf(project, sizeof project, "%.*s", slash ? (int)(slash - name) : 0, name);
  if (!spec_name_valid(project) || !spec_volume_name_valid(slash + 1)) {
    err_set(&err, ERR_INVALID, "volumes: PROJECT/NAME");
    finish(r, &err);
    return;
  }
  agent_volume_name(&r->a->core, project, slash + 1, docker_name);
  docker_ask(r->a->docker, on_removed, r, TIMEOUT, NULL, "DELETE", "/volumes/%s", docker_name);
}

void volume_removal_run(struct agent *a, const Node__CleanUp *what, struct bus_call *call) {
  struct removal *r = xmalloc(sizeof *r);
  *r = (struct removal){.a = a, .what = (Node__CleanUp *)pb_clone(&what->base)};
  reply_later(&r->call, call);
  remove_next(r);
}
