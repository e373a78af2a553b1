#include "orca-apiserver/deploy/request/deploy_transaction.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/access/projects.h"
#include "orca-apiserver/access/sealed_files.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/deploy/commands/deploy_commands.h"
#include "orca-apiserver/deploy/deploy_answer.h"
#include "orca-apiserver/deploy/deploy_jobs.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/edits/deploy_edits.h"
#include "orca-apiserver/deploy/edits/repository_deploy.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/module_uploads.h"
#include "orca-apiserver/deploy/preview_policy.h"
#include "orca-apiserver/deploy/removal.h"
#include "orca-apiserver/deploy/request/deploy_rehearsal.h"
#include "orca-apiserver/deploy/request/deploy_request.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/deploy/secret_changes.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/repositories/repository_link.h"
#include "orca-apiserver/team/team_policy.h"
#include "orca-apiserver/views/deploy_result.h"

#define KEPT_EVENTS_MAX 200u
#define REFRESHED_MAX 200u /* unchanged records in one transaction; the next deploy continues */

/* What one transaction of the deploy is made from. */
struct part {
  struct service_change *changes; /* of the whole plan */
  size_t count;
  Model__Handovers *handovers;
  Model__Deploy *record;
  uint64_t record_mod;
};

static void begin_part(struct api_write *w, const struct api_plan *plan, struct part *p) {
  const struct deploy_request *d = w->ctx;
  const struct api_cache *cache = &w->api->cache;
  const Model__GitState *git = w->request->by_git ? git_state(cache, NULL) : NULL;
  *p = (struct part){.changes = xcalloc(plan->count + 1, sizeof *p->changes)};
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (!item->is_job && item->change != API_CHANGE_NONE)
      p->changes[p->count++] =
          (struct service_change){item->project, item->name, item->revision ? item->revision->spec : api_service_spec(cache, item->service)};
  }
  p->handovers = handovers_after(cache, p->changes, p->count);
  const Model__Deploy *begun = api_record(cache, API_DEPLOYS, d->id, &p->record_mod);
  if (begun && deploy_is_open(begun)) {
    p->record = api_copy_or_new(begun, &model__deploy__descriptor);
    return;
  }
  p->record_mod = 0;
  p->record = deploy_new(&w->api->writer, "deploy", w->request->who.name);
  PB_SET(p->record, atomic, d->atomic);
  api_set_text(&p->record->commit, git ? git->commit : NULL);
  api_set_text(&p->record->subject, git ? git->subject : NULL);

  const Model__RepositoryLink *link = repository_link_get(cache, w->request->by_repository, NULL);
  if (link) {
    api_set_text(&p->record->commit, repository_status(link)->commit);
    api_set_text(&p->record->subject, repository_status(link)->subject);
  }
}

/* The deploy also waits for the services that it leaves unchanged, if they have not settled. */
static void record_unchanged(struct api_write *w, const struct api_plan *plan, Model__Deploy *record) {
  const struct api_cache *cache = &w->api->cache;
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    const Model__Service *service = item->change == API_CHANGE_NONE ? api_cache_service(cache, item->project, item->name, NULL) : NULL;
    if (service && !deploy_service_is_settled(cache, &w->api->stats, service))
      deploy_add_service(record, cache, api_change_text(item->change), service, NULL);
  }
}

/* last: no further transaction follows. */
static void end_part(struct api_write *w, const struct api_plan *plan, struct part *p, bool last, struct storec_txn *txn) {
  struct deploy_request *d = w->ctx;
  if (!p->record_mod)
    record_unchanged(w, plan, p->record);
  PB_SET(p->record, partial, !last);
  PB_SET(p->record, cluster_changed, p->record->cluster_changed || plan->cluster_changes);
  api_put(txn, API_DEPLOYS, p->record->id, p->record_mod, &p->record->base);
  memcpy(d->id, p->record->id, sizeof d->id);
  handovers_put(&w->api->cache, p->handovers, txn);
  pb_free(p->record);
  pb_free(p->handovers);
  free(p->changes);
}

static bool gives_name_to_job(const struct api_plan *plan, const struct api_plan_item *item) {
  for (size_t i = 0; i < plan->count; i++)
    if (plan->items[i].takes_over && strcmp(plan->items[i].name, item->name) == 0 && strcmp(plan->items[i].project, item->project) == 0)
      return true;
  return false;
}

static bool keeps_running(const struct api_cache *cache, const struct api_plan *plan, const struct api_plan_item *removal, const struct part *p) {
  const Model__Service *service = api_cache_service(cache, removal->project, removal->name, NULL);
  return removal_waits(cache, service, p->handovers, p->changes, p->count, p->record->atomic) && !gives_name_to_job(plan, removal);
}

/* Lists the removed services that are deleted only later. */
static void write_leaving(const struct api_cache *cache, const struct api_plan *plan, const struct part *p, struct api_json *json) {
  api_json_array(json, "leaving");
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (item->change == API_CHANGE_REMOVE && !item->is_job && keeps_running(cache, plan, item, p))
      api_json_id(json, NULL, item->project, item->name);
  }
  api_json_array_end(json);
}

static const char *removal_reason(const struct api_write *w) {
  return *w->request->by_repository ? "no longer in the repository" : "no longer in the infra directory";
}

static void put_removal(struct api_write *w, const struct api_plan *plan, const struct api_plan_item *item, struct part *p, struct storec_txn *txn) {
  const struct api_cache *cache = &w->api->cache;
  const Model__Service *service = api_cache_service(cache, item->project, item->name, NULL);
  bool waits = keeps_running(cache, plan, item, p);
  deploy_add_service(p->record, cache, api_change_text(item->change), service, NULL);

  enum removal_mode mode = p->record->atomic && !service->leaving ? REMOVAL_RESTORABLE : REMOVAL_NOW;
  removal_put(&w->api->writer, service, item->service_mod, waits ? REMOVAL_LATER : mode, w->began_ms, w->request->who.name, removal_reason(w), txn);
}

static void put_job(struct api_write *w, const struct api_plan_item *item, struct storec_txn *txn) {
  api_plan_put_job(&w->api->cache, item, txn);
  if (item->change == API_CHANGE_REMOVE)
    api_service_event(w->api, txn, w->request, "job.removed", item->project, item->name, "%s", removal_reason(w));
  else if (item->change == API_CHANGE_RETRY)
    api_service_event(w->api, txn, w->request, "job.deployed", item->project, item->name, "retrying revision %" PRIu64 "", item->job->revision);
  else if (!item->revision)
    api_service_event(w->api, txn, w->request, "job.resumed", item->project, item->name, "schedule resumed");
  else
    api_service_event(w->api, txn, w->request, "job.deployed", item->project, item->name, "revision %" PRIu64 ": %s", item->job->revision,
                      PB_STR(item->revision->spec->image));
}

static void put_item(struct api_write *w, const struct api_plan *plan, const struct api_plan_item *item, struct part *p, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, item->project, item->name);
  if (item->is_job) {
    Model__DeployedService *job = deploy_add_job(p->record, &w->api->cache, api_change_text(item->change), item->project, item->name, item->revision);
    if (item->awaited)
      deploy_await_job(job);
    put_job(w, item, txn);
    return;
  }
  if (item->change == API_CHANGE_REMOVE) {
    put_removal(w, plan, item, p, txn);
    return;
  }
  Model__DeployedService *entry =
      deploy_add_service(p->record, &w->api->cache, api_change_text(item->change), item->service, item->revision ? item->revision->spec : NULL);
  if (p->record->atomic)
    deploy_add_taken(entry, &w->api->cache, item->revision ? item->revision->spec : api_service_spec(&w->api->cache, item->service), p->handovers);
  storec_if_mod_revision(txn, key, item->service_mod);
  if (item->change == API_CHANGE_CREATE && !item->takes_over) { /* and no job with this name exists */
    char job_key[KEY_MAX];
    key_service(job_key, KEY_JOBS, item->project, item->name);
    storec_if_mod_revision(txn, job_key, 0);
  }
  storec_put_message(txn, key, &item->service->base, 0);
  if (item->revision) {
    api_plan_put_item_revision(&w->api->cache, item, txn);
    if (!team_protect_earlier_revisions(&w->api->cache, item->revision, txn)) /* a transaction cannot both write and delete a key */
      api_gc_revisions(&w->api->cache, item->project, item->name, txn);
  }
  switch (item->change) {
  case API_CHANGE_SCALE:
    api_service_event(w->api, txn, w->request, "service.scaled", item->project, item->name, "to %u replicas", item->service->replicas);
    break;
  case API_CHANGE_START:
    api_service_event(w->api, txn, w->request, "service.started", item->project, item->name, "started again");
    break;
  case API_CHANGE_RETRY:
    api_service_event(w->api, txn, w->request, "service.deployed", item->project, item->name, "retrying revision %" PRIu64 "",
                      item->service->revision);
    break;
  default:
    api_service_event(w->api, txn, w->request, "service.deployed", item->project, item->name, "revision %" PRIu64 ": %s", item->service->revision,
                      item->revision ? PB_STR(item->revision->spec->image) : "running instances are unchanged");
  }
}

static bool is_sent(const struct spec_set *set, const char *sha256) {
  for (size_t i = 0; i < set->file_count; i++)
    if (strcmp(set->files[i].sha256, sha256) == 0)
      return true;
  return false;
}

/* Requires that files which were not sent are still stored when the transaction commits. */
static void expect_files(const struct api_cache *cache, const Model__ServiceSpec *spec, const struct spec_set *set, struct storec_txn *txn) {
  struct spec_file_list list;
  for (size_t n = 0; spec_file_list(spec, n, &list); n++)
    for (size_t f = 0; f < list.count; f++) {
      const char *sha256 = PB_STR(list.files[f]->sha256);
      char key[KEY_MAX];
      key_named(key, KEY_FILES, sha256);
      const struct api_object *there = api_cache_object(cache, API_FILES, key);
      if (there && !is_sent(set, sha256))
        storec_if_mod_revision(txn, key, there->mod);
    }
}

/* Adds new files, and requires that the others are still stored when the transaction commits. */
static int put_files(struct api_write *w, size_t count, const json_t *sealed, struct storec_txn *txn, struct err *err) {
  const struct deploy_request *d = w->ctx;

  for (size_t i = 0; i < count; i++) {
    const struct keyring *ring = json_object_get(sealed, d->set.files[i].sha256) ? &w->api->keyring : NULL;
    if (sealed_files_put(&w->api->cache, ring, &d->set.files[i], txn, err) < 0)
      return -1;
  }
  return 0;
}

#define STAGE_BYTES ((size_t)2 << 20) /* of files in one transaction, which holds 4 MiB and 10,000 operations in all */
#define STAGE_FILES 300u

/* Writes files before the services if they exceed one transaction. Their keys are content hashes, so unused ones do no harm.
 * Returns 1 if the transaction must be committed before the deploy continues. */
static int stage_files(struct api_write *w, const struct spec_set *set, const json_t *sealed, struct storec_txn *txn, struct err *err) {
  int adds_key = json_object_size(sealed) ? sealed_files_prepare(&w->api->cache, &w->api->keyring, api_now_ms(w->api), txn, err) : 0;
  if (adds_key)
    return adds_key;

  size_t bytes = 0, missing = 0;
  for (size_t i = 0; i < set->file_count; i++) {
    if (sealed_files_has(&w->api->cache, &set->files[i], json_object_get(sealed, set->files[i].sha256) != NULL))
      continue;
    if (++missing > STAGE_FILES || (bytes += set->files[i].len) > STAGE_BYTES)
      return put_files(w, i, sealed, txn, err) < 0 ? -1 : 1;
  }
  return 0;
}

static int put_cluster(struct api_write *w, const struct api_plan *plan, const Model__ClusterSpec *cluster, struct storec_txn *txn, struct err *err) {
  Model__ClusterSpec stored = api_cluster_without_tokens(cluster);
  api_put_at(txn, KEY_CLUSTER, plan->cluster_mod, &stored.base);
  api_service_event(w->api, txn, w->request, "cluster.changed", "", "", "cluster.toml has changed");
  struct api_records nodes = api_records(&w->api->cache, API_NODES);
  for (const Model__Node *node; (node = api_next(&nodes));) {
    Model__Node *changed =
        ((const struct deploy_request *)w->ctx)->sent->n_nodes ? api_node_as_declared(node, cluster) : api_node_with_declaration(node, cluster);
    if (!changed)
      continue;
    api_put_at(txn, nodes.key, nodes.mod, &changed->base);
    pb_free(changed);
  }
  return api_tokens_declare(&w->api->cache, cluster, w->request->who.name, api_now_ms(w->api), txn, err);
}

#define PART_OPS 7000u /* a transaction has at most 10,000, and 4 MiB */
#define PART_BYTES ((size_t)2 << 20)

static size_t size_of(const struct api_plan_item *item) {
  return (item->revision ? model__revision__get_packed_size(item->revision) : 0) +
         (item->service ? model__service__get_packed_size(item->service) : 0);
}

/* Returns whether all items fit in this transaction. Stored items are unchanged in the next plan, so the next transaction has the rest, even after
 * a restart or a repeated deploy. */
static bool put_items(struct api_write *w, const struct api_plan *plan, struct part *p, struct storec_txn *txn) {
  size_t count = 0, bytes = 0;
  for (size_t i = 0; i < 2 * plan->count; i++) { /* twice: no part may have a service without the job that it waits for */
    const struct api_plan_item *item = &plan->items[i % plan->count];
    if (item->awaited != (i < plan->count) || item->change == API_CHANGE_NONE ||
        (p->record_mod && item->change == API_CHANGE_REMOVE && deploy_find_service(p->record, item->project, item->name) && !item->is_job))
      continue; /* one that an earlier part has made leaving is still in the plan */
    bytes += size_of(item);
    if (item->revision)
      bytes += team_protect_earlier_revisions(&w->api->cache, item->revision, NULL);
    if (count && (storec_txn_ops(txn) > PART_OPS || bytes > PART_BYTES))
      return false;
    put_item(w, plan, item, p, txn);
    deploy_rehearsal_pin(w->ctx, item, txn);
    count++;
  }
  return true;
}

/* Adds the records of the changed projects to txn. Returns false when the rest needs another transaction. */
static bool put_projects(struct api_write *w, const struct api_plan *plan, struct storec_txn *txn) {
  const struct api_cache *cache = &w->api->cache;
  const struct deploy_request *d = w->ctx;
  struct project_edit edit = {.cache = cache,
                              .by = w->request->who.name,
                              .now_ms = api_now_ms(w->api),
                              .new_secrets = d->new_secrets,
                              .for_all_projects = !api_auth_is_limited(cache, &w->request->who)};
  if (d->edits.author.kind == AUTHOR_EDIT)
    project_edit_isolate_new(&edit, &d->set);

  for (size_t i = 0; i < plan->count; i++) {
    if (!plan->items[i].revision || plan->items[i].follows_parent)
      continue;

    /* Somebody else's edit must not get global secrets or repositories on this caller's authority. */
    const Model__ServiceSpec *sent = deploy_edits_sent(&d->edits, i), *planned = plan->items[i].revision->spec;
    Model__ServiceSpec granted = sent ? *sent : spec_declared(planned); /* shares its parts */
    Model__PreviewRules preview = granted.preview ? *granted.preview : (Model__PreviewRules)MODEL__PREVIEW_RULES__INIT;
    PB_SET(&preview, copy_secrets, !planned->preview || PB_GET(planned->preview, copy_secrets, true));
    granted.preview = &preview;
    project_edit_add_spec(&edit, &granted);
  }

  for (size_t i = 0; i < plan->count; i++)
    if (preview_policy_is_cleared(cache, plan, &plan->items[i]))
      project_edit_copy_secrets(&edit, plan->items[i].project);
  return project_edit_end(&edit, txn);
}

static void put_kept_secrets(struct api_write *w, const json_t *kept, struct storec_txn *txn) {
  for (size_t i = 0; i < json_array_size(kept) && i < KEPT_EVENTS_MAX; i++) {
    const json_t *secret = json_array_get(kept, i);
    api_service_event(w->api, txn, w->request, "deploy.merged", json_text(secret, "project"), "", "the deploy keeps the rotated value of secret %s",
                      json_text(secret, "name"));
  }
}

static bool put_commands(struct api_write *w, struct storec_txn *txn) {
  const struct deploy_request *d = w->ctx;
  const Model__GitState *git = w->request->by_git ? git_state(&w->api->cache, NULL) : NULL;
  const struct command_origin origin = {&w->request->who, d->id, git ? git->commit : NULL, api_now_ms(w->api), d->edits.author.kind == AUTHOR_EDIT};

  /* Nobody reads the warnings of a push. */
  AUTO_FREE char *warning = git ? deploy_commands_warning(&w->api->cache, d->set.commands) : NULL;
  if (warning)
    api_service_event(w->api, txn, w->request, "command.skipped", "", "", "%s", warning);
  return deploy_commands_put(&w->api->cache, &d->set, &origin, txn);
}

/* Updates the records that the plan leaves unchanged. Returns whether it added anything to the transaction. */
static bool refresh_host_paths(const struct api_cache *cache, const struct deploy_request *d, const struct api_plan *plan, struct storec_txn *txn) {
  size_t count = 0;

  for (size_t i = 0; i < plan->count && count < REFRESHED_MAX; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (item->change == API_CHANGE_NONE && item->host_paths && !deploy_edits_writes(&d->edits, i))
      count += host_paths_refresh(cache, &(struct path_user){item->project, item->name, item->host_paths}, txn);
  }
  return count > 0;
}

static int check_cluster_access(const struct api_request *r, const struct api_plan *plan, struct err *err) {
  if (plan->cluster_changes && !deploy_may_change_cluster(r))
    return err_set(err, ERR_DENIED, "cluster.toml has changed: this requires an admin token for all projects");
  return 0;
}

static bool deploy_is_partly_stored(const struct api_write *w) {
  const struct deploy_request *d = w->ctx;
  return *d->id && api_record(&w->api->cache, API_DEPLOYS, d->id, NULL);
}

int deploy_transaction_rehearse(struct api_write *w, struct storec_txn *txn, struct err *err) {
  struct deploy_request *d = w->ctx;
  AUTO(api_plan_free) struct api_plan plan = {0};
  if (deploy_request_plan(w->request, d, false, &plan, &w->faults, err) < 0 || check_cluster_access(w->request, &plan, err) < 0)
    return -1;

  AUTO_JSON json_t *sealed = sealed_files_select(&w->api->cache, &d->set);
  int staged = stage_files(w, &d->set, sealed, txn, err);
  if (staged)
    return staged < 0 ? -1 : 2;
  if (put_files(w, d->set.file_count, sealed, txn, err) < 0)
    return -1;

  for (size_t i = 0; i < d->set.service_count; i++)
    expect_files(&w->api->cache, d->set.services[i], &d->set, txn);
  api_files_sweep(&w->api->cache, &d->set, txn); /* those of earlier rehearsals */
  return deploy_rehearsal_put(d, &plan, txn, err);
}

/* A push omits its unchanged services, and only its own record keeps them from being pruned. */
static int guard_push(const struct api_request *r, struct storec_txn *txn, struct err *err) {
  uint64_t mod;
  const Model__GitState *state = r->by_git ? git_state(&r->api->cache, &mod) : NULL;
  if (!state)
    return 0;

  const char *owner = git_deploying_master(state);
  if (!owner || strcmp(owner, r->api->config->name) != 0)
    return err_set(err, ERR_CONFLICT, "another master has taken over the deploy: run `orcactl git deploy` to retry");

  /* A rollback can be stored after the controller's last check. */
  const char *rolled_back = push_find_rollback(&r->api->cache, state, state->ms);
  if (rolled_back)
    return push_refuse_for_rollback(rolled_back, err);

  storec_if_mod_revision(txn, KEY_GIT, mod);
  return 0;
}

int deploy_transaction_build(struct api_write *w, struct storec_txn *txn, struct err *err) {
  if (guard_push(w->request, txn, err) < 0)
    return -1;

  struct deploy_request *d = w->ctx;
  struct api_plan plan;
  d->only_new &= !(w->more && *d->id);
  if (repository_deploy_guard(w->request, &d->set, txn, err) < 0 || deploy_request_plan(w->request, d, false, &plan, &w->faults, err) < 0)
    return -1;
  if (check_cluster_access(w->request, &plan, err) < 0 || (!deploy_is_partly_stored(w) && deploy_rehearsal_check(d, &plan, err) < 0)) {
    api_plan_free(&plan);
    return -1;
  }
  bool all = true;
  size_t changes = plan.cluster_changes;
  for (size_t i = 0; i < plan.count; i++)
    changes += plan.items[i].change != API_CHANGE_NONE;
  d->begun |= w->more && w->tries == d->tries; /* else another transaction was first */
  d->tries = w->tries;
  struct api_json json = {.out = &d->plan};
  bool writes_answer = !d->begun;
  if (writes_answer) {
    d->id[0] = 0;
    buf_reset(&d->plan);
    deploy_answer_plan(&plan, false, &json);
    deploy_request_cluster_json(w->request, d, &plan, &json);
    deploy_commands_json(&w->api->cache, d->set.commands, &w->request->who, &json);
    deploy_answer_warnings(w->request, &d->set, d->new_secrets, &plan, d->directories.unchecked, &json);
  }
  bool marked = deploy_secrets_mark_deployed(&w->api->cache, &w->api->keyring, &d->set, d->kept_secrets, txn);
  AUTO_JSON json_t *sealed = sealed_files_select(&w->api->cache, &d->set);
  int staged = changes && !marked ? stage_files(w, &d->set, sealed, txn, err) : 0;
  if (marked || staged || (changes && !put_projects(w, &plan, txn))) {
    api_plan_free(&plan);
    return staged < 0 ? -1 : 2;
  }
  if (secret_changes_put(&(struct secret_edit){&w->api->writer, &w->api->keyring, w->request->who.name, txn}, d->new_secrets,
                         d->edits.author.kind == AUTHOR_EDIT, &plan, err) < 0) {
    api_plan_free(&plan);
    return -1;
  }
  bool has_origins = deploy_edits_put(&d->edits, &plan, &w->api->writer, txn);
  has_origins |= repository_deploy_transfer(&d->edits, txn);
  if (changes) {
    api_serialize_spec_change(w->api, txn);
    put_kept_secrets(w, d->kept_secrets, txn);
    struct part part;
    begin_part(w, &plan, &part);
    if (writes_answer)
      write_leaving(&w->api->cache, &plan, &part, &json);
    all = put_items(w, &plan, &part, txn);
    end_part(w, &plan, &part, all, txn);
    if (w->request->if_match && !all) { /* the first part would invalidate the tags for the second */
      api_plan_free(&plan);
      return err_set(err, ERR_UNPROCESSABLE, "If-Match: this deploy is too large for one transaction: deploy fewer services at a time");
    }
    if (d->atomic && (!all || changes > DEPLOY_ATOMIC_MAX)) {
      api_plan_free(&plan);
      return err_set(err, ERR_UNPROCESSABLE, "an atomic deploy is limited to %u services and 2 MiB of specs: deploy some services first",
                     DEPLOY_ATOMIC_MAX);
    }
    if (plan.cluster_changes && put_cluster(w, &plan, d->set.cluster, txn, err) < 0) {
      api_plan_free(&plan);
      return -1;
    }
    if (put_files(w, d->set.file_count, sealed, txn, err) < 0) {
      api_plan_free(&plan);
      return -1;
    }
    for (size_t i = 0; i < d->set.service_count; i++)
      expect_files(&w->api->cache, d->set.services[i], &d->set, txn);
    api_files_make_room(&w->api->cache, &d->set, txn);
    api_uploads_release(&w->api->cache, all ? &d->set : NULL, api_now_ms(w->api), txn);
    api_files_sweep(&w->api->cache, &d->set, txn);
  }
  bool refreshed = refresh_host_paths(&w->api->cache, d, &plan, txn);
  bool has_commands = all && put_commands(w, txn);
  api_plan_free(&plan);
  if (buf_failed(&d->plan))
    return err_set(err, ERR_MEMORY, "not enough memory for a plan");
  if (!changes && !has_origins && !refreshed && !has_commands && !json_object_size(d->new_secrets))
    return 1;
  return all ? 0 : 2;
}
