#include "orca-apiserver/controllers/deploys/deploy_round.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/roles.h"
#include "orca-apiserver/checkpoints/checkpoint_notes.h"
#include "orca-apiserver/controllers/deploys/deploy_return.h"
#include "orca-apiserver/controllers/deploys/process_repair.h"
#include "orca-apiserver/deploy/removal.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/deploy/secret_changes.h"
#include "orca-apiserver/deploy/stored_files.h"
#include "orca-apiserver/views/deploy_result.h"
#include "orca-apiserver/views/role_view.h"

#define LAST_REPORT_MS 2500 /* after the end of a deploy, the proxies have told of its last requests */
#define ROUND_OPS 3000u     /* a transaction has at most 10,000 */
#define ROUND_BYTES ((size_t)1 << 20)
#define EVENTS_MAX 250u /* of one step of a deploy: more than the queue of notices takes */
#define NOTES_MAX 8u    /* about the routes of one service */

struct followed {
  struct deploy_watch watch;
  struct api_smap counters; /* PROJECT/NAME → struct counter */
  int64_t ended_ms;         /* of the watch's clock; 0: it is open */
  bool seen;
};

struct counter {
  uint64_t requests, failed;
};

struct round {
  struct record_writer *writer;
  const struct keyring *ring;
  const struct api_cache *cache;
  const struct api_stats *stats;
  struct storec_txn *txn;
  int64_t clock_ms;
  Model__Handovers *handovers; /* after this round */
  struct api_smap kept;        /* PROJECT/NAME of those that an open atomic deploy may need again */
  bool is_partial;             /* some deploy is: its handovers name services that are not stored yet */
  size_t bytes;
};

static void followed_free(void *value) {
  struct followed *f = value;
  api_smap_clear(&f->counters, free);
  free(f);
}

void deploy_memory_fini(struct deploy_memory *memory) {
  api_smap_clear(&memory->deploys, followed_free);
}

static bool has_room(const struct round *r) {
  return storec_txn_ops(r->txn) < ROUND_OPS && r->bytes < ROUND_BYTES;
}

static void put(struct round *r, const Model__Deploy *deploy, uint64_t mod) {
  api_put(r->txn, API_DEPLOYS, deploy->id, mod, &deploy->base);
  r->bytes += model__deploy__get_packed_size(deploy);
}

/* ---- requests ---- */

static struct counter counter_of(const struct round *r, const char *id) {
  struct api_totals totals;
  api_stats_totals(r->stats, id, 0, &totals);
  return (struct counter){totals.requests, totals.failed};
}

static void start_counting(const struct round *r, const Model__Deploy *deploy, struct followed *f) {
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < deploy->n_services; i++)
    if (!api_smap_has(&f->counters, service_id(id, deploy->services[i]->project, deploy->services[i]->name)))
      *(struct counter *)api_smap_record(&f->counters, id, sizeof(struct counter)) = counter_of(r, id);
}

/* Returns whether there is nothing left to count. */
static bool count_requests(struct round *r, const Model__Deploy *stored, uint64_t mod, struct followed *f) {
  if (!f->ended_ms)
    f->ended_ms = r->clock_ms;
  if (stored->counted || r->clock_ms < f->ended_ms + LAST_REPORT_MS || !has_room(r))
    return stored->counted;
  Model__Deploy *deploy = api_copy_or_new(stored, &model__deploy__descriptor);
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    char id[SERVICE_ID_MAX];
    const struct counter *start = api_smap_get(&f->counters, service_id(id, entry->project, entry->name)), now = counter_of(r, id);
    if (!start || now.requests <= start->requests)
      continue;
    PB_SET(entry, requests, now.requests - start->requests);
    PB_SET(entry, failed_requests, now.failed > start->failed ? now.failed - start->failed : 0);
    PB_SET(deploy, counted, true);
  }
  bool had_requests = deploy->counted;
  if (had_requests)
    put(r, deploy, mod);
  pb_free(deploy);
  return !had_requests;
}

/* ---- events, from which people are told ---- */

static void add_event(struct round *r, const Model__Deploy *deploy, const Model__DeployedService *entry, const char *kind, const char *severity,
                      char *message) {
  Model__Event event = MODEL__EVENT__INIT;
  PB_SET(&event, ms, writer_now_ms(r->writer));
  event.kind = PB_BORROW(kind);
  event.severity = PB_BORROW(severity);
  event.project = entry->project;
  event.service = entry->name;
  event.actor = deploy->by;
  event.message = message;
  writer_event(r->writer, r->txn, &event);
  free(message);
}

static void add_failure(struct round *r, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  const Model__Rollout *rollout = api_cache_rollout(r->cache, entry->project, entry->name);
  bool rolls_back = strcmp(PB_STR(entry->status), "rolling_back") == 0 || strcmp(PB_STR(entry->status), "rolled_back") == 0;
  const char *others = deploy->returning ? "; rolling back the entire atomic deploy" : "";
  uint64_t to = rollout ? rollout->stable_revision : 0;
  if (entry->returned && entry->before)
    to = entry->before->revision;

  if (rolls_back && to && (entry->rolls || to != entry->revision))
    add_event(r, deploy, entry, "deploy.rolled_back", "error",
              xasprintf("rolling back from revision %" PRIu64 " to %" PRIu64 ": %s%s", entry->revision, to, PB_STR(entry->reason), others));
  else
    add_event(r, deploy, entry, "deploy.failed", "error", xasprintf("revision %" PRIu64 ": %s%s", entry->revision, PB_STR(entry->reason), others));
}

static bool has_failed(const Model__Deploy *deploy, const Model__DeployedService *entry) {
  return entry->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED || (deploy->returning && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED);
}

/* A failure is told at once, a success only when nothing can take it back. */
static void add_events(struct round *r, const Model__Deploy *stored, const Model__Deploy *deploy) {
  const Model__AlertTargets *alerts = api_settings(r->cache)->alerts;
  bool with_successes = !deploy_is_open(deploy) && alerts && alerts->successful_deploys;
  size_t count = 0;
  for (size_t i = 0; i < deploy->n_services && count < EVENTS_MAX; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if (!entry->rolls && !(deploy->returning && has_failed(deploy, entry)))
      continue;
    if (has_failed(deploy, entry) && !has_failed(stored, stored->services[i]))
      add_failure(r, deploy, entry);
    else if (with_successes && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED && strcmp(PB_STR(entry->status), "stopped") != 0 &&
             !entry->stopped && strcmp(PB_STR(entry->status), "canary") != 0)
      add_event(r, deploy, entry, "deploy.succeeded", "info", xasprintf("revision %" PRIu64, entry->revision));
    else
      continue;
    count++;
  }
}

/* ---- removals ---- */

/* Whether a route would go with it, since the service that was to get it has been deleted. */
static bool has_lost_successor(const struct api_cache *cache, const char *id) {
  const Model__Handovers *all = stored_handovers(cache, NULL);
  for (size_t i = 0; i < all->n_list; i++)
    if (!all->list[i]->done && strcmp(PB_STR(all->list[i]->from), id) == 0 && !service_by_id(cache, all->list[i]->to))
      return true;
  return false;
}

/* Returns whether the deploy would restore the service on failure. A deploy reverts at most once, and only its own changes. */
static bool may_restore(const Model__Deploy *deploy, const Model__DeployedService *entry) {
  if (!deploy->atomic || !deploy_is_open(deploy) || deploy->returning)
    return false;
  return deploy_removes(entry) && entry->before && !entry->before->leaving;
}

static bool is_kept_for_other_deploy(const struct api_cache *cache, const Model__Deploy *deploy, const Model__Service *service) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *other; (other = api_next(&all));) {
    const Model__DeployedService *entry = deploy_is_open(other) ? deploy_find_service(other, service->project, service->name) : NULL;
    if (entry && may_restore(other, entry) && strcmp(other->id, deploy->id) != 0)
      return true;
  }
  return false;
}

/* Returns what the removal of a leaving service waits for, or NULL if it is due. */
static const char *removal_delay(const struct round *r, const Model__Deploy *deploy, const Model__Service *service) {
  if (handovers_need(r->handovers, service->project, service->name))
    return "another service serves its domains";
  if (is_kept_for_other_deploy(r->cache, deploy, service))
    return "the atomic deploy that removed it first has succeeded";
  return r->is_partial ? "a concurrent deploy has been fully applied" : NULL;
}

/* Corrects the result of a removal if the service outlasts the deploy. */
static void check_removal(const struct round *r, const Model__Deploy *deploy, Model__DeployedService *entry) {
  char id[SERVICE_ID_MAX];
  const Model__Service *service = service_by_id(r->cache, service_id(id, entry->project, entry->name));
  if (!deploy_removes(entry) || entry->returned || !service || service->created_ms != entry->created_ms)
    return;
  if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED) /* it was restored, but did not become ready */
    return;

  const char *delay = service->leaving ? removal_delay(r, deploy, service) : NULL;
  if (delay) {
    api_set_text(&entry->status, "leaving");
    deploy_add_note(entry, "it keeps running until %s; to remove it now, run `orcactl rm --purge %s`", delay, id);
    return;
  }
  if (service->leaving && !has_lost_successor(r->cache, id))
    return;

  PB_SET(entry, result, MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED);
  api_set_text(&entry->status, "superseded");
  api_set_text(&entry->reason, service->leaving ? "the service that was to take over its domains was deleted"
                                                : "the service was redeployed or restored before this deploy finished");
  if (!deploy->returning) /* else it has a note already */
    deploy_add_note(entry, "not removed: %s", entry->reason);
}

/* ---- one deploy ---- */

static void note_routes(const struct round *r, Model__DeployedService *entry) {
  char id[SERVICE_ID_MAX];
  size_t notes = 0, project_len = strlen(PB_STR(entry->project));
  service_id(id, entry->project, entry->name);
  for (size_t i = 0; i < r->handovers->n_list && notes < NOTES_MAX; i++) {
    const Model__Handover *h = r->handovers->list[i];
    if (h->done || strcmp(h->to, id) != 0 || strcmp(h->from, id) == 0)
      continue;
    const char *route = route_covers(h->route, h->former_route) ? h->former_route : h->route;
    size_t len = strcmp(route + strcspn(route, "/"), "/*") == 0 ? strcspn(route, "/") : strlen(route);
    deploy_add_note(entry, "%.*s is routed to %s until this service is ready", (int)len, route,
                    strncmp(h->from, id, project_len + 1) == 0 ? h->from : "its previous service");
    notes++;
  }
}

static void note_failed_pull(const struct api_cache *cache, Model__DeployedService *entry) {
  const Model__RevisionStatus *status = api_cache_revision_status(cache, entry->project, entry->name, entry->revision);
  if (entry->rolls && status && status->pull_error)
    deploy_add_note(entry, "an existing image on the node is used, because the pull failed (pull = \"always\" prevents this): %s",
                    status->pull_error);
}

/* Checks never fail a rollout, but they can show that a deployed setting is not in effect. */
static void note_failed_checks(const struct api_cache *cache, Model__DeployedService *entry) {
  const Model__Service *service = api_cache_service(cache, entry->project, entry->name, NULL);
  if (!service || !entry->rolls || entry->result != MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
    return;

  struct failed_check failed[NAMED_PROBES_MAX];
  for (size_t i = 0, count = failed_checks_of(cache, service, failed, NAMED_PROBES_MAX); i < count; i++)
    deploy_add_note(entry, "warning: %s", failed[i].text);
}

/* Only the failure of an unchanged service lets an atomic deploy end without a revert. */
static void note_missing_revert(const Model__Deploy *deploy, Model__DeployedService *entry) {
  if (deploy->atomic && !deploy->returning && entry->result >= MODEL__DEPLOY_RESULT__DEPLOY_BLOCKED)
    deploy_add_note(entry, "the other services were not rolled back, because this deploy did not change this service");
}

static void end(struct round *r, Model__Deploy *deploy) {
  PB_SET(deploy, ended_ms, writer_now_ms(r->writer));
  PB_SET(deploy, ended_at, r->cache->revision);
  checkpoint_notes_add(r->cache, deploy);
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    if (!entry->job) {
      note_routes(r, entry);
      if (!deploy->returning)
        note_failed_checks(r->cache, entry);
      check_removal(r, deploy, entry);
      deploy_return_end(r->cache, deploy, entry, r->txn);
    }
    note_failed_pull(r->cache, entry);
    note_missing_revert(deploy, entry);
    if (strcmp(PB_STR(deploy->kind), "deploy") == 0 && !deploy->returning)
      host_paths_note_result(r->cache, entry);
    if (strcmp(PB_STR(deploy->kind), "deploy") == 0)
      secret_changes_note_staged(r->cache, entry, deploy->ended_ms);
    pb_free(entry->before);
    pb_free(entry->rules_before);
    while (entry->n_taken)
      free(entry->taken[--entry->n_taken]);
    entry->before = NULL;
    entry->rules_before = NULL;
  }
}

static void keep_removed(struct round *r, const Model__Deploy *deploy) {
  char id[SERVICE_ID_MAX];
  for (size_t i = 0; i < deploy->n_services; i++)
    if (may_restore(deploy, deploy->services[i]))
      api_smap_slot(&r->kept, service_id(id, deploy->services[i]->project, deploy->services[i]->name));
}

/* Returns whether it has been returned or its secrets were restored. That changes what other deploys see, so it ends the round. */
static bool advance(struct round *r, const Model__Deploy *stored, uint64_t mod, struct followed *f) {
  Model__Deploy *deploy = api_copy_or_new(stored, &model__deploy__descriptor);
  enum deploy_step step = has_room(r) ? deploy_advance(r->cache, r->stats, deploy, &f->watch, r->clock_ms) : DEPLOY_WAITS;
  bool reverts = step == DEPLOY_RETURNS || (step == DEPLOY_ENDS && !deploy->returning && secret_changes_need_revert(r->cache, deploy));
  if (reverts && (storec_txn_ops(r->txn) || r->ring->rotating)) {
    step = DEPLOY_WAITS;
    reverts = false;
  }

  if (step == DEPLOY_RETURNS)
    deploy_return(r->writer, deploy, r->txn);
  else if (reverts)
    writer_serialize_spec_change(r->writer, r->txn);
  if (reverts)
    secret_changes_revert(&(struct secret_edit){r->writer, r->ring, PB_STR(deploy->by), r->txn}, deploy);

  if (step == DEPLOY_ENDS)
    end(r, deploy);
  if (step != DEPLOY_WAITS) {
    add_events(r, stored, deploy);
    put(r, deploy, mod);
  }
  keep_removed(r, deploy);
  pb_free(deploy);
  return reverts;
}

static bool is_withdrawn_canary(const struct api_cache *cache, const Model__DeployedService *entry) {
  if (!entry->rolls || strcmp(PB_STR(entry->status), "canary") != 0)
    return false;

  const Model__Rollout *rollout = api_cache_rollout(cache, entry->project, entry->name);
  return rollout && rollout->revision == entry->revision && rollout->generation == entry->generation && rollout_is_reverted(rollout);
}

/* A deploy ends when its canary is ready, and the canary can fail later. Returns whether secrets were restored, like advance(). */
static bool revert_canaries(struct round *r, const Model__Deploy *stored, uint64_t mod, struct deploy_memory *memory) {
  AUTO_PB Model__Deploy *deploy = NULL;
  for (size_t i = 0; i < stored->n_services; i++) {
    if (!is_withdrawn_canary(r->cache, stored->services[i]))
      continue;

    if (!deploy)
      deploy = api_copy_or_new(stored, &model__deploy__descriptor);
    PB_SET(deploy->services[i], result, MODEL__DEPLOY_RESULT__DEPLOY_FAILED);
    api_set_text(&deploy->services[i]->status, "rolled_back");
    api_set_text(&deploy->services[i]->reason, "its canary was aborted");
  }
  if (!deploy || !secret_changes_need_revert(r->cache, deploy))
    return false;

  memory->followed++;
  if (storec_txn_ops(r->txn) || r->ring->rotating)
    return false;

  writer_serialize_spec_change(r->writer, r->txn);
  secret_changes_revert(&(struct secret_edit){r->writer, r->ring, PB_STR(deploy->by), r->txn}, deploy);
  put(r, deploy, mod);
  return true;
}

/* ---- leaving services ---- */

/* Returns how many there are. */
static size_t remove_leaving(struct round *r) {
  struct api_records all = api_records(r->cache, API_SERVICES);
  size_t count = 0, ops = storec_txn_ops(r->txn);
  for (const Model__Service *service; (service = api_next(&all));) {
    const char *id = all.key + strlen(KEY_SERVICES);
    count += service->leaving;
    if (!service->leaving || api_smap_has(&r->kept, id) || handovers_need(r->handovers, service->project, service->name))
      continue;
    if (has_lost_successor(r->cache, id)) {
      Model__Service staying = *service; /* shares its parts */
      staying.has_leaving = staying.leaving = false;
      api_put_service(r->txn, all.mod, &staying);
    } else if (storec_txn_ops(r->txn) < 2 * ROUND_OPS) {
      removal_put(r->writer, service, all.mod, REMOVAL_NOW, service->updated_ms, NULL, "removed by a deploy", r->txn);
    }
  }
  if (storec_txn_ops(r->txn) != ops) {
    writer_serialize_spec_change(r->writer, r->txn);
    api_files_sweep(r->cache, NULL, r->txn);
  }
  return count;
}

/* ---- all ---- */

static bool has_partial_deploy(const struct api_cache *cache) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));)
    if (deploy->partial && deploy_is_open(deploy))
      return true;
  return false;
}

static void forget_unseen(struct deploy_memory *memory) {
  for (size_t i = memory->deploys.count; i-- > 0;) {
    struct followed *f = memory->deploys.list[i].value;
    if (!f->seen)
      followed_free(api_smap_take(&memory->deploys, memory->deploys.list[i].key));
    else
      f->seen = false;
  }
}

void deploy_round(struct record_writer *writer, const struct keyring *ring, const struct api_stats *stats, struct deploy_memory *memory,
                  int64_t clock_ms, struct storec_txn *txn) {
  struct round r = {.writer = writer,
                    .ring = ring,
                    .cache = writer->cache,
                    .stats = stats,
                    .txn = txn,
                    .clock_ms = clock_ms,
                    .handovers = handovers_advanced(writer->cache),
                    .is_partial = has_partial_deploy(writer->cache)};
  struct api_records all = api_records(r.cache, API_DEPLOYS);
  enum process_repair repair = r.is_partial ? PROCESS_REPAIR_NONE : process_repair(writer, ring, txn);
  bool has_returned = repair == PROCESS_REPAIR_ADDED;
  memory->followed = r.handovers->n_list + (repair != PROCESS_REPAIR_NONE);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    bool open = deploy_is_open(deploy);
    if (!open && !has_returned)
      has_returned = revert_canaries(&r, deploy, all.mod, memory);

    struct followed *f = open ? api_smap_record(&memory->deploys, deploy->id, sizeof *f) : api_smap_get(&memory->deploys, deploy->id);
    if (!f)
      continue;
    f->seen = open || has_returned || !count_requests(&r, deploy, all.mod, f);
    memory->followed += f->seen;
    if (!open)
      continue;
    memory->followed += deploy->n_services;
    start_counting(&r, deploy, f);
    has_returned = has_returned || advance(&r, deploy, all.mod, f);
  }
  if (!has_returned && !r.is_partial) {
    handovers_put(r.cache, r.handovers, txn);
    memory->followed += remove_leaving(&r);
  }
  forget_unseen(memory);
  api_smap_clear(&r.kept, NULL);
  pb_free(r.handovers);
}
