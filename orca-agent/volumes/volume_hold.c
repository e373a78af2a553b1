#include "orca-agent/volumes/volume_hold.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/log.h"
#include "common/cleanup.h"
#include "orca-agent/copy_notes/copy_notes.h"
#include "orca-agent/volumes/host_directory.h"
#include "common/spec/volume_record.h"
#include "common/spec/volume_tool_words.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_container.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_pause.h"
#include "orca-agent/volumes/volume_tasks.h"

#define QUICK (60 * NS_PER_SEC)
#define LABEL_OPERATION "orca.operation"

struct volume_hold {
  struct volume_context *ctx;
  struct bus_call *call; /* NULL: it is over */
  char operation[128], name[AGENT_NAME_MAX], id[AGENT_CONTAINER_ID];
  bool starting, announced, removing;
  struct volume_hold *next;
};

static struct volume_hold *find(const struct volume_context *ctx, const char *operation) {
  struct volume_hold *hold = ctx->holds;
  while (hold && (hold->removing || strcmp(hold->operation, operation) != 0))
    hold = hold->next;
  return hold;
}

static void forget(struct volume_hold *hold) {
  struct volume_context *ctx = hold->ctx;
  struct volume_hold **link = &ctx->holds;
  while (*link != hold)
    link = &(*link)->next;
  *link = hold->next;
  free(hold);
  volume_list_refresh(ctx); /* its answer starts the removals that have waited */
}

static void on_removed(void *hold, const struct docker_reply *reply) {
  if (reply->code == ERR_NONE)
    log_info("released volume locks");
  if (hold)
    forget(hold);
}

static void remove_container(struct volume_context *ctx, const char *id, struct volume_hold *hold) {
  docker_ask(ctx->agent->docker, on_removed, hold, QUICK, NULL, "DELETE", "/containers/%s?force=1", id);
}

static void end(struct volume_hold *hold) {
  if (hold->starting || hold->removing)
    return;
  hold->removing = true;
  volume_pause_end(hold->ctx, hold->operation);
  if (*hold->id && !hold->ctx->agent->closing) /* else the next process removes it */
    remove_container(hold->ctx, hold->id, hold);
  else
    forget(hold);
}

static void on_cancelled(void *arg) {
  struct volume_hold *hold = arg;
  hold->call = NULL;
  end(hold);
}

static int permit_writes(const struct volume_hold *hold, struct err *err) {
  size_t at = 0;
  for (const Node__VolumeTask *permit; (permit = volume_tasks_next_permit(hold->ctx, hold->operation, &at));)
    if (permit->kind == NODE__VOLUME_TASK_KIND__TASK_WRITE && copy_notes_permit_write(hold->ctx->copy_notes, permit->copy, err) < 0)
      return -1;
  return 0;
}

/* The master starts to write once it learns that the container runs. May free the hold. */
static void announce(void *arg) {
  struct volume_hold *hold = arg;
  Node__Done held = NODE__DONE__INIT;
  struct err err;
  if (hold->starting || hold->announced || !hold->call)
    return;

  if (permit_writes(hold, &err) == 0) {
    hold->announced = bus_push(hold->call, NODE_ITEM(HELD, .held = &held)) == 0;
  } else if (err.code != ERR_BUSY) {
    reply_error(&hold->call, ERR_IO, "%s", err.msg);
    end(hold);
  }
}

static void on_started(void *arg, const char *id, const char *error) {
  struct volume_hold *hold = arg;
  hold->starting = false;
  snprintf(hold->id, sizeof hold->id, "%s", id);
  if (*error)
    reply_error(&hold->call, ERR_IO, "%s", error);
  if (hold->call)
    announce(hold);
  else
    end(hold);
}

static char *target_of(const Node__VolumeTask *permit, bool write) {
  char project[64], name[VOLUME_NAME_MAX], portable[VOLUME_NAME_MAX], slot[64];
  volume_id_parse(permit->volume, project, name, slot);
  if (!permit->snapshot)
    return xasprintf("%s/%s", permit->basis ? COPY_BASIS : COPY_VOLUMES, name);

  volume_portable_name(name, portable);
  return xasprintf("%s/%s%s%s%s", write ? SNAPSHOT_COPIES : SNAPSHOT_SOURCES, portable, *slot ? "@" : "", slot,
                   permit->database ? SNAPSHOT_DATABASE_SUFFIX : "");
}

static json_t *mounts_of(const struct volume_context *ctx, const char *operation, struct err *err) {
  json_t *mounts = json_array();
  size_t at = 0;
  err_set(err, ERR_BUSY, "node %s has not been notified of the transfer yet", ctx->agent->core->node);
  for (const Node__VolumeTask *permit; (permit = volume_tasks_next_permit(ctx, operation, &at));) {
    bool write = permit->kind == NODE__VOLUME_TASK_KIND__TASK_WRITE;
    if (permit->basis && !volume_list_has(ctx, permit->copy))
      continue;
    if (host_directory_is_copy_of(permit) && volume_docker_check_host_path(ctx, permit, err) < 0) {
      json_array_clear(mounts);
      break;
    }

    AUTO_FREE char *target = target_of(permit, write);
    if ((!write && !permit->definition && !volume_list_has(ctx, permit->copy)) ||
        json_array_append_new(mounts, volume_docker_mount(ctx->agent->core, permit, target, write)) < 0) {
      err_set(err, volume_list_number(ctx) ? ERR_NOT_FOUND : ERR_BUSY, "node %s does not have volume %s", ctx->agent->core->node, permit->volume);
      json_array_clear(mounts);
      break;
    }
  }
  if (json_array_size(mounts))
    return mounts;
  json_decref(mounts);
  return NULL;
}

/* rsync reads what containers change meanwhile, so a symbolic link could lead it to the node's private keys. */
static void hide_keys(json_t *mounts) {
  for (size_t i = json_array_size(mounts); i--;)
    if (strcmp(json_text(json_array_get(mounts, i), "Target"), "/etc/ssl") == 0)
      json_array_remove(mounts, i);
}

static json_t *container_json(const struct agent_core *core, const char *operation, bool snapshot, json_t *mounts) {
  json_t *host =
      json_pack("{s:{s:s}, s:[s, s, s, s, s, s]}", "Tmpfs", "/tmp", "", "CapAdd", "DAC_OVERRIDE", "CHOWN", "FOWNER", "FSETID", "SETFCAP", "MKNOD");
  if (snapshot) {
    json_object_set_new(json_object_get(host, "Tmpfs"), SNAPSHOT_COPIES, json_string("")); /* for the index, beside the copies */
    json_object_set_new(host, "CpuShares", json_integer(SNAPSHOT_CPU_SHARES));
  }

  json_t *body = tool_container_json(core, NULL, json_pack("[s]", "infinity"), mounts, host);
  json_object_set_new(body, "Entrypoint", json_pack("[s]", "/usr/bin/sleep"));
  hide_keys(json_object_get(json_object_get(body, "HostConfig"), "Mounts"));
  json_object_update_new(json_object_get(body, "Labels"), json_pack("{s:s, s:s}", AGENT_LABEL_NODE, core->node, LABEL_OPERATION, operation));
  return body;
}

void volume_hold_start(struct volume_context *ctx, struct bus_call *call, const Node__HoldVolumes *request) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = announce};
  const char *operation = PB_STR(request->operation);
  struct err err;
  size_t at = 0;
  const Node__VolumeTask *first = volume_tasks_next_permit(ctx, operation, &at);
  bool snapshot = first && first->snapshot;
  if (first && !snapshot && access(COPY_RSYNC, X_OK) < 0) {
    reply_error(&call, ERR_UNSUPPORTED, "rsync is not installed: run `apt-get install rsync` on the node");
    return;
  }
  /* The programs of a pass that was given up may still write to the same copy. */
  if (find(ctx, operation) || volume_holds_ending(ctx) || strlen(operation) >= sizeof ctx->holds->operation) {
    reply_error(&call, ERR_BUSY, "the volumes are still locked by another transfer");
    return;
  }
  json_t *mounts = mounts_of(ctx, operation, &err);
  if (!mounts) {
    bus_fail(call, &err);
    return;
  }
  struct volume_hold *hold = xmalloc(sizeof *hold);
  *hold = (struct volume_hold){.ctx = ctx, .call = call, .starting = true, .next = ctx->holds};
  ctx->holds = hold;
  snprintf(hold->operation, sizeof hold->operation, "%s", operation);
  snprintf(hold->name, sizeof hold->name, "orca-%s-%s-move-%08x", ctx->agent->core->cluster8, ctx->agent->core->node,
           crypto_crc32c(0, operation, strlen(operation)));
  bus_answer_on(call, &ops, hold);
  tool_container_start(ctx->agent, hold->name, container_json(ctx->agent->core, operation, snapshot, mounts), on_started, hold);
}

const char *volume_hold_container(const struct volume_context *ctx, const char *operation) {
  const struct volume_hold *hold = find(ctx, operation);
  return hold && !hold->starting ? hold->id : NULL;
}

void volume_holds_follow(struct volume_context *ctx) {
  for (struct volume_hold *hold = ctx->holds, *next; hold; hold = next) {
    size_t at = 0;
    next = hold->next;
    if (volume_tasks_next_permit(ctx, hold->operation, &at)) {
      announce(hold);
      continue;
    }

    reply_done(&hold->call);
    end(hold);
  }
}

bool volume_holds_ending(const struct volume_context *ctx) {
  for (const struct volume_hold *hold = ctx->holds; hold; hold = hold->next)
    if (!hold->call)
      return true;
  return false;
}

void volume_holds_remove_leftovers(struct volume_context *ctx, const json_t *containers) {
  json_each(container, containers) {
    const char *operation = json_text(json_object_get(container, "Labels"), LABEL_OPERATION), *id = json_text(container, "Id");
    if (*operation && !ctx->agent->closing && !find(ctx, operation) && strspn(id, "0123456789abcdef") == strlen(id))
      remove_container(ctx, id, NULL);
  }
}
