#include "orca-apiserver/controllers/images/image_updates.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/image_ref.h"
#include "common/log.h"
#include "common/spec/image_update.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/git_task.h"
#include "orca-apiserver/git/registry_login.h"
#include "orca-apiserver/rest/worker.h"

#define EVERY (5 * NS_PER_SEC) /* looks which services are due, in the cache alone */
#define DEFAULT_INTERVAL_MS 300000
#define ACTOR "update"

struct image_updates {
  struct worker worker;
  struct api *api;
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
    log_warn("an image was not updated", "project", u->project, "service", u->name, "error", err->msg);
  worker_run_in(&u->worker, 0);
}

/* The image with another tag. A digest is left out: it was that of the old one. */
static void with_tag(const char *image, const struct image_ref *ref, const char *tag, char out[600]) {
  size_t len = strcspn(image, "@"), tail = strlen(ref->tag) + 1;
  snprintf(out, 600, "%.*s:%s", (int)(len > tail ? len - tail : 0), image, tag);
}

static bool store_update(struct image_updates *u, const Model__Service *old, uint64_t mod, const Model__ServiceSpec *spec, const char *image) {
  struct api *api = u->api;
  struct storec_txn *txn = storec_txn_new();
  struct err err;
  if (api_deploy_image(&api->writer, old, mod, image, ACTOR, txn, &err) < 0) {
    storec_txn_free(txn);
    return false;
  }
  api_service_event(api, txn, NULL, "service.updated", old->project, old->name, "from %s to %s", PB_STR(spec->image), image);
  worker_commit(&u->worker, txn);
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
    api_service_event(u->api, txn, NULL, "service.update_failed", u->project, u->name, "its registry was not asked for newer versions: %s", why);
    api_commit(u->api, txn, api_ignore_commit, NULL);
  }
}

static void on_tags(void *arg, json_t *answer, const struct err *err) {
  struct image_updates *u = arg;
  const struct api_cache *cache = &u->api->cache;
  uint64_t mod;
  const char *why = err ? err->msg : json_string_value(json_object_get(answer, "error"));
  const Model__Service *s = api_cache_service(cache, u->project, u->name, &mod);
  const Model__ServiceSpec *spec = s ? spec_of(cache, s) : NULL;
  struct image_ref ref;
  u->task = NULL;
  record_failure(u, why ? why : "");
  if (!spec || image_ref_parse(PB_STR(spec->image), &ref) < 0) {
    worker_run_in(&u->worker, 0);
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
  if (newest == ref.tag || !store_update(u, s, mod, spec, image))
    worker_run_in(&u->worker, 0);
}

/* ---- which service is next ---- */

static json_t *request_for(const struct api *api, const Model__ServiceSpec *spec, struct err *err) {
  struct image_ref ref;
  if (image_ref_parse(PB_STR(spec->image), &ref) < 0) {
    err_set(err, ERR_INVALID, "%.200s is not the name of an image", PB_STR(spec->image));
    return NULL;
  }
  json_t *tags = registry_login_for(&api->cache, &api->keyring, PB_STR(spec->project), ref.registry, err);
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
  uintptr_t now = (uintptr_t)(loop_now(u->api->loop) / NS_PER_SEC),
            interval = (uintptr_t)(PB_GET(spec->update, interval_ms, DEFAULT_INTERVAL_MS) / 1000);
  if (*asked && now - (uintptr_t)*asked < interval)
    return false;
  *asked = (void *)now;
  return true;
}

static void on_timer(void *arg) {
  struct image_updates *u = arg;
  struct api *api = u->api;
  struct api_records all = api_records(&api->cache, API_SERVICES);
  for (const Model__Service *s; api->store_connected && api_leads(api) && (s = api_next(&all));) {
    const Model__ServiceSpec *spec = spec_of(&api->cache, s);
    struct err err;
    if (!spec || !is_due(u, s, spec))
      continue;
    snprintf(u->project, sizeof u->project, "%s", s->project);
    snprintf(u->name, sizeof u->name, "%s", s->name);
    json_t *request = request_for(api, spec, &err);
    u->task = request ? git_task_start(api->loop, request, on_tags, u, &err) : NULL;
    if (u->task)
      return; /* on_tags() continues */
    record_failure(u, err.msg);
  }
  worker_run_in(&u->worker, EVERY);
}

static void stop(void *arg) {
  struct image_updates *u = arg;
  git_task_cancel(u->task);
  api_smap_clear(&u->asked, NULL);
  api_smap_clear(&u->failures, free);
}

void image_updates_open(struct api *api) {
  static const struct worker_ops ops = {.run = on_timer, .stored = on_stored, .stop = stop};
  struct image_updates *u = worker_new(api, sizeof *u, &ops);
  u->api = api;
  worker_run_in(&u->worker, EVERY);
}
