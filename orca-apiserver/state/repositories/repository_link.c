#include "orca-apiserver/state/repositories/repository_link.h"

#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/git_address.h"
#include "orca-apiserver/state/deploy_records.h"

const Model__RepositoryLink *repository_link_get(const struct api_cache *cache, const char *project, uint64_t *mod) {
  return api_record(cache, API_REPOSITORIES, project, mod);
}

const Model__RepositoryStatus *repository_status(const Model__RepositoryLink *link) {
  static const Model__RepositoryStatus none = MODEL__REPOSITORY_STATUS__INIT;
  return link && link->status ? link->status : &none;
}

bool repository_owns(const Model__RepositoryLink *link, const char *name) {
  const Model__RepositoryStatus *status = repository_status(link);
  return names_contain(status->services, status->n_services, name);
}

bool repository_declares(const Model__RepositoryLink *link, const char *name) {
  const Model__RepositoryStatus *status = repository_status(link);
  for (size_t i = 0; i < status->n_images; i++)
    if (strcmp(PB_STR(status->images[i]->key), name) == 0)
      return true;
  return false;
}

bool repository_service_exists(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  return (service && !service->leaving) || api_cache_job(cache, project, name, NULL);
}

static bool is_of_repository(const Model__Deploy *deploy, const char *project) {
  return deploy->n_services && strcmp(PB_STR(deploy->by), REPOSITORY_ACTOR) == 0 && strcmp(PB_STR(deploy->services[0]->project), project) == 0;
}

bool repository_has_new_settings(const struct api_cache *cache, const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED)
    return link->connected_ms >= status->updated_ms;

  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));)
    if (is_of_repository(deploy, link->project) && !deploy->returning && deploy->started_ms > link->connected_ms)
      return false;
  return true;
}

const Model__Deploy *repository_open_deploy(const struct api_cache *cache, const char *project) {
  const Model__Deploy *newest = NULL;
  struct api_records all = api_records(cache, API_DEPLOYS);

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    if (deploy_is_open(deploy) && is_of_repository(deploy, project) && (!newest || deploy->planned_at > newest->planned_at))
      newest = deploy;
  }
  return newest;
}

bool repository_link_matches(const Model__RepositoryLink *link, const char *repo) {
  if (!link || !*PB_STR(repo))
    return link != NULL;

  char own[GIT_NAME_MAX], other[GIT_NAME_MAX];
  return git_address_name(PB_STR(link->repo), own) && git_address_name(repo, other) && strcasecmp(own, other) == 0;
}

bool repository_is_requested(const Model__RepositoryLink *link) {
  return link && link->requested > repository_status(link)->handled;
}

char *repository_claim(const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (status->state != MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING || status->applied)
    return xstrdup("");
  return xasprintf("%" PRIu64 ".%" PRId64 ".%s", link->configured, status->updated_ms, PB_STR(status->commit));
}

void repository_link_request(Model__RepositoryLink *link, bool force) {
  PB_SET(link, requested, link->requested + 1);
  if (force)
    PB_SET(link, forced, link->requested);
}

void repository_link_configure(Model__RepositoryLink *link, const char *by, int64_t now_ms) {
  repository_link_request(link, true);
  PB_SET(link, configured, link->requested);
  PB_SET(link, connected_ms, now_ms);
  api_set_text(&link->connected_by, by);
}

void repository_link_put_request(const struct api_cache *cache, const char *project, struct storec_txn *txn) {
  uint64_t mod;
  const Model__RepositoryLink *stored = repository_link_get(cache, project, &mod);
  if (!stored)
    return;

  Model__RepositoryLink link = *stored; /* shares its parts */
  repository_link_request(&link, false);
  api_put(txn, API_REPOSITORIES, project, mod, &link.base);
}

bool repository_has_new_file(const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  return status->n_services && !status->n_images;
}

void repository_link_continue(Model__RepositoryLink *link, const Model__RepositoryLink *old) {
  PB_SET(link, requested, old->requested);
  link->status = api_copy_or_new(old->status, &model__repository_status__descriptor);
  api_set_text(&link->status->known_hosts, NULL);
  api_set_text(&link->status->fetch_error, NULL);

  /* No commit has declared anything in a new file yet. */
  bool same_file = repository_link_matches(old, link->repo) && strcmp(PB_STR(old->directory), PB_STR(link->directory)) == 0 &&
                   strcmp(PB_STR(old->file), PB_STR(link->file)) == 0;
  while (!same_file && link->status->n_images)
    pb_free(link->status->images[--link->status->n_images]);
}
