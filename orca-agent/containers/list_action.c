/* Lists the containers and networks that Docker has, for the core, and sweeps what is left over beside them. */
#include <stdlib.h>

#include "common/alloc.h"
#include "common/log.h"
#include "orca-agent/containers/agent_secrets.h"
#include "orca-agent/containers/operation.h"
#include "orca-agent/containers/subpath_hold.h"
#include "orca-agent/gc/cleaner.h"
#include "orca-agent/image_volumes/image_volumes.h"
#include "orca-agent/volumes/volume_hold.h"
#include "orca-agent/volumes/volume_list.h"
#include "orca-agent/volumes/volume_pause.h"

struct listing {
  struct container_context *ctx;
  uint64_t op;
  unsigned left;
  struct agent_container *containers;
  size_t container_count;
  struct agent_found_network *networks;
  size_t network_count;
  struct err err;
};

static void listing_note(struct listing *l, enum err_code code, const char *why) {
  if (l->err.code == ERR_NONE && code != ERR_NONE)
    err_set(&l->err, code, "%s", why);
}

static void listing_part(struct listing *l) {
  if (--l->left)
    return;
  struct agent_event ev = {.kind = AGENT_EV_LISTED,
                           .op = l->op,
                           .code = l->err.code,
                           .text = l->err.msg,
                           .containers = l->containers,
                           .container_count = l->container_count,
                           .networks = l->networks,
                           .network_count = l->network_count};
  if (l->err.code != ERR_NONE && l->err.code != ERR_CANCELLED)
    log_warn("failed to list Docker resources", "error", l->err.msg);
  agent_event(l->ctx->agent, &ev);
  if (!l->ctx->agent->closing)
    agent_secrets_sweep(l->ctx);
  if (!l->ctx->agent->closing && l->ctx->agent->core->have_desired && l->ctx->agent->core->ever_listed)
    files_sweep(l->ctx->agent->files, agent_knows, l->ctx->agent, loop_wall(l->ctx->agent->loop) / (1000 * NS_PER_MS));
  free(l->containers);
  free(l->networks);
  free(l);
}

/* A container that is paused for a volume copy stays ready, so that its requests wait instead of failing. */
static void mark_volume_pauses(struct listing *l) {
  for (size_t n = 0; n < l->container_count; n++)
    l->containers[n].paused_for_copy = l->containers[n].paused && volume_pause_includes(l->ctx->volumes, l->containers[n].id);
}

static void on_containers(void *arg, const struct docker_reply *reply) {
  struct listing *l = arg;
  struct err err;
  listing_note(l, reply->code, reply->message);
  if (reply->code == ERR_NONE && docker_parse_list(reply->json, &l->ctx->agent->self, &l->containers, &l->container_count, &err) < 0)
    listing_note(l, err.code, err.msg);
  if (reply->code == ERR_NONE && !l->ctx->agent->closing) {
    cleaner_note(l->ctx->cleaner, reply->json);
    image_volumes_note_listed(l->ctx->image_volumes, reply->json);
    subpath_holds_remove_leftovers(l->ctx, reply->json);
    volume_holds_remove_leftovers(l->ctx->volumes, reply->json);
    volume_pauses_remove_leftovers(l->ctx->volumes, reply->json);
    mark_volume_pauses(l);
  }
  listing_part(l);
}

static void on_networks(void *arg, const struct docker_reply *reply) {
  struct listing *l = arg;
  struct err err;
  listing_note(l, reply->code, reply->message);
  if (reply->code == ERR_NONE && docker_parse_networks(reply->json, &l->ctx->agent->self, &l->networks, &l->network_count, &err) < 0)
    listing_note(l, err.code, err.msg);
  network_remove_twins(l->ctx, l->networks, l->network_count);
  listing_part(l);
}

void list_action_do(struct container_context *ctx, const struct agent_action *act) {
  struct listing *l = xmalloc(sizeof *l);
  *l = (struct listing){.ctx = ctx, .op = act->op, .left = 2};
  docker_list(ctx->agent->docker, on_containers, l, "/containers/json?all=1&", ctx->agent->self.cluster_id, ctx->agent->self.node);
  docker_list(ctx->agent->docker, on_networks, l, "/networks?", ctx->agent->self.cluster_id, NULL);
  volume_list_refresh(ctx->volumes);
}
