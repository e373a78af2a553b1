#include "orca-apiserver/state/build_records.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

const char *api_build_state_text(Model__BuildState state) {
  switch (state) {
  case MODEL__BUILD_STATE__BUILD_QUEUED:
    return "queued";
  case MODEL__BUILD_STATE__BUILD_RUNNING:
    return "running";
  case MODEL__BUILD_STATE__BUILD_SUCCEEDED:
    return "succeeded";
  case MODEL__BUILD_STATE__BUILD_FAILED:
    return "failed";
  case _MODEL__BUILD_STATE_IS_INT_SIZE:
    break;
  }
  return "unknown";
}

bool api_build_is_over(const Model__Build *build) {
  return build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED || build->state == MODEL__BUILD_STATE__BUILD_FAILED;
}

const Model__Build *api_build_get(const struct api_cache *cache, const char *project, const char *name, uint64_t number, uint64_t *mod) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BUILDS, project, name, &count);
  for (size_t i = count; i-- > 0;) {
    const Model__Build *build = API_MSG(&list[i], Model__Build);
    if (number && build->number != number)
      continue;
    if (mod)
      *mod = ((const struct api_object *)list[i].value)->mod;
    return build;
  }
  return NULL;
}

const Model__Build *api_build_last_good(const struct api_cache *cache, const char *project, const char *name) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BUILDS, project, name, &count);
  for (size_t i = count; i-- > 0;)
    if (API_MSG(&list[i], Model__Build)->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED)
      return API_MSG(&list[i], Model__Build);
  return NULL;
}

bool api_build_is_stuck(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Build *build = api_build_get(cache, spec->project, spec->name, 0, NULL);
  return build ? build->state == MODEL__BUILD_STATE__BUILD_FAILED : !*PB_STR(spec->build->repo);
}

void api_build_explain(const struct api_cache *cache, const char *project, const char *name, char out[400]) {
  const Model__Build *build = api_build_get(cache, project, name, 0, NULL);
  if (!build)
    snprintf(out, 400, "its image was not built yet: push to its branch, or `orcactl deploy --build DIR`");
  else if (build->state == MODEL__BUILD_STATE__BUILD_FAILED)
    snprintf(out, 400, "build %" PRIu64 " has failed: %.300s", build->number, PB_STR(build->error));
  else
    snprintf(out, 400, "its image is being built: build %" PRIu64 " is %s", build->number, api_build_state_text(build->state));
}

const Model__ServiceSpec *build_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__Revision *r = service ? api_cache_revision(cache, service->project, service->name, service->revision) : NULL;
  return r && r->spec && r->spec->build && !PB_GET(service, stopped, false) ? r->spec : NULL;
}

void build_settings(const Model__ServiceBuild *build, uint8_t out[32]) {
  struct buf packed = BUF_INIT((size_t)1 << 20);
  pb_pack(&build->base, &packed);
  crypto_sha256(buf_str(&packed), packed.len, out);
  buf_free(&packed);
}

Model__Build *build_record_new(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *by, int64_t now_ms) {
  const Model__Build *last = api_build_get(cache, spec->project, spec->name, 0, NULL);
  Model__Build *b = pb_new(&model__build__descriptor);
  uint8_t *settings = xmalloc(32);
  build_settings(spec->build, settings);
  PB_SET(b, settings, ((ProtobufCBinaryData){32, settings}));
  b->project = xstrdup(spec->project);
  b->service = xstrdup(spec->name);
  b->by = xstrdup(by);
  PB_SET(b, number, last ? last->number + 1 : 1);
  PB_SET(b, created_ms, now_ms);
  return b;
}
