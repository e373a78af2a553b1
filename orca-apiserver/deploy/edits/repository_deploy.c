#include "orca-apiserver/deploy/edits/repository_deploy.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/application/app_files.h"
#include "common/spec/spec_table.h"
#include "common/string_match.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/deploy/edits/deploy_edits.h"

int repository_deploy_check_rollbacks(const struct api_cache *cache, const Model__RepositoryLink *link, int64_t since_ms, struct err *err) {
  const Model__RepositoryStatus *status = repository_status(link);

  /* A preview also deploys copies of services that its repository does not own. */
  bool found = manual_rollback_since(cache, link->project, link->preview_of ? NULL : "", since_ms);
  for (size_t i = 0; !found && i < status->n_services; i++)
    found = manual_rollback_since(cache, link->project, status->services[i], since_ms);
  if (!found)
    return 0;

  return err_set(err, ERR_CONFLICT,
                 "this deploy could undo a rollback in project %s: push a fix, or run `orcactl repo sync -p %s` to deploy this commit", link->project,
                 link->project);
}

int repository_deploy_guard(const struct api_request *request, const struct spec_set *set, struct storec_txn *txn, struct err *err) {
  const char *project = request->by_repository;
  if (!*project)
    return 0;

  uint64_t mod;
  const Model__RepositoryLink *link = repository_link_get(&request->api->cache, project, &mod);
  const char *claim = api_request_query(request, "claim");
  AUTO_FREE char *current = repository_claim(link);
  if (!*current || !claim || strcmp(claim, current) != 0)
    return err_set(err, ERR_CONFLICT, "the repository of %s was disconnected, or another of its deploys has started", project);
  if (repository_deploy_check_rollbacks(&request->api->cache, link, link->status->updated_ms, err) < 0)
    return -1;

  for (size_t i = 0; !link->preview_of && i < set->service_count; i++)
    if (!repository_owns(link, set->services[i]->name))
      return err_set(err, ERR_CONFLICT, "another deploy has taken over %s/%s", project, set->services[i]->name);

  char key[KEY_MAX];
  key_named(key, KEY_REPOSITORIES, project);
  storec_if_mod_revision(txn, key, mod);
  return 0;
}

static bool is_sent(const struct spec_set *set, const char *name) {
  for (size_t i = 0; i < set->service_count; i++)
    if (strcmp(set->services[i]->name, name) == 0)
      return true;
  return false;
}

static const Model__ServiceSpec *scheduled_spec(const struct api_cache *cache, const char *project, const char *name) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, name);
  return spec && spec->job && *PB_STR(spec->job->schedule) ? spec : NULL;
}

bool repository_deploy_prunes(const struct api_request *request, const struct spec_set *set, const char *project, const char *name) {
  const struct api_cache *cache = &request->api->cache;
  if (strcmp(project, request->by_repository) != 0 || !repository_owns(repository_link_get(cache, project, NULL), name))
    return false;

  const Model__ServiceSpec *job = scheduled_spec(cache, project, name);
  return !job || is_sent(set, name) || (job->inherit && !is_sent(set, job->inherit));
}

void repository_deploy_remove_jobs(struct record_writer *writer, const Model__RepositoryLink *link, struct storec_txn *txn) {
  const Model__RepositoryStatus *status = repository_status(link);
  for (size_t i = 0; i < status->n_services; i++) {
    uint64_t mod;
    const char *name = status->services[i];
    if (repository_declares(link, name) || !scheduled_spec(writer->cache, link->project, name) ||
        !api_cache_job(writer->cache, link->project, name, &mod))
      continue;

    api_job_purge(writer->cache, link->project, name, mod, txn);
    writer_service_event(writer, txn, REPOSITORY_ACTOR, "job.removed", link->project, name, "the repository no longer declares it");
  }
}

/* ---- other deploys ---- */

static void release(Model__RepositoryStatus *status, const char *name) {
  size_t kept = 0;
  for (size_t i = 0; i < status->n_services; i++) {
    if (strcmp(status->services[i], name) != 0)
      status->services[kept++] = status->services[i];
    else
      free(status->services[i]);
  }
  status->n_services = kept;

  kept = 0;
  for (size_t i = 0; i < status->n_images; i++) {
    if (strcmp(PB_STR(status->images[i]->key), name) != 0)
      status->images[kept++] = status->images[i];
    else
      pb_free(status->images[i]);
  }
  status->n_images = kept;
}

/* `orcactl launch` deploys a checkout of the application itself, which the next push replaces. */
static bool acts_for_repository(const struct deploy_edits *edits, size_t index) {
  return ends_with(edits->author.source, APP_FILES_LAUNCH_SUFFIX) || deploy_edits_restores(edits, index);
}

static bool takes_over(const struct deploy_edits *edits, const Model__RepositoryLink *link, size_t index) {
  const Model__ServiceSpec *spec = edits->set->services[index];
  if (edits->author.from_repository || (!repository_owns(link, spec->name) && !repository_declares(link, spec->name)))
    return false;

  bool creates = !api_deployed_spec(edits->cache, spec->project, spec->name);
  return (edits->author.kind == AUTHOR_FILE || creates) && !acts_for_repository(edits, index);
}

void repository_deploy_add_warnings(const struct deploy_edits *edits) {
  for (size_t i = 0; i < edits->count; i++) {
    const Model__ServiceSpec *spec = edits->set->services[i];
    if (takes_over(edits, repository_link_get(edits->cache, spec->project, NULL), i))
      json_array_append_new(edits->warnings, json_sprintf("%s/%s: this deploy takes it over from the project's repository: remove it from the "
                                                          "repository's file, or later pushes are held until `orcactl repo sync --confirm -p %s`",
                                                          spec->project, spec->name, spec->project));
  }
}

static void transfer(const struct deploy_edits *edits, size_t index, Model__RepositoryLink *link) {
  const char *name = edits->set->services[index]->name;
  if (acts_for_repository(edits, index) && repository_declares(link, name) && !repository_owns(link, name))
    spec_repeated_add(&link->status->base, "services", xstrdup(name));
  if (!takes_over(edits, link, index))
    return;

  release(link->status, name);
  api_set_text(&link->confirmed, NULL); /* that confirmation was for the service of that time */

  AUTO_FREE char *message = xasprintf("%s was taken over by a deploy from %s", name, edits->author.source);
  if (link->status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED)
    api_set_text(&link->status->message, message);
}

bool repository_deploy_transfer(const struct deploy_edits *edits, struct storec_txn *txn) {
  struct api_records links = api_records(edits->cache, API_REPOSITORIES);
  bool changed = false;

  for (const Model__RepositoryLink *stored; !edits->author.from_repository && (stored = api_next(&links));) {
    AUTO_PB Model__RepositoryLink *link = NULL;
    for (size_t i = 0; i < edits->count; i++) {
      if (strcmp(edits->set->services[i]->project, stored->project) != 0)
        continue;
      if (!link)
        link = api_copy_or_new(stored, &model__repository_link__descriptor);
      transfer(edits, i, link);
    }
    if (!link)
      continue;

    if (pb_equal(&link->base, &stored->base)) {
      storec_if_mod_revision(txn, links.key, links.mod); /* a sync may claim these names */
    } else {
      api_put_at(txn, links.key, links.mod, &link->base);
      changed = true;
    }
  }
  return changed;
}
