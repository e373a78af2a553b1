#include "orca-apiserver/deploy/previews/preview_body.h"

#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/spec.h"
#include "orca-apiserver/deploy/previews/preview_database.h"
#include "orca-apiserver/deploy/previews/preview_egress.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/team/team_policy.h"

struct copying {
  const struct api_cache *cache;
  const Model__Preview *preview;
  const Model__ServiceSpec *const *sources;
  struct api_smap servers; /* production's, which the copies may not reach */
  struct api_smap jobs;    /* the names of those that are copied */
  bool requires_login;
  json_t *body;
};

static bool is_active(const Model__Service *service) {
  return !service || (!service->stopped && !service->leaving);
}

const Model__ServiceSpec **preview_active_specs(const struct api_cache *cache, const char *project) {
  const Model__ServiceSpec **specs = preview_source_specs(cache, project);
  size_t count = 0;

  for (size_t i = 0; specs[i]; i++) {
    const Model__Service *service = api_cache_service(cache, project, specs[i]->name, NULL);
    if (is_active(service) && is_active(process_parent(cache, specs[i], NULL)))
      specs[count++] = specs[i];
  }
  specs[count] = NULL;
  return specs;
}

/* reference: NAME or PROJECT/NAME. */
static const Model__ServiceSpec *find_job(const struct copying *c, const char *reference) {
  size_t len = strlen(c->preview->from);
  if (strncmp(reference, c->preview->from, len) == 0 && reference[len] == '/')
    reference += len + 1;

  for (size_t i = 0; c->sources[i]; i++)
    if (c->sources[i]->job && strcmp(c->sources[i]->name, reference) == 0)
      return c->sources[i];
  return NULL;
}

static const Model__PreviewRules *parent_rules(const struct copying *c, const Model__ServiceSpec *child) {
  for (size_t i = 0; spec_inherits(child) && c->sources[i]; i++)
    if (strcmp(c->sources[i]->name, child->inherit) == 0)
      return c->sources[i]->preview;
  return NULL;
}

static void copy_with_jobs(struct copying *c, const Model__ServiceSpec *service) {
  AUTO_FREE const Model__ServiceSpec **left = NULL;
  size_t count = 0, size = 0;
  ARRAY_PUSH(left, count, size) = service;

  while (count) {
    const Model__ServiceSpec *source = left[--count];
    AUTO_PB Model__ServiceSpec *copy = preview_spec(source, c->preview);
    preview_deny_servers(copy, source->preview, parent_rules(c, source), &c->servers);
    preview_database_await(copy, c->sources);
    if (copy->n_domains && (c->requires_login || team_protects_preview(c->cache, c->preview, source->name)))
      team_auth_turn_on(&copy->proxy);
    json_array_append_new(json_object_get(c->body, source->job ? "jobs" : "services"), spec_service_to_json(copy));

    for (size_t i = 0; spec_dependency(source, i); i++) {
      const Model__ServiceSpec *job = find_job(c, spec_dependency(source, i));
      if (!job || api_smap_has(&c->jobs, job->name))
        continue;

      api_smap_slot(&c->jobs, job->name);
      ARRAY_PUSH(left, count, size) = job;
    }
  }
}

json_t *preview_body(const struct api_cache *cache, const struct keyring *keyring, const Model__Preview *preview,
                     const Model__ServiceSpec *const *sources, struct err *err) {
  if (preview_check_env_files(cache, preview, err) < 0)
    return NULL;

  struct copying c = {.cache = cache, .preview = preview, .sources = sources};
  for (size_t i = 0; sources[i]; i++)
    c.requires_login |= team_auth_covers_previews(sources[i]);

  if (preview_find_servers(cache, keyring, preview->from, &c.servers, err) == 0)
    c.body = allocated(json_pack("{s:[], s:[]}", "services", "jobs"));

  for (size_t i = 0; c.body && sources[i]; i++)
    if (!sources[i]->job)
      copy_with_jobs(&c, sources[i]);

  api_smap_clear(&c.jobs, NULL);
  api_smap_clear(&c.servers, NULL);
  return c.body;
}
