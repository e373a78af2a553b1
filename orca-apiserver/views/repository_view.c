#include "orca-apiserver/views/repository_view.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/application/app_files.h"
#include "common/spec/rollout/current.h"
#include "common/spec/rollout/policy.h"
#include "common/text_elide.h"
#include "orca-apiserver/state/backups/backup_recovery.h"
#include "orca-apiserver/state/checkpoints/reverted_revisions.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/operations/operation.h"
#include "common/string_match.h"

#define NOT_DEPLOYED 45 /* weights in the health summary: what runs is unaffected */
#define UNREACHABLE 35
#define SETTLE_MAX_MS (INT64_C(10) * 60 * 1000)

/* ---- the state ---- */

const char *repository_state_text(const Model__RepositoryLink *link) {
  static const char *const texts[] = {
      [MODEL__REPOSITORY_STATE__REPOSITORY_NEW] = "pending",           [MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING] = "building",
      [MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING] = "deploying",   [MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED] = "deployed",
      [MODEL__REPOSITORY_STATE__REPOSITORY_FAILED] = "failed",         [MODEL__REPOSITORY_STATE__REPOSITORY_HELD] = "held",
      [MODEL__REPOSITORY_STATE__REPOSITORY_SUPERSEDED] = "superseded",
  };
  const Model__RepositoryStatus *status = repository_status(link);
  bool in_progress = status->state == MODEL__REPOSITORY_STATE__REPOSITORY_BUILDING || status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;

  if (repository_is_requested(link) && !in_progress)
    return "pending";
  if (!repository_is_requested(link) && *PB_STR(status->fetch_error))
    return "unreachable";
  return (size_t)status->state < sizeof texts / sizeof *texts ? texts[status->state] : "pending";
}

bool repository_is_busy(const Model__RepositoryLink *link) {
  const char *state = repository_state_text(link);
  return strcmp(state, "pending") == 0 || strcmp(state, "building") == 0 || strcmp(state, "deploying") == 0;
}

bool repository_commit_is_stuck(const Model__RepositoryLink *link) {
  Model__RepositoryState state = repository_status(link)->state;
  return state == MODEL__REPOSITORY_STATE__REPOSITORY_FAILED || state == MODEL__REPOSITORY_STATE__REPOSITORY_HELD;
}

bool repository_awaits_recovery(const struct api_cache *cache, const Model__RepositoryLink *link) {
  return recovery_delays_deploys(cache) && link->forced <= repository_status(link)->handled;
}

const char *repository_problem(const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  return *PB_STR(status->fetch_error) ? status->fetch_error : PB_STR(status->message);
}

/* ---- the result of a deploy ---- */

static Model__RepositoryState recorded_result(const Model__Deploy *deploy, char message[REPOSITORY_MESSAGE_MAX]) {
  const char *project = deploy->n_services ? PB_STR(deploy->services[0]->project) : "PROJECT";
  *message = 0;
  if (deploy_is_open(deploy))
    return MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;

  const Model__DeployedService *worst = NULL;
  for (size_t i = 0; i < deploy->n_services; i++)
    if (deploy->services[i]->result > (worst ? worst->result : MODEL__DEPLOY_RESULT__DEPLOY_SUCCEEDED))
      worst = deploy->services[i];

  if (!worst && !deploy->partial && !deploy->returning)
    return MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED;
  if (!worst) {
    text_format_elided(message, REPOSITORY_MESSAGE_MAX, "deploy %s did not finish: run `orcactl repo sync -p %s` to retry", PB_STR(deploy->id),
                       project);
    return MODEL__REPOSITORY_STATE__REPOSITORY_FAILED;
  }
  if (worst->result == MODEL__DEPLOY_RESULT__DEPLOY_SUPERSEDED && !deploy->returning) {
    text_format_elided(message, REPOSITORY_MESSAGE_MAX,
                       "%s was changed again before this deploy finished: to redeploy the commit, run `orcactl repo sync -p %s`", PB_STR(worst->name),
                       project);
    return MODEL__REPOSITORY_STATE__REPOSITORY_SUPERSEDED;
  }

  bool in_release = starts_with(PB_STR(worst->reason), "the release command failed");
  AUTO_FREE char *logs = in_release ? xasprintf(" (see `orcactl logs %s/%s --release`)", project, PB_STR(worst->name)) : NULL;
  text_format_elided(message, REPOSITORY_MESSAGE_MAX, "%s failed to deploy: %s%s%s; push a fix, or run `orcactl repo sync -p %s` to retry",
                     PB_STR(worst->name), *PB_STR(worst->reason) ? worst->reason : PB_STR(worst->status), PB_STR(logs),
                     deploy->returning ? "; the deploy was rolled back" : "", project);
  return MODEL__REPOSITORY_STATE__REPOSITORY_FAILED;
}

/* A deploy succeeds when its canary is ready, before the promotion. */
static bool ended_as_canary(const Model__DeployedService *entry) {
  return strcmp(PB_STR(entry->status), "canary") == 0;
}

static Model__RepositoryState canary_was_replaced(const char *name, char message[REPOSITORY_MESSAGE_MAX]) {
  text_format_elided(message, REPOSITORY_MESSAGE_MAX, "%s was changed or stopped before its canary was promoted", name);
  return MODEL__REPOSITORY_STATE__REPOSITORY_SUPERSEDED;
}

Model__RepositoryState repository_deploy_result(const Model__Deploy *deploy, char message[REPOSITORY_MESSAGE_MAX]) {
  Model__RepositoryState state = recorded_result(deploy, message);
  for (size_t i = 0; state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED && i < deploy->n_services; i++)
    if (ended_as_canary(deploy->services[i]))
      return canary_was_replaced(PB_STR(deploy->services[i]->name), message);
  return state;
}

/* Returns whether the service, or its parent, rolls out as a canary, which has no timeout. */
static bool awaits_promotions(const struct api_cache *cache, const Model__Service *service) {
  const Model__Service *parent = process_parent(cache, api_service_spec(cache, service), NULL);
  const Model__Service *const candidates[] = {service, parent};
  if (service->stopped || (parent && parent->stopped))
    return false;

  for (size_t i = 0; i < sizeof candidates / sizeof *candidates && candidates[i]; i++) {
    const Model__ServiceSpec *spec = api_service_spec(cache, candidates[i]);
    if (spec && rollout_policy_of(spec).strategy == MODEL__DEPLOY_STRATEGY__CANARY)
      return true;
  }
  return false;
}

static Model__RepositoryState service_result(const struct api_cache *cache, const struct api_stats *stats, const Model__Service *service,
                                             bool has_deploy, bool timed_out, char message[REPOSITORY_MESSAGE_MAX]) {
  bool is_canary = awaits_promotions(cache, service), ok;
  if (has_deploy && !is_canary)
    return MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED;

  struct api_view view;
  api_view(cache, stats, service, &view);
  bool settled = api_view_settled(&view, &ok);
  bool has_rolled_out = rollout_is_current(view.rollout, service) && view.rollout->state == MODEL__ROLLOUT_STATE__ROLLOUT_COMPLETE;
  if (settled ? !ok : timed_out && (!is_canary || has_rolled_out)) {
    text_format_elided(message, REPOSITORY_MESSAGE_MAX, "%s is %s%s%s", service->name, view.status, *view.last_error ? ": " : "", view.last_error);
    return MODEL__REPOSITORY_STATE__REPOSITORY_FAILED;
  }

  bool is_complete = settled && !(view.rollout && view.rollout->canary_ready);
  return is_complete ? MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED : MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING;
}

static const char *find_replaced_canary(const struct api_cache *cache, const Model__Deploy *deploy) {
  for (size_t i = 0; deploy && i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    const Model__Service *service = ended_as_canary(entry) ? api_cache_service(cache, entry->project, entry->name, NULL) : NULL;
    if (ended_as_canary(entry) && (!service || service->stopped || service->revision != entry->revision))
      return entry->name;
  }
  return NULL;
}

Model__RepositoryState repository_result(const struct api_cache *cache, const struct api_stats *stats, const Model__RepositoryLink *link,
                                         int64_t now_ms, char message[REPOSITORY_MESSAGE_MAX]) {
  const Model__RepositoryStatus *status = repository_status(link);
  const Model__Deploy *deploy = status->deploy ? api_record(cache, API_DEPLOYS, status->deploy, NULL) : NULL;
  *message = 0;
  Model__RepositoryState state = deploy ? recorded_result(deploy, message) : MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED;
  if (state != MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED)
    return state;

  bool timed_out = now_ms - status->updated_ms > SETTLE_MAX_MS;
  for (size_t i = 0; i < status->n_services; i++) {
    const Model__Service *service = api_cache_service(cache, link->project, status->services[i], NULL);
    if (!service)
      continue;

    Model__RepositoryState result = service_result(cache, stats, service, deploy != NULL, timed_out, message);
    if (result == MODEL__REPOSITORY_STATE__REPOSITORY_FAILED)
      return result;
    if (result == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYING)
      state = result;
  }

  const char *replaced = find_replaced_canary(cache, deploy);
  return replaced ? canary_was_replaced(replaced, message) : state;
}

/* ---- JSON ---- */

static void webhook_json(const struct api_cache *cache, const Model__RepositoryLink *link, struct api_json *json) {
  struct api_records hooks = api_records(cache, API_WEBHOOKS);
  const char *id = NULL;

  for (const Model__Webhook *hook; !id && (hook = api_next(&hooks));)
    if (hook->whole_project && strcmp(PB_STR(hook->project), link->project) == 0 && repository_link_matches(link, hook->repo))
      id = hook->id;
  api_json_str(json, "webhook", id);
}

static void settings_json(const Model__RepositoryLink *link, struct api_json *json) {
  api_json_object(json, "settings");
  api_json_str(json, "repo", PB_STR(link->repo));
  api_json_str(json, "branch", PB_STR(link->branch));
  api_json_str(json, "directory", PB_STR(link->directory));
  api_json_str(json, "file", strcmp(PB_STR(link->file), APP_FILES_OPTIONAL_PROCFILE) == 0 ? "" : PB_STR(link->file));
  api_json_str(json, "service", PB_STR(link->service));
  api_json_str(json, "domain", PB_STR(link->domain));
  api_json_u64(json, "port", link->port);

  api_json_object(json, "variables");
  for (size_t i = 0; i < link->n_variables; i++)
    api_json_str(json, link->variables[i]->key, PB_STR(link->variables[i]->value));
  api_json_object_end(json);
  api_json_object_end(json);
}

/* Returns a service or job of the deployed commit that no longer exists, or NULL. */
static const char *find_deleted(const struct api_cache *cache, const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  for (size_t i = 0; i < status->n_images; i++)
    if (!repository_service_exists(cache, link->project, PB_STR(status->images[i]->key)))
      return status->images[i]->key;
  return NULL;
}

/* A stopped service rolls out only when it starts, so it can fail after its commit was deployed. */
static bool runs_earlier_revision(const struct api_cache *cache, const Model__Service *service, uint64_t revision) {
  if (revision_was_reverted(cache, service, revision))
    return true;

  return api_revision_failed(cache, service->project, service->name, revision) &&
         api_cache_rollout(cache, service->project, service->name)->stable_revision < revision;
}

/* A commit can change a release command or other settings, and keep the image. */
static const char *find_earlier_revision(const struct api_cache *cache, const Model__RepositoryStatus *status) {
  const Model__Deploy *deploy = api_record(cache, API_DEPLOYS, PB_STR(status->deploy), NULL);

  for (size_t i = 0; deploy && i < deploy->n_services; i++) {
    const Model__DeployedService *entry = deploy->services[i];
    const Model__Service *service = api_cache_service(cache, entry->project, entry->name, NULL);
    if (service && service->created_ms == entry->created_ms && runs_earlier_revision(cache, service, entry->revision))
      return service->name;
  }
  return NULL;
}

/* Returns a service that no longer has the image or revision of the deployed commit, or NULL. */
static const char *find_rolled_back(const struct api_cache *cache, const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  for (size_t i = 0; i < status->n_images; i++) {
    const Model__ServiceSpec *spec = api_deployed_spec(cache, link->project, PB_STR(status->images[i]->key));
    if (spec && *PB_STR(status->images[i]->value) && strcmp(PB_STR(spec->image), PB_STR(status->images[i]->value)) != 0)
      return status->images[i]->key;
  }
  return find_earlier_revision(cache, status);
}

/* Returns a service whose promotion the link's commit waits for, or NULL. */
static const char *find_canary(const struct api_cache *cache, const Model__RepositoryLink *link) {
  const Model__RepositoryStatus *status = repository_status(link);
  if (!status->applied || repository_is_requested(link) || repository_open_deploy(cache, link->project))
    return NULL;

  for (size_t i = 0; i < status->n_services; i++) {
    const Model__Service *service = api_cache_service(cache, link->project, status->services[i], NULL);
    const Model__Rollout *rollout = api_cache_rollout(cache, link->project, status->services[i]);
    if (service && rollout_is_current(rollout, service) && rollout->canary_ready)
      return service->name;
  }
  return NULL;
}

static void state_json(const struct api_cache *cache, const Model__RepositoryLink *link, struct api_json *json) {
  const char *state = repository_state_text(link), *taken_over = PB_STR(repository_status(link)->message);
  if (strcmp(state, "deployed") == 0 && *taken_over) {
    api_json_str(json, "state", "superseded");
    api_json_str(json, "message", taken_over);
    return;
  }

  if (strcmp(state, "pending") == 0 && repository_awaits_recovery(cache, link)) {
    api_json_str(json, "state", state);
    api_json_str(json, "message", RECOVERY_DELAY_MESSAGE);
    return;
  }

  const char *deleted = strcmp(state, "deployed") == 0 ? find_deleted(cache, link) : NULL;
  if (deleted) {
    AUTO_FREE char *message = xasprintf("%s was deleted, and returns with the next push or `orcactl repo sync -p %s`", deleted, link->project);
    api_json_str(json, "state", "superseded");
    api_json_str(json, "message", message);
    return;
  }

  const char *canary = strcmp(state, "deploying") == 0 ? find_canary(cache, link) : NULL;
  if (canary) {
    AUTO_FREE char *message = xasprintf("only a canary runs this commit: to finish, run `orcactl promote %s/%s`", link->project, canary);
    api_json_str(json, "state", "canary");
    api_json_str(json, "message", message);
    return;
  }

  const char *rolled_back = strcmp(state, "deployed") == 0 ? find_rolled_back(cache, link) : NULL;
  if (!rolled_back) {
    api_json_str(json, "state", state);
    api_json_str(json, "message", strcmp(state, "pending") == 0 ? "" : repository_problem(link));
    return;
  }

  char message[REPOSITORY_MESSAGE_MAX];
  text_format_elided(message, sizeof message, "%s runs another revision until the next push or `orcactl repo sync -p %s`", rolled_back,
                     link->project);
  api_json_str(json, "state", "rolled_back");
  api_json_str(json, "message", message);
}

static void notes_json(const struct api_cache *cache, const Model__RepositoryLink *link, struct api_json *json) {
  const Model__RepositoryStatus *status = repository_status(link);
  api_json_array(json, "notes");
  for (size_t i = 0; i < status->n_notes; i++)
    api_json_str(json, NULL, status->notes[i]);

  for (size_t i = 0; status->state == MODEL__REPOSITORY_STATE__REPOSITORY_DEPLOYED && i < status->n_images; i++) {
    const Model__Service *service = api_cache_service(cache, link->project, PB_STR(status->images[i]->key), NULL);
    const Model__Revision *revision = service ? api_cache_revision(cache, link->project, service->name, service->revision) : NULL;
    if (!revision || !revision->spec || !*PB_STR(revision->commit) || strcmp(revision->commit, PB_STR(status->commit)) == 0)
      continue;
    if (!*PB_STR(revision->spec->image) || strcmp(revision->spec->image, PB_STR(status->images[i]->value)) != 0)
      continue;

    AUTO_FREE char *note =
        xasprintf("%s still reports commit %.*s, because this commit produced the same image", service->name, SHORT_COMMIT, revision->commit);
    api_json_str(json, NULL, note);
  }
  api_json_array_end(json);
}

void repository_json(const struct api_cache *cache, const Model__RepositoryLink *link, struct api_json *json) {
  const Model__RepositoryStatus *status = repository_status(link);
  api_json_str(json, "project", link->project);
  settings_json(link, json);
  api_json_time(json, "connected", link->connected_ms);
  api_json_str(json, "connected_by", PB_STR(link->connected_by));
  webhook_json(cache, link, json);

  state_json(cache, link, json);
  api_json_str(json, "commit", PB_STR(status->commit));
  api_json_str(json, "subject", PB_STR(status->subject));
  api_json_time(json, "updated", status->updated_ms);
  api_json_str(json, "deploy", status->deploy);
  api_json_strings(json, "services", status->services, status->n_services);
  api_json_strings(json, "missing_secrets", status->missing_secrets, status->n_missing_secrets);
  notes_json(cache, link, json);

  if (!status->build_service) {
    api_json_null(json, "build");
    return;
  }
  api_json_object(json, "build");
  api_json_str(json, "service", status->build_service);
  api_json_u64(json, "number", status->build_number);
  api_json_object_end(json);
}

void repositories_health(struct health_summary *summary, const struct api_cache *cache, const struct api_principal *who) {
  struct api_records links = api_records(cache, API_REPOSITORIES);
  for (const Model__RepositoryLink *link; (link = api_next(&links));) {
    const Model__RepositoryStatus *status = repository_status(link);
    bool is_selected = summary->project ? strcmp(summary->project, link->project) == 0 : !link->preview_of;
    if (!is_selected || !api_auth_sees(cache, who, link->project))
      continue;

    if (repository_commit_is_stuck(link))
      health_summary_add(summary, NOT_DEPLOYED, "commit %.*s of %s was not deployed: %s", SHORT_COMMIT, PB_STR(status->commit), link->project,
                         PB_STR(status->message));
    if (*PB_STR(status->fetch_error))
      health_summary_add(summary, UNREACHABLE, "the repository of %s cannot be fetched: %s", link->project, status->fetch_error);
  }
}
