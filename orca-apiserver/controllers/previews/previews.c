/* Previews: copies of a project for a branch or pull request. The leading master makes and removes them, one step after the other, by their records.
 * Threads: the loop's. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/log.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/preview_request.h"
#include "orca-apiserver/deploy/previews/preview_body.h"
#include "orca-apiserver/deploy/previews/preview_secrets.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/status_report.h"
#include "orca-apiserver/rest/own_request.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/operations/operation.h"
#include "orca-apiserver/state/operations/preview_remains.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/state/volumes/volume_edit.h"
#include "orca-apiserver/state/volumes/volume_requests.h"
#include "orca-apiserver/views/preview_view.h"

#define SOON (50 * NS_PER_MS)
#define EVERY NS_PER_SEC
#define AGAIN (5 * NS_PER_SEC)
#define RETRIES_MAX 60u                      /* of a deploy, one each second */
#define GIVE_UP_MS (INT64_C(15) * 60 * 1000) /* a node that is away for longer deletes its volumes when it returns */

struct previews {
  struct controller controller;
  const struct controller_context *ctx;
  struct status_reports statuses;
  struct own_request *request; /* a deploy or a removal */
  unsigned retries;
  char name[64]; /* of the preview that these are about */
};

/* Writes a changed copy of the record; it shares its texts with the cache. */
static void put(const struct previews *p, const Model__Preview *preview, struct storec_txn *txn) {
  uint64_t mod;
  preview_get(p->ctx->cache, preview->name, &mod);
  api_put(txn, API_PREVIEWS, preview->name, mod, &preview->base);
}

static void store_state(struct previews *p, const Model__Preview *preview, Model__PreviewState state, const char *error) {
  Model__Preview changed = *preview;
  char text[400];
  api_message_copy(text, sizeof text, error);
  PB_SET(&changed, state, state);
  changed.error = text;
  struct storec_txn *txn = storec_txn_new();
  if (*error)
    writer_service_event(p->ctx->writer, txn, NULL, "preview.failed", preview->name, "", "%s", text);
  put(p, &changed, txn);
  controller_commit(&p->controller, txn);
}

/* ---- making one ---- */

static void add_secrets(struct previews *p, const Model__Preview *preview) {
  struct storec_txn *txn = storec_txn_new();
  struct err err;
  Model__Preview changed = *preview;
  PB_SET(&changed, has_secrets, 1);
  PB_SET(&changed, no_production_secrets, !preview_copies_secrets(p->ctx->cache, preview->from));
  if (preview_add_secrets(p->ctx->writer, p->ctx->keyring, &changed, txn, &err) == 0) {
    put(p, &changed, txn);
    controller_commit_secrets(&p->controller, txn);
    return;
  }
  storec_txn_free(txn);
  store_state(p, preview, MODEL__PREVIEW_STATE__PREVIEW_FAILED, err.msg);
}

static void on_deployed(void *arg, int status, const json_t *answer) {
  struct previews *p = arg;
  const Model__Preview *preview = preview_get(p->ctx->cache, p->name, NULL);
  char why[400] = "";
  if (status >= 400)
    own_request_refusal(answer, why);
  own_request_free(p->request);
  p->request = NULL;
  if (own_request_is_transient(status) && p->retries++ < RETRIES_MAX)
    return;

  p->retries = 0;
  if (preview && preview->state == MODEL__PREVIEW_STATE__PREVIEW_WANTED)
    store_state(p, preview, *why ? MODEL__PREVIEW_STATE__PREVIEW_FAILED : MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED, why);
  else
    controller_run_within(&p->controller, SOON);
}

/* The controller of repositories then deploys the branch, with copies of the project's other services. */
static void link_branch(struct previews *p, const Model__Preview *preview, const Model__RepositoryLink *origin) {
  uint64_t mod;
  AUTO_PB Model__RepositoryLink *link = api_copy_or_new(repository_link_get(p->ctx->cache, preview->name, &mod), &model__repository_link__descriptor);
  api_set_text(&link->project, preview->name);
  api_set_text(&link->preview_of, preview->from);
  api_set_text(&link->repo, origin->repo);
  api_set_text(&link->branch, preview->branch);
  repository_link_configure(link, PB_STR(preview->by), controller_now_ms(p->ctx));

  Model__Preview changed = *preview;
  PB_SET(&changed, state, MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED);

  struct storec_txn *txn = storec_txn_new();
  api_put(txn, API_REPOSITORIES, link->project, mod, &link->base);
  put(p, &changed, txn);
  controller_commit(&p->controller, txn);
}

static void deploy(struct previews *p, const Model__Preview *preview) {
  static const char *const query[] = {NULL};
  const Model__RepositoryLink *origin = repository_link_get(p->ctx->cache, preview->from, NULL);
  if (*PB_STR(preview->branch) && repository_link_matches(origin, preview->repo)) {
    link_branch(p, preview, origin);
    return;
  }

  struct err err;
  AUTO_FREE const Model__ServiceSpec **sources = preview_active_specs(p->ctx->cache, preview->from);
  json_t *body = preview_body(p->ctx->cache, p->ctx->keyring, preview, sources, &err);
  if (!body) {
    store_state(p, preview, MODEL__PREVIEW_STATE__PREVIEW_FAILED, err.msg);
    return;
  }

  snprintf(p->name, sizeof p->name, "%s", preview->name);
  const struct api_principal who = api_principal_of_project(PB_STR(preview->by), API_ROLE_DEPLOYER, PB_STR(preview->from));
  const struct controller_request request = {
      .who = &who, .method = "POST", .path = "/api/v1/deploy", .body = body, .query = query, .by_preview = true, .done = on_deployed, .arg = p};
  p->request = p->ctx->requests->start(p->ctx->host, &request, &err);
  if (!p->request)
    store_state(p, preview, MODEL__PREVIEW_STATE__PREVIEW_FAILED, err.msg);
}

/* Returns the operation that masks the preview's data, or NULL. */
static const Model__Operation *data_operation(const struct previews *p, const Model__Preview *preview) {
  return preview->data ? api_record(p->ctx->cache, API_OPERATIONS, PB_STR(preview->data->operation), NULL) : NULL;
}

static bool is_running(const Model__Operation *operation) {
  return operation && operation->state == OPERATION(RUNNING);
}

/* true: something is under way. */
static bool create_step(struct previews *p, const Model__Preview *preview) {
  const Model__Operation *operation = data_operation(p, preview);

  if (!PB_GET(preview, has_secrets, false))
    add_secrets(p, preview);
  else if (!preview->data || preview->data->ready)
    deploy(p, preview);
  else if (is_running(operation))
    return false;
  else
    store_state(p, preview, MODEL__PREVIEW_STATE__PREVIEW_FAILED,
                operation && *PB_STR(operation->error) ? operation->error : "masking was cancelled");
  return true;
}

/* ---- removing one ---- */

static bool has_any(const struct api_cache *cache, enum api_kind kind, const char *project) {
  char prefix[KEY_MAX];
  snprintf(prefix, sizeof prefix, "%s%s/", api_kind_prefix(kind), project);
  size_t count;
  api_smap_prefix(&cache->tables[kind], prefix, &count);
  return count;
}

/* Ignores the instance statuses of removed nodes, which can no longer delete them. */
static bool has_containers(const struct api_cache *cache, const char *project) {
  struct api_records all = api_records_of_project(cache, API_INSTANCE_STATUS, project);
  for (const Model__InstanceStatus *status; (status = api_next(&all));)
    if (api_cache_node(cache, PB_STR(status->node), NULL))
      return true;
  return has_any(cache, API_INSTANCES, project);
}

static void on_removed(void *arg, int status, const json_t *answer) {
  struct previews *p = arg;
  if (status >= 400)
    log_warn("failed to remove a preview's services", "preview", p->name, "error", json_text(answer, "error"));
  own_request_free(p->request);
  p->request = NULL;
  controller_run_within(&p->controller, status >= 400 ? AGAIN : SOON);
}

/* Returns whether a transaction is under way. */
static bool remove_volumes(struct previews *p, const char *project) {
  struct api_records all = volumes_of_project(p->ctx->cache, project);
  struct storec_txn *txn = storec_txn_new();
  struct volume_edit edit = volume_edit_begin(p->ctx->writer, txn, "apiserver");
  struct err err;
  for (const Model__VolumeRecord *record; (record = api_next(&all)) && !volume_edit_is_full(&edit);)
    if (volume_needs_removal(record) && volume_remove(&edit, record, 0, &err) < 0)
      log_warn("failed to remove a preview volume", "preview", project, "error", err.msg);
  if (!volume_edit_end(&edit)) {
    storec_txn_free(txn);
    return false;
  }
  controller_commit(&p->controller, txn);
  return true;
}

/* with_copies: removed volumes count until their nodes have deleted them. */
static bool has_volumes(const struct api_cache *cache, const char *project, bool with_copies) {
  struct api_records all = volumes_of_project(cache, project);
  for (const Model__VolumeRecord *record; (record = api_next(&all));)
    if (volume_exists(record) || (with_copies && record->n_copies))
      return true;
  return false;
}

static void forget(struct previews *p, const Model__Preview *preview) {
  static const char *const prefixes[] = {KEY_SECRETS, KEY_BUILDS, KEY_IMAGES, KEY_REMOVED, KEY_INSTANCE_STATUS};
  struct storec_txn *txn = storec_txn_new();
  char key[KEY_MAX];
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
    snprintf(key, sizeof key, "%s%s/", prefixes[i], preview->name);
    storec_delete_prefix(txn, key);
  }
  former_secrets_forget(preview->name, txn);
  deploys_forget_project(p->ctx->cache, preview->name, txn);
  key_named(key, KEY_PREVIEWS, preview->name);
  storec_delete(txn, key);
  key_named(key, KEY_REPOSITORIES, preview->name);
  storec_delete(txn, key);
  key_named(key, KEY_PROJECTS, preview->name);
  storec_delete(txn, key);

  const char *volumes = has_volumes(p->ctx->cache, preview->name, true) ? "; a node has yet to delete its volumes" : " and volumes";
  writer_service_event(p->ctx->writer, txn, NULL, "preview.removed", preview->name, "", "removed with its secrets%s", volumes);
  controller_commit(&p->controller, txn);
}

/* true: something is under way. */
static bool remove_step(struct previews *p, const Model__Preview *preview) {
  static const char *const query[] = {"purge", NULL};
  const struct api_cache *cache = p->ctx->cache;
  struct err err;
  char path[128];
  snprintf(p->name, sizeof p->name, "%s", preview->name);
  if (has_any(cache, API_SERVICES, preview->name) || has_any(cache, API_JOBS, preview->name)) {
    snprintf(path, sizeof path, "/api/v1/projects/%s", preview->name);
    const struct api_principal who = api_principal_of_project(PB_STR(preview->by), API_ROLE_DEPLOYER, preview->name);
    const struct controller_request request = {
        .who = &who, .method = "DELETE", .path = path, .body = json_object(), .query = query, .done = on_removed, .arg = p};
    p->request = p->ctx->requests->start(p->ctx->host, &request, &err);
    if (!p->request)
      log_warn("failed to remove a preview's services", "preview", p->name, "error", err.msg);
    return p->request != NULL;
  }
  if (has_containers(cache, preview->name))
    return false; /* their containers are being stopped */
  if (remove_volumes(p, preview->name))
    return true;

  bool awaits_node = controller_now_ms(p->ctx) - PB_GET(preview, ended_ms, 0) < GIVE_UP_MS && preview_remains_of_project(cache, preview->name).exist;
  if (has_volumes(cache, preview->name, awaits_node))
    return false; /* their node is away */
  if (preview_remains_of_masking(cache, data_operation(p, preview)).exist)
    return false;

  forget(p, preview);
  return true;
}

/* ---- what its commit says ---- */

static bool report(struct previews *p, const Model__Preview *preview) {
  struct preview_state state;
  char reported[200];
  Model__Preview changed = *preview;
  if (!*PB_STR(preview->repo) || !*PB_STR(preview->commit))
    return false;
  preview_state(p->ctx->cache, p->ctx->stats, p->ctx->config, preview, &state);

  /* The Git host may announce a commit before its pull request ref has it. */
  const Model__RepositoryLink *link = repository_link_get(p->ctx->cache, preview->name, NULL);
  if (link && strcmp(state.word, "success") == 0 && strcmp(PB_STR(repository_status(link)->commit), preview->commit) != 0)
    return false;

  snprintf(reported, sizeof reported, "%.100s %s", preview->commit, state.word);
  if (strcmp(reported, PB_STR(preview->reported)) == 0)
    return false;
  status_report_send(&p->statuses, &(struct status_report){.project = preview->name,
                                                           .repo = preview->repo,
                                                           .commit = preview->commit,
                                                           .context = "orca/preview",
                                                           .state = state.word,
                                                           .text = state.text,
                                                           .url = *state.url ? state.url : NULL});
  changed.reported = reported;
  struct storec_txn *txn = storec_txn_new();
  put(p, &changed, txn);
  controller_commit(&p->controller, txn);
  return true;
}

/* ---- those of earlier versions, which let a project be deployed into one ---- */

static bool was_deployed_into(const struct api_cache *cache, const Model__Preview *preview) {
  struct api_records jobs = api_records_of_project(cache, API_JOBS, preview->name);
  struct api_records revisions = api_records_of_project(cache, API_REVISIONS, preview->name);
  for (const Model__Job *job; (job = api_next(&jobs));)
    if (!job->task)
      return true;
  for (const Model__Revision *r; (r = api_next(&revisions));) {
    bool by_preview =
        r->number == 1 && strcmp(PB_STR(r->created_by), PB_STR(preview->by)) == 0 && api_cache_service(cache, preview->from, r->name, NULL);
    bool is_own = by_preview || r->force_pull || (r->spec && (r->spec->job || r->spec->build));
    if (!is_own || git_state_has(git_state(cache, NULL), preview->name, r->name))
      return true;
  }
  return false;
}

/* Where in doubt it becomes an ordinary project, which nothing deletes by itself. That of a pull request stays a preview: it may be a fork's. */
static void give_record(struct previews *p, const Model__Preview *preview) {
  const struct api_cache *cache = p->ctx->cache;
  struct storec_txn *txn = storec_txn_new();
  uint64_t mod;
  preview_get(cache, preview->name, &mod);
  if (!preview->number && was_deployed_into(cache, preview)) {
    api_put(txn, API_PREVIEWS, preview->name, mod, NULL);
    writer_service_event(p->ctx->writer, txn, NULL, "preview.kept", preview->name, "",
                         "converted to a regular project because services were deployed to it; it will not expire");
  } else {
    put(p, preview, txn);
    project_put_preview(cache, preview, txn);
  }
  controller_commit(&p->controller, txn);
}

/* ---- one round ---- */

static bool is_expired(const struct previews *p, const Model__Preview *preview) {
  return PB_GET(preview, expires_ms, 0) && preview->expires_ms < controller_now_ms(p->ctx);
}

static bool end_expired(struct previews *p, const Model__Preview *preview) {
  struct storec_txn *txn = storec_txn_new();
  struct err err;
  if (preview_end(p->ctx->writer, preview->name, txn, &err) < 0) {
    storec_txn_free(txn);
    return false;
  }
  controller_commit(&p->controller, txn);
  return true;
}

/* true: something is under way, whose end continues. */
static bool step(struct previews *p, const Model__Preview *preview) {
  if (!project_get(p->ctx->cache, preview->name, NULL)) {
    give_record(p, preview);
    return true;
  }
  switch (preview->state) {
  case MODEL__PREVIEW_STATE__PREVIEW_WANTED:
    return is_expired(p, preview) ? end_expired(p, preview) : create_step(p, preview);
  case MODEL__PREVIEW_STATE__PREVIEW_DEPLOYED:
  case MODEL__PREVIEW_STATE__PREVIEW_FAILED:
    return is_expired(p, preview) ? end_expired(p, preview) : report(p, preview);
  case MODEL__PREVIEW_STATE__PREVIEW_REMOVING:
    return !is_running(data_operation(p, preview)) && remove_step(p, preview); /* the operation deletes its sandbox first */
  case _MODEL__PREVIEW_STATE_IS_INT_SIZE:
    break;
  }
  return false;
}

static void on_timer(void *arg) {
  struct previews *p = arg;
  struct api_records all = api_records(p->ctx->cache, API_PREVIEWS);
  bool busy = p->controller.storing || p->request;
  for (const Model__Preview *preview; p->ctx->store->is_connected(p->ctx->host) && controller_leads(p->ctx) && !busy && (preview = api_next(&all));)
    busy = step(p, preview);
  controller_run_within(&p->controller, all.count ? EVERY : AGAIN);
}

/* ---- life ---- */

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  (void)old;
  (void)now;
  if (kind == API_PREVIEWS)
    controller_run_within(arg, SOON);
}

static void stop(void *arg) {
  struct previews *p = arg;
  status_reports_close(&p->statuses);
  own_request_free(p->request);
}

static void start(void *arg) {
  struct previews *p = arg;
  p->ctx = p->statuses.ctx = p->controller.ctx;
  controller_run_within(&p->controller, AGAIN);
}

const struct controller_ops previews_controller = {
    .size = sizeof(struct previews),
    .start = start,
    .run = on_timer,
    .stop = stop,
    .changed = on_changed,
    .after_commit = SOON,
    .after_error = AGAIN,
};
