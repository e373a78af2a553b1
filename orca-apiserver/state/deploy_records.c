#include "orca-apiserver/state/deploy_records.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/rollback_target.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/state/wanted_replicas.h"

#define KEYS_SHOWN 12u
#define FORGOTTEN_MAX 200u /* in one transaction */

/* ---- a new one ---- */

/* Not a count, which would tell a project's token how often others deploy. */
static void choose_id(struct record_writer *writer, char id[DEPLOY_ID_MAX]) {
  do {
    const uint64_t seed[] = {(uint64_t)writer_now_ms(writer), writer->event_seq++};
    uint8_t hash[32];
    crypto_sha256(seed, sizeof seed, hash);
    crypto_hex(hash, (DEPLOY_ID_MAX - 1) / 2, id);
  } while (api_record(writer->cache, API_DEPLOYS, id, NULL));
}

Model__Deploy *deploy_new(struct record_writer *writer, const char *kind, const char *by) {
  Model__Deploy *deploy = pb_new(&model__deploy__descriptor);
  char id[DEPLOY_ID_MAX];
  uint64_t last = 0;
  struct api_records all = api_records(writer->cache, API_DEPLOYS);
  for (const Model__Deploy *other; (other = api_next(&all));)
    last = other->order > last ? other->order : last;
  choose_id(writer, id);
  deploy->id = xstrdup(id);
  deploy->kind = xstrdup(kind);
  api_set_text(&deploy->by, by);
  PB_SET(deploy, order, last + 1);
  PB_SET(deploy, started_ms, writer_now_ms(writer));
  PB_SET(deploy, planned_at, writer->cache->revision);
  return deploy;
}

/* Adds the keys whose values differ. Those of a table are added as TABLE.KEY. */
static void find_changed_keys(json_t *a, json_t *b, const char *table, struct api_smap *keys) {
  json_t *sides[] = {a, b}, *value;
  const char *key;
  for (size_t i = 0; i < 2; i++)
    json_object_foreach(sides[i], key, value) {
      json_t *other = json_object_get(sides[!i], key);
      char name[100];
      if (json_equal(value, other))
        continue;
      snprintf(name, sizeof name, "%.30s%s%.64s", table, *table ? "." : "", key);
      if (!*table && json_object_size(value))
        find_changed_keys(value, other, key, keys);
      else
        api_smap_slot(keys, name);
    }
}

/* "env.MODE, image and 3 more". */
static void set_changes(Model__DeployedService *entry, const Model__ServiceSpec *from, const Model__ServiceSpec *to) {
  struct api_smap keys = {0};
  struct buf text = BUF_INIT(4096);
  const Model__ServiceSpec before = spec_with_inherited(from), after = spec_with_inherited(to);
  json_t *a = spec_service_to_json(&before), *b = spec_service_to_json(&after);
  find_changed_keys(a, b, "", &keys);
  for (size_t i = 0; i < keys.count && i < KEYS_SHOWN; i++)
    buf_printf(&text, "%s%s", i ? ", " : "", keys.list[i].key);
  if (keys.count > KEYS_SHOWN)
    buf_printf(&text, " and %zu more", keys.count - KEYS_SHOWN);
  api_set_text(&entry->changes, buf_str(&text));
  buf_free(&text);
  api_smap_clear(&keys, NULL);
  json_decref(a);
  json_decref(b);
}

static Model__DeployedService *add_entry(Model__Deploy *deploy, const char *action, const char *project, const char *name) {
  Model__DeployedService *entry = pb_new(&model__deployed_service__descriptor);
  entry->project = xstrdup(project);
  entry->name = xstrdup(name);
  entry->action = xstrdup(action);
  deploy->services = xreallocarray(deploy->services, deploy->n_services + 1, sizeof(Model__DeployedService *));
  return deploy->services[deploy->n_services++] = entry;
}

/* An atomic deploy reverts to the last revision that has completed, with the instances that run it, unless a rollback is replacing that one. */
static void remember_former(Model__DeployedService *entry, const struct api_cache *cache, const Model__Service *old, const Model__Service *service,
                            const Model__ServiceSpec *spec) {
  const Model__Rollout *rollout = api_cache_rollout(cache, old->project, old->name);
  const Model__Revision *current = api_cache_revision(cache, old->project, old->name, old->revision);
  entry->before = api_copy_or_new(old, &model__service__descriptor);
  bool is_rolling_back = rollout && old->revision < rollout->stable_revision && !service_rollout_has_failed(cache, old);
  if (entry->rolls && rollout && !is_rolling_back && api_spec(cache, old->project, old->name, rollout->stable_revision)) {
    PB_SET(entry->before, revision, rollout->stable_revision);
    PB_SET(entry->before, generation, rollout->stable_generation);
  }
  if (spec && current && service->revision == old->revision)
    entry->rules_before = api_copy_or_new(current, &model__revision__descriptor);
}

Model__DeployedService *deploy_add_service(Model__Deploy *deploy, const struct api_cache *cache, const char *action, const Model__Service *service,
                                           const Model__ServiceSpec *spec) {
  Model__DeployedService *entry = add_entry(deploy, action, service->project, service->name);
  const Model__Service *old = api_cache_service(cache, service->project, service->name, NULL);
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  const Model__ServiceSpec *from = api_service_spec(cache, old), *to = spec ? spec : api_service_spec(cache, service);
  PB_SET(entry, revision, service->revision);
  PB_SET(entry, generation, service->generation);
  PB_SET(entry, created_ms, service->created_ms);
  PB_SET(entry, stopped, service->stopped);
  PB_SET(entry, rolls, !old || old->revision != service->revision || old->generation != service->generation);
  PB_SET(entry, was_stable, rollout && rollout->stable_revision == service->revision && rollout->stable_generation == service->generation);
  if (from && to && old != service) {
    const Model__ServiceSpec a = spec_as_scaled(from, old), b = spec_as_scaled(to, service);
    set_changes(entry, &a, &b);
  }
  if (deploy->atomic && old)
    remember_former(entry, cache, old, service, spec);
  return entry;
}

Model__DeployedService *deploy_add_job(Model__Deploy *deploy, const struct api_cache *cache, const char *action, const char *project,
                                       const char *name, const Model__Revision *revision) {
  Model__DeployedService *entry = add_entry(deploy, action, project, name);
  const Model__Job *old = api_cache_job(cache, project, name, NULL);
  const Model__ServiceSpec *from = old ? api_spec(cache, project, name, old->revision) : NULL;
  PB_SET(entry, job, true);
  PB_SET(entry, revision, revision ? revision->number : old ? old->revision : 0);
  PB_SET(entry, result, MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED); /* a run may take days */
  if (from && revision)
    set_changes(entry, from, revision->spec);
  return entry;
}

void deploy_await_job(Model__DeployedService *entry) {
  entry->has_result = false;
  PB_SET(entry, rolls, true);
}

static void add_taken(Model__DeployedService *service, const char *route) {
  service->taken = xreallocarray(service->taken, service->n_taken + 1, sizeof *service->taken);
  service->taken[service->n_taken++] = xstrdup(route);
}

void deploy_add_taken(Model__DeployedService *service, const struct api_cache *cache, const Model__ServiceSpec *spec,
                      const Model__Handovers *handovers) {
  char id[SERVICE_ID_MAX];
  const Model__Service *old = service_by_id(cache, service_id(id, service->project, service->name));
  const Model__ServiceSpec *former = old && !old->leaving ? api_spec(cache, old->project, old->name, service->before->revision) : NULL;
  struct api_smap own = {0};
  if (old)
    service_add_routes(cache, old, &own);
  for (size_t i = 0; i < own.count; i++)
    if (spec_has_route(spec, own.list[i].key) && !spec_has_route(former, own.list[i].key)) /* else it returns with the route */
      add_taken(service, own.list[i].key);
  for (size_t i = 0; i < handovers->n_list; i++)
    if (strcmp(PB_STR(handovers->list[i]->to), id) == 0)
      add_taken(service, PB_STR(handovers->list[i]->former_route));
  api_smap_clear(&own, NULL);
}

void deploy_add_note(Model__DeployedService *service, const char *fmt, ...) {
  char text[600];
  va_list ap;
  va_start(ap, fmt);
  text_vformat_elided(text, sizeof text, fmt, ap);
  va_end(ap);
  pb_make_utf8(text);
  service->notes = xreallocarray(service->notes, service->n_notes + 1, sizeof *service->notes);
  service->notes[service->n_notes++] = xstrdup(text);
}

void deploy_put(const Model__Deploy *deploy, struct storec_txn *txn, char id[DEPLOY_ID_MAX]) {
  api_put(txn, API_DEPLOYS, deploy->id, 0, &deploy->base);
  if (id)
    memcpy(id, deploy->id, DEPLOY_ID_MAX);
}

/* ---- reading ---- */

bool rollout_is_reverted(const Model__Rollout *rollout) {
  return rollout && (rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLING_BACK || rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_ROLLED_BACK);
}

bool deploy_is_open(const Model__Deploy *deploy) {
  return !deploy->has_ended_ms;
}

bool deploy_removes(const Model__DeployedService *service) {
  return strcmp(PB_STR(service->action), "remove") == 0;
}

bool deploy_leaves_unchanged(const Model__DeployedService *service) {
  return strcmp(PB_STR(service->action), "none") == 0;
}

bool deploy_changes_in_place(const Model__DeployedService *service) {
  return !service->rolls && !deploy_leaves_unchanged(service) && !deploy_removes(service);
}

const Model__DeployedService *deploy_find_service(const Model__Deploy *deploy, const char *project, const char *name) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if (!entry->job && strcmp(PB_STR(entry->name), name) == 0 && strcmp(PB_STR(entry->project), project) == 0)
      return entry;
  }
  return NULL;
}

const Model__Deploy *deploy_find_revert_in_place(const struct api_cache *cache, const Model__Deploy *deploy, const Model__DeployedService *entry) {
  if (entry->job || entry->rolls || deploy_removes(entry))
    return NULL;

  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *other; (other = api_next(&all));) {
    /* A deploy without changes writes no transaction, so it can read the service while another deploy's revert is not yet committed. */
    bool was_stored_later = other->returning && deploy_is_open(other) && all.mod > deploy->planned_at;
    if (other->planned_at >= deploy->planned_at || (other->returned_at < deploy->planned_at && !was_stored_later))
      continue;

    const Model__DeployedService *theirs = deploy_find_service(other, entry->project, entry->name);
    if (theirs && theirs->returned && deploy_changes_in_place(theirs) && theirs->created_ms == entry->created_ms)
      return other;
  }
  return NULL;
}

bool deploy_follows(const struct api_cache *cache, const char *project, const char *name, uint64_t store_revision) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    bool was_open = deploy->planned_at < store_revision && (deploy_is_open(deploy) || deploy->ended_at >= store_revision);
    const Model__DeployedService *entry = was_open ? deploy_find_service(deploy, project, name) : NULL;
    if (entry && entry->rolls)
      return true;
  }
  return false;
}

static int newest_first(const void *a, const void *b) {
  const Model__Deploy *x = *(const Model__Deploy *const *)a, *y = *(const Model__Deploy *const *)b;
  return x->order != y->order ? (x->order > y->order ? -1 : 1) : strcmp(PB_STR(x->id), PB_STR(y->id));
}

const Model__Deploy **deploys_by_age(const struct api_cache *cache, size_t *ret_count) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  const Model__Deploy **list = xcalloc(all.count + 1, sizeof(Model__Deploy *));
  for (size_t i = 0; i < all.count; i++)
    list[i] = api_next(&all);
  qsort(list, all.count, sizeof(Model__Deploy *), newest_first);
  *ret_count = all.count;
  return list;
}

/* ---- retention ---- */

static void forget(const Model__Deploy *deploy, struct storec_txn *txn) {
  char key[KEY_MAX];
  key_named(key, KEY_DEPLOYS, PB_STR(deploy->id));
  storec_delete(txn, key);
}

struct project_count {
  unsigned deploys;
  const Model__Deploy *last;
};

/* Returns whether it is among the newest of the project. */
static bool count_for(struct api_smap *projects, const char *project, const Model__Deploy *deploy) {
  struct project_count *count = api_smap_record(projects, project, sizeof *count);
  count->deploys += count->last != deploy;
  count->last = deploy;
  return count->deploys <= DEPLOYS_KEPT;
}

void deploys_forget_old(const struct api_cache *cache, int64_t now_ms, struct storec_txn *txn) {
  struct api_smap projects = {0};
  size_t count, forgotten = 0;
  const Model__Deploy **list = deploys_by_age(cache, &count);
  for (size_t i = 0; i < count && forgotten < FORGOTTEN_MAX; i++) {
    bool is_recent = list[i]->cluster_changed && count_for(&projects, "", list[i]);
    for (size_t k = 0; k < list[i]->n_services; k++)
      is_recent |= count_for(&projects, PB_STR(list[i]->services[k]->project), list[i]);
    if (deploy_is_open(list[i]) || (is_recent && now_ms - list[i]->ended_ms < DEPLOYS_KEPT_DAYS * INT64_C(86400000)))
      continue;
    forget(list[i], txn);
    forgotten++;
  }
  api_smap_clear(&projects, free);
  free(list);
}

void deploys_forget_project(const struct api_cache *cache, const char *project, struct storec_txn *txn) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    Model__Deploy rest = *deploy; /* shares its entries */
    rest.services = xcalloc(deploy->n_services + 1, sizeof(Model__DeployedService *));
    rest.n_services = 0;
    for (size_t i = 0; i < deploy->n_services; i++)
      if (strcmp(PB_STR(deploy->services[i]->project), project) != 0)
        rest.services[rest.n_services++] = deploy->services[i];
    if (rest.n_services < deploy->n_services)
      api_put_at(txn, all.key, all.mod, rest.n_services || rest.cluster_changed ? &rest.base : NULL);
    free(rest.services);
  }
}
