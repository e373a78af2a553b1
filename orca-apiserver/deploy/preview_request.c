#include "orca-apiserver/deploy/preview_request.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/deploy/build_request.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/repositories/repository_link.h"

#define PREVIEWS_MAX 100u

void preview_name(const char *from, uint64_t number, char out[64]) {
  char end[24];
  snprintf(end, sizeof end, "-pr-%" PRIu64, number % 1000000000);
  snprintf(out, 64, "%.*s%s", (int)(63 - strlen(end)), from, end);
}

/* *ret_repo: the address of the repository that one of them is built from; NULL: none is. */
static bool has_services(const struct api_cache *cache, const struct preview_wish *wish, const char **ret_repo) {
  Model__Preview preview = MODEL__PREVIEW__INIT;
  size_t count, found = 0;
  const struct api_smap_entry *all = api_cache_all(cache, API_SERVICES, &count);
  preview.repo = (char *)(uintptr_t)wish->repo;
  *ret_repo = NULL;
  for (size_t i = 0; i < count; i++) {
    const Model__Service *s = API_MSG(&all[i], Model__Service);
    const Model__Revision *r = api_cache_revision(cache, s->project, s->name, s->revision);
    if (strcmp(s->project, wish->from) != 0 || !r || !r->spec)
      continue;
    found++;
    if (preview_builds(r->spec, &preview))
      *ret_repo = r->spec->build->repo;
  }

  const Model__RepositoryLink *link = repository_link_get(cache, wish->from, NULL);
  if (repository_link_matches(link, wish->repo))
    *ret_repo = link->repo;
  return found != 0;
}

/* The services of the preview that are built get its newest commit. */
static int build_again(struct record_writer *writer, const char *name, struct storec_txn *txn, struct err *err) {
  size_t count;
  const struct api_smap_entry *all = api_cache_all(writer->cache, API_SERVICES, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__Service *s = API_MSG(&all[i], Model__Service);
    const Model__ServiceSpec *spec = strcmp(s->project, name) == 0 ? build_spec(writer->cache, name, s->name) : NULL;
    if (spec && *PB_STR(spec->build->repo) && !build_request(writer, name, s->name, "pull request", txn, err))
      return -1;
  }

  repository_link_put_request(writer->cache, name, txn);
  return 0;
}

static void put(const Model__Preview *preview, uint64_t mod, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_named(key, KEY_PREVIEWS, preview->name);
  storec_if_mod_revision(txn, key, mod);
  storec_put_message(txn, key, &preview->base, 0);
}

static char *text(const char *s) {
  return (char *)(uintptr_t)s;
}

int preview_request(struct record_writer *writer, const struct preview_wish *wish, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  size_t count;
  const char *repo;
  const Model__Preview *old = preview_get(writer->cache, wish->name, &mod);
  const char *why = spec_check_name(wish->name);
  if (why)
    return err_set(err, ERR_INVALID, "invalid preview name: %s", why);
  if (old && old->state == MODEL__PREVIEW_STATE__PREVIEW_REMOVING)
    return err_set(err, ERR_BUSY, "preview %s is being removed: try again in a moment", wish->name);
  if (old && (old->data || !wish->number || old->number != wish->number || strcmp(PB_STR(old->from), wish->from) != 0))
    return err_set(err, ERR_CONFLICT, "preview %s already exists: remove it with `orcactl preview rm %s`", wish->name, wish->name);
  if (!has_services(writer->cache, wish, &repo))
    return err_set(err, ERR_NOT_FOUND, "project not found: %.63s", wish->from);
  if ((wish->branch || wish->repo) && !repo)
    return err_set(err, ERR_UNPROCESSABLE, "no service in %s is built from %.200s: check [service.build] repo", wish->from,
                   wish->repo ? wish->repo : "a repository");
  if (preview_get(writer->cache, wish->from, NULL))
    return err_set(err, ERR_UNPROCESSABLE, "%s is a preview: copy its source project, %s, instead", wish->from,
                   api_project_origin(writer->cache, wish->from));
  if (!old && project_name_is_taken(writer->cache, wish->name))
    return err_set(err, ERR_CONFLICT, "a project named %s already exists: choose another name", wish->name);
  api_cache_all(writer->cache, API_PREVIEWS, &count);
  if (!old && count >= PREVIEWS_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u previews has been reached", PREVIEWS_MAX);
  Model__Preview preview = MODEL__PREVIEW__INIT;
  if (old)
    preview = *old; /* shares its texts */
  preview.name = text(wish->name);
  preview.from = text(wish->from);
  preview.by = text(wish->by);
  preview.branch = text(wish->branch);
  preview.repo = text(wish->repo ? repo : NULL);
  preview.commit = text(wish->commit);
  preview.error = NULL;
  preview.data = wish->data;
  PB_SET(&preview, number, wish->number);
  PB_SET(&preview, fork, wish->fork);
  if (!old)
    PB_SET(&preview, created_ms, writer_now_ms(writer));
  if (old && old->state == MODEL__PREVIEW_STATE__PREVIEW_FAILED) { /* it is copied again, from services that may name other secrets */
    PB_SET(&preview, state, MODEL__PREVIEW_STATE__PREVIEW_WANTED);
    PB_SET(&preview, has_secrets, 0);
  }
  if (wish->ttl_ms)
    PB_SET(&preview, expires_ms, writer_now_ms(writer) + wish->ttl_ms);
  put(&preview, mod, txn);
  if (old)
    return build_again(writer, wish->name, txn, err);
  project_put_preview(writer->cache, &preview, txn);
  writer_service_event(writer, txn, NULL, "preview.created", wish->name, "", "created from %s for %s", wish->from, wish->by);
  return 0;
}

int preview_end(struct record_writer *writer, const char *name, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__Preview *old = preview_get(writer->cache, name, &mod);
  if (!old)
    return err_set(err, ERR_NOT_FOUND, "preview not found: %.63s", name);
  Model__Preview preview = *old;
  PB_SET(&preview, state, MODEL__PREVIEW_STATE__PREVIEW_REMOVING);
  PB_SET(&preview, ended_ms, writer_now_ms(writer));
  put(&preview, mod, txn);

  if (repository_link_get(writer->cache, name, &mod)) /* stops its builds and deploys */
    api_put(txn, API_REPOSITORIES, name, mod, NULL);
  return 0;
}
