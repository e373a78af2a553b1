#include "orca-apiserver/controllers/repositories/commit_plan.h"

#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/crypto/crypto.h"
#include "common/json.h"
#include "common/text_elide.h"
#include "orca-apiserver/controllers/repositories/preview_plan.h"
#include "orca-apiserver/deploy/checks/missing_secrets.h"
#include "orca-apiserver/deploy/edits/kept_edits.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/git/app_repo_task.h"
#include "orca-apiserver/state/build_bases.h"

#define EFFECTS_MAX ((size_t)1 << 20)

/* ---- the specs ---- */

static void free_merged(struct commit_plan *plan) {
  for (size_t i = 0; plan->merged && plan->merged[i]; i++)
    pb_free(plan->merged[i]);
  free(TAKE(plan->merged));
}

void commit_plan_fini(struct commit_plan *plan) {
  free_merged(plan);
  spec_set_free(&plan->set);
  json_decref(plan->own);
  json_decref(plan->images);
  json_decref(plan->places);
  json_decref(plan->watched);
  json_decref(plan->generated);
  free(plan->repo);
  free(plan->commit);
  *plan = (struct commit_plan){0};
}

static int merge_edits(struct commit_plan *plan, const struct api_cache *cache, bool overwrite, struct err *err) {
  free_merged(plan);
  plan->merged = xcalloc(plan->set.service_count + 1, sizeof(Model__ServiceSpec *));

  for (size_t i = 0; i < plan->set.service_count; i++) {
    const Model__ServiceSpec *spec = plan->set.services[i];
    AUTO_JSON json_t *kept = allocated(json_object());
    if (!overwrite && kept_edits_apply(cache, spec, true, kept, &plan->merged[i], err) < 0)
      return -1;
    if (!plan->merged[i])
      plan->merged[i] = api_copy_or_new(spec, &model__service_spec__descriptor);

    /* The digest covers the files of the build as it is written. */
    if (!pb_equal((const ProtobufCMessage *)spec->build, (const ProtobufCMessage *)plan->merged[i]->build))
      json_object_del(plan->watched, spec->name);
  }
  return 0;
}

static int read_files(struct commit_plan *plan, const struct api_cache *cache, const char *project, const json_t *answer, bool overwrite,
                      struct err *err) {
  if (app_repo_services(answer, project, &plan->set, err) < 0)
    return -1;

  plan->places = json_incref(json_object_get(answer, "places"));
  plan->generated = json_incref(json_object_get(answer, "generated"));
  plan->watched = json_copy(json_object_get(answer, "watched"));
  for (size_t i = 0; i < plan->set.service_count; i++)
    json_object_set_new(plan->own, plan->set.services[i]->name, json_true());

  return merge_edits(plan, cache, overwrite, err);
}

int commit_plan_init(struct commit_plan *plan, const struct api_cache *cache, const struct keyring *keyring, const Model__RepositoryLink *link,
                     const json_t *answer, bool overwrite, struct err *err) {
  *plan = (struct commit_plan){.own = allocated(json_object()),
                               .images = allocated(json_object()),
                               .repo = xstrdup(link->repo),
                               .commit = xstrdup(json_text(answer, "commit"))};
  if (!link->preview_of) {
    if (read_files(plan, cache, link->project, answer, overwrite, err) < 0)
      return -1;

    replaced_services_keep_domain(cache, link, &plan->set, plan->merged, &plan->kept_domain);
    return 0;
  }

  const Model__Preview *preview = preview_get(cache, link->project, NULL);
  if (!preview)
    return err_set(err, ERR_NOT_FOUND, "preview %s was removed", link->project);

  /* The branch's files get production's edits, such as its variables and domains. */
  if (!preview->fork && read_files(plan, cache, link->preview_of, answer, false, err) < 0)
    return -1;

  struct spec_set copies = {0};
  if (preview_plan_make(cache, keyring, preview, &plan->set, plan->merged, plan->own, &copies, err) < 0)
    return -1;

  spec_set_free(&plan->set);
  plan->set = copies;
  return merge_edits(plan, cache, true, err);
}

/* ---- reasons to wait ---- */

bool commit_plan_needs_confirmation(const struct commit_plan *plan, const struct api_cache *cache, const Model__RepositoryLink *link,
                                    char why[REPOSITORY_MESSAGE_MAX]) {
  *why = 0;
  if (link->preview_of || strcmp(PB_STR(link->confirmed), plan->commit) == 0)
    return false;

  AUTO_JSON json_t *changes = replaced_services_changes(cache, link, plan->merged);
  AUTO_JSON json_t *volumes = replaced_services_renamed_volumes(cache, link, plan->merged);
  const char *volume = json_as_text(json_array_get(volumes, 0));

  AUTO_BUF struct buf effects = BUF_INIT(EFFECTS_MAX);
  json_each(change, changes) {
    buf_printf(&effects, "%s%s", effects.len ? "; " : ". If you confirm, ", json_as_text(change));
  }
  if (*volume)
    buf_printf(&effects, "; %s", volume);

  for (size_t i = 0; plan->merged[i]; i++) {
    const char *name = plan->merged[i]->name;
    if (repository_owns(link, name) || !api_deployed_spec(cache, link->project, name))
      continue;

    text_format_elided(
        why, REPOSITORY_MESSAGE_MAX,
        "%s/%s exists and did not come from the repository: rename it in the file, or replace it with `orcactl repo sync --confirm -p %s`%s",
        link->project, name, link->project, buf_str(&effects));
    return true;
  }

  if (json_array_size(changes))
    text_format_elided(
        why, REPOSITORY_MESSAGE_MAX,
        "the services came from another file: restore the previous settings, or replace them with `orcactl repo sync --confirm -p %s`%s",
        link->project, buf_str(&effects));
  else if (*volume)
    text_format_elided(why, REPOSITORY_MESSAGE_MAX, "%s. To start with an empty volume instead, run `orcactl repo sync --confirm -p %s`", volume,
                       link->project);
  return *why != 0;
}

json_t *commit_plan_missing_secrets(const struct commit_plan *plan, const struct api_cache *cache) {
  json_t *names = allocated(json_array());
  for (size_t i = 0; plan->merged[i]; i++)
    missing_secrets_add(cache, &plan->set, plan->merged[i], names);
  return names;
}

bool commit_plan_is_atomic(const struct commit_plan *plan, const struct api_cache *cache) {
  for (size_t i = 0; plan->merged[i]; i++) {
    const Model__Rollout *rollout = api_cache_rollout(cache, plan->merged[i]->project, plan->merged[i]->name);
    if (rollout && rollout->stable_revision)
      return true;
  }
  return false;
}

/* ---- builds ---- */

static bool awaits_image(const struct commit_plan *plan, const Model__ServiceSpec *spec) {
  return spec->build && !spec->build->repo && json_object_get(plan->own, spec->name) && !json_object_get(plan->images, spec->name);
}

static bool awaits_base(const struct commit_plan *plan, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->build->n_images; i++)
    for (size_t k = 0; plan->merged[k]; k++)
      if (strcmp(plan->merged[k]->name, spec->build->images[i]->value) == 0 && awaits_image(plan, plan->merged[k]))
        return true;
  return false;
}

static char *digest_of_sources(const struct commit_plan *plan, const Model__ServiceSpec *spec) {
  AUTO_JSON json_t *json = allocated(spec_service_to_json(spec));
  AUTO_FREE char *settings = allocated(json_dumps(json_object_get(json, "build"), JSON_COMPACT | JSON_SORT_KEYS));
  const char *watched = json_text_or_null(plan->watched, spec->name);

  /* A generated Dockerfile depends on whether the service has its own command. */
  bool has_own_command = json_object_get(plan->generated, spec->name) && (spec->n_command || spec->n_entrypoint);
  AUTO_FREE char *text = xasprintf("%s %s %s %d", plan->repo, watched ? watched : plan->commit, settings, has_own_command);

  uint8_t digest[32];
  char *hex = xmalloc(2 * sizeof digest + 1);
  crypto_sha256(text, strlen(text), digest);
  crypto_hex(digest, sizeof digest, hex);
  return hex;
}

int commit_plan_next_build(const struct commit_plan *plan, const struct api_cache *cache, const Model__ServiceSpec **ret, Model__Build *inputs,
                           struct err *err) {
  const Model__ServiceSpec *blocked = NULL;
  *ret = NULL;

  for (size_t i = 0; plan->merged[i]; i++) {
    const Model__ServiceSpec *spec = plan->merged[i];
    if (!awaits_image(plan, spec))
      continue;
    if (awaits_base(plan, spec)) {
      blocked = spec;
      continue;
    }
    if (build_bases_resolve(cache, spec, plan->images, inputs, err) < 0)
      return -1;

    inputs->sources = digest_of_sources(plan, spec);
    build_bases_digest(inputs, inputs->sources);
    *ret = spec;
    return 0;
  }

  if (blocked)
    return err_set(err, ERR_UNPROCESSABLE, "the base images of %s form a cycle: build the shared image in a separate service", blocked->name);
  return 0;
}

void commit_plan_set_image(struct commit_plan *plan, const char *name, const char *image) {
  json_object_set_new(plan->images, name, json_string(image));

  for (size_t i = 0; i < plan->set.service_count; i++)
    if (plan->set.services[i]->build && strcmp(plan->set.services[i]->name, name) == 0)
      api_set_text(&plan->set.services[i]->image, image);
}

/* ---- errors ---- */

/* path: "services[2].domains" or "jobs[0]". The set has its services before its jobs, and some checks number both together. */
static const Model__ServiceSpec *find_by_path(const struct spec_set *set, const char *path, const char **ret_key) {
  const char *start = strchr(path, '['), *end = strchr(path, ']');
  bool is_job = strncmp(path, "jobs[", strlen("jobs[")) == 0;
  if (!end || (!is_job && strncmp(path, "services[", strlen("services[")) != 0))
    return NULL;

  *ret_key = end + 1 + (end[1] == '.');
  size_t index = strtoul(start + 1, NULL, 10);
  for (size_t i = 0; i < set->service_count; i++)
    if ((!is_job || set->services[i]->job) && index-- == 0)
      return set->services[i];
  return NULL;
}

void commit_plan_explain(const struct commit_plan *plan, const json_t *refusal, char out[REPOSITORY_MESSAGE_MAX]) {
  const json_t *detail = json_array_get(json_object_get(refusal, "details"), 0);
  if (!detail) {
    text_format_elided(out, REPOSITORY_MESSAGE_MAX, "%s", *json_text(refusal, "error") ? json_text(refusal, "error") : "the deploy was refused");
    return;
  }

  const char *key = "";
  const Model__ServiceSpec *spec = find_by_path(&plan->set, json_text(detail, "path"), &key);
  if (!spec) {
    text_format_elided(out, REPOSITORY_MESSAGE_MAX, "%s: %s", json_text(detail, "path"), json_text(detail, "message"));
    return;
  }

  const json_t *place = json_object_get(plan->places, spec->name);
  const json_t *of_key = spec_key_place(json_object_get(place, "keys"), key);
  if (of_key)
    place = of_key;

  char location[300] = "";
  if (json_int(place, "line"))
    snprintf(location, sizeof location, "%.250s:%d: ", json_text(place, "file"), (int)json_int(place, "line"));
  text_format_elided(out, REPOSITORY_MESSAGE_MAX, "%s%s%s%s: %s", location, spec->name, *key ? "." : "", key, json_text(detail, "message"));
}
