#include "orca-apiserver/git/webhooks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/text_elide.h"
#include "orca-apiserver/deploy/preview_request.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/deploy/redeploy.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_requests.h"
#include "orca-apiserver/rehearsals/image_rehearsal.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/repositories/repository_link.h"

#define LISTED_MAX 20u
#define SUCCEEDED_MAX 200u

const Model__Webhook *webhook_get(const struct api_cache *cache, const char *id, uint64_t *mod) {
  return api_record(cache, API_WEBHOOKS, id, mod);
}

void webhook_delivery_json(const Model__WebhookDelivery *d, struct api_json *json) {
  api_json_time(json, "time", d->ms);
  api_json_str(json, "host", PB_STR(d->host));
  api_json_str(json, "event", PB_STR(d->event));
  api_json_str(json, "branch", PB_STR(d->branch));
  api_json_str(json, "sha", PB_STR(d->sha));
  api_json_str(json, "result", PB_STR(d->result));
  api_json_str(json, "message", PB_STR(d->message));
}

static bool has_succeeded(const Model__Webhook *hook, const uint8_t digest[32]) {
  for (size_t i = 0; i < hook->n_succeeded; i++)
    if (hook->succeeded[i].len == 32 && memcmp(hook->succeeded[i].data, digest, 32) == 0)
      return true;
  return false;
}

static bool handles(const Model__Webhook *hook, const struct push_event *event) {
  if (event->is_pull_request)
    return hook->previews;
  return event->is_push && (hook->whole_project || !hook->previews);
}

/* Why the delivery is not for this webhook. false: it is. */
static bool is_ignored(const Model__Webhook *hook, const struct webhook_delivery *d, char why[300]) {
  if (!handles(hook, &d->event))
    snprintf(why, 300, "%s", d->event.is_push ? "a push, but this webhook handles pull requests" : d->event.other);
  else if (strcasecmp(d->event.repo, PB_STR(hook->repo)) != 0)
    snprintf(why, 300, "the repository is %.120s, not %.120s", d->event.repo, PB_STR(hook->repo));
  else if (*PB_STR(hook->branch) && strcmp(d->event.branch, hook->branch) != 0)
    snprintf(why, 300, "the branch is %.120s, not %.120s", d->event.branch, hook->branch);
  else if (!d->is_test && has_succeeded(hook, d->digest))
    snprintf(why, 300, "this delivery was already processed");
  else
    return false;
  return true;
}

/* Returns the service or job that gives the webhook's target its image. */
static const char *image_owner(const struct api_cache *cache, const Model__Webhook *hook) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, hook->project, hook->service);
  return spec && spec->inherit ? spec->inherit : hook->service;
}

static bool is_built_from_link(const struct api_cache *cache, const char *project, const char *name) {
  const Model__ServiceSpec *spec = api_deployed_spec(cache, project, name);
  return spec && spec->build && !*PB_STR(spec->build->repo) && repository_owns(repository_link_get(cache, project, NULL), name);
}

/* The project's other builds of the pushed branch would find the commit at their next poll anyway. */
static int build_service(struct api_write *w, const Model__ServiceSpec *spec, struct webhook_delivery *d, struct storec_txn *txn, char done[300],
                         struct err *err) {
  const struct push_requests requests = {&w->api->writer, txn, &d->requested};
  uint64_t number = push_request_build(&requests, spec, err);
  if (!number)
    return -1;

  const char *branch = spec->build->branch ? spec->build->branch : "main";
  size_t count = 0;
  if (!*d->event.branch || strcmp(d->event.branch, branch) == 0)
    count = push_request_builds(&requests, spec->project, d->event.repo, branch, spec->name);

  int len = snprintf(done, 300, "%.63s/%.63s: build %" PRIu64 " started", spec->project, spec->name, number);
  if (count)
    snprintf(done + len, 300 - (size_t)len, ", and %zu more of this branch", count);
  return 0;
}

/* Returns 1 if the project has nothing from the pushed branch. */
static int deploy_project(struct api_write *w, const Model__Webhook *hook, struct webhook_delivery *d, struct storec_txn *txn, char done[300]) {
  const struct push_requests requests = {&w->api->writer, txn, &d->requested};
  size_t syncs = push_request_syncs(&requests, hook->project, d->event.repo, d->event.branch);
  size_t builds = push_request_builds(&requests, hook->project, d->event.repo, d->event.branch, "");

  if (syncs)
    snprintf(done, 300, "fetching the repository: run `orcactl repo status -p %s` for the result", hook->project);
  else if (builds)
    snprintf(done, 300, "%s: %zu build%s started", hook->project, builds, builds == 1 ? "" : "s");
  else
    snprintf(done, 300, "nothing in %.63s is deployed from branch %.120s", hook->project, d->event.branch);
  return syncs || builds ? 0 : 1;
}

static int redeploy(struct api_write *w, const Model__Webhook *hook, struct webhook_delivery *d, struct storec_txn *txn, char done[300],
                    struct err *err) {
  const struct api_cache *cache = &w->api->cache;
  const char *owner = image_owner(cache, hook);
  const Model__ServiceSpec *built = build_spec(cache, hook->project, owner);
  if (built && *PB_STR(built->build->repo))
    return build_service(w, built, d, txn, done, err);
  if (is_built_from_link(cache, hook->project, owner))
    return deploy_project(w, hook, d, txn, done);

  uint64_t mod;
  const Model__Service *old = api_cache_service(cache, hook->project, hook->service, &mod);
  if (!old && api_cache_job(cache, hook->project, hook->service, NULL))
    return err_set(err, ERR_UNPROCESSABLE, "job %s/%s is stopped, or has no [job.build] repo", hook->project, hook->service);
  if (!old)
    return err_set(err, ERR_NOT_FOUND, "service %s/%s does not exist", hook->project, hook->service);
  if (old->stopped || old->leaving) {
    snprintf(done, 300, "%.63s/%.63s is %s", hook->project, hook->service,
             old->leaving ? "being removed" : "stopped: start it, then repeat the delivery or run `orcactl redeploy`");
    return 1;
  }

  if (recovery_delays_deploys(cache))
    return err_set(err, ERR_UNAVAILABLE, "the cluster is being restored: repeat the delivery afterward, or run `orcactl redeploy`");

  const struct image_rehearsal rehearsal = {.project = old->project, .name = old->name, .actor = w->request->who.name};
  if (image_rehearsal_start(&w->api->writer, &w->api->keyring, &rehearsal, txn)) {
    snprintf(done, 300, "%.63s/%.63s: rehearsing the image; run `orcactl operations list` for the result", old->project, old->name);
    return 0;
  }

  Model__Service *s = (Model__Service *)(void *)pb_clone(&old->base);
  PB_SET(s, updated_ms, api_now_ms(w->api));
  int rc = api_redeploy(&w->api->writer, w->request->who.name, s, txn, NULL, err);
  if (rc == 0) {
    api_put_service(txn, mod, s);
    snprintf(done, 300, "%s/%s: revision %" PRIu64 " pulls the image again", s->project, s->name, s->revision);
  }
  pb_free(s);
  return rc;
}

static int fetch(const struct api *api, struct webhook_delivery *d, char done[300], struct err *err) {
  if (!git_repo(&api->cache))
    return err_set(err, ERR_UNPROCESSABLE, "no infra repository is configured: set [git] repo in cluster.toml");
  d->fetches = true;
  snprintf(done, 300, "fetching the infra repository: run `orcactl git status` for the result");
  return 0;
}

static int preview(struct api_write *w, const Model__Webhook *hook, const struct webhook_delivery *d, struct storec_txn *txn, char done[300],
                   struct err *err) {
  char name[64], by[64];
  preview_name(hook->project, d->event.number, name);
  snprintf(by, sizeof by, "pull request %" PRIu64, d->event.number);
  const Model__Preview *there = preview_get(&w->api->cache, name, NULL); /* anybody may have given this name to a preview of another project */
  if (d->event.closed && (!there || strcmp(PB_STR(there->from), hook->project) != 0)) {
    snprintf(done, 300, "%s has no preview", by);
    return 0;
  }
  const struct preview_wish wish = {.name = name,
                                    .from = hook->project,
                                    .by = by,
                                    .branch = d->event.branch,
                                    .repo = d->event.repo,
                                    .commit = d->event.sha,
                                    .number = d->event.number,
                                    .fork = d->event.fork};
  int rc = d->event.closed ? preview_end(&w->api->writer, name, txn, err) : preview_request(&w->api->writer, &wish, txn, err);
  snprintf(done, 300, d->event.closed ? "%s: removing its preview" : "%s: preview %s", by, name);
  return rc;
}

/* Returns 0, 1 if there is nothing to do, or -1. */
static int carry_out(struct api_write *w, const Model__Webhook *hook, struct webhook_delivery *d, struct storec_txn *txn, char done[300],
                     struct err *err) {
  if (hook->infra)
    return fetch(w->api, d, done, err);
  if (d->event.is_pull_request)
    return preview(w, hook, d, txn, done, err);
  if (hook->whole_project)
    return deploy_project(w, hook, d, txn, done);
  return redeploy(w, hook, d, txn, done, err);
}

void webhook_target(const Model__Webhook *hook, char out[WEBHOOK_TARGET_MAX]) {
  if (hook->whole_project)
    snprintf(out, WEBHOOK_TARGET_MAX, "project %s%s", PB_STR(hook->project), hook->previews ? " and its previews" : "");
  else if (PB_GET(hook, previews, false))
    snprintf(out, WEBHOOK_TARGET_MAX, "previews of %s", PB_STR(hook->project));
  else
    snprintf(out, WEBHOOK_TARGET_MAX, hook->infra ? WEBHOOK_INFRA : "%s/%s", PB_STR(hook->project), PB_STR(hook->service));
}

/* ---- the record ---- */

static void add_entry(Model__Webhook *hook, const struct webhook_delivery *d, int64_t now_ms, const char *result, const char *message) {
  Model__WebhookDelivery *entry = pb_new(&model__webhook_delivery__descriptor);
  PB_SET(entry, ms, now_ms);
  entry->host = xstrdup(d->host);
  entry->event = xstrdup(d->is_test ? "test" : d->event.is_push ? "push" : d->event.number ? "pull request" : "other");
  entry->branch = xstrdup(d->event.branch);
  entry->sha = xstrdup(d->event.sha);
  entry->result = xstrdup(result);
  api_set_text(&entry->message, message);
  if (hook->n_deliveries >= LISTED_MAX) {
    pb_free(hook->deliveries[0]);
    memmove(hook->deliveries, hook->deliveries + 1, --hook->n_deliveries * sizeof(void *));
  }
  hook->deliveries = xreallocarray(hook->deliveries, hook->n_deliveries + 1, sizeof *hook->deliveries);
  hook->deliveries[hook->n_deliveries++] = entry;
}

static void add_succeeded(Model__Webhook *hook, const uint8_t digest[32]) {
  if (hook->n_succeeded >= SUCCEEDED_MAX) {
    free(hook->succeeded[0].data);
    memmove(hook->succeeded, hook->succeeded + 1, --hook->n_succeeded * sizeof *hook->succeeded);
  }
  hook->succeeded = xreallocarray(hook->succeeded, hook->n_succeeded + 1, sizeof *hook->succeeded);
  hook->succeeded[hook->n_succeeded++] = (ProtobufCBinaryData){.len = 32, .data = xmemdup(digest, 32)};
}

/* A connected repository is only fetched now, and has its own state. Other webhooks keep their released result. */
static const char *success_text(const struct api_cache *cache, const Model__Webhook *hook, const struct webhook_delivery *d) {
  bool is_of_service = !hook->infra && !hook->whole_project && !d->event.is_pull_request;
  if (hook->whole_project || (is_of_service && is_built_from_link(cache, hook->project, image_owner(cache, hook))))
    return "accepted";
  return "deployed";
}

void webhook_deliver(struct api_write *w, const char *id, struct webhook_delivery *d, struct storec_txn *txn, struct api_json *json,
                     bool *ret_failed) {
  uint64_t mod;
  char message[300];
  struct err why;
  const Model__Webhook *old = webhook_get(&w->api->cache, id, &mod);
  if (!old) /* deleted meanwhile */
    return;
  const char *result = "ignored";
  bool succeeded = false;
  if (!is_ignored(old, d, message)) {
    int rc = carry_out(w, old, d, txn, message, &why);
    bool ok = rc >= 0;
    succeeded = rc == 0;
    if (rc <= 0)
      result = ok ? success_text(&w->api->cache, old, d) : "failed";
    if (!ok) {
      text_format_elided(message, sizeof message, "%s", why.msg);
      api_service_event(w->api, txn, w->request, "webhook.failed", PB_STR(old->project), PB_STR(old->service), "a delivery for %s: %s", old->repo,
                        why.msg);
    }
    *ret_failed |= !ok;
  }
  Model__Webhook *hook = (Model__Webhook *)(void *)pb_clone(&old->base);
  add_entry(hook, d, api_now_ms(w->api), result, message);
  if (!d->is_test && succeeded)
    add_succeeded(hook, d->digest);
  char service[WEBHOOK_TARGET_MAX];
  webhook_target(hook, service);
  api_put(txn, API_WEBHOOKS, id, mod, &hook->base);
  api_json_object(json, NULL);
  api_json_str(json, "webhook", id);
  api_json_str(json, "service", service);
  webhook_delivery_json(hook->deliveries[hook->n_deliveries - 1], json);
  api_json_object_end(json);
  pb_free(hook);
}
