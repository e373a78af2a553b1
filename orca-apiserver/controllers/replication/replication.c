/* Keeps built and pushed images on two nodes. Each round surveys the nodes, stores the result in /image-copies/, and starts at most one copy.
 * The target is stored before it is called, because that record permits its fetch. Threads: the loop's. */
#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/log.h"
#include "orca-apiserver/controllers/replication/copy_plan.h"
#include "orca-apiserver/controllers/replication/image_survey.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/rest/calls.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define SOON (20 * NS_PER_MS)
#define AFTER_CHANGE (500 * NS_PER_MS)
#define RETRY (5 * NS_PER_SEC)
#define SURVEY_INTERVAL (60 * NS_PER_SEC)
#define COPY_TIMEOUT (1800 * NS_PER_SEC)
#define BACKOFF_MAX (1800 * NS_PER_SEC)
#define WRITES_MAX 50u /* in one transaction */

struct replication {
  struct controller controller;
  struct image_survey survey;
  int64_t survey_due; /* loop time */

  char *image, *target; /* of the current copy; NULL: none */
  struct bus_call *call;

  struct api_smap failed; /* "ID NODE" → error, until retry_at */
  int64_t retry_at, backoff;
};

static int64_t now_of(const struct replication *r) {
  return loop_now(r->controller.ctx->loop);
}

static void survey_within(struct replication *r, int64_t ns) {
  if (now_of(r) + ns < r->survey_due)
    r->survey_due = now_of(r) + ns;
  controller_run_within(&r->controller, ns);
}

/* ---- copying ---- */

static void drop_copy(struct replication *r) {
  if (r->call)
    bus_call_cancel(TAKE(r->call));
  free(TAKE(r->image));
  free(TAKE(r->target));
}

/* The pair is blocked after a success too, so a node that keeps losing the image does not fetch it in a tight loop. error: taken; NULL: none. */
static void end_copy(struct replication *r, char *error) {
  AUTO_FREE char *pair = xasprintf("%s %s", r->image, r->target);
  *api_smap_slot(&r->failed, pair) = error;

  r->backoff = error ? 2 * r->backoff + RETRY : RETRY;
  if (r->backoff > BACKOFF_MAX)
    r->backoff = BACKOFF_MAX;
  r->retry_at = now_of(r) + r->backoff;

  r->call = NULL;
  drop_copy(r);
  image_survey_fini(&r->survey); /* its responses predate the copy */
  survey_within(r, 0);
}

static void on_copied(void *arg, const uint8_t *body, size_t len) {
  (void)body;
  (void)len;
  end_copy(arg, NULL);
}

static void on_copy_failed(void *arg, const struct err *why) {
  struct replication *r = arg;
  log_warn("failed to copy an image", "image", r->image, "node", r->target, "error", why->msg);
  end_copy(r, xasprintf("copying it to %s failed: %s", r->target, why->msg));
}

static void start_copy(struct replication *r) {
  static const struct bus_call_ops ops = {.done = on_copied, .failed = on_copy_failed};
  const struct controller_context *ctx = r->controller.ctx;
  struct bus_conn *agent = ctx->nodes->agent(ctx->host, r->target);
  if (!agent) {
    end_copy(r, xasprintf("node %s is not connected", r->target));
    return;
  }

  Node__FetchImage request = NODE__FETCH_IMAGE__INIT;
  request.image = r->image;
  r->call = bus_call(agent, NODE_CALL(COPY_IMAGE, copy_image, &request), COPY_TIMEOUT, &ops, r);
}

/* Images in use come before rollback targets. */
static void choose_copy(struct replication *r) {
  const struct api_cache *cache = r->controller.ctx->cache;
  AUTO(kept_images_fini) struct kept_images kept = kept_images_find(cache);

  for (size_t i = 0; i < kept.count; i++) {
    const char *target = copy_plan_target(cache, &kept.list[i], &r->failed);
    if (!target)
      continue;

    api_set_text(&r->image, kept.list[i].id);
    api_set_text(&r->target, target);
    if (kept.list[i].in_use)
      return;
  }
}

/* ---- records ---- */

static void put_record(struct replication *r, const char *id, struct storec_txn *txn) {
  const struct controller_context *ctx = r->controller.ctx;
  uint64_t mod;
  const Model__ImageCopies *stored = api_record(ctx->cache, API_IMAGE_COPIES, id, &mod);
  AUTO_PB Model__ImageCopies *copies = api_copy_or_new(stored, &model__image_copies__descriptor);
  api_set_text(&copies->id, id);

  bool complete = image_survey_apply(&r->survey, copies);
  if (!complete)
    survey_within(r, RETRY);
  if (!complete && !stored && !copies->n_nodes) /* unknown is not the same as lost */
    return;

  size_t failures;
  const struct api_smap_entry *failure = api_smap_prefix(&r->failed, id, &failures);
  api_set_text(&copies->error, failures ? failure->value : NULL);
  api_set_text(&copies->copying_to, r->image && strcmp(r->image, id) == 0 ? r->target : NULL);

  /* A recovery plan waits for an observation that is newer than the restored state. */
  const Model__StorageState *storage = api_record_at(ctx->cache, API_STORAGE, KEY_STORAGE, NULL);
  bool restored = storage && copies->observed_ms < storage->held_ms && storage->held_ms <= controller_now_ms(ctx);
  if (restored && !complete)
    return;
  if (stored && !restored && pb_equal(&stored->base, &copies->base))
    return;

  PB_SET(copies, observed_ms, controller_now_ms(ctx));
  api_put(txn, API_IMAGE_COPIES, id, mod, &copies->base);
}

/* Returns whether it has started a commit. */
static bool store_records(struct replication *r) {
  const struct api_smap *images = &r->survey.images;
  struct storec_txn *txn = storec_txn_new();
  for (size_t i = 0; i < images->count && storec_txn_ops(txn) < WRITES_MAX; i++)
    put_record(r, images->list[i].key, txn);

  struct api_records all = api_records(r->controller.ctx->cache, API_IMAGE_COPIES);
  for (const Model__ImageCopies *copies; storec_txn_ops(txn) < WRITES_MAX && (copies = api_next(&all));)
    if (!api_smap_has(images, PB_STR(copies->id)))
      api_put_at(txn, all.key, all.mod, NULL);

  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    return false;
  }
  controller_commit(&r->controller, txn);
  return true;
}

/* ---- rounds ---- */

static void stop(void *arg) {
  struct replication *r = arg;
  drop_copy(r);
  image_survey_fini(&r->survey);
  api_smap_clear(&r->failed, free);
  r->survey_due = 0;
}

static void conclude_survey(struct replication *r) {
  if (store_records(r))
    return;

  if (!r->image && !cluster_is_held(r->controller.ctx->cache)) {
    choose_copy(r);
    if (r->image && store_records(r))
      return;
  }

  image_survey_fini(&r->survey);
  if (r->image && !r->call)
    start_copy(r);
  controller_run_within(&r->controller, AFTER_CHANGE);
}

static void run(void *arg) {
  struct replication *r = arg;
  const struct controller_context *ctx = r->controller.ctx;

  controller_run_in(&r->controller, RETRY);
  if (r->controller.storing || !ctx->store->is_connected(ctx->host) || !ctx->nodes->can_connect(ctx->host))
    return;
  if (ctx->cache->revision < r->controller.revision) {
    controller_run_in(&r->controller, SOON);
    return;
  }
  if (!controller_leads(ctx) || !masters_have_feature_level(ctx->cache, FEATURE_LEVEL_RECOVERY)) {
    stop(r);
    return;
  }

  if (r->failed.count && now_of(r) >= r->retry_at) {
    api_smap_clear(&r->failed, free);
    r->survey_due = 0;
  }
  if (!r->survey.controller && now_of(r) >= r->survey_due) {
    r->survey_due = now_of(r) + SURVEY_INTERVAL;
    image_survey_start(&r->survey, &r->controller);
  }

  if (!r->survey.controller)
    controller_run_within(&r->controller, r->survey_due - now_of(r));
  else if (!r->survey.pending)
    conclude_survey(r);
}

static bool may_change_copies(enum api_kind kind, const void *old, const void *now) {
  if (kind == API_NODE_STATUS) {
    const Model__NodeStatus *before = old, *after = now;
    return !before || !after || before->state != after->state || before->docker_ok != after->docker_ok;
  }
  if (kind == API_INSTANCE_STATUS) {
    const Model__InstanceStatus *before = old, *after = now;
    return before && after && before->phase == MODEL__PHASE__PHASE_PULLING && after->phase != before->phase;
  }
  if (kind == API_REVISION_STATUS)
    return now && (!old || ((const Model__RevisionStatus *)now)->n_unpublished);
  if (kind == API_BUILDS)
    return now && ((const Model__Build *)now)->image;
  if (kind == API_BACKUPS)
    return now && ((const Model__Backup *)now)->n_images;
  return kind == API_REVISIONS || kind == API_SERVICES || kind == API_IMAGES || kind == API_NODES || kind == API_STORAGE || kind == API_LEADER;
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  if (may_change_copies(kind, old, now))
    survey_within(arg, kind == API_SERVICES || kind == API_INSTANCE_STATUS ? RETRY : AFTER_CHANGE);
}

const struct controller_ops replication_controller = {
    .size = sizeof(struct replication),
    .run = run,
    .stop = stop,
    .changed = on_changed,
    .not_stored = "failed to store image locations",
    .after_commit = SOON,
    .after_error = RETRY,
};
