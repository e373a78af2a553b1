#include "orca-apiserver/deploy/request/deploy_request.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "orca-apiserver/access/tokens.h"
#include "orca-apiserver/deploy/cluster_settings.h"
#include "orca-apiserver/deploy/commands/deploy_commands.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/deploy/deploy_secrets.h"
#include "orca-apiserver/deploy/edits/deploy_edits.h"
#include "orca-apiserver/deploy/edits/repository_deploy.h"
#include "orca-apiserver/deploy/garbage_collection.h"
#include "orca-apiserver/deploy/only_new.h"
#include "orca-apiserver/deploy/previews/preview_secrets.h"
#include "orca-apiserver/deploy/plan_checks.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/rest/api.h"
#include "orca-apiserver/state/repositories/repository_link.h"

void deploy_request_free(void *ctx) {
  struct deploy_request *d = ctx;
  deploy_edits_fini(&d->edits);
  spec_set_free(&d->set);
  pb_free(d->sent);
  pb_free(d->host_paths);
  buf_free(&d->plan);
  api_rebuilt_fini(&d->rebuilt);
  json_decref(d->new_secrets);
  json_decref(d->kept_secrets);
  json_decref(d->encrypted_files);
  json_decref(d->decrypted);
  free(d->operation);
  free(d);
}

static bool came_from_git(void *arg, const char *project, const char *name) {
  const struct deploy_request *d = arg;
  return git_state_removes(git_state(d->edits.cache, NULL), project, name);
}

static bool came_from_repository(void *arg, const char *project, const char *name) {
  const struct deploy_request *d = arg;
  return repository_deploy_prunes(d->request, &d->set, project, name);
}

static bool is_protected(void *arg, const char *project, const char *name) {
  struct deploy_request *d = arg;
  if (*d->request->by_repository || !repository_owns(repository_link_get(d->edits.cache, project, NULL), name))
    return !deploy_edits_may_prune(&d->edits, project, name);

  json_array_append_new(d->edits.warnings, json_sprintf("%s/%s is not pruned, because it comes from the project's repository", project, name));
  return true;
}

bool deploy_may_change_cluster(const struct api_request *r) {
  return api_auth_is_cluster_admin(&r->api->cache, &r->who);
}

static int merge_cluster(struct api_request *r, struct deploy_request *d, struct err *err) {
  if (!d->sent)
    d->sent = d->set.cluster;
  else if (d->set.cluster)
    pb_free(d->set.cluster);
  d->set.cluster = d->sent ? api_cluster_after(&r->api->cache, d->sent, err) : NULL;
  return d->sent && !d->set.cluster ? -1 : 0;
}

/* Returns whether `orcactl node label` has replaced labels that the sent cluster.toml has. diff (may be NULL) gets them. */
static bool labels_differ(const struct api_cache *cache, const struct deploy_request *d, struct buf *diff) {
  struct api_records nodes = api_records(cache, API_NODES);
  bool differ = false;
  for (const Model__Node *node; d->sent && (node = api_next(&nodes));)
    for (size_t i = 0; i < node->n_own_labels; i++) {
      const char *key = PB_STR(node->own_labels[i]->key), *own = PB_STR(node->own_labels[i]->value),
                 *declared = api_declared_label(node, d->sent, key);
      if (!declared || strcmp(declared, own) == 0)
        continue;
      differ = true;
      if (diff)
        buf_printf(diff, "-node %s: label %s = \"%s\", by `orcactl node label`\n+node %s: label %s = \"%s\"\n", node->name, key, own, node->name, key,
                   declared);
    }
  return differ;
}

static void plan_host_paths(const struct api_cache *cache, const struct deploy_request *d, struct api_plan *plan) {
  for (size_t i = 0; i < d->set.service_count; i++) { /* the plan starts with one item for each spec */
    struct api_plan_item *item = &plan->items[i];
    item->host_paths = host_paths_of_spec(cache, d->set.services[i], d->host_paths);

    const struct path_user user = {item->project, item->name, item->host_paths};
    if (item->service)
      host_paths_update(cache, &user, &item->service->host_paths);
    else if (item->job)
      host_paths_update(cache, &user, &item->job->host_paths);
  }
}

void deploy_request_keep_secrets(struct api_request *r, struct deploy_request *d) {
  if (*r->by_repository && !r->by_preview)
    deploy_secrets_keep_foreign(&r->api->cache, &r->api->keyring, &d->set, r->who.name);
  if (d->edits.author.kind != AUTHOR_EDIT)
    deploy_secrets_keep_rotated(&r->api->cache, &r->api->keyring, &d->set, d->kept_secrets);
}

int deploy_request_merge_edits(struct api_request *r, struct deploy_request *d, struct err *err) {
  if (deploy_commands_check(&r->api->cache, &d->set, &r->who, err) < 0)
    return -1;

  d->edits.author.overwrite = api_request_flag(r, "overwrite") || command_sync_is_due(&r->api->cache, d->set.commands);
  return deploy_edits_merge(&d->edits, err);
}

static int find_new_secrets(struct api_request *r, struct deploy_request *d, struct err *err) {
  json_decref(d->new_secrets);
  d->new_secrets = deploy_secrets_changes(&r->api->cache, &r->api->keyring, &d->set);

  for (size_t i = 0; d->edits.author.kind == AUTHOR_EDIT && i < d->set.service_count; i++) {
    const Model__ServiceSpec *spec = d->set.services[i];
    if (preview_secrets_follow_rename(&r->api->cache, &r->api->keyring, spec, json_object_get(d->new_secrets, spec->project), err) < 0)
      return -1;
  }
  return 0;
}

int deploy_request_plan(struct api_request *r, struct deploy_request *d, bool diffs, struct api_plan *plan, struct spec_faults *faults,
                        struct err *err) {
  *plan = (struct api_plan){0};
  if (deploy_request_merge_edits(r, d, err) < 0)
    return -1;

  deploy_request_keep_secrets(r, d); /* a rotation may have come since the last attempt */
  if (find_new_secrets(r, d, err) < 0)
    return -1;
  if (merge_cluster(r, d, err) < 0 || (d->only_new && only_new_check(&r->api->cache, &d->set, d->new_secrets, err) < 0))
    return -1;
  struct api_plan_options options = {.prune = d->prune,
                                     .diffs = diffs,
                                     .undelete = api_request_flag(r, "undelete"),
                                     .dry_run = api_request_flag(r, "dry_run"),
                                     .apply_secrets = api_request_flag(r, "apply_secrets"),
                                     .own_secrets = d->set.secrets,
                                     .new_secrets = d->new_secrets,
                                     .by_preview = r->by_preview,
                                     .keeps_stopped = *r->by_repository != 0,
                                     .who = &r->who,
                                     .node = r->api->config,
                                     .rebuilt = &d->rebuilt,
                                     .is_protected = is_protected,
                                     .now_ms = api_now_ms(r->api),
                                     .may_prune = r->by_git ? came_from_git : NULL,
                                     .arg = d};
  if (*r->by_repository)
    options.may_prune = came_from_repository;
  if (api_plan_make(&r->api->cache, &d->set, &options, plan, faults, err) < 0) {
    deploy_edits_explain(&d->edits, faults);
    return -1;
  }

  plan_check_databases(&r->api->cache, plan, faults);
  if (faults->count) {
    api_plan_free(plan);
    return err_set(err, ERR_UNPROCESSABLE, "%zu errors", faults->count);
  }

  plan_host_paths(&r->api->cache, d, plan);
  deploy_edits_record(&d->edits, plan);
  repository_deploy_add_warnings(&d->edits);
  plan->cluster_changes |= deploy_may_change_cluster(r) && labels_differ(&r->api->cache, d, NULL);
  if (!plan->cluster_changes || !deploy_may_change_cluster(r)) /* the plan would reveal the names of tokens */
    return 0;
  if (api_tokens_declare(&r->api->cache, d->set.cluster, r->who.name, options.now_ms, NULL, err) == 0)
    return 0;
  api_plan_free(plan);
  return -1;
}

static void add_name(void *json, const char *name) {
  api_json_str(json, NULL, name);
}

void deploy_request_cluster_json(struct api_request *r, const struct deploy_request *d, const struct api_plan *plan, struct api_json *json) {
  if (!d->sent || !deploy_may_change_cluster(r))
    return;
  struct buf diff = BUF_INIT(DEPLOY_PLAN_MAX);
  if (plan->cluster_changes && api_cluster_diff(&r->api->cache, d->set.cluster, &diff) == 0) {
    labels_differ(&r->api->cache, d, &diff);
    api_json_str(json, "cluster_diff", buf_str(&diff));
  }
  buf_free(&diff);
  api_json_array(json, "cluster_kept");
  api_cluster_kept(&r->api->cache, d->sent, add_name, json);
  api_json_array_end(json);
}
