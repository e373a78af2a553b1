/* Looks up host paths between deploys, so that an instance can fail over to a node that joined or received the path later. Threads: the loop's. */
#include "common/cleanup.h"
#include "orca-apiserver/controllers/table.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/deploy/runtime/path_survey.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

#define AFTER_CHANGE (2 * NS_PER_SEC)
#define INTERVAL (30 * NS_PER_SEC)
#define WRITES_MAX 32u /* in one transaction */

struct paths {
  struct controller controller;
  bool surveying;
};

struct users {
  struct api_records services, jobs;
};

static struct users all_users(const struct api_cache *cache) {
  return (struct users){api_records(cache, API_SERVICES), api_records(cache, API_JOBS)};
}

static bool next_user(struct users *users, struct path_user *ret) {
  for (const Model__Service *service; (service = api_next(&users->services));) {
    *ret = (struct path_user){service->project, service->name, service->host_paths};
    if (ret->host_paths)
      return true;
  }

  for (const Model__Job *job; (job = api_next(&users->jobs));) {
    *ret = (struct path_user){job->project, job->name, job->host_paths};
    if (ret->host_paths)
      return true;
  }
  return false;
}

static bool may_write(const struct controller_context *ctx) {
  return ctx->store->is_connected(ctx->host) && controller_leads(ctx) && !cluster_is_held(ctx->cache);
}

static void on_surveyed(void *arg, Model__HostPaths *result) {
  struct paths *paths = arg;
  AUTO_PB Model__HostPaths *survey = result;
  paths->surveying = false;
  if (!survey || paths->controller.stopped || !may_write(paths->controller.ctx))
    return;

  const struct api_cache *cache = paths->controller.ctx->cache;
  struct storec_txn *txn = storec_txn_new();
  struct users users = all_users(cache);
  size_t writes = 0;
  for (struct path_user user; writes < WRITES_MAX && next_user(&users, &user);) {
    AUTO_PB Model__HostPaths *extended = host_paths_extended(cache, &user, survey);
    writes += host_paths_refresh(cache, &(struct path_user){user.project, user.name, extended}, txn);
  }

  if (writes)
    controller_commit(&paths->controller, txn);
  else
    storec_txn_free(txn);
}

static void run(void *arg) {
  struct paths *paths = arg;
  const struct controller_context *ctx = paths->controller.ctx;
  bool is_busy = paths->surveying || paths->controller.storing;
  controller_run_in(&paths->controller, is_busy ? AFTER_CHANGE : INTERVAL);
  if (is_busy || !may_write(ctx))
    return;

  Model__HostPaths *outdated = NULL;
  struct users users = all_users(ctx->cache);
  for (struct path_user user; next_user(&users, &user);)
    host_paths_list_outdated(ctx->cache, &user, &outdated);

  const struct path_survey_nodes nodes = {ctx->cache, ctx->nodes->agent, ctx->host};
  paths->surveying = true;
  path_survey_start(&nodes, outdated, api_settings(ctx->cache)->policy, on_surveyed, paths);
}

static void on_changed(void *arg, enum api_kind kind, const char *key, const ProtobufCMessage *old, const ProtobufCMessage *now) {
  (void)key;
  bool is_new = now && !old;
  if (is_new && (kind == API_NODE_STATUS || (kind == API_INSTANCES && !*PB_STR(((const Model__Instance *)(const void *)now)->node))))
    controller_run_within(arg, AFTER_CHANGE);
}

static void on_synced(void *arg) {
  controller_run_within(arg, AFTER_CHANGE);
}

const struct controller_ops paths_controller = {
    .size = sizeof(struct paths),
    .run = run,
    .changed = on_changed,
    .synced = on_synced,
    .not_stored = "failed to store host path locations",
    .after_commit = AFTER_CHANGE,
    .after_error = INTERVAL,
};
