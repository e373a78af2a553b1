#include "orca-apiserver/deploy/repository_deploy.h"

#include <string.h>

#include "common/cleanup.h"
#include "orca-apiserver/state/repositories/repository_link.h"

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

  for (size_t i = 0; !link->preview_of && i < set->service_count; i++)
    if (!repository_owns(link, set->services[i]->name))
      return err_set(err, ERR_CONFLICT, "another deploy has taken over %s/%s", project, set->services[i]->name);

  char key[KEY_MAX];
  key_named(key, KEY_REPOSITORIES, project);
  storec_if_mod_revision(txn, key, mod);
  return 0;
}
