#include "orca-apiserver/git/push_requests.h"

#include <assert.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/repositories/repository_link.h"

uint64_t push_request_build(const struct push_requests *r, const Model__ServiceSpec *spec, struct err *err) {
  AUTO_FREE char *id = xasprintf("%s/%s", spec->project, spec->name);
  void **number = api_smap_slot(r->added, id);
  if (!*number)
    *number = (void *)(uintptr_t)build_request(r->writer, spec->project, spec->name, "webhook", r->txn, err);
  return (uintptr_t)*number;
}

static bool builds_branch(const Model__ServiceBuild *build, const char *repo, const char *branch) {
  char name[GIT_NAME_MAX];
  if (!*PB_STR(build->repo) || !git_address_name(build->repo, name) || strcasecmp(name, repo) != 0)
    return false;
  return !*branch || strcmp(build->branch ? build->branch : "main", branch) == 0;
}

size_t push_request_builds(const struct push_requests *r, const char *project, const char *repo, const char *branch, const char *except) {
  AUTO_FREE const Model__ServiceSpec **specs = preview_source_specs(r->writer->cache, project);
  size_t count = 0;

  for (size_t i = 0; specs[i]; i++) {
    const Model__ServiceSpec *spec = build_spec(r->writer->cache, project, specs[i]->name);
    if (!spec || strcmp(spec->name, except) == 0 || !builds_branch(spec->build, repo, branch))
      continue;

    struct err err;
    uint64_t number = push_request_build(r, spec, &err);
    assert(number); /* only a spec without a repository is refused */
    count++;
  }
  return count;
}

size_t push_request_syncs(const struct push_requests *r, const char *project, const char *repo, const char *branch) {
  struct api_records links = api_records(r->writer->cache, API_REPOSITORIES);
  size_t count = 0;

  for (const Model__RepositoryLink *link; (link = api_next(&links));) {
    bool is_of_project = strcmp(link->project, project) == 0 || strcmp(PB_STR(link->preview_of), project) == 0;
    bool is_of_branch = !*branch || !*PB_STR(link->branch) || strcmp(link->branch, branch) == 0;
    if (!is_of_project || !is_of_branch || !repository_link_matches(link, repo))
      continue;

    if (!api_smap_has(r->added, link->project))
      repository_link_put_request(r->writer->cache, link->project, r->txn);
    api_smap_slot(r->added, link->project);
    count++;
  }
  return count;
}
