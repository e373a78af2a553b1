/* Decides what a fetched commit deploys, and whether it needs a confirmation. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "common/spec/spec.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/git/infra_task.h"
#include "orca-apiserver/deploy/renamed_volumes.h"
#include "orca-apiserver/git/git_state.h"
#include "orca-apiserver/git/push_changes.h"
#include "orca-apiserver/git/push_rollbacks.h"
#include "orca-apiserver/state/commands/command_runs.h"
#include "orca-apiserver/state/records.h"

static void list_removed(const json_t *removed, size_t before, char out[400]) {
  size_t i;
  json_t *one;
  int used = snprintf(out, 400, "it removes %zu of %zu services (", json_array_size(removed), before);
  json_array_foreach(removed, i, one) if (used < 250) used +=
      snprintf(out + used, 400 - (size_t)used, "%s%.60s", i ? ", " : "", json_string_value(one));
  snprintf(out + used, 400 - (size_t)used, "): run `orcactl deploy --confirm` to proceed");
}

struct volume_check {
  const json_t *removed; /* PROJECT/NAME */
  char *text;
};

static bool push_removes(void *arg, const char *project, const char *name) {
  char id[130];
  snprintf(id, sizeof id, "%s/%s", project, name);
  json_each(one, ((struct volume_check *)arg)->removed) if (strcmp(json_as_text(one), id) == 0) return true;
  return false;
}

static void hold_for_volume(void *arg, const char *text, bool with_service) {
  if (with_service)
    text_format_elided(((struct volume_check *)arg)->text, 400,
                       "%s. Once the rename has succeeded, or to start empty, run `orcactl deploy --confirm`", text);
}

/* A body that can't be read is refused by the deploy itself. */
static bool leaves_volume_behind(const struct api_cache *cache, const json_t *body, const json_t *removed, char text[400]) {
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  *text = 0;
  if (json_array_size(removed) && spec_set_from_json(body, &set, &faults) == 0)
    renamed_volumes_find(cache, &set, &(struct renamed_volumes){push_removes, hold_for_volume, &(struct volume_check){removed, text}, NULL});
  spec_set_free(&set);
  spec_faults_free(&faults);
  return *text;
}

/* The commit's own [git] decides, so that it holds for the push that sets it. */
static bool is_atomic(const struct api_cache *cache, const json_t *body) {
  const json_t *git = json_object_get(json_object_get(body, "cluster"), "git");
  return git ? json_flag(git, "atomic") : git_repo(cache)->atomic;
}

/* A sync also deploys the services that the commit leaves unchanged. The deploy itself discards the edits, and reports invalid entries. */
static bool has_new_sync(const struct api_cache *cache, const json_t *body) {
  AUTO_JSON json_t *commands = allocated(json_pack("{s:O*}", "commands", json_object_get(body, "commands")));
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  return spec_set_from_json(commands, &set, &faults) == 0 && command_sync_is_due(cache, set.commands);
}

/* Returns the services that stay although the commit has no spec for them: those of inactive Compose profiles. */
static json_t *inactive_names(const struct infra_sync *s) {
  json_t *inactive = allocated(json_array());
  json_each(name, s->names) {
    if (!json_object_get(s->hashes, json_as_text(name)))
      json_array_append_new(inactive, json_string(json_as_text(name)));
  }
  return inactive;
}

/* Atomic deploys, commands and web UI commits may depend on the blocked projects. */
static bool can_deploy_partly(const struct infra_sync *s) {
  return !s->whole && !s->atomic && !json_object_get(s->body, "commands") && !json_object_size(s->included);
}

/* kept: gets the removed services. They wait, because their replacements may be in a blocked project. */
static void omit_blocked_projects(struct infra_sync *s, Model__GitState *state, const json_t *removed, json_t *kept) {
  push_keep_blocked_projects(state, s->hashes);

  json_each(name, removed) {
    json_array_append_new(s->names, json_string(json_as_text(name)));
    json_array_append_new(kept, json_string(json_as_text(name)));
  }

  json_t *secrets = json_object_get(s->body, "secrets"), *values;
  const char *project;
  void *next;
  json_object_foreach_safe(secrets, next, project, values) {
    if (push_project_is_blocked(state, project))
      json_object_del(secrets, project);
  }
}

void infra_prepare_deploy(struct infra_sync *s, const json_t *answer) {
  const Model__GitState *old = git_state(s->ctx->cache, NULL);
  size_t before = 0;
  char text[400];
  json_t *body = json_object_get(answer, "deploy"), *names = git_deploy_names(old, body);
  json_t *removed = names ? git_removed_names(s->ctx->cache, old, names, &before) : NULL, *all = names ? json_copy(names) : NULL;
  bool confirmed = strcmp(s->commit, s->confirmed) == 0;
  if (!confirmed && leaves_volume_behind(s->ctx->cache, body, removed, text)) {
    infra_store_result(s, "held", NULL, text);
  } else if (!confirmed && removed && json_array_size(removed) * 2 > before) {
    list_removed(removed, before, text);
    infra_store_result(s, "held", NULL, text);
  } else if (names) {
    json_array_extend(all, removed);
    Model__GitState *state = infra_edit_commit(s, "deploying", all);
    api_set_text(&state->message, "");
    s->body = json_incref(body);
    s->repeated = git_deploying_master(old) != NULL;
    s->atomic = is_atomic(s->ctx->cache, body);
    s->names = json_incref(names);
    json_decref(s->encrypted);
    s->encrypted = json_incref(json_object_get(answer, "encrypted"));
    json_decref(s->hashes);
    s->hashes = push_hashes(body, s->encrypted);

    AUTO_JSON json_t *kept = inactive_names(s);
    push_lift_blocks(state, s->hashes);
    if (!s->whole)
      push_block_secret_changes(s->ctx->cache, state, s->hashes);
    s->omits_blocked = push_find_blocked(state) && can_deploy_partly(s);
    if (s->omits_blocked)
      omit_blocked_projects(s, state, removed, kept);

    AUTO_JSON json_t *all_files = json_copy(s->encrypted);
    AUTO_JSON json_t *compared = allocated(json_copy(s->hashes));
    json_object_update(compared, s->included); /* null matches no hash */
    json_decref(s->consumed);
    s->consumed = allocated(json_copy(s->included));
    json_object_clear(s->included);
    bool whole = s->whole || has_new_sync(s->ctx->cache, body);
    json_t *unchanged = push_leave_out_unchanged(whole ? NULL : state, compared, body, s->encrypted);
    json_decref(s->repairs);
    s->repairs = push_unchanged_secrets(body, all_files, s->encrypted);
    json_array_extend(unchanged, kept);
    infra_set_names(&state->unchanged, &state->n_unchanged, unchanged);
    json_decref(unchanged);
    json_decref(s->untried);
    s->untried = json_object_size(s->encrypted) > 1 ? json_copy(s->encrypted) : NULL;
    s->checked = false;
    s->rehearsed[0] = 0;
    s->rehearsals = 0;
    s->started_ms = state->ms;
    bool forced = json_is_true(json_object_get(answer, "forced"));
    snprintf(text, sizeof text, "the branch was force-pushed and no longer contains commit %.*s", INFRA_SHORT_COMMIT, old ? PB_STR(old->commit) : "");
    const char *differs = json_text_or_null(answer, "differs");
    infra_store(s, state, forced ? "git.forced" : differs ? "git.differs" : NULL, forced || !differs ? text : differs);
  } else {
    infra_store_result(s, "failed", NULL, "not enough memory for the deploy");
  }
  json_decref(names);
  json_decref(removed);
  json_decref(all);
}
