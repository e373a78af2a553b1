#include "orca-apiserver/controllers/deploys/process_repair.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "orca-apiserver/deploy/process_change.h"
#include "orca-apiserver/deploy/rollback_checks.h"
#include "orca-apiserver/deploy/rollout_verdicts.h"
#include "orca-apiserver/deploy/secret_changes.h"
#include "orca-apiserver/state/checkpoints/manual_rollbacks.h"
#include "orca-apiserver/state/wanted_replicas.h"
#include "orca-apiserver/team/team_policy.h"

#define NOTE_MAX 4096u

/* ---- decisions ---- */

static bool is_in_atomic_deploy(const struct api_cache *cache, const Model__Revision *of) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *deploy; (deploy = api_next(&all));)
    if (deploy->atomic && deploy_is_open(deploy) && !deploy->returning && deploy_find_service(deploy, of->project, of->name))
      return true;
  return false;
}

static const Model__ServiceSpec *stable_spec(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout ? api_spec(cache, service->project, service->name, rollout->stable_revision) : NULL;
}

/* Returns whether the child neither runs nor wants what the parent's revision passes on. */
static bool is_behind(const struct api_cache *cache, const struct process *child, const Model__Service *parent, const Model__Revision *revision) {
  if (spec_follows(child->revision->spec, revision))
    return false;
  if (child->job)
    return true;

  /* A new service of a failed deploy has never run, and may not work with the earlier code. */
  const Model__ServiceSpec *stable = stable_spec(cache, child->service);
  if (!stable && process_is_reverted(cache, parent))
    return false;
  return !process_is_reverted(cache, child->service) || !spec_follows(stable, revision);
}

/* Returns whether the service's rollout belongs to a deploy. It does not after a rollback, or if the service was stopped then and started later. */
static bool is_rolled_out_by_deploy(const struct api_cache *cache, const Model__Service *service) {
  size_t count;
  AUTO_FREE const Model__Deploy **deploys = deploys_by_age(cache, &count);
  for (size_t i = 0; i < count; i++) {
    const Model__DeployedService *entry = deploy_find_service(deploys[i], service->project, service->name);
    if (!entry || !entry->rolls)
      continue;

    bool was_stopped = entry->stopped || entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED;
    return !was_stopped && !deploys[i]->returning && strcmp(PB_STR(deploys[i]->kind), "rollback") != 0;
  }
  return false;
}

/* Returns the revision that the parent must go back to because the child has failed with the wanted one, or NULL. */
static const Model__Revision *revision_before_failure(const struct api_cache *cache, const struct process *child, const Model__Service *parent,
                                                      const Model__Revision *wanted) {
  const Model__Service *failed = child->service;
  if (!failed || !process_is_reverted(cache, failed))
    return NULL;
  if (parent->stopped || wanted->number != parent->revision || (wanted->spec->deploy && !PB_GET(wanted->spec->deploy, auto_rollback, true)))
    return NULL;

  const Model__ServiceSpec *stable = stable_spec(cache, failed);
  if (!spec_follows(child->revision->spec, wanted) || spec_follows(stable, wanted) || !is_rolled_out_by_deploy(cache, failed))
    return NULL;

  struct err err;
  const Model__Rollout *rollout = api_cache_rollout(cache, parent->project, parent->name);
  for (size_t i = rollout ? rollout->n_stable_history : 0; i-- > 0;) {
    const Model__Revision *revision = api_cache_revision(cache, parent->project, parent->name, rollout->stable_history[i]);
    if (spec_follows(child->revision->spec, revision))
      continue;

    /* A child that was already behind must not take the parent back further than one version. */
    bool can_return = spec_follows(stable, revision) && rollback_check_revision(cache, parent, revision->number, NULL, NULL, &err) == 0;
    return can_return ? revision : NULL;
  }
  return NULL;
}

/* ---- changes ---- */

static bool is_replaced(const Model__Deploy *rollback, const Model__DeployedService *entry) {
  if (entry->job || entry->has_result || deploy_removes(entry))
    return false;
  return deploy_find_service(rollback, entry->project, entry->name) != NULL;
}

/* The deploys that were rolling these services out must not wait for them, or report them as deployed. */
static void end_open_entries(const struct api_cache *cache, const Model__Deploy *rollback, const char *reason, struct storec_txn *txn) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  for (const Model__Deploy *stored; (stored = api_next(&all));) {
    AUTO_PB Model__Deploy *deploy = NULL;
    for (size_t i = 0; deploy_is_open(stored) && i < stored->n_services; i++) {
      if (!is_replaced(rollback, stored->services[i]))
        continue;

      if (!deploy)
        deploy = api_copy_or_new(stored, &model__deploy__descriptor);
      PB_SET(deploy->services[i], result, MODEL__DEPLOY_RESULT__DEPLOY_RETURNED);
      api_set_text(&deploy->services[i]->status, "returned");
      api_set_text(&deploy->services[i]->reason, reason);
    }

    if (deploy)
      api_put(txn, API_DEPLOYS, deploy->id, all.mod, &deploy->base);
  }
}

/* reason: NULL if nothing has failed. */
static void return_children(const struct process_change *change, const Model__Service *parent, const char *reason) {
  const struct api_cache *cache = change->writer->cache;
  struct process_children children = process_children(cache, parent->project, parent->name);
  for (struct process child; process_next_child(&children, &child);)
    if (is_behind(cache, &child, parent, change->parent))
      process_return_child(change, &child);

  if (reason)
    end_open_entries(cache, change->record, reason, change->txn);
  writer_serialize_spec_change(change->writer, change->txn);
}

static void follow_parent(struct record_writer *writer, const Model__Service *parent, uint64_t mod, struct storec_txn *txn) {
  AUTO_PB Model__Deploy *record = deploy_new(writer, "rollback", AUTOMATIC_ROLLBACK_ACTOR);
  AUTO_FREE char *reason = xasprintf("it inherits from %s, which has failed", parent->name);
  const struct process_change change = {.writer = writer, .parent = process_parent_revision(writer->cache, parent), .record = record, .txn = txn};

  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, parent->project, parent->name);
  storec_if_mod_revision(txn, key, mod);
  return_children(&change, parent, process_is_reverted(writer->cache, parent) ? reason : NULL);
  deploy_put(record, txn, NULL);
}

static void roll_back_group(const struct secret_edit *edit, const Model__Service *parent, uint64_t mod, const Model__Revision *to,
                            const char *failed) {
  struct record_writer *writer = edit->writer;
  AUTO_PB Model__Deploy *record = deploy_new(writer, "rollback", AUTOMATIC_ROLLBACK_ACTOR);
  AUTO_PB Model__Service *service = api_copy_or_new(parent, &model__service__descriptor);
  PB_SET(service, revision, to->number);
  PB_SET(service, promoted_revision, to->number);
  PB_SET(service, updated_ms, writer_now_ms(writer));
  rollout_verdicts_clear(service);
  wake_for_rollout(service);

  Model__DeployedService *entry = deploy_add_service(record, writer->cache, "rollback", service, NULL);
  team_prepare_rollback(writer->cache, parent, to->number, edit->txn);
  api_put_service(edit->txn, mod, service);

  AUTO_FREE char *reason = xasprintf("%s failed with the new image or environment of %s", failed, parent->name);
  writer_service_event(writer, edit->txn, NULL, "service.rollback", parent->project, parent->name, "to revision %" PRIu64 ", because %s", to->number,
                       reason);
  return_children(&(struct process_change){.writer = writer, .parent = to, .record = record, .txn = edit->txn}, parent, reason);

  struct err err;
  AUTO_BUF struct buf note = BUF_INIT(NOTE_MAX);
  if (secret_changes_roll_back(edit, service, record, &note, &err) < 0)
    deploy_add_note(entry, "secrets are not restored: %s", err.msg);
  if (note.len)
    deploy_add_note(entry, "%s", buf_str(&note));

  deploy_put(record, edit->txn, NULL);
}

enum process_repair process_repair(struct record_writer *writer, const struct keyring *ring, struct storec_txn *txn) {
  const struct api_cache *cache = writer->cache;
  enum process_repair result = PROCESS_REPAIR_NONE;

  struct process_children children = process_all_children(cache);
  for (struct process child; process_next_child(&children, &child);) {
    uint64_t mod;
    const Model__Service *parent = process_parent(cache, child.revision->spec, &mod);
    const Model__Revision *revision = process_parent_revision(cache, parent);
    if (!revision || parent->leaving || spec_parent_problem(revision->spec))
      continue;
    if (process_share_image(cache, revision, child.revision, txn))
      return PROCESS_REPAIR_ADDED;

    const Model__Revision *before = revision_before_failure(cache, &child, parent, revision);
    if (!before && !is_behind(cache, &child, parent, revision))
      continue;
    if (is_in_atomic_deploy(cache, revision) || is_in_atomic_deploy(cache, child.revision)) /* that deploy reverts them */
      continue;
    if (before && ring->rotating) {
      result = PROCESS_REPAIR_LATER;
      continue;
    }

    if (before)
      roll_back_group(&(struct secret_edit){writer, ring, AUTOMATIC_ROLLBACK_ACTOR, txn}, parent, mod, before, child.revision->name);
    else
      follow_parent(writer, parent, mod, txn);
    return PROCESS_REPAIR_ADDED;
  }
  return result;
}
