/* [service.update]: looks for newer versions of images in their registries, one service after the other, and rolls them out. With several masters,
 * that of the active scheduler does it. Threads: the loop's. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/image_update.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/images/update_actor.h"
#include "orca-apiserver/rehearsals/image_rehearsal.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/checkpoints/checkpoint_records.h"

#define EVERY (5 * NS_PER_SEC) /* looks which services are due, in the cache alone */
#define DEFAULT_INTERVAL_MS 300000

struct image_updates {
  struct controller controller;
  const struct controller_context *ctx;
  struct git_task *task; /* NULL: no registry is being asked */
  char project[64], name[64];
  struct api_smap asked;    /* PROJECT/NAME → when, in seconds of the loop's clock */
  struct api_smap failures; /* PROJECT/NAME → the last error, so that each is told once */
};

static const Model__ServiceSpec *spec_of(const struct api_cache *cache, const Model__Service *s) {
  const Model__Revision *r = api_cache_revision(cache, s->project, s->name, s->revision);
  return r && r->spec && r->spec->update && !s->stopped ? r->spec : NULL;
}

/* ---- the new revision ---- */

static void on_stored(void *arg, bool succeeded, const struct err *err) {
  struct image_updates *u = arg;
  (void)succeeded; /* somebody changed the service meanwhile: the next look decides again */
  if (err)
    log_warn("failed to update an image", "project", u->project, "service", u->name, "error", err->msg);
  controller_run_in(&u->controller, 0);
}

/* The image with another tag. A digest is left out: it was that of the old one. */
static void with_tag(const char *image, const struct image_ref *ref, const char *tag, char out[600]) {
  size_t len = strcspn(image, "@"), tail = strlen(ref->tag) + 1;
  snprintf(out, 600, "%.*s:%s", (int)(len > tail ? len - tail : 0), image, tag);
}

static bool store_update(struct image_updates *u, const Model__Service *old, uint64_t mod, const Model__ServiceSpec *spec, const char *image) {
  const struct controller_context *ctx = u->ctx;
  if (image_rehearsal_blocks(ctx->cache, old, image, controller_now_ms(ctx)))
    return false;

  struct storec_txn *txn = storec_txn_new();
  const struct image_rehearsal rehearsal = {.project = old->project, .name = old->name, .image = image, .actor = IMAGE_UPDATE_ACTOR};
  if (image_rehearsal_start(ctx->writer, ctx->keyring, &rehearsal, txn)) {
    controller_commit(&u->controller, txn);
    return true;
  }

  struct err err;
  if (api_deploy_image(ctx->writer, old, mod, image, (struct commit){"", ""}, IMAGE_UPDATE_ACTOR, txn, &err) < 0) {
    storec_txn_free(txn);
    return false;
  }
  writer_service_event(ctx->writer, txn, NULL, "service.updated", old->project, old->name, "from %s to %s", PB_STR(spec->image), image);
  controller_commit(&u->controller, txn);
  return true;
}

/* ---- the registry's answer ---- */

static void record_failure(struct image_updates *u, const char *why) {
  char id[GIT_STATE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", u->project, u->name);
  void **last = api_smap_slot(&u->failures, id);
  if ((*last && strcmp(*last, why) == 0) || (!*last && !*why))
    return;
  free(*last);
  *last = *why ? xstrdup(why) : NULL;
  struct storec_txn *txn = *why ? storec_txn_new() : NULL;
  if (txn) {
    writer_service_event(u->ctx->writer, txn, NULL, "service.update_failed", u->project, u->name,
                         "failed to check the registry for newer versions: %s", why);
    u->ctx->store->commit(u->ctx->host, txn, api_ignore_commit, NULL);
  }
}

static void on_tags(void *arg, json_t *answer, const struct err *err) {
  struct image_updates *u = arg;
  const struct api_cache *cache = u->ctx->cache;
  uint64_t mod;
  const char *why = err ? err->msg : json_string_value(json_object_get(answer, "error"));
  const Model__Service *s = api_cache_service(cache, u->project, u->name, &mod);
  const Model__ServiceSpec *spec = s ? spec_of(cache, s) : NULL;
  struct image_ref ref;
  u->task = NULL;
  record_failure(u, why ? why : "");
  if (!spec || image_ref_parse(PB_STR(spec->image), &ref) < 0) {
    controller_run_in(&u->controller, 0);
    return;
  }
  const char *newest = ref.tag;
  size_t i;
  json_t *one;
  json_array_foreach(json_object_get(answer, "tags"), i, one) {
    const char *tag = json_string_value(one);
    if (tag && strlen(tag) < sizeof ref.tag && image_update_is_newer(tag, newest, PB_STR(spec->update->match)))
      newest = tag;
  }
  char image[600];
  with_tag(spec->image, &ref, newest, image);
  if (newest == ref.tag || checkpoints_rejected_image(cache, s, image) || !store_update(u, s, mod, spec, image))
    controller_run_in(&u->controller, 0);
}

/* ---- which service is next ---- */

static json_t *request_for(const struct controller_context *ctx, const Model__ServiceSpec *spec, struct err *err) {
  struct image_ref ref;
  if (image_ref_parse(PB_STR(spec->image), &ref) < 0) {
    err_set(err, ERR_INVALID, "%.200s is not a valid image name", PB_STR(spec->image));
    return NULL;
  }
  json_t *tags = registry_login_for(ctx->cache, ctx->keyring, PB_STR(spec->project), ref.registry, err);
  if (!tags)
    return NULL;
  json_object_set_new(tags, "registry", json_string(ref.registry));
  json_object_set_new(tags, "path", json_string(ref.path));
  return json_pack("{s:o}", "tags", tags);
}

static bool is_due(struct image_updates *u, const Model__Service *s, const Model__ServiceSpec *spec) {
  char id[GIT_STATE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", s->project, s->name);
  void **asked = api_smap_slot(&u->asked, id);
  uintptr_t now = (uintptr_t)(loop_now(u->ctx->loop) / NS_PER_SEC),
            interval = (uintptr_t)(PB_GET(spec->update, interval_ms, DEFAULT_INTERVAL_MS) / 1000);
  if (*asked && now - (uintptr_t)*asked < interval)
    return false;
  *asked = (void *)now;
  return true;
}

static void on_timer(void *arg) {
  struct image_updates *u = arg;
  const struct controller_context *ctx = u->ctx;
  struct api_records all = api_records(ctx->cache, API_SERVICES);
  bool may_update = ctx->store->is_connected(ctx->host) && controller_leads(ctx) && !recovery_delays_deploys(ctx->cache);
  for (const Model__Service *s; may_update && (s = api_next(&all));) {
    const Model__ServiceSpec *spec = spec_of(ctx->cache, s);
    struct err err;
    if (!spec || !is_due(u, s, spec))
      continue;
    snprintf(u->project, sizeof u->project, "%s", s->project);
    snprintf(u->name, sizeof u->name, "%s", s->name);
    json_t *request = request_for(ctx, spec, &err);
    u->task = request ? git_task_start(ctx->loop, request, on_tags, u, &err) : NULL;
    if (u->task)
      return; /* on_tags() continues */
    record_failure(u, err.msg);
  }
  controller_run_in(&u->controller, EVERY);
}

static void stop(void *arg) {
  struct image_updates *u = arg;
  git_task_cancel(u->task);
  api_smap_clear(&u->asked, NULL);
  api_smap_clear(&u->failures, free);
}

static void start(void *arg) {
  struct image_updates *u = arg;
  u->ctx = u->controller.ctx;
  controller_run_in(&u->controller, EVERY);
}

const struct controller_ops images_controller = {
    .size = sizeof(struct image_updates),
    .start = start,
    .run = on_timer,
    .stored = on_stored,
    .stop = stop,
};
