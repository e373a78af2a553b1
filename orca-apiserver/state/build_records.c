#include "orca-apiserver/state/build_records.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/context/builder.h"
#include "common/crypto/crypto.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/image_copies.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/records.h"

#define RECENT_MS (INT64_C(3600) * 1000) /* later, nodes may have removed an image that nothing uses */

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

const Model__Revision *build_first_revision(const struct api_cache *cache, const Model__Build *build) {
  struct api_records all = api_records_of(cache, API_REVISIONS, build->project, build->service);

  for (const Model__Revision *revision; *PB_STR(build->image) && (revision = api_next(&all));)
    if (revision->spec && strcmp(PB_STR(revision->spec->image), build->image) == 0)
      return revision;
  return NULL;
}

/* Returns the latest rehearsal of the build's image if it is running or has not passed, or else NULL. */
static const Model__Operation *blocking_rehearsal(const struct api_cache *cache, const Model__Build *build) {
  struct api_records all = api_records(cache, API_OPERATIONS);
  const Model__Operation *newest = NULL;

  for (const Model__Operation *operation; *PB_STR(build->image) && (operation = api_next(&all));) {
    const Model__RehearsalWork *work = operation->rehearsal;
    bool has_image = work && work->update && strcmp(PB_STR(work->update->image), build->image) == 0;
    if (has_image && (!newest || operation->created_revision > newest->created_revision))
      newest = operation;
  }
  return newest && newest->rehearsal->result != MODEL__REHEARSAL_RESULT__REHEARSAL_PASSED ? newest : NULL;
}

bool build_is_withheld(const struct api_cache *cache, const Model__Build *build) {
  return (*PB_STR(build->sources) || blocking_rehearsal(cache, build)) && !build_first_revision(cache, build);
}

const char *api_builder_name(const Model__ServiceSpec *spec) {
  return spec_inherits(spec) ? spec->inherit : spec->name;
}

bool api_build_is_stuck(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__Build *build = api_build_get(cache, spec->project, api_builder_name(spec), 0, NULL);
  const Model__Operation *rehearsal = build ? blocking_rehearsal(cache, build) : NULL;
  if (rehearsal)
    return rehearsal->ended_ms != 0;
  if (build && !(build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED && build_is_withheld(cache, build)))
    return build->state == MODEL__BUILD_STATE__BUILD_FAILED;

  const Model__ServiceSpec *builder = spec_inherits(spec) ? build_spec(cache, spec->project, spec->inherit) : spec;
  return !builder || !*PB_STR(builder->build->repo);
}

static void explain_failure(const struct api_cache *cache, const char *project, const char *name, const Model__Build *build, char out[400]) {
  const Model__ServiceSpec *spec = build_spec(cache, project, name);
  bool has_repo = spec && spec->build && *PB_STR(spec->build->repo);
  AUTO_FREE char *remedy = has_repo ? xasprintf("; to retry, run `orcactl build %s/%s`", project, name) : xstrdup("");
  text_format_elided(out, 400, "build %" PRIu64 " failed: %s%s", build->number, PB_STR(build->error), remedy);
}

void api_build_explain(const struct api_cache *cache, const char *project, const char *name, char out[400]) {
  const Model__Build *build = api_build_get(cache, project, name, 0, NULL);
  const Model__Operation *rehearsal = build ? blocking_rehearsal(cache, build) : NULL;

  if (rehearsal)
    text_format_elided(out, 400, "build %" PRIu64 " %s: see `orcactl operations follow %s`", build->number,
                       rehearsal->ended_ms ? "did not pass its rehearsal" : "is being rehearsed", rehearsal->id);
  else if (!build)
    snprintf(out, 400, "waiting for the first build (from git, or from `orcactl deploy --build DIR`)");
  else if (build->state == MODEL__BUILD_STATE__BUILD_FAILED)
    explain_failure(cache, project, name, build, out);
  else if (api_build_is_over(build))
    snprintf(out, 400, "build %" PRIu64 " finished, but this revision has no image: run `orcactl build` or deploy again", build->number);
  else
    snprintf(out, 400, "its image is being built: build %" PRIu64 " is %s", build->number, api_build_state_text(build->state));
}

const Model__ServiceSpec *build_spec(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__Job *job = service ? NULL : api_cache_job(cache, project, name, NULL);
  if (service ? service->stopped : !job || job->suspended)
    return NULL;
  const Model__ServiceSpec *spec = api_spec(cache, project, name, service ? service->revision : job->revision);
  return spec && spec->build ? spec : NULL;
}

const Model__Build *build_unresolved_failure(const struct api_cache *cache, const char *project, const char *name) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BUILDS, project, name, &count);
  if (!count || !build_spec(cache, project, name))
    return NULL;

  for (size_t i = count; i-- > 0;) {
    const Model__Build *build = API_MSG(&list[i], Model__Build);
    if (build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED)
      return NULL;

    bool is_cancelled = strncmp(PB_STR(build->error), BUILD_CANCELLED_BY, strlen(BUILD_CANCELLED_BY)) == 0;
    bool is_of_upload = *PB_STR(build->sources) && !*PB_STR(build->commit);
    if (build->state == MODEL__BUILD_STATE__BUILD_FAILED && !is_cancelled && !is_of_upload)
      return build;
  }
  return NULL;
}

bool build_first_is_under_way(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  const Model__ServiceSpec *built = spec->inherit ? api_deployed_spec(cache, spec->project, spec->inherit) : spec;
  if (!built || !spec_awaits_build(built))
    return false;

  const Model__Build *build = api_build_get(cache, built->project, built->name, 0, NULL);
  return build && !blocking_rehearsal(cache, build) ? !api_build_is_over(build) : !api_build_is_stuck(cache, built);
}

static bool runs_image(const struct api_cache *cache, const char *project, const char *name, uint64_t revision, const char *image) {
  const Model__ServiceSpec *spec = api_spec(cache, project, name, revision);
  return spec && strcmp(PB_STR(spec->image), image) == 0;
}

static bool cannot_start(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  struct api_records all = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&all));) {
    const Model__InstanceStatus *status = api_cache_instance_status(cache, instance);
    if (status && status->phase == MODEL__PHASE__PHASE_FAILED)
      return true;
  }
  return rollout && rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK;
}

bool build_image_is_used(const struct api_cache *cache, const char *project, const char *image, bool *ret_failing) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, project), jobs = api_records_of_project(cache, API_JOBS, project);
  bool used = false, failing = false;
  for (const Model__Service *service; (service = api_next(&services));)
    if (runs_image(cache, project, service->name, service->revision, image)) {
      used = true;
      failing |= cannot_start(cache, service);
    }
  for (const Model__Job *job; (job = api_next(&jobs));)
    if (runs_image(cache, project, job->name, job->revision, image)) {
      const Model__JobRun *last = api_last_run(cache, project, job->name, true);
      used = true;
      failing |= last && last->state == MODEL__RUN_STATE__RUN_FAILED && !last->has_exit_code;
    }
  if (ret_failing)
    *ret_failing = failing;
  return used;
}

bool build_image_is_unavailable(const struct api_cache *cache, const Model__Build *build) {
  const char *id = built_image_id(PB_STR(build->image));
  return id && image_is_unavailable(cache, id, PB_STR(build->node));
}

const Model__Build *build_of_sources(const struct api_cache *cache, const Model__ServiceSpec *spec, const char *sources, int64_t now_ms) {
  struct api_records all = api_records_of_project(cache, API_BUILDS, spec->project);
  const Model__ServiceSpec *current = build_spec(cache, spec->project, spec->name);
  const Model__Build *found = NULL;
  for (const Model__Build *build; (build = api_next(&all));) {
    bool failing;
    if (build->state != MODEL__BUILD_STATE__BUILD_SUCCEEDED || strcmp(PB_STR(build->sources), sources) != 0)
      continue;
    bool used = build_image_is_used(cache, spec->project, PB_STR(build->image), &failing);
    if (failing || build_image_is_unavailable(cache, build) || (!used && now_ms - build->ended_ms > RECENT_MS))
      continue;
    if (current && strcmp(PB_STR(current->image), PB_STR(build->image)) == 0)
      return build;
    found = !found || build->ended_ms > found->ended_ms ? build : found;
  }
  return found;
}

static bool output_contains(const Model__Build *build, const char *text) {
  return build->output.len && memmem(build->output.data, build->output.len, text, strlen(text));
}

/* Earlier releases recorded no builder. Only a complete log can show that it was not nixpacks, whose base image has that name. */
static const char *builder_from_output(const Model__Build *build) {
  bool is_complete = PB_GET(build, written, 0) <= build->output.len && output_contains(build, "Successfully built");
  return is_complete && !output_contains(build, "nixpacks") ? BUILDER_DOCKERFILE : BUILDER_NIXPACKS;
}

const char *build_last_builder(const struct api_cache *cache, const char *project, const char *name) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_BUILDS, project, name, &count);
  const char *inherited = "";

  for (size_t i = count; i-- > 0;) {
    const Model__Build *build = API_MSG(&list[i], Model__Build);
    if (build->state == MODEL__BUILD_STATE__BUILD_SUCCEEDED)
      return *PB_STR(build->builder) ? build->builder : builder_from_output(build);
    if (!*inherited)
      inherited = PB_STR(build->builder);
  }
  return inherited;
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
  b->builder = xstrdup(build_last_builder(cache, spec->project, spec->name)); /* outlives the last successful build's record */
  PB_SET(b, number, last ? last->number + 1 : 1);
  PB_SET(b, created_ms, now_ms);
  return b;
}
