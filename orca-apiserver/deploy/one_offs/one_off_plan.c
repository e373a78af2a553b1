#include "orca-apiserver/deploy/one_offs/one_off_plan.h"

#include <inttypes.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/spec/engines/engine.h"
#include "common/spec/pairs.h"
#include "common/spec/rules/spec_files.h"
#include "common/spec/rules/spec_inherit.h"
#include "common/spec/rules/spec_options.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec_table.h"
#include "orca-apiserver/deploy/deploy_plan.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/feature_levels.h"
#include "orca-apiserver/state/job_runs.h"
#include "orca-apiserver/state/processes/process_group.h"
#include "orca-apiserver/state/volumes/seed_versions.h"
#include "orca-apiserver/state/volumes/volume_lookup.h"

struct source {
  const struct api_cache *cache;
  const char *project, *name;
  const Model__Service *service; /* either this or the job */
  const Model__Job *job;
  const Model__Revision *revision;
};

static void *clone_or_null(const void *message) {
  return message ? pb_clone(message) : NULL;
}

static void clear_words(char ***words, size_t *count) {
  free_strings(TAKE(*words), *count);
  *count = 0;
}

/* ---- the source ---- */

static uint64_t wanted_revision(const struct source *source) {
  return source->service ? source->service->revision : source->job->revision;
}

static bool is_meant_to_run(const Model__Service *service) {
  return !service->stopped && service->replicas;
}

static uint64_t stable_revision(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  return rollout ? rollout->stable_revision : 0;
}

/* The release command may not have run yet, so the new code may not fit the database. */
static bool awaits_rollout(const struct api_cache *cache, const Model__Service *service) {
  struct api_records instances = api_records_of(cache, API_INSTANCES, service->project, service->name);
  for (const Model__Instance *instance; (instance = api_next(&instances));)
    if (instance->revision == service->revision && !instance->release)
      return false;
  return is_meant_to_run(service) && stable_revision(cache, service) != service->revision;
}

/* Returns the revision that the job's schedule uses while its parent's rollout has not started, or 0. */
static uint64_t revision_of_stable_parent(const struct source *source, const Model__ServiceSpec *spec) {
  const Model__Service *parent = process_parent(source->cache, spec, NULL);
  if (!parent || !awaits_rollout(source->cache, parent))
    return 0;

  const Model__Revision *stable = api_cache_revision(source->cache, parent->project, parent->name, stable_revision(source->cache, parent));
  for (uint64_t number = source->job->revision; stable && (spec = api_spec(source->cache, source->project, source->name, number)); number--)
    if (spec_follows(spec, stable))
      return number;
  return 0;
}

/* Returns why the wanted revision is not the default, or NULL. */
static const char *why_not_wanted(const struct source *source, const Model__ServiceSpec *spec) {
  if (source->service && api_revision_failed(source->cache, source->project, source->name, source->service->revision))
    return "has failed; select another with --revision";
  if (spec_awaits_build(spec))
    return "is not built yet";
  return source->job || awaits_rollout(source->cache, source->service) ? "has not started yet; select another with --revision" : NULL;
}

static uint64_t default_revision(const struct source *source, char **ret_note) {
  uint64_t wanted = wanted_revision(source);
  const Model__ServiceSpec *spec = api_spec(source->cache, source->project, source->name, wanted);
  uint64_t stable = source->service ? stable_revision(source->cache, source->service) : revision_of_stable_parent(source, spec);
  if (!spec || stable == wanted || !api_spec(source->cache, source->project, source->name, stable))
    return wanted;

  const char *why = why_not_wanted(source, spec);
  if (!why)
    return wanted;

  *ret_note = xasprintf("using revision %" PRIu64 ", because revision %" PRIu64 " %s", stable, wanted, why);
  return stable;
}

static int find_source(const struct api_cache *cache, const struct one_off_request *request, struct source *ret, char **ret_note, struct err *err) {
  const char *project = request->overrides->project, *name = request->source;
  struct source source = {cache, project, name, api_cache_service(cache, project, name, NULL), api_cache_job(cache, project, name, NULL), NULL};
  *ret = source;
  if (!source.service && !source.job)
    return err_set(err, ERR_NOT_FOUND, "service or job not found: %s/%s", project, name);
  if (source.job && source.job->task)
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is a task: specify a service or job", project, name);

  uint64_t number = request->revision ? request->revision : default_revision(&source, ret_note);
  ret->revision = api_cache_revision(cache, project, name, number);
  if (!ret->revision || !ret->revision->spec)
    return err_set(err, ERR_NOT_FOUND, "%s/%s has no revision %" PRIu64 ": see `orcactl history %s/%s`", project, name, number, project, name);
  if (spec_is_wasm(ret->revision->spec))
    return err_set(err, ERR_UNPROCESSABLE, "%s/%s is a WebAssembly module, which cannot run commands: use `orcactl run IMAGE`", project, name);
  if (spec_awaits_build(ret->revision->spec))
    return err_set(err, ERR_CONFLICT, "%s/%s has no image yet: wait for its build, which `orcactl explain %s/%s` shows", project, name, project,
                   name);
  return 0;
}

static bool has_instances(const struct source *source) {
  return api_records_of(source->cache, API_INSTANCES, source->project, source->name).count > 0;
}

/* ---- the spec ---- */

/* Removes what would build an image, wait for other services, or attract the source's traffic. Other reverse proxies route by labels. */
static void isolate(Model__ServiceSpec *spec) {
  pb_free(TAKE(spec->build));
  pb_free(TAKE(spec->preview));
  pb_free(TAKE(spec->compose));
  clear_words(&spec->depends_on, &spec->n_depends_on);
  clear_words(&spec->starts_after, &spec->n_starts_after);
  while (spec->n_labels)
    pb_free(spec->labels[--spec->n_labels]);
  PB_SET(spec, keep_image_volumes, false);

  if (spec->options) {
    free(TAKE(spec->options->hostname));
    free(TAKE(spec->options->mac_address));
  }

  Model__Placement *placement = spec->placement;
  if (placement)
    clear_words(&placement->avoid, &placement->n_avoid);
  if (placement && !placement->node && !placement->n_labels && !placement->spread)
    pb_free(TAKE(spec->placement));
}

static void override_command(Model__ServiceSpec *spec, const Model__ServiceSpec *overrides) {
  if (overrides->n_entrypoint)
    clear_words(&spec->entrypoint, &spec->n_entrypoint);
  for (size_t i = 0; i < overrides->n_entrypoint; i++)
    spec_repeated_add(&spec->base, "entrypoint", xstrdup(overrides->entrypoint[i]));

  /* As in Docker, another entrypoint does not get the arguments of the old one. */
  if (overrides->n_command || overrides->n_entrypoint)
    clear_words(&spec->command, &spec->n_command);
  for (size_t i = 0; i < overrides->n_command; i++)
    spec_repeated_add(&spec->base, "command", xstrdup(overrides->command[i]));

  for (size_t i = 0; i < overrides->n_env; i++) {
    Model__Pair *existing = pairs_find(spec->env, spec->n_env, overrides->env[i]->key);
    if (existing)
      api_set_text(&existing->value, overrides->env[i]->value);
    else
      spec_repeated_add(&spec->base, "env", pb_clone(&overrides->env[i]->base));
  }

  if (overrides->user)
    api_set_text(&spec->user, overrides->user);
  if (overrides->workdir)
    api_set_text(&spec->workdir, overrides->workdir);
}

static void override_resources(Model__ServiceSpec *spec, const Model__Resources *overrides) {
  if (!overrides || (!overrides->has_memory && !overrides->has_cpu_milli))
    return;
  if (!spec->resources)
    spec->resources = pb_new(&model__resources__descriptor);

  Model__Resources *resources = spec->resources;
  if (overrides->has_memory) {
    PB_SET(resources, memory, overrides->memory);
    resources->has_memory_request = resources->has_memory_swap = false;
    resources->memory_request = 0;
    resources->memory_swap = 0;
  }
  if (overrides->has_cpu_milli) {
    PB_SET(resources, cpu_milli, overrides->cpu_milli);
    resources->has_cpu_request_milli = false;
    resources->cpu_request_milli = 0;
  }
}

/* As PID 1, a command would ignore Ctrl-C and the stop signal, so it runs under Docker's init. An interactive shell ignores SIGTERM. */
static void set_process(Model__ServiceSpec *spec, const struct one_off_request *request) {
  if (!spec->options)
    spec->options = pb_new(&model__container_options__descriptor);
  PB_SET(spec->options, tty, request->tty);
  PB_SET(spec->options, stdin_open, request->with_stdin);
  PB_SET(spec->options, init, request->init);
  spec_options_tidy(&spec->options);

  if (request->tty)
    api_set_text(&spec->stop_signal, "SIGHUP");

  PB_SET(spec->job, reschedule, false);
  PB_SET(spec->job, history, 1);
  if (request->overrides->job->has_timeout_ms)
    PB_SET(spec->job, timeout_ms, request->overrides->job->timeout_ms);
}

static const char *requested_node(const struct one_off_request *request) {
  return request->overrides->placement ? request->overrides->placement->node : NULL;
}

static Model__ServiceSpec *derive_spec(const struct source *source, const struct one_off_request *request) {
  AUTO_PB Model__ServiceSpec *flat = spec_flattened(source->revision->spec);
  Model__ServiceSpec *spec = spec_as_job(flat);
  api_set_text(&spec->name, request->overrides->name);
  spec->has_replicas_mode = false; /* has no key of its own, so spec_as_job() keeps it */
  spec->replicas_mode = MODEL__REPLICAS_MODE__REPLICAS_FIXED;
  isolate(spec);
  override_command(spec, request->overrides);
  override_resources(spec, request->overrides->resources);
  set_process(spec, request);

  if (requested_node(request)) {
    pb_free(spec->placement);
    spec->placement = clone_or_null(request->overrides->placement);
  }
  return spec;
}

/* ---- volumes ---- */

/* Files from the infra directory stay: they are configuration. */
static void remove_volumes(Model__ServiceSpec *spec) {
  while (spec->n_volumes)
    pb_free(spec->volumes[--spec->n_volumes]);

  size_t kept = 0;
  for (size_t i = 0; i < spec->n_mounts; i++) {
    if (*PB_STR(spec->mounts[i]->source) == '/')
      pb_free(spec->mounts[i]);
    else
      spec->mounts[kept++] = spec->mounts[i];
  }
  spec->n_mounts = kept;
}

static void make_read_only(Model__ServiceSpec *spec) {
  for (size_t i = 0; i < spec->n_volumes; i++)
    PB_SET(spec->volumes[i], read_only, true);
  for (size_t i = 0; i < spec->n_mounts; i++)
    if (*PB_STR(spec->mounts[i]->source) == '/')
      PB_SET(spec->mounts[i], read_only, true);
}

static bool has_slots(const struct source *source, const char *volume) {
  struct api_records slots = volume_slots(source->cache, source->project, volume);
  for (const Model__VolumeRecord *slot; (slot = api_next(&slots));)
    if (volume_exists(slot) && !slot->member)
      return true;
  return false;
}

/* node: NULL if the scheduler chooses. */
static int check_volume(const struct source *source, const struct volume_use *use, const char *node, struct err *err) {
  const Model__VolumeRecord *record = volume_get(source->cache, source->project, use->name, "", NULL);
  const char *shown = use->path ? use->path : use->name;
  bool is_shared = use->storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED;
  bool is_per_node = source->service && source->service->replicas_mode == MODEL__REPLICAS_MODE__REPLICAS_PER_NODE;

  if (!is_shared && source->revision->spec->identity)
    return err_set(err, ERR_UNPROCESSABLE, "each member of %s/%s has its own %.100s: add --no-volumes, or use `orcactl exec --member`",
                   source->project, source->name, shown);
  if (!is_shared && !node && (is_per_node || has_slots(source, use->name)))
    return err_set(err, ERR_UNPROCESSABLE, "each node has its own %.100s: select one with --node, or add --no-volumes", shown);

  if (!is_shared && node) {
    record = volume_for_node(record, volume_get(source->cache, source->project, use->name, node, NULL), node, true);
    if (!record)
      return err_set(err, ERR_UNPROCESSABLE, "node %s does not have the data of %.100s: select another node, or add --no-volumes", node, shown);
  }

  if (!volume_exists(record) && use->volume && spec_seed_is_streamed(use->volume))
    return err_set(err, ERR_CONFLICT, "volume %s/%s has not received its files yet: start the service once with `orcactl deploy %s/%s`",
                   source->project, use->name, source->project, source->name);
  if (!volume_exists(record) || (record->state == MODEL__VOLUME_STATE__VOLUME_READY && !volume_replacement(record)))
    return 0;
  if (record->state == MODEL__VOLUME_STATE__VOLUME_FILLING)
    return 0;

  char why[VOLUME_TEXT];
  volume_why_not_ready(record, why);
  return err_set(err, ERR_CONFLICT, "%s; to run without it, add --no-volumes", why);
}

/* The volume holds a database if any revision that may have written to it is one. */
static bool is_database(const struct source *source) {
  const uint64_t numbers[] = {source->revision->number, source->service->revision, stable_revision(source->cache, source->service)};
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
    const Model__ServiceSpec *spec = api_spec(source->cache, source->project, source->name, numbers[i]);
    if (spec && engine_of_service(spec))
      return true;
  }
  return false;
}

/* `orcactl stop` returns before the instance has exited. The agent makes the container wait for it, but sees only its own node. */
static bool database_is_in_use(const struct source *source, bool has_shared) {
  if (is_meant_to_run(source->service))
    return true;
  if (has_instances(source) && (has_shared || !source->service->stopped))
    return true;

  struct api_records jobs = api_records_of_project(source->cache, API_JOBS, source->project);
  for (const Model__Job *job; (job = api_next(&jobs));) {
    const Model__OneOff *other = api_job_one_off(source->cache, job);
    if (other && other->exclusive && strcmp(PB_STR(other->source), source->name) == 0 && !api_task_has_ended(source->cache, job))
      return true;
  }
  return false;
}

/* A seed would replace the files under running instances, or with an earlier version. It is needed only if nothing else delivers it. */
static bool delivers_seed(const struct source *source, const Model__Volume *volume) {
  if (has_instances(source) || source->revision->number != wanted_revision(source))
    return false;

  Model__Instance as_source = MODEL__INSTANCE__INIT;
  as_source.project = PB_BORROW(source->project);
  as_source.service = PB_BORROW(source->name);
  PB_SET(&as_source, revision, source->revision->number);
  return !seed_version_is_superseded(source->cache, &as_source, volume);
}

static void remove_seed(Model__Volume *volume) {
  free(TAKE(volume->seed));
  free(TAKE(volume->seed_version));
  while (volume->n_seed_files)
    pb_free(volume->seed_files[--volume->n_seed_files]);
  PB_SET(volume, nocopy, true);
}

static int plan_volumes(const struct source *source, const char *node, Model__ServiceSpec *spec, bool *ret_exclusive, char **ret_note,
                        struct err *err) {
  struct volume_use use;
  bool has_data = false, has_shared = false;
  for (size_t at = 0; spec_next_volume(spec, &at, &use); has_data = true) {
    if (check_volume(source, &use, node, err) < 0)
      return -1;
    has_shared |= use.storage == MODEL__VOLUME_STORAGE__STORAGE_SHARED;
  }

  for (size_t i = 0; i < spec->n_volumes; i++) {
    spec->volumes[i]->has_replicate_ms = false;
    spec->volumes[i]->replicate_ms = 0;
    if (spec->volumes[i]->seed && !delivers_seed(source, spec->volumes[i]))
      remove_seed(spec->volumes[i]);
  }

  /* A second server would corrupt the files: lock files with a process ID do not work across containers. */
  if (!has_data || !source->service || !is_database(source))
    return 0;
  *ret_exclusive = !database_is_in_use(source, has_shared);
  if (*ret_exclusive)
    return 0;

  make_read_only(spec);
  if (source->service->stopped)
    *ret_note = xstrdup("volumes are read-only, because another container still uses them; to write to them, try again after it has exited");
  else
    *ret_note = xasprintf("volumes are read-only while the database is in use; to write to them, first run `orcactl stop %s/%s`", source->project,
                          source->name);
  return 0;
}

/* ---- records ---- */

/* The tag may point to another image by now. */
static void copy_image(const struct source *source, struct one_off_plan *plan) {
  const Model__Revision *from = source->revision;
  Model__Revision *to = plan->revision;
  const Model__Pair *pushed = pairs_find(from->pushed, from->n_pushed, "");
  while (to->n_pushed)
    pb_free(to->pushed[--to->n_pushed]);
  free(TAKE(to->pushed));
  if (pushed)
    spec_repeated_add(&to->base, "pushed", pb_clone(&pushed->base));

  to->platforms = clone_or_null(from->platforms);
  api_set_text(&to->commit, from->commit);
  api_set_text(&to->subject, from->subject);

  const Model__RevisionStatus *resolved = api_cache_revision_status(source->cache, source->project, source->name, from->number);
  if (!resolved || !*PB_STR(resolved->image))
    return;

  Model__RevisionStatus status = MODEL__REVISION_STATUS__INIT;
  status.image = resolved->image;
  status.node = resolved->node;
  status.unpublished = resolved->unpublished;
  status.n_unpublished = resolved->n_unpublished;
  PB_SET(&status, origins_known, resolved->origins_known);
  PB_SET(&status, resolved_ms, resolved->resolved_ms);
  plan->image = clone_or_null(&status);
}

static Model__OneOff *describe(const struct source *source, const struct one_off_request *request, bool exclusive) {
  Model__OneOff *one_off = pb_new(&model__one_off__descriptor);
  one_off->source = xstrdup(source->name);
  one_off->source_user = xstrdup(PB_STR(source->revision->spec->user));
  PB_SET(one_off, source_revision, source->revision->number);
  PB_SET(one_off, source_created_ms, source->revision->created_ms);
  PB_SET(one_off, attached, request->attached);
  PB_SET(one_off, rows, request->rows);
  PB_SET(one_off, cols, request->cols);
  PB_SET(one_off, exclusive, exclusive);
  return one_off;
}

static int check_cluster(const struct api_cache *cache, const struct one_off_request *request, struct err *err) {
  const char *project = request->overrides->project, *name = request->overrides->name, *node = requested_node(request);
  const char *outdated = feature_level_blocker(cache, FEATURE_LEVEL_APPLICATIONS);
  if (outdated)
    return err_set(err, ERR_CONFLICT, "node %s runs an earlier release, which does not support one-off containers: finish `orcactl update` first",
                   outdated);
  if (cluster_is_held(cache))
    return err_set(err, ERR_CONFLICT, "the cluster is being restored and starts no containers yet: see `orcactl status`");
  if (api_cache_job(cache, project, name, NULL) || api_cache_service(cache, project, name, NULL))
    return err_set(err, ERR_CONFLICT, "%s/%s already exists: use another name", project, name);
  if (node && !api_cache_node(cache, node, NULL))
    return err_set(err, ERR_NOT_FOUND, "node not found: %s", node);
  return 0;
}

int one_off_plan(const struct api_cache *cache, const struct one_off_request *request, struct one_off_plan *ret, struct err *err) {
  struct source source;
  *ret = (struct one_off_plan){0};
  if (find_source(cache, request, &source, &ret->revision_note, err) < 0)
    return -1;
  if (check_cluster(cache, request, err) < 0)
    return -1;

  AUTO_PB Model__ServiceSpec *spec = derive_spec(&source, request);
  bool exclusive = false;
  if (!request->volumes)
    remove_volumes(spec);
  if (plan_volumes(&source, requested_node(request), spec, &exclusive, &ret->volume_note, err) < 0)
    return -1;

  /* The policy may have changed since the source was deployed. */
  if (spec_check_all(spec, api_cache_cluster(cache, NULL), err) < 0)
    return -1;

  ret->job = api_job_new_revision(cache, NULL, spec, request->by, request->now_ms, &ret->revision);
  PB_SET(ret->job, task, true);
  ret->job->host_paths = clone_or_null(source.service ? source.service->host_paths : source.job->host_paths);
  ret->revision->one_off = describe(&source, request, exclusive);
  copy_image(&source, ret);
  return 0;
}

void one_off_plan_put(const struct api_cache *cache, const struct one_off_plan *plan, struct storec_txn *txn) {
  const Model__Job *job = plan->job;
  char key[KEY_MAX];
  key_service(key, KEY_SERVICES, job->project, job->name);
  storec_if_mod_revision(txn, key, 0);
  key_service(key, KEY_JOBS, job->project, job->name);
  api_put_at(txn, key, 0, &job->base);

  if (!plan->image) {
    api_plan_put_revision(cache, plan->revision, txn);
    return;
  }

  key_numbered(key, KEY_REVISION_STATUS, job->project, job->name, job->revision);
  storec_put_message(txn, key, &plan->image->base, 0);
  key_numbered(key, KEY_REVISIONS, job->project, job->name, job->revision);
  storec_put_message(txn, key, &plan->revision->base, 0);
}

void one_off_plan_fini(struct one_off_plan *plan) {
  pb_free(plan->job);
  pb_free(plan->revision);
  pb_free(plan->image);
  free(plan->revision_note);
  free(plan->volume_note);
  *plan = (struct one_off_plan){0};
}
