#include "orca-apiserver/controllers/repositories/link_status.h"

#include <assert.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/deploy/edits/repository_deploy.h"
#include "orca-apiserver/state/repositories/repository_link.h"

Model__RepositoryLink *link_edit(const Model__RepositoryLink *link) {
  Model__RepositoryLink *copy = api_copy_or_new(link, &model__repository_link__descriptor);
  if (!copy->status)
    copy->status = pb_new(&model__repository_status__descriptor);
  return copy;
}

void link_set_strings(char ***list, size_t *count, const json_t *array) {
  free_strings(*list, *count);
  *count = json_array_size(array);
  *list = xcalloc(*count, sizeof **list);

  for (size_t i = 0; i < *count; i++)
    (*list)[i] = xstrdup(json_as_text(json_array_get(array, i)));
}

void link_set_images(Model__RepositoryStatus *status, json_t *images) {
  while (status->n_images)
    pb_free(status->images[--status->n_images]);

  const char *name;
  json_t *image;
  json_object_foreach(images, name, image) {
    spec_pairs_add(&status->base, "images", name, json_as_text(image));
  }
}

/* Returns false while a deploy is open, because that deploy may still create or restore a missing service. */
bool link_has_removed_services(const struct api_cache *cache, const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING)
    return false;

  for (size_t i = 0; i < status->n_services; i++)
    if (!repository_service_exists(cache, link->project, status->services[i]))
      return !repository_open_deploy(cache, link->project);
  return false;
}

void link_forget_removed_services(const struct api_cache *cache, Model__RepositoryLink *link) {
  Model__RepositoryStatus *status = link->status;
  if (!link_has_removed_services(cache, link))
    return;

  size_t kept = 0;
  for (size_t i = 0; i < status->n_services; i++) {
    if (repository_service_exists(cache, link->project, status->services[i]))
      status->services[kept++] = status->services[i];
    else
      free(status->services[i]);
  }
  status->n_services = kept;
}

static const char *event_kind(Model__RepositoryState state) {
  switch (state) {
  case MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED:
    return "repository.deployed";
  case MODEL__REPOSITORY_STATE__REPOSITORY_HELD:
    return "repository.held";
  case MODEL__REPOSITORY_STATE__REPOSITORY_SUPERSEDED:
    return "repository.superseded";
  default:
    assert(state == MODEL__REPOSITORY_STATE__REPOSITORY_FAILED);
    return "repository.failed";
  }
}

/* Agents advise options of `orcactl deploy` for a conflict in a synced directory. The caller frees the result. */
static char *with_own_remedy(const char *message) {
  const char *remedy = strstr(message, spec_seed_remedy(""));
  if (!remedy)
    return xstrdup(message);
  return xasprintf("%.*sCommit the volume's version of the file, or revert your change to it, and push again", (int)(remedy - message), message);
}

void link_finish(struct record_writer *writer, Model__RepositoryLink *link, Model__RepositoryState state, const char *cause, struct storec_txn *txn) {
  AUTO_FREE char *message = with_own_remedy(cause);
  Model__RepositoryStatus *status = link->status;
  PB_SET(status, state, state);
  PB_SET(status, updated_ms, writer_now_ms(writer));
  api_set_text(&status->message, message);
  link_forget_removed_services(writer->cache, link);
  if (state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED && !repository_has_new_file(link)) /* which declares nothing yet */
    repository_deploy_remove_jobs(writer, link, txn);

  writer_service_event(writer, txn, NULL, event_kind(state), link->project, "", "commit %.*s%s%s", SHORT_COMMIT, PB_STR(status->commit),
                       *message ? ": " : "", message);
}
