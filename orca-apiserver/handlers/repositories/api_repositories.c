/* /projects/NAME/repository: connects a project to its application repository, and reports its state. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/handlers/repositories/link_secrets.h"
#include "orca-apiserver/handlers/repositories/link_settings.h"
#include "orca-apiserver/rest/routes.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/views/repository_view.h"

#define COMMIT_MAX 64 /* hexadecimal digits of SHA-256 */

static const Model__RepositoryLink *find_link(struct api_request *r, uint64_t *mod, struct err *err) {
  const Model__RepositoryLink *link = repository_link_get(&r->api->cache, r->param, mod);
  if (link && api_request_sees(r, link->project))
    return link;

  err_set(err, ERR_NOT_FOUND, "project %.63s has no repository: connect one with `orcactl repo connect URL`", r->param);
  return NULL;
}

void api_get_repositories(struct api_request *r) {
  struct api_records links = api_records(&r->api->cache, API_REPOSITORIES);
  struct api_json json = api_reply_json(r, 200);

  api_json_array(&json, "repositories");
  for (const Model__RepositoryLink *link; (link = api_next(&links));) {
    if (link->preview_of || !api_request_sees(r, link->project))
      continue;

    api_json_object(&json, NULL);
    repository_json(&r->api->cache, link, &json);
    api_json_object_end(&json);
  }
  api_json_array_end(&json);
  api_reply_end(r);
}

void api_get_repository(struct api_request *r) {
  struct err err;
  const Model__RepositoryLink *link = find_link(r, NULL, &err);
  if (!link) {
    api_fail(r, &err);
    return;
  }

  struct api_json json = api_reply_json(r, 200);
  repository_json(&r->api->cache, link, &json);
  api_reply_end(r);
}

static void answer_link(struct api_write *w) {
  api_get_repository(w->request);
}

/* ---- connecting ---- */

struct connecting {
  Model__RepositoryLink *link;
  json_t *secrets; /* may be NULL */
};

static void connecting_free(void *ctx) {
  struct connecting *connecting = ctx;
  pb_free(connecting->link);
  json_decref(connecting->secrets);
  free(connecting);
}

static int check_room(const struct api_cache *cache, struct err *err) {
  struct api_records links = api_records(cache, API_REPOSITORIES);
  size_t count = 0;
  for (const Model__RepositoryLink *link; (link = api_next(&links));)
    count += !link->preview_of;

  if (count >= REPOSITORY_LINKS_MAX)
    return err_set(err, ERR_TOO_LARGE, "the limit of %u connected repositories has been reached", REPOSITORY_LINKS_MAX);
  return 0;
}

/* Gives the project what a deploy of a service with this [service.build] repo would give it. A new project's previews get no production secrets. */
static void put_project(struct api_write *w, const Model__RepositoryLink *link, struct storec_txn *txn) {
  Model__ServiceBuild build = MODEL__SERVICE_BUILD__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT, *specs[] = {&spec};
  build.repo = link->repo;
  spec.project = link->project;
  spec.build = &build;

  struct project_edit edit = {.cache = &w->api->cache,
                              .by = w->request->who.name,
                              .now_ms = api_now_ms(w->api),
                              .for_all_projects = !api_auth_is_limited(&w->api->cache, &w->request->who)};
  project_edit_isolate_new(&edit, &(struct spec_set){.services = specs, .service_count = 1});
  project_edit_add_spec(&edit, &spec);
  project_edit_end(&edit, txn); /* one record always fits */
}

static int build_connect(struct api_write *w, struct storec_txn *txn, struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  const struct connecting *connecting = w->ctx;
  AUTO_PB Model__RepositoryLink *link = api_copy_or_new(connecting->link, &model__repository_link__descriptor);
  uint64_t mod;
  const Model__RepositoryLink *old = repository_link_get(cache, link->project, &mod);

  if (!masters_have_feature_level(cache, FEATURE_LEVEL_APPLICATIONS))
    return err_set(err, ERR_UNPROCESSABLE, "a master runs an earlier release, which cannot deploy repositories: finish `orcactl update` first");
  if (preview_get(cache, link->project, NULL))
    return err_set(err, ERR_CONFLICT, "%s has become a preview: choose another project name", link->project);
  if (!old && check_room(cache, err) < 0)
    return -1;
  if (api_request_flag(w->request, "only_new") && link_secrets_check_only_new(w->api, link->project, connecting->secrets, err) < 0)
    return -1;
  if (link_secrets_put(w, link->project, connecting->secrets, txn, err) < 0)
    return -1;

  if (old)
    repository_link_continue(link, old);
  repository_link_configure(link, w->request->who.name, api_now_ms(w->api));

  api_put(txn, API_REPOSITORIES, link->project, mod, &link->base);
  put_project(w, link, txn);
  api_service_event(w->api, txn, w->request, "repository.connected", link->project, "", "deploying from %s", link->repo);
  return 0;
}

void api_put_repository(struct api_request *r) {
  AUTO_PB Model__RepositoryLink *link = link_settings_read(r);
  if (!link)
    return;

  const char *commit = api_request_query(r, "confirm");
  if (commit && (strlen(commit) > COMMIT_MAX || commit[strspn(commit, "0123456789abcdef")])) {
    api_fail_with(r, ERR_INVALID, "confirm: must be the full hash of a commit");
    return;
  }

  api_set_text(&link->confirmed, commit);
  struct connecting *connecting = xcalloc(1, sizeof *connecting);
  connecting->link = TAKE(link);
  connecting->secrets = json_incref(json_object_get(r->json, "secrets"));
  api_write_start(r, build_connect, answer_link, connecting, connecting_free);
}

/* ---- syncing and disconnecting ---- */

static int build_sync(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__RepositoryLink *stored = find_link(w->request, &mod, err);
  if (!stored)
    return -1;

  Model__RepositoryLink link = *stored; /* shares its parts */
  const Model__RepositoryStatus *status = repository_status(stored);
  api_audit_target(w->request, link.project, "the repository of %s", link.project);
  repository_link_request(&link, true);

  if (api_request_flag(w->request, "overwrite"))
    PB_SET(&link, overwrite, link.requested);
  if (api_request_flag(w->request, "confirm")) {
    if (status->state != MODEL__REPOSITORY_STATE__REPOSITORY_HELD || status->n_missing_secrets)
      return err_set(err, ERR_CONFLICT, "no commit of %s needs a confirmation: see `orcactl repo status -p %s`", link.project, link.project);
    link.confirmed = status->commit;
  }

  api_put(txn, API_REPOSITORIES, link.project, mod, &link.base);
  return 0;
}

void api_post_repository_sync(struct api_request *r) {
  api_write_start(r, build_sync, answer_link, NULL, NULL);
}

static int build_disconnect(struct api_write *w, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__RepositoryLink *link = find_link(w->request, &mod, err);
  if (!link)
    return -1;

  api_audit_target(w->request, link->project, "the repository of %s", link->project);
  api_put(txn, API_REPOSITORIES, link->project, mod, NULL);
  api_service_event(w->api, txn, w->request, "repository.disconnected", link->project, "", "no longer deployed from %s", link->repo);
  return 0;
}

void api_delete_repository(struct api_request *r) {
  if (link_settings_check_project(r))
    api_write_start(r, build_disconnect, api_answer_removed, NULL, NULL);
}
