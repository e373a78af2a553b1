#include "orca-apiserver/images/prefetches.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/text_elide.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/pushed_images.h"

#define PREFETCH_TIMEOUT (3900 * NS_PER_SEC) /* longer than the agent's limit for a pull */
#define ATTEMPTS 3u                          /* the master that the node reports to may not know a new revision yet */
#define RETRY NS_PER_SEC

struct request {
  struct prefetches *images;
  struct bus_call *call;
  bool done;
  unsigned failures;
  int64_t retry_at; /* loop time */
  struct err error;
};

/* One container of a revision, numbered as in pushed_images.h. */
struct wanted_image {
  const Model__Revision *revision;
  size_t container;
  const char *resolved; /* NULL: no node has resolved it yet */
  const char *node;
};

static void free_request(void *arg) {
  struct request *r = arg;
  bus_call_cancel(r->call);
  free(r);
}

void prefetches_fini(struct prefetches *images) {
  api_smap_clear(&images->requests, free_request);
}

/* ---- one request ---- */

static void on_done(void *arg, const uint8_t *body, size_t len) {
  struct request *r = arg;
  (void)body;
  (void)len;
  r->call = NULL;
  r->done = true;
  r->images->changed(r->images->arg);
}

static void on_failed(void *arg, const struct err *why) {
  struct request *r = arg;
  r->call = NULL;
  r->done = why->code == ERR_UNSUPPORTED; /* an earlier agent pulls when the service starts */
  r->failures++;
  r->retry_at = loop_now(r->images->ctx->loop) + RETRY;
  r->error = *why;
  r->images->changed(r->images->arg);
}

static void send_request(struct request *r, const struct wanted_image *wanted) {
  static const struct bus_call_ops ops = {.done = on_done, .failed = on_failed};
  const struct controller_context *ctx = r->images->ctx;
  struct bus_conn *agent = ctx->nodes->agent(ctx->host, wanted->node);
  if (!agent) {
    r->failures = ATTEMPTS;
    err_set(&r->error, ERR_UNAVAILABLE, "its agent is not connected");
    return;
  }

  AUTO_PB Model__ServiceSpec *sidecar = wanted->container ? spec_sidecar(wanted->revision->spec, wanted->container - 1) : NULL;
  Model__Revision revision = *wanted->revision;
  if (sidecar)
    revision.spec = sidecar;

  Node__Assignment assignment = NODE__ASSIGNMENT__INIT;
  assignment.revision = &revision;
  assignment.image = PB_BORROW(wanted->resolved);
  r->call = bus_call(agent, NODE_CALL(PREFETCH_IMAGE, prefetch_image, &assignment), PREFETCH_TIMEOUT, &ops, r);
}

static void describe_failure(struct prefetches *images, const struct wanted_image *wanted, const char *cause) {
  const Model__Revision *revision = wanted->revision;
  const char *image = container_image(revision->spec, wanted->container);
  text_format_elided(images->error, sizeof images->error,
                     "node %s cannot get image %s for %s/%s: %s: resolve that error or deploy another image, then retry", wanted->node,
                     *image ? image : "orca-wasm", revision->project, revision->name, cause);
}

/* Takes the image's request from `before`, or creates it. Returns whether the node has the image. */
static bool step_image(struct prefetches *images, struct api_smap *before, const struct wanted_image *wanted) {
  const Model__Revision *revision = wanted->revision;
  AUTO_FREE char *key = xasprintf("%s %s %" PRIu64 " %" PRIi64 " %zu %s", wanted->node, revision->name, revision->number, revision->created_ms,
                                  wanted->container, PB_STR(wanted->resolved));
  struct request *r = api_smap_take(before, key);
  if (!r)
    r = xmemdup(&(struct request){.images = images}, sizeof *r);
  *api_smap_slot(&images->requests, key) = r;

  if (r->done)
    return true;
  if (!r->call && r->failures < ATTEMPTS && loop_now(images->ctx->loop) >= r->retry_at)
    send_request(r, wanted);
  if (r->failures == ATTEMPTS)
    describe_failure(images, wanted, r->error.msg);
  return false;
}

/* ---- all images ---- */

static bool step_revision(struct prefetches *images, struct api_smap *before, const Model__Revision *revision, const char *node) {
  const Model__RevisionStatus *status = api_cache_revision_status(images->ctx->cache, revision->project, revision->name, revision->number);
  bool ready = true;
  for (size_t n = 0; n <= revision->spec->n_containers; n++) {
    const char *resolved = revision_resolved_image(status, container_name(revision->spec, n));
    ready &= step_image(images, before, &(struct wanted_image){revision, n, resolved, node});
  }
  return ready;
}

/* The node may ask any master for images and credentials, and an older version would deny the request. */
static bool is_supported(const struct api_cache *cache, const char *node) {
  return node_has_feature_level(cache, node, FEATURE_LEVEL_OPERATIONS) && masters_have_feature_level(cache, FEATURE_LEVEL_OPERATIONS);
}

enum prefetch_state prefetches_step(struct prefetches *images, const struct prefetch *list, size_t count) {
  struct api_smap before = images->requests;
  images->requests = (struct api_smap){0};
  images->error[0] = 0;

  bool ready = true;
  for (size_t i = 0; i < count; i++)
    if (is_supported(images->ctx->cache, list[i].node))
      ready &= step_revision(images, &before, list[i].revision, list[i].node);
  api_smap_clear(&before, free_request);

  if (images->error[0])
    return PREFETCH_FAILED;
  return ready ? PREFETCH_READY : PREFETCH_PENDING;
}
