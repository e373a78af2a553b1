#include "orca-apiserver/deploy/deploy_answer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/import/import.h"
#include "common/spec/rollout/policy.h"
#include "common/string_match.h"
#include "common/text_elide.h"
#include "orca-apiserver/access/rule_secrets.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/deploy/checks/checkpoint_warnings.h"
#include "orca-apiserver/deploy/commands/deploy_commands.h"
#include "orca-apiserver/deploy/network_limits.h"
#include "orca-apiserver/deploy/network_warnings.h"
#include "orca-apiserver/deploy/preview_policy.h"
#include "orca-apiserver/deploy/renamed_volumes.h"
#include "orca-apiserver/deploy/runtime/compose_deploy.h"
#include "orca-apiserver/deploy/runtime/host_paths.h"
#include "orca-apiserver/deploy/settings_warnings.h"
#include "orca-apiserver/state/route_claims.h"
#include "orca-apiserver/team/team_policy.h"
#include "orca-apiserver/views/image_volume_view.h"
#include "orca-apiserver/views/standby_view.h"

#define WARNINGS_MAX 32u

/* ---- what changes ---- */

static void write_names(struct api_json *json, const char *key, const struct api_plan *plan, bool (*which)(enum api_change change)) {
  api_json_array(json, key);
  for (size_t i = 0; i < plan->count; i++) {
    if (!which(plan->items[i].change))
      continue;
    api_json_id(json, NULL, plan->items[i].project, plan->items[i].name);
  }
  api_json_array_end(json);
}

static bool is_unchanged(enum api_change c) {
  return c == API_CHANGE_NONE;
}
static bool is_removal(enum api_change c) {
  return c == API_CHANGE_REMOVE;
}
static bool is_deployed(enum api_change c) {
  return c != API_CHANGE_NONE && c != API_CHANGE_REMOVE;
}

void deploy_answer_plan(const struct api_plan *plan, bool dry_run, struct api_json *json) {
  write_names(json, "deployed", plan, is_deployed);
  write_names(json, "unchanged", plan, is_unchanged);
  write_names(json, "removed", plan, is_removal);
  api_json_array(json, "errors");
  api_json_array_end(json);
  api_json_bool(json, "dry_run", dry_run);
  api_json_bool(json, "cluster_changed", plan->cluster_changes);
  api_json_array(json, "changes");
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    if (item->change == API_CHANGE_NONE)
      continue;
    api_json_object(json, NULL);
    api_json_id(json, "service", item->project, item->name);
    api_json_bool(json, "job", item->is_job);
    api_json_str(json, "action", api_change_text(item->change));
    if (item->job) {
      api_json_u64(json, "revision", item->job->revision);
      api_json_bool(json, "runs", item->runs);
    }
    if (item->service) {
      api_json_u64(json, "revision", item->service->revision);
      api_json_u64(json, "replicas", item->service->replicas);
      api_json_bool(json, "stop_first", item->stop_first);
      api_json_bool(json, "release", item->revision && item->revision->spec && item->revision->spec->release);
    }
    if (item->diff)
      api_json_str(json, "diff", item->diff);
    api_json_object_end(json);
  }
  api_json_array_end(json);
}

/* ---- warnings ---- */

static void add_text(void *json, const char *text) {
  api_json_str(json, NULL, text);
}

/* After a change of the private network's range. Only an administrator of all projects sends cluster.toml. */
static void range_warning(const struct api_cache *cache, const struct spec_set *set, struct api_json *json) {
  char names[400], text[600];
  if (!set->cluster || strcmp(PB_STR(set->cluster->overlay_subnet), PB_STR(api_settings(cache)->overlay_subnet)) == 0 ||
      !api_network_outside(cache, set->cluster, names, sizeof names))
    return;
  snprintf(text, sizeof text, "[overlay] subnet is changing: these services cannot reach other nodes until you run `orcactl restart %s`", names);
  api_json_str(json, NULL, text);
}

struct missing {
  const struct api_cache *cache;
  const json_t *coming; /* with the deploy */
  struct api_json *json;
  char said[WARNINGS_MAX][320];
  size_t count;
};

/* Each secret once, although several services may name it. project "": cluster.toml does. */
static void missing_secret(struct missing *m, const char *project, const char *name) {
  if (m->count == WARNINGS_MAX || json_object_get(json_object_get(m->coming, project), name))
    return;
  char *text = m->said[m->count];
  if (*project)
    snprintf(text, sizeof *m->said, "secret %.64s/%.64s is missing: orcactl secrets set %.64s --project %.64s", project, name, name, project);
  else
    snprintf(text, sizeof *m->said, "secret %.64s (used in cluster.toml) is missing: orcactl secrets set %.64s --cluster", name, name);
  for (size_t other = 0; other < m->count; other++)
    if (strcmp(m->said[other], text) == 0)
      return;
  m->count++;
  api_json_str(m->json, NULL, text);
}

static int check_cluster_secret(void *arg, const char *name, bool file) {
  struct missing *m = arg;
  (void)file;
  if (!secrets_find_for_cluster(m->cache, name))
    missing_secret(m, "", name);
  return 0;
}

struct volume_warnings {
  const struct api_plan *plan;
  struct api_json *json;
};

static bool plan_removes(void *arg, const char *project, const char *name) {
  const struct api_plan *plan = ((const struct volume_warnings *)arg)->plan;
  for (size_t i = 0; i < plan->count; i++)
    if (plan->items[i].change == API_CHANGE_REMOVE && strcmp(plan->items[i].project, project) == 0 && strcmp(plan->items[i].name, name) == 0)
      return true;
  return false;
}

static void warn_of_volume(void *arg, const char *text, bool with_service) {
  char whole[RENAMED_VOLUME_TEXT + 80];
  (void)with_service;
  text_format_elided(whole, sizeof whole, "%s. After the deploy, stop the service that uses the new volume and add --replace", text);
  api_json_str(((struct volume_warnings *)arg)->json, NULL, whole);
}

static void item_warnings(const struct api_plan_item *item, struct api_json *json) {
  if (item->removes) {
    AUTO_FREE char *text = xasprintf("%s/%s: this deploy removes %s", item->project, item->name, item->removes);
    api_json_str(json, NULL, text);
  }

  if (item->defers_compose) {
    AUTO_FREE char *text = xasprintf(
        "%s/%s gets Compose's DNS names and its clients' IP addresses with its next change; until then, clients appear with private addresses",
        item->project, item->name);
    api_json_str(json, NULL, text);
  }

  const Model__ServiceSpec *spec = item->revision ? item->revision->spec : NULL;
  if (spec && spec->deploy && spec->deploy->strategy != rollout_policy_of(spec).strategy) {
    AUTO_FREE char *text = xasprintf("%s/%s runs a database on a bind mount, so it is stopped before its replacement starts: "
                                     "remove `deploy.strategy`, which has no effect",
                                     item->project, item->name);
    api_json_str(json, NULL, text);
  }

  if (item->stale_image) {
    AUTO_FREE char *text = xasprintf("%s/%s: `image` is ignored, because it is not the current build of the repository. Remove it from the file; "
                                     "`orcactl rollback` reverts to an earlier build",
                                     item->project, item->name);
    api_json_str(json, NULL, text);
  }
}

struct preview_values {
  const struct api_cache *cache;
  const Model__ServiceSpec *wanted;
  struct api_json *json;
};

/* A variable that moves to another secret would give previews its production value. */
static int check_preview_value(void *arg, const char *name, bool file) {
  const struct preview_values *values = arg;
  const Model__ServiceSpec *wanted = values->wanted;
  (void)file;

  AUTO_FREE char *preview_name = xasprintf("%s.preview", name);
  if (!secrets_find(values->cache, wanted->project, preview_name) || secrets_uses(wanted, name))
    return 0;

  AUTO_FREE char *text = xasprintf("%s/%s no longer uses secret %s, which has a preview value: set NAME.preview for the secret that replaces it",
                                   wanted->project, wanted->name, name);
  api_json_str(values->json, NULL, text);
  return 0;
}

/* See preview_secrets_follow_rename(). */
static bool sets_preview_value(const json_t *new_secrets, const char *project) {
  const char *name;
  json_t *value;
  json_object_foreach(json_object_get(new_secrets, project), name, value) {
    if (ends_with(name, ".preview"))
      return true;
  }
  return false;
}

static void preview_warnings(const struct api_cache *cache, const json_t *new_secrets, const struct api_plan *plan, struct api_json *json) {
  for (size_t i = 0; i < plan->count; i++) {
    const struct api_plan_item *item = &plan->items[i];
    const Model__Service *service = api_cache_service(cache, item->project, item->name, NULL);
    const Model__ServiceSpec *current = service ? api_service_spec(cache, service) : NULL;
    if (current && item->revision && !sets_preview_value(new_secrets, item->project))
      spec_secret_names(current, check_preview_value, &(struct preview_values){cache, item->revision->spec, json});

    if (!preview_policy_is_cleared(cache, plan, item))
      continue;

    AUTO_FREE char *text =
        xasprintf("%s/%s: copy_secrets = true gives production's secrets to all new previews of the project", item->project, item->name);
    api_json_str(json, NULL, text);
  }
}

/* The services that run with older values of secrets, and go on so. */
static void outdated_json(const struct api_plan *plan, bool as_warnings, struct api_json *json) {
  char id[SERVICE_ID_MAX], text[2 * SERVICE_ID_MAX + 100];
  for (size_t i = 0; i < plan->count; i++) {
    if (!plan->items[i].older_secrets || plan->items[i].replaces)
      continue;
    service_id(id, plan->items[i].project, plan->items[i].name);
    snprintf(text, sizeof text, "%s is running with an outdated secret: run `orcactl restart %s` to apply the new value", id, id);
    api_json_str(json, NULL, as_warnings ? text : id);
  }
}

void deploy_answer_warnings(struct api_request *r, const struct spec_set *set, const json_t *new_secrets, const struct api_plan *plan,
                            const char *unchecked_volume, struct api_json *json) {
  const struct api_cache *cache = &r->api->cache;
  struct missing missing = {.cache = cache, .coming = new_secrets, .json = json};
  api_json_array(json, "outdated");
  outdated_json(plan, false, json);
  api_json_array_end(json);
  api_json_array(json, "warnings");
  outdated_json(plan, true, json);
  json_each(note, set->notes) {
    char *text = import_note_text(note);
    api_json_str(json, NULL, text);
    free(text);
  }
  if (set->cluster) {
    spec_cluster_secret_names(set->cluster, check_cluster_secret, &missing);
    api_settings_warnings(cache, set->cluster, r->api->config->name, add_text, json);
  }
  for (size_t i = 0; i < set->service_count; i++) {
    Model__SecretVersion **list = NULL;
    size_t n = 0;
    const char *project = PB_STR(set->services[i]->project);
    char of_rule[65];
    if (rule_secret_name(set->services[i], of_rule) && !secrets_find(cache, project, of_rule))
      missing_secret(&missing, project, of_rule);
    secrets_versions(cache, set->services[i], &list, &n);
    for (size_t k = 0; k < n; k++)
      if (!list[k]->version)
        missing_secret(&missing, project, PB_STR(list[k]->name));
    secrets_versions_free(list, n);
  }
  api_network_warnings(cache, set, api_request_sees, r, add_text, json);
  range_warning(cache, set, json);
  for (size_t i = 0; i < plan->count; i++)
    item_warnings(&plan->items[i], json);
  json_each(warning, plan->edit_warnings) {
    api_json_str(json, NULL, json_as_text(warning));
  }
  AUTO_FREE char *skipped = deploy_commands_warning(cache, set->commands);
  if (skipped)
    api_json_str(json, NULL, skipped);
  preview_warnings(cache, new_secrets, plan, json);
  for (size_t i = 0; i < plan->count; i++)
    host_paths_warn(cache, &(struct path_user){plan->items[i].project, plan->items[i].name, plan->items[i].host_paths}, json);
  if (!r->by_git && !*r->by_repository) /* a push omits unchanged services, and removes orphans itself */
    compose_deploy_warn(cache, set, api_request_flag(r, "prune"), json);
  if (*unchecked_volume) {
    char *text =
        xasprintf("volume %s could not be checked for conflicts with its directory: see `orcactl status` after its next use", unchecked_volume);
    api_json_str(json, NULL, text);
    free(text);
  }
  standby_warnings(set, json);
  checkpoint_warnings(set, add_text, json);
  team_deploy_warnings(cache, set, json);
  image_volumes_deploy_warnings(cache, set, json);
  renamed_volumes_find(cache, set, &(struct renamed_volumes){plan_removes, warn_of_volume, &(struct volume_warnings){plan, json}, NULL});
  api_json_array_end(json);
}
