#include "orca-apiserver/deploy/previews/preview_spec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/git_address.h"
#include "common/spec/pairs.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec_reach.h"
#include "orca-apiserver/deploy/previews/preview_database.h"
#include "orca-apiserver/deploy/previews/preview_files.h"
#include "orca-apiserver/state/records.h"

const Model__Preview *preview_get(const struct api_cache *cache, const char *name, uint64_t *mod) {
  char key[KEY_MAX];
  key_named(key, KEY_PREVIEWS, name);
  const struct api_object *object = api_cache_object(cache, API_PREVIEWS, key);
  if (mod)
    *mod = object ? object->mod : 0;
  return object ? (const Model__Preview *)(const void *)object->msg : NULL;
}

const Model__ServiceSpec **preview_source_specs(const struct api_cache *cache, const char *project) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, project);
  struct api_records jobs = api_records_of_project(cache, API_JOBS, project);
  const Model__ServiceSpec **specs = xcalloc(services.count + jobs.count + 1, sizeof *specs);
  size_t count = 0;

  for (const Model__Service *service; (service = api_next(&services));) {
    const Model__ServiceSpec *spec = api_service_spec(cache, service);
    if (spec)
      specs[count++] = spec;
  }

  for (const Model__Job *job; (job = api_next(&jobs));) {
    const Model__ServiceSpec *spec = api_spec(cache, project, job->name, job->revision);
    if (spec && !job->task)
      specs[count++] = spec;
  }
  return specs;
}

void preview_domain(const char *domain, const char *name, char out[PREVIEW_DOMAIN_MAX]) {
  bool wildcard = strncmp(domain, "*.", 2) == 0;
  snprintf(out, PREVIEW_DOMAIN_MAX, "%s%s.%s", wildcard ? "*." : "", name, domain + (wildcard ? 2 : 0));
}

bool preview_builds(const Model__ServiceSpec *spec, const Model__Preview *preview) {
  char mine[GIT_NAME_MAX], wanted[GIT_NAME_MAX];
  if (!spec->build || !*PB_STR(spec->build->repo))
    return false;
  return !*PB_STR(preview->repo) ||
         (git_address_name(spec->build->repo, mine) && git_address_name(preview->repo, wanted) && strcasecmp(mine, wanted) == 0);
}

static void set_text(char **field, const char *text) {
  char *copy = xstrdup(text);
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = copy;
}

static void drop_text(char **field) {
  if (*field != protobuf_c_empty_string)
    free(*field);
  *field = NULL;
}

/* "shop/db" in a service of shop becomes "db": the preview has its own. */
static void own_reference(char **reference, const char *from) {
  size_t n = strlen(from);
  char *own = *reference && strncmp(*reference, from, n) == 0 && (*reference)[n] == '/' ? *reference + n + 1 : NULL;
  if (own)
    set_text(reference, own);
}

/* The allow-list. A preview must not take the project's ports or write to its other data, and a fork's code gets nothing of the host. */
static bool keeps(void *arg, const struct spec_value *value) {
  const bool fork = ((const Model__Preview *)arg)->fork;
  switch (value->reaches) {
  case REACH_NOTHING:
  case REACH_PROJECT:
  case REACH_SERVICE:
  case REACH_SERVICE_BY_LABEL:
  case REACH_DOMAIN: /* gets the preview's name */
  case REACH_IMAGE:
  case REACH_STORED_FILE:
  case REACH_AUTH_ADDRESS: /* without it, everybody could enter */
  case REACH_URL:
  case REACH_MODULE:
  case REACH_SECRET: /* a fork has random values */
  case REACH_SECRETS_IN_TEXT:
  case REACH_REPOSITORY:
    return true;
  case REACH_NETWORK_BY_NAME:
    return strcmp(value->text, "host") != 0;
  case REACH_PATH:
    if (*value->text == '/')
      PB_SET((Model__Mount *)value->table, read_only, 1);
    return *value->text != '/' || !fork;
  case REACH_PRIVILEGES:
  case REACH_DEVICE:
  case REACH_CAPABILITY:
  case REACH_GPU:
  case REACH_BUILD_SECRET:
    return !fork;
  case REACH_ISOLATION: /* a MAC address can't be there twice */
    return !spec_option_need(value, &(struct spec_need){0}) || (!fork && strcmp(value->key, "mac_address") != 0);
  case REACH_INTERNAL_NETWORK:
  case REACH_VOLUME_DRIVER:
  case REACH_VOLUME_OPTIONS:
  case REACH_DOCKER_VOLUME:
  case REACH_NODE_PORT:
    break;
  }
  return false;
}

/* One instance with data of its own, and without what keeps a service alive for long. */
static void make_small(Model__ServiceSpec *s) {
  for (size_t i = 0; i < s->n_volumes; i++) {
    s->volumes[i]->has_shared = s->volumes[i]->shared = 0;
    s->volumes[i]->has_replicate_ms = 0;
    s->volumes[i]->replicate_ms = 0;
    if (spec_seed_is_streamed(s->volumes[i])) { /* nobody would send it */
      drop_text(&s->volumes[i]->seed);
      drop_text(&s->volumes[i]->seed_version);
      PB_SET(s->volumes[i], nocopy, true);
    }
  }
  drop_text(&s->tls_cert);
  drop_text(&s->tls_key);
  pb_free(s->backup);
  pb_free(s->update);
  pb_free(s->scale);
  s->backup = NULL;
  s->update = NULL;
  s->scale = NULL;
  if (!s->job)
    PB_SET(s, replicas, 1);
}

static void set_build(Model__ServiceSpec *s, const Model__Preview *preview) {
  if (s->build && *PB_STR(s->image) && (!preview_builds(s, preview) || !*PB_STR(preview->branch))) { /* the image that the project has */
    model__service_build__free_unpacked(s->build, NULL);
    s->build = NULL;
  }
  if (!s->build || !*PB_STR(preview->branch) || !preview_builds(s, preview))
    return;
  drop_text(&s->image); /* it is built anew */
  set_text(&s->build->branch, preview->branch);
}

static bool replace_variable(Model__Pair *const *env, size_t count, const Model__Pair *variable) {
  Model__Pair *present = pairs_find(env, count, variable->key);
  if (present)
    set_text(&present->value, PB_STR(variable->value));
  return present != NULL;
}

static void apply_preview_variables(Model__ServiceSpec *spec) {
  AUTO_PB Model__PreviewRules *rules = TAKE(spec->preview);

  for (size_t i = 0; rules && i < rules->n_env; i++) {
    const Model__Pair *variable = rules->env[i];
    for (size_t k = 0; k < spec->n_containers; k++)
      replace_variable(spec->containers[k]->env, spec->containers[k]->n_env, variable);
    if (replace_variable(spec->env, spec->n_env, variable))
      continue;

    spec->env = xreallocarray(spec->env, spec->n_env + 1, sizeof *spec->env);
    spec->env[spec->n_env++] = (void *)pb_clone(&variable->base);
  }
}

Model__ServiceSpec *preview_spec(const Model__ServiceSpec *spec, const Model__Preview *preview) {
  const Model__ServiceSpec declared = spec_declared(spec);
  Model__ServiceSpec *s = spec_filter(&declared, keeps, PB_BORROW(preview));
  const char *from = PB_STR(preview->from);
  for (size_t i = 0; i < s->n_domains; i++) {
    char domain[PREVIEW_DOMAIN_MAX];
    preview_domain(s->domains[i], preview->name, domain);
    set_text(&s->domains[i], domain);
  }
  for (size_t i = 0; i < s->n_depends_on; i++)
    own_reference(&s->depends_on[i], from);
  for (size_t i = 0; i < s->n_starts_after; i++)
    own_reference(&s->starts_after[i], from);
  for (size_t i = 0; s->placement && i < s->placement->n_avoid; i++)
    own_reference(&s->placement->avoid[i], from);
  own_reference(&s->anchor, from);
  set_build(s, preview);
  set_text(&s->project, preview->name);
  make_small(s);
  preview_database_detach(s);
  if (preview->fork || preview->no_production_secrets)
    preview_omit_secret_files(s);
  apply_preview_variables(s);
  return s;
}
