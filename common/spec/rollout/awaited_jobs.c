#include "common/spec/rollout/awaited_jobs.h"

#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"

struct search {
  const Model__ServiceSpec *dependent;
  spec_lookup_fn *lookup;
  const void *arg;
  struct awaited_jobs found; /* also has the services on the way */
};

static bool is_scheduled(const Model__ServiceSpec *spec) {
  return spec->job && *PB_STR(spec->job->schedule);
}

static bool is_in_same_project(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return strcmp(PB_STR(a->project), PB_STR(b->project)) == 0;
}

static bool is_same(const Model__ServiceSpec *a, const Model__ServiceSpec *b) {
  return is_in_same_project(a, b) && strcmp(PB_STR(a->name), PB_STR(b->name)) == 0;
}

static const Model__ServiceSpec *find_dependency(const struct search *search, const Model__ServiceSpec *spec, size_t n) {
  const char *reference = spec_dependency(spec, n), *slash = strchr(reference, '/');
  if (!slash)
    return search->lookup(search->arg, PB_STR(spec->project), reference);

  char project[64];
  snprintf(project, sizeof project, "%.*s", (int)(slash - reference), reference);
  return search->lookup(search->arg, project, slash + 1);
}

/* Returns whether the search follows this dependency. It skips a job named in `starts_after` (by_start), whose result is not awaited. It follows a
 * service only for a Compose dependent without a schedule. */
static bool passes_wait_on(const Model__ServiceSpec *dependent, const Model__ServiceSpec *other, bool by_start) {
  if (other->job)
    return !by_start && !is_scheduled(other);
  return dependent->compose && !is_scheduled(dependent);
}

static void add(struct search *search, const Model__ServiceSpec *other) {
  struct awaited_jobs *found = &search->found;
  if (found->count == AWAITED_JOBS_MAX || is_same(other, search->dependent))
    return;

  for (size_t i = 0; i < found->count; i++)
    if (is_same(found->list[i], other))
      return;
  found->list[found->count++] = other;
}

static void add_dependencies(struct search *search, const Model__ServiceSpec *spec) {
  for (size_t n = 0; spec_dependency(spec, n); n++) {
    const Model__ServiceSpec *other = find_dependency(search, spec, n);
    if (!other || !passes_wait_on(search->dependent, other, n >= spec->n_depends_on))
      continue;

    if (spec == search->dependent || is_in_same_project(other, search->dependent))
      add(search, other);
  }
}

struct awaited_jobs awaited_jobs_of(const Model__ServiceSpec *spec, spec_lookup_fn *lookup, const void *arg) {
  struct awaited_jobs jobs = {0};
  if (!spec)
    return jobs;

  struct search search = {.dependent = spec, .lookup = lookup, .arg = arg};
  add_dependencies(&search, spec);
  size_t direct_count = search.found.count;

  for (size_t i = 0; i < search.found.count; i++) {
    const Model__ServiceSpec *other = search.found.list[i];
    if (is_in_same_project(other, spec))
      add_dependencies(&search, other);
    if (!other->job)
      continue;

    jobs.list[jobs.count++] = other;
    jobs.direct_count += i < direct_count;
  }
  return jobs;
}
