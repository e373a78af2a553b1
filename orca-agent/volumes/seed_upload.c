#include "orca-agent/volumes/seed_upload.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/list.h"
#include "common/log.h"
#include "orca-agent/replies.h"
#include "orca-agent/tools/tool_answer.h"
#include "orca-agent/volumes/volume_copy.h"
#include "orca-agent/volumes/volume_docker.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_tool.h"

#define IDLE (600 * NS_PER_SEC)

struct seed_upload {
  struct volume_context *ctx;
  struct seed_upload *next;
  json_t *volume; /* the body of POST /volumes/create */
  char copy[VOLUME_COPY_MAX], container[AGENT_NAME_MAX];
  uint64_t id, size;
  struct docker_call *unpacking; /* NULL before and after: then another call to Docker is under way, and the upload can't be ended */
  Node__PutSeed *piece;          /* that Docker has not been given yet */
  Model__MountFile *top;         /* NULL until the last piece */
  bool has_room, complete;       /* complete: Docker has been told the archive's end */
  struct bus_call *call;
  struct loop_timer idle;
  struct err failure; /* that happened between two pieces, for the next one */
  bool discarded;
};

static const char *name_of(const struct seed_upload *u) {
  return json_text(u->volume, "Name");
}

/* The spec's volume whose copy an assignment awaits. NULL: none does. */
static const Model__Volume *find_awaited(const struct agent_core *core, const char *copy, char id[VOLUME_ID_MAX]) {
  for (size_t n = 0; n < core->count; n++) {
    const struct agent_instance *i = core->instances[n];
    const Model__ServiceSpec *spec = i->want == AGENT_WANT_RUN ? agent_instance_spec(i) : NULL;
    for (size_t k = 0; spec && k < spec->n_volumes; k++) {
      const Node__VolumeBinding *binding = agent_assignment_binding(i->assigned, PB_STR(spec->volumes[k]->source));
      if (binding && binding->awaits_seed && strcmp(PB_STR(binding->copy), copy) == 0) {
        volume_id(id, i->project, PB_STR(binding->source), PB_STR(binding->slot));
        return spec_volume_storage(spec->volumes[k]) == MODEL__VOLUME_STORAGE__STORAGE_DOCKER ? spec->volumes[k] : NULL;
      }
    }
  }
  return NULL;
}

/* ---- its end ---- */

static void upload_free(struct seed_upload *u) {
  reply_error(&u->call, ERR_CONFLICT, "another deploy is uploading files to the same volume");
  if (u->unpacking)
    docker_cancel(u->unpacking);
  loop_timer_cancel(u->ctx->agent->loop, &u->idle);
  LIST_UNLINK(u->ctx->seed_uploads, u);
  json_decref(u->volume);
  pb_free(u->piece);
  pb_free(u->top);
  free(u);
}

static void on_discarded(void *arg, enum err_code code, const char *why) {
  struct seed_upload *u = arg;
  if (code != ERR_NONE) /* it stays partial, and the next upload removes it */
    log_warn("failed to remove a partially seeded volume", "volume", name_of(u), "error", why);
  u->discarded = true;
  if (u->failure.code == ERR_NONE)
    upload_free(u);
}

static void fail(struct seed_upload *u, enum err_code code, const char *why) {
  log_warn("failed to seed a volume", "volume", name_of(u), "error", why);
  if (!u->call)
    err_set(&u->failure, code, "%s", why);
  reply_error(&u->call, code, "%s", why);
  loop_timer_cancel(u->ctx->agent->loop, &u->idle);
  if (u->unpacking)
    docker_cancel(u->unpacking);
  u->unpacking = NULL;
  if (u->ctx->agent->closing)
    upload_free(u);
  else
    volume_copy_start(u->ctx, "", json_incref(u->volume), on_discarded, u);
}

static void on_idle(void *arg) {
  fail(arg, ERR_TIMEOUT, "the upload is incomplete");
}

static void on_synced(void *arg, const char *line) {
  struct seed_upload *u = arg;
  char id[VOLUME_ID_MAX];
  if (strcmp(line, TOOL_OK) != 0) {
    fail(u, ERR_IO, tool_answer_error(line) ? tool_answer_error(line) : line);
  } else if (!find_awaited(u->ctx->agent->core, u->copy, id)) {
    fail(u, ERR_CONFLICT, "no instance on this node is waiting for the upload anymore");
  } else if (volume_copy_set_whole(u->ctx, name_of(u)) < 0) {
    fail(u, ERR_IO, "failed to write to the agent's state directory");
  } else {
    log_info("seeded a volume", "volume", name_of(u));
    volume_list_refresh(u->ctx);
    reply_done(&u->call);
    upload_free(u);
  }
}

/* Docker leaves the top as it is. */
static void on_unpacked(void *arg, const struct docker_reply *reply) {
  struct seed_upload *u = arg;
  u->unpacking = NULL;
  if (reply->code != ERR_NONE || !u->top || u->ctx->agent->closing) {
    fail(u, ERR_IO, reply->code != ERR_NONE ? reply->message : "the archive ended before its last chunk");
    return;
  }
  loop_timer_cancel(u->ctx->agent->loop, &u->idle);
  json_t *words = json_pack("[s, o, o, o]", "top", json_sprintf("%" PRIu32, u->top->uid), json_sprintf("%" PRIu32, u->top->gid),
                            json_sprintf("%" PRIu32, u->top->mode));
  json_t *mounts = json_pack("[o]", tool_container_volume(name_of(u), VOLUME_TOOL_TOP));
  tool_answer_ask(u->ctx->agent, u->container, volume_tool_json(u->ctx->agent->core, words, mounts), false, on_synced, u);
}

/* ---- pieces ---- */

/* A piece is answered once Docker has taken it; the last one, once all is on the disk. */
static void on_room(void *arg) {
  struct seed_upload *u = arg;
  Node__PutSeed *piece = u->piece;
  int rc = 0;
  u->piece = NULL;
  u->has_room = false;
  if (piece && piece->data.len) {
    rc = docker_upload(u->unpacking, piece->data.data, piece->data.len);
  } else if (u->top && !u->complete) {
    u->complete = true;
    rc = docker_upload(u->unpacking, "", 0);
  } else if (!u->top) {
    u->has_room = true;
    reply_done(&u->call);
  }
  pb_free(piece);
  if (rc < 0)
    fail(u, ERR_IO, "Docker stopped accepting the archive");
}

static void on_container(void *arg, const char *id, const char *error) {
  static const char *const headers[] = {"Content-Type: application/x-tar", NULL};
  struct seed_upload *u = arg;
  char path[AGENT_CONTAINER_ID + 64];
  if (*error || u->ctx->agent->closing) {
    fail(u, ERR_IO, error);
    return;
  }
  snprintf(path, sizeof path, "/containers/%s/archive?path=" VOLUME_TOOL_TOP, id);
  u->unpacking =
      docker_call(u->ctx->agent->docker,
                  &(struct docker_options){.method = "PUT", .path = path, .headers = headers, .room = on_room, .done = on_unpacked, .arg = u});
  loop_timer_in(u->ctx->agent->loop, &u->idle, IDLE);
}

/* Docker follows the archive's links within the container, which therefore has nothing of the node. */
static void on_volume(void *arg, enum err_code code, const char *why) {
  struct seed_upload *u = arg;
  if (code != ERR_NONE) {
    reply_error(&u->call, code, "%s", why);
    upload_free(u);
    return;
  }
  json_t *only = json_pack("{s:[o]}", "Mounts", tool_container_volume(name_of(u), VOLUME_TOOL_TOP));
  tool_container_create(u->ctx->agent, u->container, tool_container_json(u->ctx->agent->core, "/none", json_array(), json_array(), only),
                        on_container, u);
}

static struct seed_upload *upload_new(struct volume_context *ctx, const Node__PutSeed *piece, struct seed_upload *earlier, struct err *err) {
  char id[VOLUME_ID_MAX];
  const Model__Volume *definition = find_awaited(ctx->agent->core, PB_STR(piece->copy), id);
  if (!definition || (earlier && !earlier->unpacking && !earlier->discarded)) {
    err_set(err, ERR_BUSY, definition ? "an earlier upload is still in progress" : "no instance on this node is waiting for the upload");
    return NULL;
  }
  json_t *volume = volume_docker_json(ctx->agent->core, piece->copy, id, definition, err);
  if (!volume)
    return NULL;
  if (earlier)
    upload_free(earlier);
  struct seed_upload *u = xmalloc(sizeof *u);
  *u = (struct seed_upload){.ctx = ctx, .next = ctx->seed_uploads, .volume = volume, .id = piece->upload, .idle = {.cb = on_idle, .arg = u}};
  snprintf(u->copy, sizeof u->copy, "%s", piece->copy);
  snprintf(u->container, sizeof u->container, "%.*s-copy", (int)sizeof u->container - 6, name_of(u));
  return ctx->seed_uploads = u;
}

void seed_upload_put(struct volume_context *ctx, struct bus_call *call, const Node__PutSeed *piece) {
  struct err err;
  struct seed_upload *u = ctx->seed_uploads;
  while (u && strcmp(u->copy, PB_STR(piece->copy)) != 0)
    u = u->next;
  err_set(&err, ERR_CONFLICT, "cannot resume the upload at byte %" PRIu64, piece->offset);
  if (u && u->id == piece->upload && u->failure.code != ERR_NONE)
    err = u->failure;
  if (!piece->offset)
    u = upload_new(ctx, piece, u, &err);
  else if (u && (u->id != piece->upload || u->size != piece->offset || !u->has_room || !u->unpacking))
    u = NULL;
  if (!u) {
    bus_fail(call, &err);
    return;
  }
  reply_later(&u->call, call);
  u->piece = (Node__PutSeed *)(void *)pb_clone(&piece->base);
  u->top = u->piece->top;
  u->piece->top = NULL;
  u->size += piece->data.len;
  if (piece->offset) {
    loop_timer_in(ctx->agent->loop, &u->idle, IDLE);
    on_room(u);
  } else {
    volume_copy_create_partial(ctx, json_incref(u->volume), on_volume, u);
  }
}

void seed_uploads_close(struct volume_context *ctx) {
  while (ctx->seed_uploads)
    upload_free(ctx->seed_uploads);
}
