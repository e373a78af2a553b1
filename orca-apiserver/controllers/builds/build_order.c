#include "orca-apiserver/controllers/builds/build_order.h"

#include "common/cleanup.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/job_runs.h"

/* The n-th of depends_on, if that is a job of the project that is built from the same branch. */
static const Model__ServiceSpec *job_of_same_branch(const struct api_cache *cache, const Model__ServiceSpec *spec, size_t n) {
  const Model__Job *job = api_job_referenced(cache, spec->project, spec->depends_on[n]);
  const Model__ServiceSpec *other = job && strcmp(job->project, spec->project) == 0 ? build_spec(cache, job->project, job->name) : NULL;
  if (!other || !other->build->repo || !git_address_same(other->build->repo, PB_STR(spec->build->repo)))
    return NULL;
  return strcmp(other->build->branch ? other->build->branch : "main", spec->build->branch ? spec->build->branch : "main") == 0 ? other : NULL;
}

const Model__ServiceSpec *build_next_prerequisite(const struct api_cache *cache, const Model__ServiceSpec *spec, size_t *cursor) {
  size_t bases = spec->build->n_images;

  while (*cursor < bases + spec->n_depends_on) {
    size_t n = (*cursor)++;
    const Model__ServiceSpec *other =
        n < bases ? build_spec(cache, spec->project, spec->build->images[n]->value) : job_of_same_branch(cache, spec, n - bases);
    if (other && other->build->repo)
      return other;
  }
  return NULL;
}

static void collect_prerequisites(const struct api_cache *cache, const Model__ServiceSpec *spec, json_t *names) {
  size_t cursor = 0;
  for (const Model__ServiceSpec *other; (other = build_next_prerequisite(cache, spec, &cursor));) {
    if (json_object_get(names, other->name))
      continue;

    json_object_set_new(names, other->name, json_true());
    collect_prerequisites(cache, other, names);
  }
}

bool build_waits_for_itself(const struct api_cache *cache, const Model__ServiceSpec *spec) {
  AUTO_JSON json_t *names = json_object();
  collect_prerequisites(cache, spec, names);
  return json_object_get(names, spec->name) != NULL;
}
