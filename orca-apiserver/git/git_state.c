#include "orca-apiserver/git/git_state.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/json.h"
#include "orca-apiserver/state/records.h"
#include "orca-apiserver/state/wanted_replicas.h"

const Model__GitRepo *git_repo(const struct api_cache *cache) {
  const Model__ClusterSpec *cluster = api_cache_cluster(cache, NULL);
  return cluster && cluster->git && *PB_STR(cluster->git->repo) ? cluster->git : NULL;
}

const Model__GitState *git_state(const struct api_cache *cache, uint64_t *mod) {
  const Model__GitState *state = api_record_at(cache, API_GIT, KEY_GIT, mod);
  const Model__GitRepo *repo = git_repo(cache);
  return state && repo && strcmp(PB_STR(state->repo), repo->repo) == 0 ? state : NULL;
}

const char *git_deploying_master(const Model__GitState *state) {
  return state && strcmp(PB_STR(state->result), "deploying") == 0 ? PB_STR(state->node) : NULL;
}

bool git_state_has(const Model__GitState *state, const char *project, const char *name) {
  char id[GIT_STATE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  return state && names_contain(state->services, state->n_services, id);
}

bool git_state_removes(const Model__GitState *state, const char *project, const char *name) {
  char id[GIT_STATE_ID_MAX];
  snprintf(id, sizeof id, "%s/%s", project, name);
  return git_state_has(state, project, name) && !names_contain(state->unchanged, state->n_unchanged, id);
}

static void add_inactive_names(const Model__GitState *state, const json_t *deploy, json_t *names) {
  const char *project;
  json_t *inactive;
  json_object_foreach(json_object_get(deploy, "inactive"), project, inactive) {
    json_each(name, inactive) {
      if (git_state_has(state, project, json_as_text(name)))
        json_array_append_new(names, json_sprintf("%s/%s", project, json_as_text(name)));
    }
  }
}

json_t *git_deploy_names(const Model__GitState *state, const json_t *deploy) {
  static const char *const lists[] = {"services", "jobs"};
  json_t *names = json_array(), *one;
  size_t i;
  for (size_t k = 0; k < 2; k++)
    json_array_foreach(json_object_get(deploy, lists[k]), i, one) {
      char id[GIT_STATE_ID_MAX];
      snprintf(id, sizeof id, "%.64s/%.64s", json_text(one, "project"), json_text(one, "name"));
      if (json_array_append_new(names, json_string(id)) < 0) {
        json_decref(names);
        return NULL;
      }
    }

  add_inactive_names(state, deploy, names);
  return names;
}

static bool has_name(const json_t *names, const char *id) {
  size_t i;
  json_t *one;
  json_array_foreach(names, i, one) if (strcmp(json_string_value(one), id) == 0) return true;
  return false;
}

/* The name in "PROJECT/NAME". */
static const char *split(const char *id, char project[64]) {
  size_t len = strcspn(id, "/");
  snprintf(project, 64, "%.*s", (int)len, id);
  return id + len + (id[len] != 0);
}

json_t *git_removed_names(const struct api_cache *cache, const Model__GitState *state, const json_t *names, size_t *ret_before) {
  json_t *removed = json_array();
  *ret_before = 0;
  for (size_t i = 0; state && i < state->n_services; i++) {
    char project[64];
    const char *name = split(state->services[i], project);
    if (!api_cache_service(cache, project, name, NULL) && !api_cache_job(cache, project, name, NULL))
      continue;
    ++*ret_before;
    if (!has_name(names, state->services[i]))
      json_array_append_new(removed, json_string(state->services[i]));
  }
  return removed;
}

static void change_json(const char *id, const char *what, struct api_json *json) {
  api_json_object(json, NULL);
  api_json_str(json, "service", id);
  api_json_str(json, "change", what);
  api_json_object_end(json);
}

void git_changes_by_hand(const struct api_cache *cache, const char *actor, struct api_json *json) {
  const Model__GitState *state = git_state(cache, NULL);
  api_json_array(json, "by_hand");
  for (size_t i = 0; state && i < state->n_services; i++) {
    char project[64], what[200];
    const char *name = split(state->services[i], project);
    const Model__Service *s = api_cache_service(cache, project, name, NULL);
    const Model__Revision *r = s ? api_cache_revision(cache, project, name, s->revision) : NULL;
    if (r && r->created_ms > state->ms && strcmp(PB_STR(r->created_by), actor) != 0) {
      snprintf(what, sizeof what, "revision %" PRIu64 " by %.64s", r->number, PB_STR(r->created_by));
      change_json(state->services[i], what, json);
    }
    if (s && s->replicas != s->spec_replicas && service_replicas_mode(s) == MODEL__REPLICAS_MODE__REPLICAS_FIXED) {
      snprintf(what, sizeof what, "scaled to %u instances instead of %u", s->replicas, s->spec_replicas);
      change_json(state->services[i], what, json);
    }
    if (s && s->stopped)
      change_json(state->services[i], "stopped", json);
  }
  api_json_array_end(json);
}
