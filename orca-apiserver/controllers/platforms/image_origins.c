#include "orca-apiserver/controllers/platforms/image_origins.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/kept_images.h"
#include "orca-apiserver/state/pushed_images.h"

#define RETRY (1800 * NS_PER_SEC) /* registries limit the rate of requests */

/* Docker Hub denies access to a repository that does not exist. An outage or a rate limit proves nothing. */
static bool registry_lacks(const struct image_finding *finding) {
  static const char *const words[] = {"denied", "unauthorized", "no basic auth", "not found", "manifest unknown", "name unknown"};
  for (size_t i = 0; i < sizeof words / sizeof *words; i++)
    if (strcasestr(finding->error, words[i]))
      return true;
  return false;
}

static void on_findings(void *arg, const struct image_finding *findings, size_t count) {
  struct image_origins *origins = arg;
  origins->lookup = NULL;

  uint64_t mod;
  const Model__RevisionStatus *stored = api_record_at(origins->controller->ctx->cache, API_REVISION_STATUS, origins->key, &mod);
  if (!stored || mod != origins->mod)
    return;

  AUTO_PB Model__RevisionStatus *status = (void *)pb_clone(&stored->base);
  size_t capacity = status->n_unpublished;
  bool decided = true;
  for (const struct image_finding *finding = findings; finding < findings + count; finding++) {
    if (!image_finding_needs_registry(finding) || names_contain(status->unpublished, status->n_unpublished, finding->name))
      continue;
    if (registry_lacks(finding))
      ARRAY_PUSH(status->unpublished, status->n_unpublished, capacity) = xstrdup(finding->name);
    else
      decided = false;
  }

  if (decided)
    PB_SET(status, origins_known, true);
  else
    api_smap_slot(&origins->undecided, origins->key);
  if (pb_equal(&stored->base, &status->base))
    return;

  struct storec_txn *txn = storec_txn_new();
  api_put_at(txn, origins->key, mod, &status->base);
  controller_commit(origins->controller, txn);
}

static bool needs_lookup(const struct api_cache *cache, const Model__Revision *revision, const Model__RevisionStatus *status) {
  if (!status || status->origins_known || !revision->spec || revision->spec->module)
    return false;

  const Model__NodeStatus *resolver = api_cache_node_status(cache, PB_STR(status->node));
  if (!resolver || !resolver->containerd_store || !revision_keeps_images(cache, revision))
    return false;

  bool has_digest = false;
  for (size_t i = 0; i <= revision->spec->n_containers; i++) {
    const char *resolved = revision_resolved_image(status, container_name(revision->spec, i));
    if (!resolved)
      return false;
    has_digest |= strchr(resolved, '@') != NULL;
  }
  return has_digest;
}

static void start_next_lookup(struct image_origins *origins) {
  const struct controller_context *ctx = origins->controller->ctx;
  struct api_records all = api_records(ctx->cache, API_REVISIONS);

  for (const Model__Revision *revision; !origins->lookup && (revision = api_next(&all));) {
    key_numbered(origins->key, KEY_REVISION_STATUS, revision->project, revision->name, revision->number);
    const Model__RevisionStatus *status = api_record_at(ctx->cache, API_REVISION_STATUS, origins->key, &origins->mod);
    if (!api_smap_has(&origins->undecided, origins->key) && needs_lookup(ctx->cache, revision, status))
      origins->lookup = image_lookup_start(ctx, revision, origins->turn, on_findings, origins);
  }
}

void image_origins_step(struct image_origins *origins) {
  const struct controller_context *ctx = origins->controller->ctx;

  if (origins->lookup || origins->controller->storing || ctx->cache->revision < origins->controller->revision)
    return;
  if (!masters_have_feature_level(ctx->cache, FEATURE_LEVEL_RECOVERY))
    return;

  if (loop_now(ctx->loop) >= origins->retry_at) {
    api_smap_clear(&origins->undecided, NULL);
    origins->retry_at = loop_now(ctx->loop) + RETRY;
    origins->turn++;
  }
  start_next_lookup(origins);
}

void image_origins_fini(struct image_origins *origins) {
  image_lookup_cancel(origins->lookup);
  api_smap_clear(&origins->undecided, NULL);
}
