#include "orca-agent/volumes/volume_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/log.h"
#include "common/text_elide.h"
#include "orca-agent/docker/docker_mount.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/prune_guard.h"

#define QUICK (60 * NS_PER_SEC)
#define LONGEST (24 * 3600 * NS_PER_SEC)

struct copy {
  struct volume_context *ctx;
  json_t *body;
  char from[AGENT_NAME_MAX], to[AGENT_NAME_MAX], id[AGENT_CONTAINER_ID];
  char marker[PATH_MAX];  /* is there while the volume is not whole */
  bool synced, by_caller; /* by_caller: that fills it */
  volume_copy_fn *done;
  void *arg;
};

static void finish(struct copy *c, enum err_code code, const char *why) {
  json_decref(c->body);
  c->done(c->arg, code, why);
  free(c);
}

static void marker_path(const struct volume_context *ctx, const char *name, char out[PATH_MAX]) {
  snprintf(out, PATH_MAX, "%.3000s/copying/%s", files_dir(ctx->agent->files), name);
}

bool volume_copy_is_partial(const struct volume_context *ctx, const char *name) {
  char path[PATH_MAX];
  marker_path(ctx, name, path);
  return access(path, F_OK) == 0;
}

static int sync_markers(const struct copy *c) {
  char folder[PATH_MAX];
  marker_path(c->ctx, "", folder);
  int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = fd < 0 ? -1 : fsync(fd);
  if (fd >= 0)
    close(fd);
  return rc;
}

static int put_marker(const struct copy *c) {
  int fd = open(c->marker, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
  return fd < 0 || close(fd) < 0 ? -1 : sync_markers(c);
}

static int remove_marker(const struct copy *c) {
  return unlink(c->marker) < 0 && errno != ENOENT ? -1 : sync_markers(c);
}

static void run_program(struct copy *c, const char *program, json_t *args);

static void on_removed(void *arg, const struct docker_reply *reply) {
  (void)reply; /* one that stays is removed before the next with its name */
  finish(arg, ERR_NONE, "");
}

static void on_copied(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  char why[300];
  long long status = json_int(reply->json, "StatusCode");
  if (reply->code != ERR_NONE || status) {
    text_format_elided(why, sizeof why, "failed to copy volume %.100s: %.150s", c->from,
                       reply->code != ERR_NONE ? reply->message : "is the disk full?");
    finish(c, reply->code != ERR_NONE ? reply->code : ERR_IO, why);
    return;
  }
  if (!c->synced) { /* a power cut must not leave a copy that counts as whole and is not */
    c->synced = true;
    run_program(c, "/usr/bin/sync", json_pack("[s, s]", "--file-system", "/to"));
    return;
  }
  if (remove_marker(c) < 0) {
    finish(c, ERR_IO, "failed to write to the agent's state directory");
    return;
  }
  log_info("copied volume data", "from", c->from, "to", c->to);
  docker_ask(c->ctx->agent->docker, on_removed, c, QUICK, NULL, "DELETE", "/containers/%s?force=1", c->id);
}

static void on_started(void *arg, const char *id, const char *error) {
  struct copy *c = arg;
  if (*error) {
    finish(c, ERR_IO, error);
    return;
  }
  snprintf(c->id, sizeof c->id, "%s", id);
  docker_ask(c->ctx->agent->docker, on_copied, c, LONGEST, NULL, "POST", "/containers/%s/wait", id);
}

static void run_program(struct copy *c, const char *program, json_t *args) {
  char name[AGENT_NAME_MAX + 8];
  json_t *source = json_pack("{s:s, s:s, s:s, s:b}", "Type", "volume", "Source", c->from, "Target", "/from", "ReadOnly", 1);
  json_t *mounts = json_pack("[o, o]", docker_mount_require_volume(source), tool_container_volume(c->to, "/to"));
  json_t *host = json_pack("{s:[s, s, s, s, s]}", "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER", "SETFCAP", "MKNOD");
  json_t *body = tool_container_json(c->ctx->agent->core, program, args, mounts, host);
  snprintf(name, sizeof name, "%s-copy", c->to);
  tool_container_start(c->ctx->agent, name, body, on_started, c);
}

static void on_created(void *arg, const struct docker_reply *reply) {
  if (reply->code != ERR_NONE)
    finish(arg, reply->code, reply->message);
  else if (((const struct copy *)arg)->by_caller)
    finish(arg, ERR_NONE, "");
  else
    run_program(arg, "/usr/bin/cp", json_pack("[s, s, s]", "-a", "/from/.", "/to"));
}

static void on_dropped(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    finish(c, reply->code, reply->message);
  else if (*c->from || c->by_caller)
    docker_ask(c->ctx->agent->docker, on_created, c, QUICK, json_incref(c->body), "POST", "/volumes/create");
  else if (remove_marker(c) < 0)
    finish(c, ERR_IO, "failed to write to the agent's state directory");
  else
    finish(c, ERR_NONE, "");
}

static void on_leftover_removed(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND)
    finish(c, reply->code, reply->message);
  else
    prune_guard_delete(c->ctx, c->to, QUICK, NULL, on_dropped, c);
}

/* With half of the data, or none. The container of an interrupted copy still has it. */
static void drop_target(struct copy *c) {
  docker_ask(c->ctx->agent->docker, on_leftover_removed, c, QUICK, NULL, "DELETE", "/containers/%s-copy?force=1", c->to);
}

/* Returns the name of a listed container that may write to its volumes, or NULL. */
static const char *first_writer(const json_t *containers) {
  json_each(container, containers) {
    const char *name = json_as_text(json_array_get(json_object_get(container, "Names"), 0));
    name += *name == '/';
    if (!prune_guard_is_container(container))
      return name;
  }
  return NULL;
}

/* What still writes there would make a copy that fits together with nothing. */
static void on_users(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  const char *name = first_writer(reply->json);
  char why[400];
  if (reply->code != ERR_NONE) {
    finish(c, reply->code, reply->message);
  } else if (name) {
    text_format_elided(why, sizeof why, "volume %.100s is in use: run `docker stop %.100s` so that its data can be copied", c->from, name);
    finish(c, ERR_CONFLICT, why);
  } else if (put_marker(c) < 0) {
    finish(c, ERR_IO, "failed to write to the agent's state directory");
  } else {
    drop_target(c);
  }
}

/* An image volume has no labels. After the loss of the agent's list, only `adopted_as` has its project. */
static bool is_foreign_image_volume(const struct copy *c, const char *project) {
  const Model__ImageVolume *volume = image_volumes_find(c->ctx->image_volumes, c->from);
  if (!volume)
    return false;

  const char *owner = volume->adopted_as ? volume->adopted_as : PB_STR(volume->project);
  return strcspn(owner, "/") != strlen(project) || strncmp(owner, project, strlen(project)) != 0;
}

/* Returns why a service may not have the source's data, or NULL. The agent's own volumes, such as those of a backup's proof, have no project. */
static const char *refusal(const struct copy *c, const json_t *source) {
  const json_t *labels = json_object_get(source, "Labels"), *own = json_object_get(c->body, "Labels");
  json_t *value;
  const char *key;
  char prefix[AGENT_NAME_MAX];
  agent_copy_name(c->ctx->agent->core, "", prefix);
  bool is_orcas = strncmp(c->from, prefix, strlen(prefix)) == 0;
  json_object_foreach(json_object_get(source, "Labels"), key, value) is_orcas |= strncmp(key, "orca.", 5) == 0;
  if (strcmp(json_text(source, "Name"), c->from) != 0)
    return "could not be inspected";
  if (is_foreign_image_volume(c, json_text(own, AGENT_LABEL_PROJECT)))
    return "belongs to another project: remove copy_from, and copy the data with `orcactl cp`";
  if (is_orcas &&
      (strcmp(json_text(labels, AGENT_LABEL_CLUSTER), json_text(own, AGENT_LABEL_CLUSTER)) != 0 ||
       strcmp(json_text(labels, AGENT_LABEL_PROJECT), json_text(own, AGENT_LABEL_PROJECT)) != 0 || !*json_text(labels, AGENT_LABEL_VOLUME)))
    return "is managed by orca outside this project: remove copy_from, and copy the data with `orcactl cp`";
  json_object_foreach(json_object_get(source, "Options"), key, value) {
    if (strcasecmp(key, "device") == 0)
      return "is backed by a device or host path: use `options` or `mounts` instead of copy_from";
  }
  return NULL;
}

static void on_source(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  char why[300];
  const char *refused = reply->code == ERR_NONE ? refusal(c, reply->json) : NULL;
  if (refused) {
    text_format_elided(why, sizeof why, "copy_from: volume %.100s %s", c->from, refused);
    finish(c, ERR_DENIED, why);
  } else if (reply->code == ERR_NOT_FOUND) {
    text_format_elided(why, sizeof why, "copy_from: node %.60s has no volume %.100s: place the service on the node that has it, or remove copy_from",
                       c->ctx->agent->core->node, c->from);
    finish(c, ERR_NOT_FOUND, why);
  } else if (reply->code != ERR_NONE) {
    finish(c, reply->code, reply->message);
  } else {
    docker_ask(c->ctx->agent->docker, on_users, c, QUICK, NULL, "GET", "/containers/json?filters=%%7B%%22volume%%22%%3A%%5B%%22%s%%22%%5D%%7D",
               c->from);
  }
}

static void on_target(void *arg, const struct docker_reply *reply) {
  struct copy *c = arg;
  if (reply->code != ERR_NONE && reply->code != ERR_NOT_FOUND) {
    finish(c, reply->code, reply->message);
  } else if (reply->code == ERR_NONE && access(c->marker, F_OK) < 0) {
    finish(c, c->by_caller ? ERR_CONFLICT : ERR_NONE, c->by_caller ? "the volume is already populated" : "");
  } else if (c->by_caller && put_marker(c) < 0) {
    finish(c, ERR_IO, "failed to write to the agent's state directory");
  } else if (!*c->from) {
    drop_target(c);
  } else {
    docker_ask(c->ctx->agent->docker, on_source, c, QUICK, NULL, "GET", "/volumes/%s", c->from);
  }
}

static void begin(struct volume_context *ctx, const char *from, bool by_caller, json_t *body, volume_copy_fn *done, void *arg) {
  struct copy *c = xcalloc(1, sizeof *c);
  const char *to = json_text(body, "Name");
  *c = (struct copy){.ctx = ctx, .body = body, .by_caller = by_caller, .done = done, .arg = arg};
  snprintf(c->from, sizeof c->from, "%s", from);
  snprintf(c->to, sizeof c->to, "%s", to);
  marker_path(ctx, "", c->marker);
  if (mkdir(c->marker, 0700) < 0 && errno != EEXIST) {
    finish(c, ERR_IO, "failed to write to the agent's state directory");
    return;
  }
  marker_path(ctx, to, c->marker);
  docker_ask(c->ctx->agent->docker, on_target, c, QUICK, NULL, "GET", "/volumes/%s", to);
}

void volume_copy_start(struct volume_context *ctx, const char *from, json_t *body, volume_copy_fn *done, void *arg) {
  begin(ctx, from, false, body, done, arg);
}

void volume_copy_create_partial(struct volume_context *ctx, json_t *body, volume_copy_fn *done, void *arg) {
  begin(ctx, "", true, body, done, arg);
}

int volume_copy_set_whole(struct volume_context *ctx, const char *name) {
  struct copy c = {.ctx = ctx};
  marker_path(ctx, name, c.marker);
  return remove_marker(&c);
}
