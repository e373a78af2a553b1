#include "orca-agent/volumes/volume_sizes.h"

#include <stdlib.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/json.h"
#include "common/spec/rules/spec_image_volumes.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/replies.h"
#include "orca-agent/volumes/volume_docker.h"

#define FRESH (60 * NS_PER_SEC)
#define SLOW NS_PER_SEC /* a measurement that was quicker than this is not used again */
#define TIMEOUT (600 * NS_PER_SEC)
#define WAITING_MAX 16

struct volume_sizes {
  struct volume_context *ctx;
  Node__VolumeSizes *known;
  int64_t begun, valid_until;
  bool measuring;
  struct bus_call *waiting[WAITING_MAX];
};

static void read_sizes(struct volume_sizes *s, const json_t *answer) {
  size_t size = 0;
  int64_t now = loop_now(s->ctx->agent->loop);
  pb_free(s->known);
  s->known = pb_new(&node__volume_sizes__descriptor);
  s->valid_until = now - s->begun > SLOW ? now + FRESH : 0;
  json_each(volume, json_object_get(answer, "Volumes")) {
    const char *copy = volume_docker_copy(s->ctx->agent->core, json_text(volume, "Name"));
    json_int_t bytes = json_int(json_object_get(volume, "UsageData"), "Size"); /* -1: of a driver */
    if (!copy || bytes < 0 || (image_volume_is_anonymous(copy) && !image_volumes_find(s->ctx->image_volumes, copy)))
      continue;
    Node__VolumeSize *one = ARRAY_PUSH(s->known->sizes, s->known->n_sizes, size) = pb_new(&node__volume_size__descriptor);
    one->copy = xstrdup(copy);
    PB_SET(one, bytes, (uint64_t)bytes);
  }
}

static void on_measured(void *arg, const struct docker_reply *reply) {
  struct volume_sizes *s = arg;
  s->measuring = false;
  if (reply->code == ERR_NONE)
    read_sizes(s, reply->json);
  for (size_t i = 0; i < WAITING_MAX; i++) {
    if (reply->code != ERR_NONE)
      reply_error(&s->waiting[i], reply->code, "%s", reply->message);
    else if (s->waiting[i])
      bus_reply(s->waiting[i], NODE_REPLY(VOLUME_SIZES, .volume_sizes = s->known));
    s->waiting[i] = NULL;
  }
}

void volume_sizes_answer(struct volume_context *ctx, struct bus_call *call) {
  struct volume_sizes *s = ctx->sizes = ctx->sizes ? ctx->sizes : xcalloc(1, sizeof *s);
  size_t at = 0;
  s->ctx = ctx;
  if (loop_now(ctx->agent->loop) < s->valid_until) {
    bus_reply(call, NODE_REPLY(VOLUME_SIZES, .volume_sizes = s->known));
    return;
  }
  while (at < WAITING_MAX && s->waiting[at])
    at++;
  if (at == WAITING_MAX) {
    reply_error(&call, ERR_BUSY, "the volumes are being measured");
    return;
  }
  reply_later(&s->waiting[at], call);
  if (s->measuring)
    return;
  s->measuring = true;
  s->begun = loop_now(ctx->agent->loop);
  docker_ask(ctx->agent->docker, on_measured, s, TIMEOUT, NULL, "GET", "/system/df?type=volume");
}

void volume_sizes_close(struct volume_context *ctx) {
  if (ctx->sizes)
    pb_free(ctx->sizes->known);
  free(ctx->sizes);
}
