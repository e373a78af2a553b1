#include "orca-apiserver/deploy/secret_changes.h"

#include <assert.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/rollout/checkpoint_gate.h"
#include "orca-apiserver/access/former_secrets.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/state/build_records.h"
#include "orca-apiserver/state/deploy_records.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/processes/process_group.h"

#define OPS_MAX 7000 /* of a transaction's 10,000 operations; a secret takes up to four */

static bool uses(const Model__ServiceSpec *spec, const Model__Secret *secret) {
  return spec && secrets_uses(spec, secret->name);
}

static bool builds_with(const Model__ServiceSpec *spec, const Model__Secret *secret) {
  return spec && spec->build && names_contain(spec->build->secrets, spec->build->n_secrets, secret->name);
}

static bool needs(const Model__ServiceSpec *spec, const Model__Secret *secret) {
  return uses(spec, secret) || builds_with(spec, secret);
}

/* ---- a deploy ---- */

static Model__SecretLink *link_from_plan(const struct api_cache *cache, const struct api_plan *plan, const char *project,
                                         const Model__Secret *secret) {
  Model__SecretLink *link = pb_new(&model__secret_link__descriptor);
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if ((!item->service && !item->job) || strcmp(item->project, project) != 0)
      continue;
    if (!needs(api_deployed_spec(cache, project, item->name), secret) && !(item->revision && needs(item->revision->spec, secret)))
      continue;

    if (item->service)
      secret_history_add_user(link, cache, item->service);
    else
      secret_history_add_job(link, item->job);
  }
  return link;
}

/* A new secret has a previous value only if a deployed service uses the global secret that it overrides. */
static bool has_previous_user(const struct api_cache *cache, const Model__SecretLink *link, const char *project, const Model__Secret *secret) {
  for (size_t i = 0; i < link->n_users; i++)
    if (needs(api_spec(cache, project, link->users[i]->service, link->users[i]->stable_revision), secret))
      return true;
  return false;
}

static Model__SecretLink *link_to_global(const struct api_cache *cache, const struct api_plan *plan, const char *project, const char *name) {
  const Model__Secret *global = secrets_find(cache, project, name);
  if (!global)
    return NULL;

  AUTO_PB Model__SecretLink *link = link_from_plan(cache, plan, project, global);
  return has_previous_user(cache, link, project, global) ? TAKE(link) : NULL;
}

/* Makes the values from a secrets.enc.toml part of this deploy. */
static void adopt_staged(const struct secret_edit *edit, const json_t *changes, const struct api_plan *plan) {
  const struct api_cache *cache = edit->writer->cache;
  int64_t now_ms = writer_now_ms(edit->writer);
  struct api_records all = api_records(cache, API_SECRETS);
  for (const Model__Secret *secret; storec_txn_ops(edit->txn) < OPS_MAX / 2 && (secret = api_next(&all));) {
    if (secrets_is_internal(secret) || !secret_history_is_staged(cache, secret, now_ms))
      continue;
    if (json_object_get(json_object_get(changes, secret->project), secret->name))
      continue;

    AUTO_PB Model__SecretLink *link = link_from_plan(cache, plan, secret->project, secret);
    PB_SET(link, former, secret->link->former);
    if (link->n_users && (link->former || has_previous_user(cache, link, secret->project, secret)))
      secret_history_relink(cache, secret, link, edit->txn);
  }
}

int secret_changes_put(const struct secret_edit *edit, json_t *changes, bool rotates, const struct api_plan *plan, struct err *err) {
  adopt_staged(edit, changes, plan);
  if (!json_object_size(changes))
    return 0;

  const struct api_cache *cache = edit->writer->cache;
  if (secret_history_begin(edit, err) < 0)
    return -1;

  bool keeps_history = masters_have_feature_level(cache, FEATURE_LEVEL_SAFE_DEPLOYS);
  struct secrets_room room = secrets_room_used(cache);
  const char *project, *name;
  json_t *values, *value;
  json_object_foreach(changes, project, values) {
    json_object_foreach(values, name, value) {
      const Model__Secret *secret = secrets_get(cache, project, name, NULL);
      if (storec_txn_ops(edit->txn) > OPS_MAX)
        return err_set(err, ERR_UNPROCESSABLE, "this deploy sets too many secrets for one transaction: deploy some services first");

      room.count++;
      if (!secret) {
        AUTO_PB Model__SecretLink *hidden = keeps_history ? link_to_global(cache, plan, project, name) : NULL;
        if (secret_history_create(edit, project, name, value, hidden, err) < 0)
          return -1;
        room.bytes += secrets_cost(project, name, json_string_length(value)) + (hidden ? model__secret_link__get_packed_size(hidden) : 0);
        continue;
      }

      AUTO_PB Model__SecretLink *link = link_from_plan(cache, plan, project, secret);
      if (secret_history_replace(edit, secret, value, rotates, keeps_history ? link : NULL, err) < 0)
        return -1;

      room.bytes += former_secret_cost(secret) - secret->sealed.len + json_string_length(value) + model__secret_link__get_packed_size(link);
    }
  }

  former_secrets_trim(cache, writer_now_ms(edit->writer), &room, edit->txn);
  return secrets_room_check(&room, err);
}

/* ---- a failed deploy ---- */

/* A deploy that changes only secrets starts a new generation of the same revision, which the scheduler does not roll back. */
static bool needs_stable_generation(const struct api_cache *cache, const Model__Service *service, const Model__Rollout *rollout) {
  const Model__ServiceSpec *spec = api_service_spec(cache, service);
  if (!spec || (spec->deploy && !PB_GET(spec->deploy, auto_rollback, true)))
    return false;
  return rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_FAILED && rollout->stable_revision == service->revision;
}

static void roll_back_generation(const struct secret_edit *edit, Model__DeployedService *entry) {
  const struct api_cache *cache = edit->writer->cache;
  uint64_t mod;
  const Model__Service *service = api_cache_service(cache, entry->project, entry->name, &mod);
  const Model__Rollout *rollout = api_cache_rollout(cache, entry->project, entry->name);
  assert(service && rollout);
  if (!needs_stable_generation(cache, service, rollout))
    return;

  Model__Service changed = *service; /* shares its parts */
  PB_SET(&changed, generation, rollout->stable_generation);
  PB_SET(&changed, updated_ms, writer_now_ms(edit->writer));
  api_put_service(edit->txn, mod, &changed);

  deploy_add_note(entry, "its failed instances are being replaced: see `orcactl status`");
  writer_service_event(edit->writer, edit->txn, edit->actor, "service.rollback", entry->project, entry->name,
                       "to the previous values of its secrets");
}

static bool has_failed_build(const struct api_cache *cache, const Model__DeployedService *entry) {
  const Model__ServiceSpec *spec = api_spec(cache, entry->project, entry->name, entry->revision);
  if (entry->returned || entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED || !spec || !spec_awaits_build(spec))
    return false;

  const Model__Build *build = api_build_get(cache, entry->project, entry->name, 0, NULL);
  return build && build->state == MODEL__BUILD_STATE__BUILD_FAILED;
}

static bool entry_uses(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Secret *secret) {
  return strcmp(entry->project, secret->project) == 0 && uses(api_spec(cache, entry->project, entry->name, entry->revision), secret);
}

/* Returns the value that the entry's service has gone back to: `secret` itself if it has not, NULL if that value is no longer stored. */
static const Model__Secret *value_after_failure(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Secret *secret) {
  if (entry->job) {
    const Model__Job *job = api_cache_job(cache, entry->project, entry->name, NULL);
    return job && job->revision == entry->revision ? secret_history_before_job(cache, secret, job) : secret;
  }

  const Model__Service *service = secret->link ? api_cache_service(cache, entry->project, entry->name, NULL) : NULL;
  if (!service || service->created_ms != entry->created_ms)
    return secret;

  if (entry->returned && !entry->before)
    return secret_history_at_stable(cache, secret, service, 0, 0);
  if (entry->returned)
    return secret_history_at_stable(cache, secret, service, entry->before->revision, entry->before->generation);

  const Model__Rollout *rollout = api_cache_rollout(cache, entry->project, entry->name);
  if (!rollout || service->revision != entry->revision || service->generation != entry->generation)
    return secret;

  bool never_started = has_failed_build(cache, entry) || checkpoint_service_error(service);
  if (!rollout_is_reverted(rollout) && !never_started && !needs_stable_generation(cache, service, rollout))
    return secret;
  return secret_history_at_stable(cache, secret, service, rollout->stable_revision, rollout->stable_generation);
}

static bool has_failed(const struct api_cache *cache, const Model__DeployedService *entry) {
  return entry->rolls && (entry->returned || entry->result == MODEL__DEPLOY_RESULT__DEPLOY_FAILED || has_failed_build(cache, entry));
}

bool secret_changes_need_revert(const struct api_cache *cache, const Model__Deploy *deploy) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if (!has_failed(cache, entry))
      continue;

    struct api_records all = api_records_of_project(cache, API_SECRETS, entry->project);
    for (const Model__Secret *secret; (secret = api_next(&all));)
      if (value_after_failure(cache, entry, secret) != secret)
        return true;
  }
  return false;
}

static bool is_global(const Model__Secret *secret) {
  return !*PB_STR(secret->project);
}

/* A secret that has been in service, for example as a new database's password, may be the only copy of its value. */
static int restore_global(const struct secret_edit *edit, const Model__Secret *secret, bool is_rollback, struct err *err) {
  bool may_be_needed = is_rollback;
  for (size_t i = 0; i < secret->link->n_users; i++) {
    const Model__SecretUser *user = secret->link->users[i];
    may_be_needed |= user->has_stable_revision && !user->stable_revision;
  }

  if (may_be_needed)
    return err_set(err, ERR_CONFLICT, "it overrides a global secret: if no service needs it, run `orcactl secrets rm %s -p %s`", secret->name,
                   secret->project);
  return secret_history_remove(edit, secret, err);
}

static int restore(const struct secret_edit *edit, const Model__Secret *secret, const Model__Secret *former, const Model__SecretLink *link,
                   struct err *err) {
  if (!former)
    return err_set(err, ERR_NOT_FOUND, "its previous value is no longer stored");
  if (is_global(former))
    return restore_global(edit, secret, link != NULL, err);
  return secret_history_restore(edit, secret, former, link, err);
}

static const char *group_of(const struct api_cache *cache, const Model__DeployedService *entry) {
  const Model__ServiceSpec *spec = api_spec(cache, entry->project, entry->name, entry->revision);
  return spec_inherits(spec) ? spec->inherit : entry->name;
}

/* A process group has one configuration, so a member that has accepted the reverted value is restarted. Returns whether it is. */
static bool restart_group_member(const struct secret_edit *edit, Model__DeployedService *entry, const Model__DeployedService *failed) {
  const struct api_cache *cache = edit->writer->cache;
  if (entry->job || strcmp(group_of(cache, entry), group_of(cache, failed)) != 0)
    return false;
  if (entry->result == MODEL__DEPLOY_RESULT__DEPLOY_RETURNED) /* for another secret, or by the rollback of its group */
    return true;

  uint64_t mod;
  const Model__Service *service = api_cache_service(cache, entry->project, entry->name, &mod);
  if (!service || service->revision != entry->revision || service->generation != entry->generation)
    return false;

  Model__Service restarted = *service; /* shares its parts */
  PB_SET(&restarted, generation, service->generation + 1);
  PB_SET(&restarted, updated_ms, writer_now_ms(edit->writer));
  api_put_service(edit->txn, mod, &restarted);

  AUTO_FREE char *reason = xasprintf("%s failed, so it is restarted with the previous values of its secrets", failed->name);
  PB_SET(entry, result, MODEL__DEPLOY_RESULT__DEPLOY_RETURNED);
  api_set_text(&entry->status, "returned");
  api_set_text(&entry->reason, reason);
  writer_service_event(edit->writer, edit->txn, edit->actor, "service.restarted", entry->project, entry->name, "%s", reason);
  return true;
}

static void handle_other_users(const struct secret_edit *edit, Model__Deploy *deploy, const Model__DeployedService *failed,
                               const Model__Secret *secret) {
  const struct api_cache *cache = edit->writer->cache;
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    if (!entry->rolls || has_failed(cache, entry) || !entry_uses(cache, entry, secret) || restart_group_member(edit, entry, failed))
      continue;

    if (entry->job && entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED)
      deploy_add_note(entry, "it ran with the failed deploy's value of secret %s: revert any change that it made with that value", secret->name);
    else if (!entry->job)
      deploy_add_note(entry, "it still runs with the failed deploy's value of secret %s: `orcactl restart %s/%s` applies the previous value",
                      secret->name, entry->project, entry->name);
  }
}

/* An earlier deploy may have set the value, and rolled it out to a service that this deploy does not touch. */
static int check_not_rolled_out_elsewhere(const Model__Deploy *deploy, const Model__Secret *secret, struct err *err) {
  for (size_t i = 0; secret->link && i < secret->link->n_users; i++) {
    const Model__SecretUser *user = secret->link->users[i];
    const Model__DeployedService *entry = deploy_find_service(deploy, secret->project, PB_STR(user->service));
    if (user->has_stable_generation && (!entry || !entry->rolls))
      return err_set(err, ERR_CONFLICT, "an earlier deploy gave its value to service %s", PB_STR(user->service));
  }
  return 0;
}

/* The outcome of a service takes precedence over a job's: a database may have accepted its new password before a migration failed. */
static bool is_used_by_a_service(const struct api_cache *cache, const Model__Deploy *deploy, const Model__Secret *secret) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    if (!entry->job && entry_uses(cache, entry, secret))
      return true;
  }
  return false;
}

/* A failed job or build does not need the previous value, so a successful user of the new value takes precedence. */
static int check_not_applied(const struct api_cache *cache, const Model__Deploy *deploy, const Model__Secret *secret, struct err *err) {
  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    bool has_completed = entry->result == MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED || strcmp(PB_STR(entry->status), DEPLOY_STATUS_REPLACED) == 0;
    if (entry->rolls && has_completed && entry_uses(cache, entry, secret))
      return err_set(err, ERR_CONFLICT, "%s %s has succeeded with the new value", entry->job ? "job" : "service", entry->name);
  }
  return 0;
}

static bool only_builds_with(const struct api_cache *cache, const Model__DeployedService *entry, const Model__Secret *secret) {
  const Model__ServiceSpec *spec = api_spec(cache, entry->project, entry->name, entry->revision);
  return builds_with(spec, secret) && !uses(spec, secret);
}

static int check_restorable(const struct api_cache *cache, const Model__Deploy *deploy, const Model__Secret *secret, struct err *err) {
  if (check_not_rolled_out_elsewhere(deploy, secret, err) < 0)
    return -1;

  for (size_t i = 0; i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    bool rolled_back = !entry->job && has_failed(cache, entry) && !has_failed_build(cache, entry);
    if (rolled_back && !only_builds_with(cache, entry, secret) && strcmp(entry->project, secret->project) == 0 &&
        value_after_failure(cache, entry, secret) != secret)
      return 0;
  }
  return check_not_applied(cache, deploy, secret, err);
}

void secret_changes_note_staged(const struct api_cache *cache, Model__DeployedService *entry, int64_t now_ms) {
  if (!has_failed(cache, entry))
    return;

  struct api_records all = api_records_of_project(cache, API_SECRETS, entry->project);
  for (const Model__Secret *secret; (secret = api_next(&all));)
    if (secret_history_awaits_deploy(secret, now_ms) && secret->link->former && entry_uses(cache, entry, secret))
      deploy_add_note(entry, "secret %s is not restored: a service had started with its new value before the rollout", secret->name);
}

void secret_changes_revert(const struct secret_edit *edit, Model__Deploy *deploy) {
  const struct api_cache *cache = edit->writer->cache;
  struct api_smap done = {0};
  for (size_t i = 0; i < deploy->n_services; i++) {
    Model__DeployedService *entry = deploy->services[i];
    if (!has_failed(cache, entry))
      continue;

    /* An earlier failure says nothing about this deploy's values, which may be the fix. */
    if (has_failed_build(cache, entry) && api_build_get(cache, entry->project, entry->name, 0, NULL)->ended_ms < deploy->started_ms) {
      deploy_add_note(entry, "the failed build predates this deploy: run `orcactl build %s/%s` to retry", entry->project, entry->name);
      continue;
    }

    bool has_former = false;
    struct api_records all = api_records_of_project(cache, API_SECRETS, entry->project);
    for (const Model__Secret *secret; (secret = api_next(&all));) {
      const Model__Secret *former = value_after_failure(cache, entry, secret);
      has_former |= former && former != secret;
      if (former == secret || api_smap_has(&done, all.key) || (entry->job && is_used_by_a_service(cache, deploy, secret)))
        continue;

      struct err err;
      api_smap_slot(&done, all.key);
      if (check_restorable(cache, deploy, secret, &err) < 0 || restore(edit, secret, former, NULL, &err) < 0) {
        deploy_add_note(entry, "secret %s is not restored: %s", secret->name, err.msg);
        continue;
      }

      if (has_failed_build(cache, entry))
        deploy_add_note(entry, "secret %s is restored to its previous value: deploy again after fixing the build", secret->name);
      else if (!entry->returned) /* an atomic deploy lists only what it cannot revert */
        deploy_add_note(entry, "secret %s is restored to its previous value", secret->name);
      handle_other_users(edit, deploy, entry, secret);
    }

    if (has_former && !entry->returned && !entry->job)
      roll_back_generation(edit, entry);
  }
  api_smap_clear(&done, NULL);
}

/* ---- a rollback ---- */

static int check_not_shared(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service, struct err *err) {
  struct api_records services = api_records_of_project(cache, API_SERVICES, service->project);
  for (const Model__Service *other; (other = api_next(&services));)
    if (strcmp(other->name, service->name) != 0 && !process_is_child(cache, service, other->name) && uses(api_service_spec(cache, other), secret))
      return err_set(err, ERR_CONFLICT, "service %s also uses it", other->name);

  struct api_records jobs = api_records_of_project(cache, API_JOBS, service->project);
  for (const Model__Job *job; (job = api_next(&jobs));)
    if (!process_is_child(cache, service, job->name) && uses(api_spec(cache, job->project, job->name, job->revision), secret))
      return err_set(err, ERR_CONFLICT, "job %s also uses it", job->name);
  return 0;
}

static int roll_back_value(const struct secret_edit *edit, const Model__Secret *secret, const Model__Secret *former, const Model__Service *service,
                           const Model__Service *user, struct err *err) {
  if (check_not_shared(edit->writer->cache, secret, service, err) < 0)
    return -1;

  AUTO_PB Model__SecretLink *link = pb_new(&model__secret_link__descriptor);
  secret_history_add_user(link, edit->writer->cache, user);
  return restore(edit, secret, former, link, err);
}

/* The service returns to a formerly stable revision with the current value, which must not look like a failed deploy. */
static void keep_current_value(const struct secret_edit *edit, const Model__Secret *secret, const Model__Service *service) {
  AUTO_PB Model__SecretLink *link = api_copy_or_new(secret->link, &model__secret_link__descriptor);
  for (size_t i = 0; i < link->n_users; i++) {
    const char *user = PB_STR(link->users[i]->service);
    if (strcmp(user, service->name) == 0 || process_is_child(edit->writer->cache, service, user))
      link->users[i]->has_stable_generation = false;
  }

  secret_history_relink(edit->writer->cache, secret, link, edit->txn);
}

bool secret_changes_since_revision(const struct api_cache *cache, const Model__Service *service) {
  struct api_records all = api_records_of_project(cache, API_SECRETS, service->project);
  for (const Model__Secret *secret; (secret = api_next(&all));)
    if (secret_history_at_revision(cache, secret, service, service->revision) != secret)
      return true;
  return false;
}

/* Returns the record, as it will be, of the first service in the rollback that had another value. It borrows from the cache. */
static Model__Service find_affected(const struct api_cache *cache, const Model__Secret *secret, const Model__Service *service,
                                    const Model__Deploy *rollback) {
  if (secret_history_at_revision(cache, secret, service, service->revision) != secret || uses(api_service_spec(cache, service), secret))
    return *service;

  for (size_t i = 0; i < rollback->n_services; i++) {
    const Model__DeployedService *entry = rollback->services[i];
    const Model__Service *stored = entry->job ? NULL : api_cache_service(cache, entry->project, entry->name, NULL);
    if (!stored || secret_history_at_revision(cache, secret, stored, entry->revision) == secret)
      continue;

    Model__Service child = *stored;
    PB_SET(&child, revision, entry->revision);
    PB_SET(&child, generation, entry->generation);
    return child;
  }
  return *service;
}

int secret_changes_roll_back(const struct secret_edit *edit, const Model__Service *service, const Model__Deploy *rollback, struct buf *note,
                             struct err *err) {
  const struct api_cache *cache = edit->writer->cache;
  struct api_records all = api_records_of_project(cache, API_SECRETS, service->project);
  for (const Model__Secret *secret; (secret = api_next(&all));) {
    const Model__Service user = find_affected(cache, secret, service, rollback);
    const Model__Secret *former = secret_history_at_revision(cache, secret, &user, user.revision);
    if (former == secret)
      continue;
    if (!uses(api_service_spec(cache, &user), secret) || (former && !is_global(former) && former->version == secret->version)) {
      keep_current_value(edit, secret, service);
      continue;
    }

    struct err cause;
    buf_printf(note, "%ssecret %s ", note->len ? "; " : "", secret->name);
    if (roll_back_value(edit, secret, former, service, &user, &cause) == 0) {
      buf_add_str(note, "is restored to its previous value");
      continue;
    }
    if (cause.code == ERR_BUSY)
      return err_set(err, ERR_BUSY, "%s", cause.msg);

    buf_printf(note, "is not restored: %s", cause.msg);
    keep_current_value(edit, secret, service);
  }
  return 0;
}
