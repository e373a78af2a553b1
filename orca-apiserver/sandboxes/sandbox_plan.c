#include "orca-apiserver/sandboxes/sandbox_plan.h"

#include <ctype.h>
#include <stdio.h>

#include "common/cleanup.h"
#include "common/spec/backup_method.h"
#include "common/spec/engines/backup_rules.h"
#include "common/spec/spec.h"
#include "common/spec/spec_reach.h"
#include "orca-apiserver/access/secrets.h"
#include "orca-apiserver/state/backups/backup_state.h"
#include "orca-apiserver/state/failed_output.h"
#include "orca-apiserver/state/job_runs.h"

#define SETTINGS_MAX ((size_t)16 << 20)

struct planner {
  const struct api_cache *cache;
  const struct keyring *ring;
  const char *project;
  const Model__Service *visited[SANDBOX_SERVICES_MAX];
  size_t visited_count;
  struct sandbox_plan *plan;
};

/* After a failed rollout, production runs the last stable revision. */
static const Model__Revision *running_revision(const struct api_cache *cache, const Model__Service *service) {
  const Model__Rollout *rollout = api_cache_rollout(cache, service->project, service->name);
  bool reverted = rollout && rollout->stable_revision && api_revision_failed(cache, service->project, service->name, service->revision);
  const Model__Revision *revision =
      api_cache_revision(cache, service->project, service->name, reverted ? rollout->stable_revision : service->revision);
  return revision && revision->spec ? revision : NULL;
}

/* ---- hostnames in a service's settings ---- */

static bool is_host_character(char c) {
  return isalnum((unsigned char)c) || c == '-' || c == '_';
}

bool sandbox_text_has_host(const char *text, const char *host) {
  for (const char *at = text; *host && (at = strcasestr(at, host)); at++) {
    const char *end = at + strlen(host);
    bool begins = at == text || (!is_host_character(at[-1]) && at[-1] != '.');
    if (begins && !is_host_character(*end) && strncmp(end, "://", 3) != 0)
      return true;
  }
  return false;
}

struct settings {
  const struct planner *planner;
  struct buf *text;
};

/* A secret that cannot be read keeps the service from starting, which is reported then. */
static int add_secret(void *arg, const char *name, bool file) {
  const struct settings *settings = arg;
  const Model__Secret *secret = secrets_find(settings->planner->cache, settings->planner->project, name);
  AUTO(buf_wipe) struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
  struct err err;
  (void)file;

  if (secret && secrets_open(settings->planner->ring, secret, &value, &err) == 0)
    buf_printf(settings->text, "%s\n", buf_str(&value));
  return 0;
}

static void add_setting(void *arg, const struct spec_value *value) {
  const struct settings *settings = arg;
  if (value->reaches == REACH_SECRETS_IN_TEXT)
    buf_printf(settings->text, "%s\n", value->text);
}

static bool is_addressed(const char *settings, const Model__ServiceSpec *other) {
  bool found = sandbox_text_has_host(settings, other->name);
  for (size_t i = 0; i < other->n_aliases; i++)
    found |= sandbox_text_has_host(settings, other->aliases[i]);
  return found;
}

static bool has_database_url(const char *settings) {
  static const char *const schemes[] = {"postgres://", "postgresql://",  "mysql://", "mariadb://",
                                        "mongodb://",  "mongodb+srv://", "redis://", "rediss://"};
  for (size_t i = 0; i < sizeof schemes / sizeof *schemes; i++)
    if (strstr(settings, schemes[i]))
      return true;
  return false;
}

/* ---- dependencies ---- */

static void add_service(struct planner *p, const Model__Service *service, const Model__Revision *revision, const Model__Backup *backup);

static void note_missing(const struct planner *p, const char *dependency, const char *why) {
  snprintf(p->plan->limitation, sizeof p->plan->limitation, "the dependency %.128s %.50s", dependency, why);
}

static bool has_image(const Model__ServiceSpec *spec) {
  return *PB_STR(spec->image) || *PB_STR(spec->module);
}

static void add_dependency(struct planner *p, const Model__Service *service) {
  for (size_t i = 0; i < p->visited_count; i++)
    if (p->visited[i] == service)
      return;

  const Model__Revision *revision = running_revision(p->cache, service);
  if (!revision || !has_image(revision->spec) || revision->spec->identity || backup_is_by_command(revision->spec)) {
    note_missing(p, service->name, "cannot run in a sandbox");
    return;
  }
  if (p->visited_count == SANDBOX_SERVICES_MAX) {
    note_missing(p, service->name, "exceeds the sandbox's service limit");
    return;
  }

  struct backup_summary backups;
  backup_summary(p->cache, service->project, service->name, &backups);
  if ((!backups.testable || backups.testable->gap == MODEL__BACKUP_GAP__GAP_IMAGE_VOLUME) && revision->spec->n_volumes)
    note_missing(p, service->name, "has no complete backup");
  add_service(p, service, revision, backups.testable);
}

/* Jobs are left out: their work is already in the restored data. */
static void add_declared(struct planner *p, const char *reference) {
  size_t length = strlen(p->project);
  bool qualified = strncmp(reference, p->project, length) == 0 && reference[length] == '/';
  const char *name = qualified ? reference + length + 1 : reference;

  const Model__Service *service = strchr(name, '/') ? NULL : api_cache_service(p->cache, p->project, name, NULL);
  if (service)
    add_dependency(p, service);
  else if (!api_job_referenced(p->cache, p->project, reference))
    note_missing(p, reference, "is outside the project");
}

static void add_addressed(struct planner *p, const Model__ServiceSpec *spec) {
  AUTO(buf_wipe) struct buf text = BUF_INIT(SETTINGS_MAX);
  struct settings settings = {.planner = p, .text = &text};
  spec_walk(spec, add_setting, &settings);
  spec_secret_names(spec, add_secret, &settings);

  bool found = false;
  struct api_records all = api_records_of_project(p->cache, API_SERVICES, p->project);
  for (const Model__Service *service; (service = api_next(&all));) {
    const Model__ServiceSpec *other = api_service_spec(p->cache, service);
    bool stateful = other && (other->n_volumes || engine_of_service(other));
    if (!stateful || service->stopped || strcmp(other->name, spec->name) == 0 || !is_addressed(buf_str(&text), other))
      continue;

    add_dependency(p, service);
    found = true;
  }

  if (!found && has_database_url(buf_str(&text)))
    snprintf(p->plan->limitation, sizeof p->plan->limitation, "%.63s cannot reach its database outside the project", spec->name);
}

static void add_service(struct planner *p, const Model__Service *service, const Model__Revision *revision, const Model__Backup *backup) {
  const Model__ServiceSpec *spec = revision->spec;
  p->visited[p->visited_count++] = service;

  for (size_t i = 0; spec_dependency(spec, i); i++)
    add_declared(p, spec_dependency(spec, i));
  if (!engine_of_service(spec)) /* a database's settings contain the names of its clients */
    add_addressed(p, spec);

  p->plan->entries[p->plan->count++] = (struct sandbox_entry){service, revision, backup};
}

/* ---- the backup's own service ---- */

/* sandbox_spec() replaces only the mounts of the main container with volumes. */
static bool is_replaced_host_path(const Model__ServiceSpec *spec, const char *name) {
  Model__ServiceSpec main_container = *spec;
  main_container.n_containers = 0;
  return spec_backs_up_host_path(spec, name) && spec_uses_volume(&main_container, name);
}

/* A service that starts without the backup's data would pass every check. */
static int check_data_is_used(const Model__Backup *backup, const Model__ServiceSpec *spec, struct err *err) {
  for (size_t i = 0; i < backup->n_volumes; i++)
    if (!api_spec_volume(spec, backup->volumes[i]) && !is_replaced_host_path(spec, backup->volumes[i]))
      return err_set(err, ERR_UNPROCESSABLE, "the service does not mount %s as a named volume", backup->volumes[i]);

  const struct backup_rules rules = backup_rules_of(spec);
  const struct restore_rules restore = restore_rules_of(spec, backup);
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const char *name = PB_STR(spec->volumes[i]->source);
    bool is_optional = spec->volumes[i] == rules.dump || backup_rules_exclude(&rules, name) || restore_rules_rebuild(&restore, name);
    if (!is_optional && !names_contain(backup->volumes, backup->n_volumes, name))
      return err_set(err, ERR_UNPROCESSABLE, "the backup does not contain the service's volume %s", name);
  }

  if (restore.load != RESTORE_FILES)
    return 0;
  if (rules.engine && (!rules.data || !names_contain(backup->volumes, backup->n_volumes, rules.data->source)))
    return err_set(err, ERR_UNPROCESSABLE, "the backup does not contain the database's data directory, and no restore_hook loads a dump");
  if (!rules.engine && rules.written->n_pre_hook && rules.written->n_exclude)
    return err_set(err, ERR_UNPROCESSABLE, "volume %s is excluded, and no restore_hook loads the dump", rules.written->exclude[0]);
  return 0;
}

int sandbox_plan_for_backup(const struct api_cache *cache, const struct keyring *ring, const Model__Backup *backup, struct sandbox_plan *ret,
                            struct err *err) {
  const Model__Service *service = api_cache_service(cache, backup->project, backup->service, NULL);
  const Model__Revision *revision = service ? running_revision(cache, service) : NULL;

  if (!revision || !has_image(revision->spec))
    return err_set(err, ERR_NOT_FOUND, "%s/%s is not a deployed service", backup->project, backup->service);
  if (revision->spec->identity)
    return err_set(err, ERR_UNPROCESSABLE, "a member cannot start without the other members");
  if (backup->gap && backup->gap != MODEL__BACKUP_GAP__GAP_INCONSISTENT && !backup_gap_is_inherent(backup->gap))
    return err_set(err, ERR_UNPROCESSABLE, "the backup is incomplete");
  if (check_data_is_used(backup, revision->spec, err) < 0)
    return -1;

  *ret = (struct sandbox_plan){0};
  add_service(&(struct planner){.cache = cache, .ring = ring, .project = backup->project, .plan = ret}, service, revision, backup);
  return 0;
}
