#include "orca-apiserver/gateway/gateway_images.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/rollout/image_wait.h"
#include "common/text_elide.h"
#include "orca-apiserver/gateway/gateway.h"
#include "orca-apiserver/images/atomic_pulls.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/volumes/move_revisions.h"

struct transfer {
  struct api *api;
  char image[80], to[64], from[64];
  char error[200];         /* of the last node that may have it */
  struct bus_call *call;   /* of the agent that needs it */
  struct bus_call *source; /* of the one that sends it */
  Node__Item *held;        /* it waits for credit */
  bool from_cache;         /* no Docker has supplied it, so the masters' image caches are asked */
  bool started;            /* a part of the archive was passed on */
  struct api_smap tried;   /* nodes */
};

static void transfer_free(struct transfer *t) {
  if (t->source)
    bus_call_cancel(t->source);
  api_smap_clear(&t->tried, NULL);
  pb_free(t->held);
  free(t);
}

/* ---- who may have it ---- */

/* In the containerd image store the digest of NAME@DIGEST is the id. */
static bool is_image(const char *name, const char *id) {
  const char *at = strchr(name, '@');
  return strcmp(at ? at + 1 : name, id) == 0;
}

static bool revision_has_image(const struct api_cache *cache, const char *project, const char *name, uint64_t number, const char *id) {
  const Model__RevisionStatus *status = api_cache_revision_status(cache, project, name, number);
  const Model__Revision *revision = api_cache_revision(cache, project, name, number);
  bool found = (status && is_image(PB_STR(status->image), id)) || (revision && revision->spec && is_image(PB_STR(revision->spec->image), id));
  for (size_t i = 0; status && i < status->n_containers; i++)
    found |= is_image(PB_STR(status->containers[i]->value), id);
  return found;
}

static bool runs_image(const struct api_cache *cache, const Model__Instance *one, const char *id) {
  return revision_has_image(cache, PB_STR(one->project), PB_STR(one->service), one->revision, id);
}

uint64_t gw_prefetched_revision(const struct api_cache *cache, const Model__Instance *one) {
  const Model__Service *service = api_cache_service(cache, PB_STR(one->project), PB_STR(one->service), NULL);
  const Model__Rollout *rollout = api_cache_rollout(cache, PB_STR(one->project), PB_STR(one->service));
  if (one->desired != MODEL__DESIRED__DESIRED_RUN)
    return 0;

  return image_wait_is_open(service, rollout) || atomic_pulls_include(cache, service) ? service->revision : 0;
}

static bool instance_needs_image(const struct api_cache *cache, const Model__Instance *one, const char *id) {
  uint64_t next = gw_prefetched_revision(cache, one);
  return runs_image(cache, one, id) || (next && revision_has_image(cache, PB_STR(one->project), PB_STR(one->service), next, id));
}

static bool move_needs_image(const struct api_cache *cache, const char *node, const char *id) {
  AUTO(move_revisions_fini) struct move_revisions moving = move_revisions_to(cache, node);
  for (size_t i = 0; i < moving.count; i++)
    if (revision_has_image(cache, moving.list[i]->project, moving.list[i]->name, moving.list[i]->number, id))
      return true;
  return false;
}

static bool builds_on_image(const struct api_cache *cache, const char *node, const char *id) {
  struct api_records builds = api_records(cache, API_BUILDS);
  for (const Model__Build *build; (build = api_next(&builds));) {
    if (build->state != MODEL__BUILD_STATE__BUILD_RUNNING || strcmp(PB_STR(build->node), node) != 0)
      continue;

    for (size_t i = 0; i < build->n_bases; i++)
      if (strcmp(PB_STR(build->bases[i]->value), id) == 0)
        return true;
  }
  return false;
}

bool gw_image_is_permitted(const struct api_cache *cache, const char *node, const char *id) {
  const Model__ImageCopies *copies = image_copies_get(cache, id);
  if (api_record(cache, API_MASTERS, node, NULL) || (copies && strcmp(PB_STR(copies->copying_to), node) == 0))
    return true;

  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_INSTANCES, &count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(PB_STR(API_MSG(&all[i], Model__Instance)->node), node) == 0 && instance_needs_image(cache, API_MSG(&all[i], Model__Instance), id))
      return true;
  return builds_on_image(cache, node, id) || move_needs_image(cache, node, id);
}

/* ---- from one node to the other ---- */

static void try_next(struct transfer *t, const char *why);

static void end_transfer(struct transfer *t) {
  log_info("copied an image between nodes", "from", t->from, "to", t->to, "image", t->image);
  bus_reply(t->call, NULL);
  transfer_free(t);
}

static void on_item(void *arg, const uint8_t *body, size_t len) {
  struct transfer *t = arg;
  struct err err;
  Node__Item *item = (Node__Item *)(void *)pb_unpack(&node__item__descriptor, body, len, &err);
  t->started |= item && item->body_case == NODE__ITEM__BODY_EXEC && item->exec->out.len;
  if (!item || item->body_case != NODE__ITEM__BODY_EXEC) {
    err_set(&err, ERR_INTERNAL, "node %s: invalid response", t->from);
    bus_fail(t->call, &err);
    transfer_free(t);
  } else if (bus_push(t->call, &item->base) == 1) {
    t->held = item;
    bus_call_hold(t->source);
    return;
  }
  pb_free(item);
}

static void on_ready(void *arg) {
  struct transfer *t = arg;
  if (!t->held || bus_push(t->call, &t->held->base) == 1)
    return;
  node__item__free_unpacked(t->held, NULL);
  t->held = NULL;
  if (t->source)
    bus_call_resume(t->source);
  else
    end_transfer(t);
}

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct transfer *t = arg;
  (void)body;
  (void)len;
  t->source = NULL;
  if (!t->held) /* else on_ready() ends it */
    end_transfer(t);
}

static void on_failed(void *arg, const struct err *why) {
  struct transfer *t = arg;
  t->source = NULL;
  if (t->started) {
    bus_fail(t->call, why);
    transfer_free(t);
    return;
  }
  try_next(t, why->code == ERR_NOT_FOUND ? "" : why->msg);
}

static bool ask(struct transfer *t, const char *node) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed, .item = on_item};
  /* A master also moves images between its own Docker and its image cache. */
  bool is_requester = strcmp(node, t->to) == 0 && !api_record(&t->api->cache, API_MASTERS, node, NULL);
  struct bus_conn *conn = is_requester || api_smap_get(&t->tried, node) ? NULL : gateway_agent(t->api->gateway, node);
  Node__StartExec start = NODE__START_EXEC__INIT;
  Node__Call call = NODE__CALL__INIT;
  uint64_t session;
  struct err err;
  void **tried = conn ? api_smap_slot(&t->tried, node) : NULL;
  if (!tried || crypto_random(&session, sizeof session, &err) < 0)
    return false;
  *tried = t;
  snprintf(t->from, sizeof t->from, "%s", node);
  start.image = t->image;
  PB_SET(&start, from_cache, t->from_cache);
  PB_SET(&start, session, session | 1);
  call.body_case = NODE__CALL__BODY_START_EXEC;
  call.start_exec = &start;
  t->source = bus_call(conn, &call.base, 0, &ops, t);
  return t->source != NULL;
}

/* The nodes that run it first. */
static bool ask_next_docker(struct transfer *t) {
  const struct api_cache *cache = &t->api->cache;
  size_t count;
  const struct api_smap_entry *all = api_cache_all(cache, API_INSTANCE_STATUS, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__InstanceStatus *status = API_MSG(&all[i], Model__InstanceStatus);
    const Model__Instance *one = api_cache_instance(cache, PB_STR(status->project), PB_STR(status->service), status->number);
    if (status->phase == MODEL__PHASE__PHASE_RUNNING && one && runs_image(cache, one, t->image) && ask(t, PB_STR(status->node)))
      return true;
  }
  all = api_cache_all(cache, API_NODES, &count);
  for (size_t i = 0; i < count; i++)
    if (ask(t, PB_STR(API_MSG(&all[i], Model__Node)->name)))
      return true;
  return false;
}

static bool ask_next_cache(struct transfer *t) {
  if (!t->from_cache)
    api_smap_clear(&t->tried, NULL);
  t->from_cache = true;

  struct api_records masters = api_records(&t->api->cache, API_MASTERS);
  for (const Model__Master *master; (master = api_next(&masters));)
    if (node_has_feature_level(&t->api->cache, master->name, FEATURE_LEVEL_RECOVERY) && ask(t, master->name))
      return true;
  return false;
}

static void try_next(struct transfer *t, const char *why) {
  if (*why)
    text_format_elided(t->error, sizeof t->error, "; node %s: %s", t->from, why);
  if ((!t->from_cache && ask_next_docker(t)) || ask_next_cache(t))
    return;

  struct err err;
  err_set(&err, ERR_NOT_FOUND, "no connected node has this image: rebuild it with `orcactl deploy`, or upload it with `orcactl image push`%s",
          t->error);
  bus_fail(t->call, &err);
  transfer_free(t);
}

static void on_cancelled(void *arg) {
  transfer_free(arg);
}

void gw_image_fetch(struct api *api, const char *node, struct bus_call *call, const Node__FetchImage *what) {
  static const struct bus_answer_ops ops = {.cancelled = on_cancelled, .ready = on_ready};
  const char *id = PB_STR(what->image);
  struct err err;
  struct transfer *t = image_ref_is_id(id) && gw_image_is_permitted(&api->cache, node, id) ? xcalloc(1, sizeof *t) : NULL;
  if (!t) {
    err_set(&err, ERR_DENIED, "this node is not permitted to fetch that image");
    bus_fail(call, &err);
    return;
  }
  t->api = api;
  t->call = call;
  snprintf(t->image, sizeof t->image, "%s", id);
  snprintf(t->to, sizeof t->to, "%s", node);
  bus_answer_on(call, &ops, t);
  try_next(t, "");
}
