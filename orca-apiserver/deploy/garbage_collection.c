#include "orca-apiserver/deploy/garbage_collection.h"
#include "common/alloc.h"
#include "common/spec/rules/spec_inherit.h"
#include "orca-apiserver/state/job_runs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/node_join.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/wanted_replicas.h"

static bool has_open_run(const struct api_cache *cache, const Model__Job *job, uint64_t number) {
  size_t count;
  const struct api_smap_entry *runs = api_cache_of_service(cache, API_JOB_RUNS, job->project, job->name, &count);
  for (size_t i = 0; i < count; i++)
    if (API_MSG(&runs[i], Model__JobRun)->revision == number && !api_run_is_over(API_MSG(&runs[i], Model__JobRun)))
      return true;
  return false;
}

bool api_gc_revision_in_use(const struct api_cache *cache, const char *project, const char *name, uint64_t number) {
  const Model__Rollout *rollout = api_cache_rollout(cache, project, name);
  const Model__Service *service = api_cache_service(cache, project, name, NULL);
  const Model__Job *job = api_cache_job(cache, project, name, NULL);
  if ((service && number == service->revision) || (job && (number == job->revision || has_open_run(cache, job, number))) ||
      (rollout && (number == rollout->revision || number == rollout->stable_revision)))
    return true;

  if (checkpoints_keep_revision(cache, project, name, number))
    return true;

  char id[SERVICE_ID_MAX];
  const Model__JobState *state = job ? api_record(cache, API_JOB_STATE, service_id(id, project, name), NULL) : NULL;
  if (state && state->revision == number && spec_inherits(api_spec(cache, project, name, number)))
    return true; /* its schedule stays on this revision until its parent has rolled out */

  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_INSTANCES, project, name, &count);
  for (size_t i = 0; i < count; i++)
    if (API_MSG(&list[i], Model__Instance)->revision == number)
      return true;
  return false;
}

void api_gc_delete_revision(const char *project, const char *name, uint64_t number, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_numbered(key, KEY_REVISIONS, project, name, number);
  storec_delete(txn, key);
  key_numbered(key, KEY_REVISION_STATUS, project, name, number);
  storec_delete(txn, key);
}

void api_gc_revisions(const struct api_cache *cache, const char *project, const char *name, struct storec_txn *txn) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, API_REVISIONS, project, name, &count);
  size_t keep = api_cache_job(cache, project, name, NULL) ? API_KEEP_JOB_REVISIONS : API_KEEP_REVISIONS;
  for (size_t i = 0; i + keep <= count; i++) {
    uint64_t number = API_MSG(&list[i], Model__Revision)->number;
    if (!api_gc_revision_in_use(cache, project, name, number))
      api_gc_delete_revision(project, name, number, txn);
  }
}

static void keep_removed(const struct api_cache *cache, const Model__Service *service, int64_t now_ms, struct storec_txn *txn) {
  const Model__Revision *revision = service ? api_cache_revision(cache, service->project, service->name, service->revision) : NULL;
  char key[KEY_MAX];
  size_t count;
  const struct api_smap_entry *old = api_cache_all(cache, API_REMOVED, &count);
  for (size_t i = 0; i < count; i++)
    if (API_MSG(&old[i], Model__Removed)->removed_ms + API_REMOVED_KEPT_MS < now_ms)
      storec_delete(txn, old[i].key);
  if (!revision)
    return;
  Model__Removed removed = MODEL__REMOVED__INIT;
  PB_SET(&removed, removed_ms, now_ms);
  removed.service = (Model__Service *)(uintptr_t)service;
  removed.revision = (Model__Revision *)(uintptr_t)revision;
  key_service(key, KEY_REMOVED, service->project, service->name);
  storec_put_message(txn, key, &removed.base, 0);
}

static void delete_all(const struct api_cache *cache, enum api_kind kind, const char *project, const char *name, const char *kept_key,
                       struct storec_txn *txn) {
  size_t count;
  const struct api_smap_entry *list = api_cache_of_service(cache, kind, project, name, &count);
  for (size_t i = 0; i < count; i++)
    if (strcmp(list[i].key, kept_key) != 0)
      storec_delete(txn, list[i].key);
}

void api_gc_purge_service(const struct api_cache *cache, const char *project, const char *name, int64_t now_ms, struct storec_txn *txn) {
  char key[KEY_MAX];
  keep_removed(cache, api_cache_service(cache, project, name, NULL), now_ms, txn);
  key_service(key, KEY_SERVICES, project, name);
  storec_delete(txn, key);
  api_gc_purge_revisions(cache, project, name, txn);
}

void api_gc_purge_restorable(const struct api_cache *cache, const Model__Service *service, int64_t now_ms, struct storec_txn *txn) {
  char key[KEY_MAX];
  keep_removed(cache, service, now_ms, txn);
  key_service(key, KEY_SERVICES, service->project, service->name);
  storec_delete(txn, key);

  key_numbered(key, KEY_REVISION_STATUS, service->project, service->name, service->revision);
  delete_all(cache, API_REVISIONS, service->project, service->name, "", txn);
  delete_all(cache, API_REVISION_STATUS, service->project, service->name, key, txn);
}

void api_gc_purge_revisions(const struct api_cache *cache, const char *project, const char *name, struct storec_txn *txn) {
  delete_all(cache, API_REVISIONS, project, name, "", txn);
  delete_all(cache, API_REVISION_STATUS, project, name, "", txn);
}

/* ---- nodes ---- */

/* The node's list has room for it, and borrows it. */
static void set_label(Model__Node *node, Model__Pair *label) {
  size_t at = 0;
  while (at < node->n_labels && strcmp(PB_STR(node->labels[at]->key), PB_STR(label->key)) != 0)
    at++;
  node->labels[at] = label;
  node->n_labels += at == node->n_labels;
}

Model__Node *api_node_with_declaration(const Model__Node *node, const Model__ClusterSpec *cluster) {
  const Model__NodeDecl none = MODEL__NODE_DECL__INIT, *decl = api_node_declaration(cluster, PB_STR(node->name), PB_STR(node->address));
  if (!decl)
    decl = &none;
  Model__Node changed = *node; /* shares its parts */
  changed.gpus = decl->gpus;
  changed.n_gpus = decl->n_gpus;
  changed.projects = decl->projects;
  changed.n_projects = decl->n_projects;
  changed.labels = xcalloc(decl->n_labels + node->n_own_labels, sizeof(Model__Pair *));
  changed.n_labels = 0;
  for (size_t i = 0; i < decl->n_labels; i++)
    set_label(&changed, decl->labels[i]);
  for (size_t i = 0; i < node->n_own_labels; i++) /* a label of `orcactl node label` replaces a declared one of that name */
    set_label(&changed, node->own_labels[i]);
  changed.excluded_projects = xcalloc(cluster ? cluster->n_projects : 0, sizeof(char *));
  changed.n_excluded_projects = 0;
  for (size_t i = 0; cluster && i < cluster->n_projects; i++)
    if (!node_has_labels(&changed, cluster->projects[i]->nodes, cluster->projects[i]->n_nodes))
      changed.excluded_projects[changed.n_excluded_projects++] = cluster->projects[i]->name;
  Model__Node *copy = pb_equal(&changed.base, &node->base) ? NULL : (Model__Node *)(void *)pb_clone(&changed.base);
  free(changed.excluded_projects);
  free(changed.labels);
  return copy;
}

const char *api_declared_label(const Model__Node *node, const Model__ClusterSpec *cluster, const char *key) {
  const Model__NodeDecl *decl = api_node_declaration(cluster, PB_STR(node->name), PB_STR(node->address));
  for (size_t i = 0; decl && i < decl->n_labels; i++)
    if (strcmp(PB_STR(decl->labels[i]->key), key) == 0)
      return PB_STR(decl->labels[i]->value);
  return NULL;
}

Model__Node *api_node_as_declared(const Model__Node *node, const Model__ClusterSpec *cluster) {
  Model__Node rest = *node; /* shares its parts */
  rest.own_labels = xcalloc(node->n_own_labels + 1, sizeof(Model__Pair *));
  rest.n_own_labels = 0;
  for (size_t i = 0; i < node->n_own_labels; i++)
    if (!api_declared_label(node, cluster, PB_STR(node->own_labels[i]->key)))
      rest.own_labels[rest.n_own_labels++] = node->own_labels[i];
  Model__Node *changed = api_node_with_declaration(&rest, cluster);
  if (!changed && rest.n_own_labels < node->n_own_labels)
    changed = (Model__Node *)(void *)pb_clone(&rest.base);
  free(rest.own_labels);
  return changed;
}
