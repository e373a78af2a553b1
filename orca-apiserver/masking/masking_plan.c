#include "orca-apiserver/masking/masking_plan.h"

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/engines/connection.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "common/spec/spec.h"
#include "common/spec/volume_record.h"
#include "common/string_match.h"
#include "orca-apiserver/deploy/previews/preview_files.h"
#include "orca-apiserver/deploy/previews/preview_spec.h"
#include "orca-apiserver/deploy/origins/reverted_masking.h"
#include "orca-apiserver/state/backups/backup_parts.h"

#define MASK_TIMEOUT_MS (UINT64_C(3600) * 1000)

struct planner {
  struct dependency_scope scope;
  const Model__ServiceSpec **specs; /* the current ones of all services and jobs; ends with NULL */
  struct api_smap masked;           /* names of the services whose data a masking command reaches */
  struct masking_plan *plan;
};

static void planner_fini(struct planner *p) {
  dependency_scope_fini(&p->scope);
  api_smap_clear(&p->masked, NULL);
  free(p->specs);
}

void masking_plan_fini(struct masking_plan *plan) {
  pb_free(TAKE(plan->work));
  pb_free(TAKE(plan->data));
}

const Model__Volume *masking_database_volume(const Model__ServiceSpec *spec) {
  const struct engine *engine = connection_engine(spec);
  return engine ? engine_data_volume(engine, spec) : NULL;
}

/* After a failed rollout, the sandbox runs the earlier revision, but the newest rules still apply. */
static const Model__PreviewRules *rules_of(const struct planner *p, const char *name) {
  static const Model__PreviewRules none = MODEL__PREVIEW_RULES__INIT;
  const Model__ServiceSpec *spec = api_deployed_spec(p->scope.cache, p->scope.project, name);
  return spec && spec->preview ? spec->preview : &none;
}

static void append(char ***list, size_t *count, char *taken) {
  *list = xreallocarray(*list, *count + 1, sizeof **list);
  (*list)[(*count)++] = taken;
}

/* ---- services ---- */

/* Each deploy of the preview repeats this check. That covers a scheduled job, which a preview has only if a service waits for it. */
static int check_bind_mounts(const Model__ServiceSpec *spec, struct err *err) {
  if (spec->job && *PB_STR(spec->job->schedule))
    return 0;

  AUTO_PB Model__ServiceSpec *detached = sandbox_detached_spec(spec);
  return preview_check_host_paths(detached, err);
}

static int refuse_unknown_volume(const Model__ServiceSpec *spec, const char *name, struct err *err) {
  AUTO_BUF struct buf valid = BUF_INIT(spec->n_volumes * (VOLUME_NAME_MAX + 2) + 1);
  for (size_t i = 0; i < spec->n_volumes; i++)
    buf_printf(&valid, "%s%s", i ? ", " : "", spec->volumes[i]->source);

  return err_set(err, ERR_UNPROCESSABLE, "%s has no volume %s (its volumes: %s): correct `empty_volumes` in [service.preview]", spec->name, name,
                 spec->n_volumes ? buf_str(&valid) : "none");
}

static int check_rules(const struct planner *p, const Model__ServiceSpec *spec, struct err *err) {
  const Model__Service *service = api_cache_service(p->scope.cache, spec->project, spec->name, NULL);
  if (service && reverted_masking_check(p->scope.cache, service, err) < 0)
    return -1;

  const Model__PreviewRules *rules = rules_of(p, spec->name);

  for (size_t i = 0; i < rules->n_empty_volumes; i++)
    if (!api_spec_volume(spec, rules->empty_volumes[i]))
      return refuse_unknown_volume(spec, rules->empty_volumes[i], err);

  bool can_run = !spec->job && spec->runtime != MODEL__RUNTIME__RUNTIME_WASM && dependency_scope_get(&p->scope, spec->name);
  if (rules->n_mask && !can_run)
    return err_set(err, ERR_UNPROCESSABLE, "%s cannot run a masking command: move `mask` to a service that runs a container", spec->name);
  if (rules->n_mask && spec->identity && !connection_engine(spec))
    return err_set(err, ERR_UNPROCESSABLE,
                   "%s has `identity`, so it can run a masking command only as a database: set `engine` in [service.backup], or remove `mask`",
                   spec->name);
  return check_bind_mounts(spec, err);
}

static void note_database(void *arg, const struct dependency *dependency) {
  struct planner *p = arg;
  const struct engine *engine = dependency->revision ? connection_engine(dependency->revision->spec) : NULL;
  char word[ENGINE_WORD_MAX];

  if (engine && !engine_property_word(engine, "masked_by", 0, word))
    api_smap_slot(&p->masked, dependency->revision->name);
}

static int plan_sandbox(struct planner *p, struct err *err) {
  AUTO_FREE const char **names = NULL;
  size_t count = 0, size = 0;

  for (const Model__ServiceSpec **spec = p->specs; *spec; spec++) {
    const char *name = (*spec)->name;
    if (check_rules(p, *spec, err) < 0)
      return -1;
    if (!rules_of(p, name)->n_mask)
      continue;

    ARRAY_PUSH(names, count, size) = name;
    api_smap_slot(&p->masked, name);
    if (!connection_engine(*spec))
      service_dependencies(&p->scope, dependency_scope_get(&p->scope, name)->spec, note_database, p);
  }
  if (!count)
    return err_set(err, ERR_UNPROCESSABLE, "%s has no masking command: set `mask` in [service.preview], and deploy it", p->scope.project);

  const struct sandbox_request request = {.scope = &p->scope, .names = names, .count = count, .source = SANDBOX_FROM_BACKUPS};
  return sandbox_plan_for_services(&request, &p->plan->sandbox, err);
}

static void list_service(const struct planner *p, const char *name) {
  const Model__PreviewRules *rules = rules_of(p, name);
  Model__MaskingWork *work = p->plan->work;
  Model__MaskedService *service = work->services[work->n_services++] = pb_new(&model__masked_service__descriptor);

  service->name = xstrdup(name);
  PB_SET(service, timeout_ms, PB_GET(rules, mask_timeout_ms, MASK_TIMEOUT_MS));
  for (size_t i = 0; i < rules->n_mask; i++)
    append(&service->mask, &service->n_mask, xstrdup(rules->mask[i]));
}

/* ---- volumes ---- */

/* Returns why this user of the volume rules out a copy, or NULL. */
static const char *objection(const struct planner *p, const Model__ServiceSpec *spec, const char *volume) {
  const Model__PreviewRules *rules = rules_of(p, spec->name);
  if (names_contain(rules->empty_volumes, rules->n_empty_volumes, volume))
    return "listed in empty_volumes";

  const Model__Volume *mounted = api_spec_volume(spec, volume);
  if (mounted && spec->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE)
    return "different on each node";
  if (!mounted || !connection_engine(spec))
    return NULL;

  const Model__Volume *data = masking_database_volume(spec);
  if (!data || strcmp(data->source, volume) != 0)
    return "may contain database dumps or logs";
  return api_smap_has(&p->masked, spec->name) ? NULL : "its database has no masking command";
}

static bool is_restored(const struct sandbox_entry *entry, const char *volume) {
  if (!entry->backup)
    return entry->from_snapshot;

  bool is_loaded = restore_rules_of(entry->revision->spec, entry->backup).load != RESTORE_FILES;
  return is_loaded || names_contain(entry->backup->volumes, entry->backup->n_volumes, volume);
}

/* Returns NULL if the preview gets the volume's data. */
static const char *why_empty(const struct planner *p, const char *volume) {
  const char *why = NULL;
  for (const Model__ServiceSpec **spec = p->specs; *spec && !why; spec++)
    why = objection(p, *spec, volume);

  const struct sandbox_plan *sandbox = &p->plan->sandbox;
  bool reached = false, restored = false;
  for (const struct sandbox_entry *entry = sandbox->entries; entry < sandbox->entries + sandbox->count && !why; entry++) {
    const Model__ServiceSpec *spec = entry->revision->spec;
    const Model__Volume *mounted = api_spec_volume(spec, volume);

    why = objection(p, spec, volume);
    reached |= mounted && !mounted->read_only && !mounted->subpath && api_smap_has(&p->masked, spec->name);
    restored |= mounted && is_restored(entry, volume);
  }

  if (why)
    return why;
  if (!reached)
    return "no masking command reaches all of it";
  return restored ? NULL : "not in the backup";
}

static void list_volume(const struct planner *p, const char *volume) {
  Model__PreviewData *data = p->plan->data;
  if (names_contain(data->volumes, data->n_volumes, volume) || pairs_find(data->empty_volumes, data->n_empty_volumes, volume))
    return;

  const char *why = why_empty(p, volume);
  if (!why) {
    append(&data->volumes, &data->n_volumes, xstrdup(volume));
    append(&p->plan->work->volumes, &p->plan->work->n_volumes, xstrdup(volume));
    return;
  }

  Model__Pair *empty = pb_new(&model__pair__descriptor);
  empty->key = xstrdup(volume);
  empty->value = xstrdup(why);
  data->empty_volumes = xreallocarray(data->empty_volumes, data->n_empty_volumes + 1, sizeof *data->empty_volumes);
  data->empty_volumes[data->n_empty_volumes++] = empty;
}

static const char *first_copied_volume(const struct planner *p, const Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    if (names_contain(p->plan->data->volumes, p->plan->data->n_volumes, spec->volumes[i]->source))
      return spec->volumes[i]->source;
  return NULL;
}

static bool has_path(char *const *argv, size_t argc, const char *path) {
  static const char delimiters[] = " \t\n'\"=<>;&|()";

  for (size_t i = 0; i < argc; i++) {
    AUTO_FREE char *text = xstrdup(argv[i]);
    for (char *rest = text, *word; (word = strsep(&rest, delimiters));)
      if (postgres_path_is_within(word, path))
        return true;
  }
  return false;
}

static bool dumps_to_empty_volume(const struct planner *p, const Model__ServiceSpec *spec, const Model__ServiceBackup *backup) {
  const Model__PreviewRules *rules = rules_of(p, spec->name);

  for (size_t i = 0; i < rules->n_empty_volumes; i++) {
    const Model__Volume *volume = api_spec_volume(spec, rules->empty_volumes[i]);
    if (!volume || volume->read_only)
      continue;
    if (has_path(backup->pre_hook, backup->n_pre_hook, volume->target) || has_path(backup->command, backup->n_command, volume->target))
      return true;
  }
  return false;
}

/* Only its author knows where a hook writes. */
static int check_hook(const struct planner *p, const Model__ServiceSpec *spec, const Model__Backup *backup, struct err *err) {
  const struct backup_rules rules = backup_rules_of(spec);
  bool has_hook = rules.method == MODEL__BACKUP_METHOD__METHOD_HOOKS || (backup_is_by_command(spec) && !postgres_runs_patroni(spec));
  bool had_hook = backup && backup->method == MODEL__BACKUP_METHOD__METHOD_HOOKS;
  const char *volume = first_copied_volume(p, spec);
  if (!volume || (!has_hook && !had_hook) || dumps_to_empty_volume(p, spec, rules.written))
    return 0;
  if (!has_hook)
    return err_set(err, ERR_UNPROCESSABLE,
                   "the backup of %s may contain an unmasked dump from an earlier hook: delete it, and run `orcactl backup create %s/%s`", spec->name,
                   spec->project, spec->name);

  return err_set(err, ERR_UNPROCESSABLE,
                 "the backup hook of %s may have written an unmasked dump to volume %s: give the hook a path in a separate volume, and list that in "
                 "`empty_volumes` of [service.preview]",
                 spec->name, volume);
}

/* Without its engine, a database in a custom image would keep the original rows in its logs. */
static int check_engine_is_known(const struct planner *p, const Model__ServiceSpec *spec, struct err *err) {
  static const char *const names[] = {"postgres", "mysql"}; /* the other engines' directories are too common */
  if (connection_engine(spec) || (spec->backup && spec->backup->engine))
    return 0;

  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    const Model__Volume *data = engine_data_volume(engine_by_name(names[i]), spec);
    if (data && names_contain(p->plan->data->volumes, p->plan->data->n_volumes, data->source))
      return err_set(err, ERR_UNPROCESSABLE, "%s may have a database in volume %s, but its image is not recognized: set `engine` in [service.backup]",
                     spec->name, data->source);
  }
  return 0;
}

/* New masking rules create no revision, and autoscaling also sets `updated_ms`, so the deploy records decide if they go back far enough. */
static bool was_deployed_since(const struct api_cache *cache, const Model__Revision *revision, int64_t time_ms) {
  struct api_records all = api_records(cache, API_DEPLOYS);
  bool has_history = false;

  for (const Model__Deploy *deploy; (deploy = api_next(&all));) {
    for (size_t i = 0; i < deploy->n_services; i++) {
      const Model__DeployedService *entry = deploy->services[i];
      if (strcmp(PB_STR(entry->project), revision->project) != 0 || strcmp(PB_STR(entry->name), revision->name) != 0)
        continue;
      if (deploy->started_ms > time_ms || deploy->ended_ms > time_ms || (!deploy->ended_ms && !entry->has_result))
        return true;
      has_history = true;
    }
  }

  const Model__Service *service = api_cache_service(cache, revision->project, revision->name, NULL);
  return revision->created_ms > time_ms || (!has_history && service && service->updated_ms > time_ms);
}

static int check_backup_age(const struct planner *p, const Model__Backup *backup, struct err *err) {
  const struct sandbox_plan *sandbox = &p->plan->sandbox;

  for (const struct sandbox_entry *entry = sandbox->entries; entry < sandbox->entries + sandbox->count; entry++)
    if (rules_of(p, entry->revision->name)->n_mask && was_deployed_since(p->scope.cache, entry->revision, backup->requested_ms))
      return err_set(err, ERR_UNPROCESSABLE,
                     "the backup of %s predates the last deploy of %s, so it may have data that `mask` no longer covers: "
                     "run `orcactl backup create %s/%s` after the deploy",
                     backup->service, entry->revision->name, backup->project, backup->service);
  return 0;
}

static int plan_volumes(const struct planner *p, struct err *err) {
  for (const Model__ServiceSpec **spec = p->specs; *spec; spec++)
    for (size_t i = 0; i < (*spec)->n_volumes; i++)
      list_volume(p, (*spec)->volumes[i]->source);
  if (!p->plan->data->n_volumes)
    return err_set(err, ERR_UNPROCESSABLE,
                   "the masking commands of %s reach no backed-up volume: set `mask` on the service that has the data, or add its database to "
                   "`depends_on`",
                   p->scope.project);

  for (const Model__ServiceSpec **spec = p->specs; *spec; spec++)
    if (check_hook(p, *spec, NULL, err) < 0)
      return -1;
  return 0;
}

static void note_server(void *uses_server, const struct dependency *dependency) {
  *(bool *)uses_server |= dependency->revision && connection_engine(dependency->revision->spec);
}

/* It writes nothing of its own. */
static bool is_connection_pooler(const Model__ServiceSpec *spec) {
  static const char *const names[] = {"pgbouncer", "pgcat", "pgpool", "proxysql", "maxscale", "haproxy"};
  const char *slash = strrchr(PB_STR(spec->image), '/'), *name = slash ? slash + 1 : PB_STR(spec->image);

  for (size_t i = 0; i < sizeof names / sizeof *names; i++)
    if (strcspn(name, ":@") == strlen(names[i]) && starts_with(name, names[i]))
      return true;
  return false;
}

/* Other applications, such as a message broker, stay available to the masking commands. */
static bool must_stop(const struct planner *p, const Model__ServiceSpec *spec) {
  if (spec->job || connection_engine(spec))
    return false;
  if (rules_of(p, spec->name)->n_mask || first_copied_volume(p, spec))
    return true;

  bool uses_server = false;
  service_dependencies(&p->scope, spec, note_server, &uses_server);
  return uses_server && !is_connection_pooler(spec);
}

int masking_plan_make(const struct api_cache *cache, const struct keyring *ring, const char *project, struct masking_plan *plan, struct err *err) {
  plan->work = pb_new(&model__masking_work__descriptor);
  plan->data = pb_new(&model__preview_data__descriptor);

  AUTO(planner_fini)
  struct planner p = {.scope = dependency_scope_of(cache, ring, project), .specs = preview_source_specs(cache, project), .plan = plan};
  if (plan_sandbox(&p, err) < 0)
    return -1;
  if (plan_volumes(&p, err) < 0)
    return -1;

  plan->work->services = xcalloc(plan->sandbox.count, sizeof *plan->work->services);
  for (struct sandbox_entry *entry = plan->sandbox.entries; entry < plan->sandbox.entries + plan->sandbox.count; entry++) {
    if (check_hook(&p, entry->revision->spec, entry->backup, err) < 0)
      return -1;
    if (check_engine_is_known(&p, entry->revision->spec, err) < 0)
      return -1;

    bool is_copied = first_copied_volume(&p, entry->revision->spec) != NULL;
    if (entry->backup && is_copied && check_backup_age(&p, entry->backup, err) < 0)
      return -1;

    entry->is_rewritten = is_copied && masking_database_volume(entry->revision->spec);
    plan->must_stop[plan->work->n_services] = must_stop(&p, entry->revision->spec);
    list_service(&p, entry->revision->name);
  }
  return 0;
}
