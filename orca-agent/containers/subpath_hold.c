#include "orca-agent/containers/subpath_hold.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/file_source.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-agent/containers/volume_mounts.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/volumes/volume_tool.h"

#define QUICK (30 * NS_PER_SEC)
#define TOOLS 2
#define LABEL_AGENT "orca.subpaths" /* of a tool container: the process ID of the agent that started it */

struct subpath_hold {
  struct container_context *ctx;
  struct subpath_hold *next; /* among those that wait for the end of their start */
  struct agent_action act;
  void (*go)(struct container_context *ctx, const struct agent_action *act);
  char container[AGENT_NAME_MAX];
  json_t *subpaths; /* [{volume, folder, anonymous, link}] */
  size_t linked, tools;
  struct err err; /* of a start that ends here */
};

bool subpath_hold_needed(const struct container_context *ctx, const struct agent_action *act) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  const Model__ServiceSpec *spec = i ? agent_instance_spec(i) : NULL;
  for (size_t n = 0; spec && n < spec->n_volumes; n++)
    if (spec->volumes[n]->subpath)
      return true;
  return i && !spec && i->c.volume_count; /* a container found at the start: its spec is not known yet */
}

static void tool_name(const struct subpath_hold *h, size_t n, char out[AGENT_NAME_MAX]) {
  snprintf(out, AGENT_NAME_MAX, "subpaths%c-%.*s", n ? '2' : '1', AGENT_NAME_MAX - 12, h->container); /* no container of a service begins so */
}

/* ---- its end ---- */

static void remove_links(struct subpath_hold *h) {
  while (h->linked) {
    const char *link = json_text(json_array_get(h->subpaths, --h->linked), "link");
    if (unlink(link) < 0 && errno != ENOENT)
      err_errno(&h->err, errno, "%.300s", link);
  }
}

static void hold_free(struct subpath_hold *h) {
  json_decref(h->subpaths);
  free(h);
}

/* Removes the tool containers one after another; reply is NULL at first. */
static void remove_tools(void *arg, const struct docker_reply *reply) {
  struct subpath_hold *h = arg;
  char name[AGENT_NAME_MAX];
  if (reply && reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND) /* it ends by itself, and is removed before the next with its name */
    log_warn("failed to remove a subpath helper container", "instance", h->act.instance, "error", reply->message);
  if (h->tools && !h->ctx->agent->closing) {
    tool_name(h, --h->tools, name);
    docker_ask(h->ctx->agent->docker, remove_tools, h, QUICK, NULL, "DELETE", "/containers/%s?force=1", name);
    return;
  }
  if (h->err.code != ERR_NONE)
    agent_done(h->ctx->agent, &h->act, h->err.code, h->err.msg);
  hold_free(h);
}

static void fail(struct subpath_hold *h, enum err_code code, const char *why) {
  remove_links(h);
  err_set(&h->err, code, "%s", why);
  remove_tools(h, NULL);
}

void subpath_holds_release(struct container_context *ctx, uint64_t op) {
  for (struct subpath_hold *h = ctx->subpath_holds, *next; h; h = next) {
    next = h->next;
    if (op && h->act.op != op)
      continue;
    LIST_UNLINK(ctx->subpath_holds, h);
    remove_tools(h, NULL);
  }
}

static void on_leftover_removed(void *arg, const struct docker_reply *reply) {
  (void)arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    log_warn("failed to remove a leftover subpath helper container", "error", reply->message);
}

void subpath_holds_remove_leftovers(struct container_context *ctx, const json_t *containers) {
  json_each(container, containers) {
    const json_t *labels = json_object_get(container, "Labels");
    if (json_object_get(labels, AGENT_LABEL_INSTANCE)) /* its image can have any label */
      continue;

    const char *agent = json_text(labels, LABEL_AGENT), *id = json_text(container, "Id");
    if (*agent && strtol(agent, NULL, 10) != getpid() && strspn(id, "0123456789abcdef") == strlen(id))
      docker_ask(ctx->agent->docker, on_leftover_removed, NULL, QUICK, NULL, "DELETE", "/containers/%s?force=1", id);
  }
}

/* ---- the steps ---- */

static void run_tool(struct subpath_hold *h, bool check, tool_answer_fn *done) {
  json_t *words = json_pack("[s]", check ? "check" : "make"), *mounts = json_array();
  char name[AGENT_NAME_MAX], target[40];
  for (size_t n = 0; n < json_array_size(h->subpaths); n++) {
    json_t *one = json_array_get(h->subpaths, n);
    json_array_append(words, json_object_get(one, "folder"));
    snprintf(target, sizeof target, VOLUME_TOOL_WHOLE, n);
    json_array_append_new(mounts, tool_container_volume(json_text(one, "volume"), target));
    snprintf(target, sizeof target, VOLUME_TOOL_PART, n);
    if (check)
      json_array_append_new(mounts, tool_container_volume(json_text(one, "anonymous"), target));
  }
  json_t *body = volume_tool_json(h->ctx->agent->core, words, mounts);
  json_object_set_new(json_object_get(body, "HostConfig"), "AutoRemove", json_true());
  json_object_set_new(json_object_get(body, "Labels"), AGENT_LABEL_NODE, json_string(h->ctx->agent->core->node));
  json_object_set_new(json_object_get(body, "Labels"), LABEL_AGENT, json_sprintf("%ld", (long)getpid()));
  tool_name(h, h->tools++, name);
  tool_answer_ask(h->ctx->agent, name, body, true, done, h);
}

static bool has_failed(struct subpath_hold *h, const char *line) {
  bool failed = strcmp(line, TOOL_OK) != 0 || h->ctx->agent->closing;
  if (failed)
    fail(h, ERR_IO, tool_answer_error(line) ? tool_answer_error(line) : line);
  return failed;
}

static void on_checked(void *arg, const char *line) {
  struct subpath_hold *h = arg;
  if (has_failed(h, line))
    return;
  const struct agent_instance *i = agent_core_find(h->ctx->agent->core, h->act.instance);
  remove_links(h);
  if (h->err.code != ERR_NONE || !i || i->op_id != h->act.op) { /* the core may no longer wait for this start */
    remove_tools(h, NULL);
    return;
  }
  struct agent_action act = h->act; /* the action may end, and free the hold, before `go` returns */
  h->next = h->ctx->subpath_holds;
  h->ctx->subpath_holds = h;
  h->go(h->ctx, &act);
}

static void link_next(struct subpath_hold *h);

static void on_volume(void *arg, const struct docker_reply *reply) {
  struct subpath_hold *h = arg;
  json_t *one = json_array_get(h->subpaths, h->linked);
  const char *top = json_text(reply->json, "Mountpoint");
  char name[40], link[PATH_MAX], *folder = xasprintf("%s/%s", top, json_text(one, "folder"));
  struct err err;
  int rc = 0;
  snprintf(name, sizeof name, SUBPATH_LINK, h->linked);
  if (reply->code != ERR_NONE || *top != '/' || h->ctx->agent->closing)
    rc = err_set(&err, ERR_IO, "%s", reply->code != ERR_NONE ? reply->message : "cannot mount a subpath: the volume driver reports no mount point");
  else if (files_scratch(h->ctx->agent->files, h->container, name, link, &err) < 0)
    rc = -1;
  else if (symlink(folder, link) < 0)
    rc = err_errno(&err, errno, "%.300s", link);
  free(folder);
  if (rc < 0) {
    fail(h, ERR_IO, err.msg);
    return;
  }
  json_object_set_new(one, "link", json_string_nocheck(link));
  h->linked++;
  link_next(h);
}

static void link_next(struct subpath_hold *h) {
  const json_t *one = json_array_get(h->subpaths, h->linked);
  if (one)
    docker_ask(h->ctx->agent->docker, on_volume, h, QUICK, NULL, "GET", "/volumes/%s", json_text(one, "volume"));
  else
    run_tool(h, true, on_checked);
}

static void on_made(void *arg, const char *line) {
  if (!has_failed(arg, line))
    link_next(arg);
}

/* Docker's name of the anonymous volume at the target; "": none. */
static const char *anonymous_at(const json_t *container, const char *target) {
  char *wanted = path_join("/", target);
  const char *name = "";
  json_each(mount, json_object_get(container, "Mounts")) {
    char *its = path_join("/", json_text(mount, "Destination"));
    name = strcmp(its, wanted) == 0 ? json_text(mount, "Name") : name;
    free(its);
  }
  free(wanted);
  return name;
}

static void on_container(void *arg, const struct docker_reply *reply) {
  struct subpath_hold *h = arg;
  if (reply->code != ERR_NONE) {
    fail(h, reply->code, reply->message);
    return;
  }
  json_each(mount, json_object_get(json_object_get(reply->json, "HostConfig"), "Mounts")) {
    const json_t *labels = json_object_get(json_object_get(mount, "VolumeOptions"), "Labels");
    const char *volume = json_text(labels, SUBPATH_LABEL_VOLUME), *anonymous = anonymous_at(reply->json, json_text(mount, "Target"));
    if (*volume && !*anonymous) {
      fail(h, ERR_CONFLICT, "cannot mount a subpath: Docker did not report its volume");
      return;
    }
    if (*volume)
      json_array_append_new(h->subpaths, allocated(json_pack("{s:s, s:s, s:s}", "volume", volume, "folder", json_text(labels, SUBPATH_LABEL_FOLDER),
                                                             "anonymous", anonymous)));
  }
  if (json_array_size(h->subpaths)) {
    run_tool(h, false, on_made);
  } else {
    h->go(h->ctx, &h->act);
    hold_free(h);
  }
}

void subpath_hold_start(struct container_context *ctx, const struct agent_action *act,
                        void (*go)(struct container_context *ctx, const struct agent_action *act)) {
  const struct agent_instance *i = agent_core_find(ctx->agent->core, act->instance);
  if (!i) {
    agent_done(ctx->agent, act, ERR_CONFLICT, "no longer assigned");
    return;
  }
  struct subpath_hold *h = xmalloc(sizeof *h);
  *h = (struct subpath_hold){.ctx = ctx, .act = *act, .go = go, .subpaths = allocated(json_array())};
  agent_container_name(ctx->agent->core, i, h->container);
  docker_ask(ctx->agent->docker, on_container, h, QUICK, NULL, "GET", "/containers/%s/json", act->container);
}
