#include "orca-apiserver/access/projects.h"

#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "orca-apiserver/access/auth.h"
#include "orca-apiserver/access/secrets.h"

#define RECORDS_AT_ONCE 500u /* beside the services of a deploy in one transaction */

const Model__Project *project_get(const struct api_cache *cache, const char *name, uint64_t *mod) {
  return api_record(cache, API_PROJECTS, name, mod);
}

/* ---- its name ---- */

static bool is_in_settings(const Model__ClusterSpec *cluster, const char *name) {
  bool found = false;
  for (size_t i = 0; i < cluster->n_projects; i++)
    found |= strcmp(PB_STR(cluster->projects[i]->name), name) == 0;
  for (size_t i = 0; i < cluster->n_networks; i++)
    found |= names_contain(cluster->networks[i]->projects, cluster->networks[i]->n_projects, name);
  for (size_t i = 0; i < cluster->n_nodes; i++)
    found |= names_contain(cluster->nodes[i]->projects, cluster->nodes[i]->n_projects, name);
  return found;
}

static bool is_expected(const struct api_cache *cache, const char *name) {
  struct api_records tokens = api_records(cache, API_TOKENS), hooks = api_records(cache, API_WEBHOOKS);
  for (const Model__Token *token; (token = api_next(&tokens));)
    if (names_contain(token->projects, token->n_projects, name))
      return true;
  for (const Model__Webhook *hook; (hook = api_next(&hooks));)
    if (strcmp(PB_STR(hook->project), name) == 0)
      return true;
  return is_in_settings(api_settings(cache), name) || secrets_has_git_key(cache, name);
}

bool project_is_empty(const struct api_cache *cache, const char *name) {
  if (api_records_of_project(cache, API_SERVICES, name).count || api_records_of_project(cache, API_JOBS, name).count)
    return false;

  struct api_records volumes = api_records_of_project(cache, API_VOLUMES, name);
  for (const Model__VolumeRecord *volume; (volume = api_next(&volumes));)
    if (volume_exists(volume))
      return false;
  return true;
}

bool project_name_is_taken(const struct api_cache *cache, const char *name) {
  static const enum api_kind kinds[] = {API_SECRETS, API_REMOVED, API_BACKUPS, API_REGISTRIES};
  for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
    if (api_records_of_project(cache, kinds[i], name).count)
      return true;
  if (!project_is_empty(cache, name))
    return true;
  const Model__Project *record = project_get(cache, name, NULL);
  return project_is_sandbox(name) || (record && !record->preview_of) || is_expected(cache, name);
}

/* ---- what it gets ---- */

bool project_gets_global_secret(const struct api_cache *cache, const char *project, const char *name) {
  const Model__Preview *preview = api_record(cache, API_PREVIEWS, project, NULL);
  if (preview && (preview->fork || preview->no_production_secrets))
    return false;
  const Model__Project *record = project_get(cache, api_project_origin(cache, project), NULL);
  return !record || names_contain(record->global_secrets, record->n_global_secrets, name) || !secrets_cluster_uses(api_settings(cache), name);
}

Model__PreviewDataAccess project_preview_data(const struct api_cache *cache, const char *project) {
  const Model__Project *record = project_get(cache, project, NULL);
  bool is_known = record && record->preview_data <= MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_PUBLIC;
  return is_known && !project_is_empty(cache, project) ? record->preview_data : MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_OFF;
}

bool project_gets_repository(const struct api_cache *cache, const char *project, const char *repo) {
  const Model__Project *record = project_get(cache, api_project_origin(cache, project), NULL);
  return !record || names_contain(record->repositories, record->n_repositories, repo);
}

/* ---- its record ---- */

struct giving {
  const struct api_cache *cache;
  Model__Project *record;
  const json_t *new_secrets;
  bool all; /* else only what every deployer can have */
};

static void add_once(char ***list, size_t *count, const char *text) {
  if (names_contain(*list, *count, text))
    return;
  *list = xreallocarray(*list, *count + 1, sizeof **list);
  (*list)[(*count)++] = xstrdup(text);
}

static int give_secret(void *arg, const char *name, bool file) {
  struct giving *g = arg;
  (void)file;
  if (secrets_get(g->cache, g->record->name, name, NULL) || json_object_get(json_object_get(g->new_secrets, g->record->name), name))
    return 0;
  if (g->all || (secrets_get(g->cache, "", name, NULL) && !secrets_cluster_uses(api_settings(g->cache), name)))
    add_once(&g->record->global_secrets, &g->record->n_global_secrets, name);
  return 0;
}

static void give_value(void *arg, const struct spec_value *value) {
  struct giving *g = arg;
  spec_value_secrets(value, give_secret, g);
  if (value->reaches == REACH_REPOSITORY && g->all)
    add_once(&g->record->repositories, &g->record->n_repositories, value->text);
}

static Model__Project *new_record(const struct project_edit *edit, const char *name) {
  Model__Project *record = pb_new(&model__project__descriptor);
  struct api_records revisions = api_records_of_project(edit->cache, API_REVISIONS, name);
  record->name = xstrdup(name);
  api_set_text(&record->created_by, edit->by);
  PB_SET(record, created_ms, edit->now_ms);
  for (const Model__Revision *revision; (revision = api_next(&revisions));)
    if (revision->spec)
      spec_walk(revision->spec, give_value, &(struct giving){.cache = edit->cache, .record = record, .all = true});
  return record;
}

/* NULL for a preview, which has what its origin has. */
static Model__Project *edited(struct project_edit *edit, const char *name) {
  if (api_record(edit->cache, API_PREVIEWS, name, NULL))
    return NULL;
  const Model__Project *stored = project_get(edit->cache, name, NULL);
  void **slot = api_smap_slot(&edit->records, name);
  if (!*slot) /* a master of an earlier version leaves the record of a preview that it removes */
    *slot = stored && !stored->preview_of ? api_copy_or_new(stored, &model__project__descriptor) : new_record(edit, name);

  /* An admin's consent covered the deleted project's data, not that of a new project with its name. */
  Model__Project *record = *slot;
  if (record->preview_data && project_is_empty(edit->cache, name))
    PB_SET(record, preview_data, MODEL__PREVIEW_DATA_ACCESS__PREVIEW_DATA_OFF);
  return record;
}

void project_edit_add_spec(struct project_edit *edit, const Model__ServiceSpec *spec) {
  Model__Project *record = edited(edit, spec->project);
  if (!record)
    return;

  spec_walk(spec, give_value,
            &(struct giving){.cache = edit->cache, .record = record, .new_secrets = edit->new_secrets, .all = edit->for_all_projects});
  if (spec->preview && !PB_GET(spec->preview, copy_secrets, true))
    PB_SET(record, no_production_secrets, true);
}

static bool specifies_copy_secrets(const struct spec_set *set, const char *project) {
  for (size_t i = 0; i < set->service_count; i++)
    if (set->services[i]->preview && set->services[i]->preview->has_copy_secrets && strcmp(set->services[i]->project, project) == 0)
      return true;
  return false;
}

void project_edit_isolate_new(struct project_edit *edit, const struct spec_set *set) {
  for (size_t i = 0; i < set->service_count; i++) {
    const char *project = set->services[i]->project;
    if (api_records_of_project(edit->cache, API_REVISIONS, project).count || specifies_copy_secrets(set, project))
      continue;

    Model__Project *record = edited(edit, project);
    if (record)
      PB_SET(record, no_production_secrets, true);
  }
}

void project_edit_copy_secrets(struct project_edit *edit, const char *project) {
  Model__Project *record = edited(edit, project);
  if (record)
    PB_SET(record, no_production_secrets, false);
}

void project_edit_set_preview_data(struct project_edit *edit, const char *project, Model__PreviewDataAccess access) {
  Model__Project *record = edited(edit, project);
  if (record)
    PB_SET(record, preview_data, access);
}

void project_edit_set_status_host(struct project_edit *edit, const char *project, const char *host, const char *url) {
  Model__Project *record = edited(edit, project);
  if (!record)
    return;

  api_set_text(&record->status_host, host);
  api_set_text(&record->status_url, url);
}

void project_edit_add_name(struct project_edit *edit, const char *project) {
  if (api_records_of_project(edit->cache, API_REVISIONS, project).count)
    edited(edit, project);
}

bool project_edit_end(struct project_edit *edit, struct storec_txn *txn) {
  size_t changed = 0;
  for (size_t i = 0; i < edit->records.count; i++) {
    uint64_t mod;
    const Model__Project *record = edit->records.list[i].value, *stored = project_get(edit->cache, record->name, &mod);
    if ((!stored || !pb_equal(&stored->base, &record->base)) && ++changed <= RECORDS_AT_ONCE)
      api_put(txn, API_PROJECTS, record->name, mod, &record->base);
  }
  api_smap_clear(&edit->records, pb_free);
  return changed <= RECORDS_AT_ONCE;
}

void project_put_preview(const struct api_cache *cache, const Model__Preview *preview, struct storec_txn *txn) {
  uint64_t mod;
  project_get(cache, preview->name, &mod);
  Model__Project record = MODEL__PROJECT__INIT;
  record.name = preview->name;
  record.preview_of = preview->from;
  record.created_by = preview->by;
  PB_SET(&record, created_ms, preview->created_ms);
  api_put(txn, API_PROJECTS, record.name, mod, &record.base);
}
