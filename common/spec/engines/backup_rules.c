#include "common/spec/engines/backup_rules.h"

#include <inttypes.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/cleanup.h"
#include "common/spec/engines/template_hooks.h"
#include "common/spec/ids.h"

#define METHOD(name) MODEL__BACKUP_METHOD__METHOD_##name
#define GAP(name) MODEL__BACKUP_GAP__GAP_##name
#define DUMP_TIMEOUT_MS (UINT64_C(3600) * 1000)
#define LOAD_TIMEOUT_MS (6 * DUMP_TIMEOUT_MS) /* a load also rebuilds the indexes */
#define CLOCK_SKEW_MS 5000                    /* between the master and the node */
#define NO_HOOK ((struct engine_command){0})

static const Model__ServiceBackup defaults = MODEL__SERVICE_BACKUP__INIT;

static bool is_named(const Model__Volume *volume, const char *name) {
  return volume && strcmp(PB_STR(volume->source), name) == 0;
}

static bool is_listed_in_exclude(const Model__ServiceBackup *written, const Model__Volume *volume) {
  return volume && names_contain(written->exclude, written->n_exclude, PB_STR(volume->source));
}

static bool is_in_backup(const Model__Backup *backup, const Model__Volume *volume) {
  return volume && names_contain(backup->volumes, backup->n_volumes, PB_STR(volume->source));
}

static void set_hook(char ***words, size_t *count, struct engine_command taken) {
  free_strings(*words, *count);
  *words = taken.argv;
  *count = taken.argc;
}

/* ---- backups ---- */

/* Returns the writable mount of `dump_volume`, or without that key the one that template hooks write to. */
static const Model__Volume *find_dump_volume(const Model__ServiceSpec *spec) {
  const char *name = spec->backup->dump_volume;
  for (size_t i = 0; i < spec->n_volumes; i++) {
    const Model__Volume *volume = spec->volumes[i];
    bool matches = name ? is_named(volume, name) : strcmp(PB_STR(volume->target), TEMPLATE_DUMP_DIRECTORY) == 0;
    if (matches && !volume->read_only)
      return volume;
  }
  return NULL;
}

/* A restore empties the data volume, so the volume must contain nothing else. */
static bool is_dedicated(const Model__ServiceSpec *spec, const Model__Volume *data) {
  if (!data || data->subpath || data->read_only)
    return false;

  for (size_t i = 0; i < spec->n_volumes; i++)
    if (spec->volumes[i] != data && is_named(spec->volumes[i], PB_STR(data->source)))
      return false;
  return true;
}

int backup_rules_check_dump_volume(const Model__ServiceSpec *spec, struct err *err) {
  const struct engine *engine = engine_of_service(spec);
  char conflict[ENGINE_WORD_MAX];
  if (!engine)
    return err_set(err, ERR_INVALID, "no database engine was recognized from the image and command: set `engine`");
  if (!engine_can_dump(engine))
    return err_set(err, ERR_INVALID, "%s saves its data in its own volume: remove `dump_volume`", engine_name(engine));
  if (engine_dump_conflict(engine, spec, conflict))
    return err_set(err, ERR_INVALID, "a complete dump is not possible with %s: remove `dump_volume` to back up a snapshot", conflict);

  const Model__Volume *data = engine_data_volume(engine, spec);
  const Model__Volume *dump = find_dump_volume(spec);
  if (!is_dedicated(spec, data))
    return err_set(err, ERR_INVALID, "the data directory of %s needs its own named volume, without `subpath`", engine_name(engine));
  if (!dump || dump == data)
    return err_set(err, ERR_INVALID, "must be a writable volume of this service other than its data volume");
  if (is_listed_in_exclude(spec->backup, dump))
    return err_set(err, ERR_INVALID, "the dump would not be backed up: remove %s from `exclude`", PB_STR(dump->source));
  return 0;
}

static bool wants_dump(const struct backup_rules *rules) {
  if (!rules->inherited)
    return rules->written->dump_volume != NULL;
  return !rules->inherited->unprivileged && !template_hooks_are_extended(rules->inherited, rules->written) &&
         is_listed_in_exclude(rules->written, rules->data);
}

struct backup_rules backup_rules_of(const Model__ServiceSpec *spec) {
  struct backup_rules rules = {.method = METHOD(SNAPSHOT), .written = &defaults};
  if (!spec)
    return rules;
  if (spec->backup)
    rules.written = spec->backup;

  rules.engine = engine_of_service(spec);
  if (rules.engine)
    rules.data = engine_data_volume(rules.engine, spec);
  if (rules.data && spec->backup)
    rules.inherited = template_hooks_find(spec->backup);
  if (rules.inherited && engine_can_dump(rules.engine))
    rules.inherited_dump = find_dump_volume(spec);

  /* Where the engine's dump cannot replace template hooks, a snapshot of the data volume completes the backup. */
  struct err obstacle;
  if (rules.written->n_pre_hook && !rules.inherited) {
    rules.method = METHOD(HOOKS);
  } else if (spec->backup && wants_dump(&rules) && backup_rules_check_dump_volume(spec, &obstacle) == 0) {
    rules.method = engine_dump_is_isolated(rules.engine) ? METHOD(DUMP) : METHOD(SNAPSHOT);
    rules.dump = find_dump_volume(spec);
  }
  return rules;
}

bool backup_rules_exclude(const struct backup_rules *rules, const char *volume) {
  if (is_named(rules->data, volume) && (rules->inherited || rules->written->dump_volume))
    return rules->method == METHOD(DUMP);
  return names_contain(rules->written->exclude, rules->written->n_exclude, volume);
}

bool backup_rules_need_instance(const struct backup_rules *rules) {
  return rules->method != METHOD(SNAPSHOT);
}

static struct engine_command dump_command(const struct backup_rules *rules) {
  const char *arguments[1 + TEMPLATE_FILES_MAX] = {rules->dump->target};
  size_t count = 1;

  /* The template's last dump would otherwise be in all later backups. */
  for (size_t i = 0; rules->inherited && i < TEMPLATE_FILES_MAX && rules->inherited->files[i]; i++)
    arguments[count++] = rules->inherited->files[i];
  return engine_command(rules->engine, ENGINE_DUMP, arguments, count);
}

static struct engine_command find_unlogged_command(const struct backup_rules *rules) {
  const Model__ServiceBackup *written = rules->written;
  enum engine_action action = written->n_pre_hook ? ENGINE_FIND_UNLOGGED_AFTER : ENGINE_FIND_UNLOGGED;
  return engine_command(rules->engine, action, (const char *const *)written->pre_hook, written->n_pre_hook);
}

static bool snapshots_database(const struct backup_rules *rules) {
  if (rules->method != METHOD(SNAPSHOT) || !rules->engine)
    return false;
  return !rules->data || !backup_rules_exclude(rules, PB_STR(rules->data->source));
}

Model__ServiceBackup *backup_rules_hooks(const struct backup_rules *rules, bool has_instance) {
  Model__ServiceBackup *hooks = (void *)pb_clone(&rules->written->base);

  if (!has_instance)
    set_hook(&hooks->pre_hook, &hooks->n_pre_hook, NO_HOOK);
  else if (rules->dump)
    set_hook(&hooks->pre_hook, &hooks->n_pre_hook, dump_command(rules));
  else if (snapshots_database(rules) && engine_can_flush(rules->engine))
    set_hook(&hooks->pre_hook, &hooks->n_pre_hook, engine_command(rules->engine, ENGINE_FLUSH, NULL, 0));
  else if (snapshots_database(rules) && engine_has_unlogged_tables(rules->engine) && !hooks->ignore_unlogged_tables)
    set_hook(&hooks->pre_hook, &hooks->n_pre_hook, find_unlogged_command(rules));

  if (rules->inherited_dump && !hooks->dump_volume)
    hooks->dump_volume = xstrdup(rules->inherited_dump->source);
  if (rules->dump && !hooks->has_hook_timeout_ms)
    PB_SET(hooks, hook_timeout_ms, DUMP_TIMEOUT_MS);
  if (!has_instance || (rules->dump && rules->inherited))
    set_hook(&hooks->post_hook, &hooks->n_post_hook, NO_HOOK);
  return hooks;
}

/* ---- restores ---- */

bool backup_rules_made_partial(const Model__ServiceSpec *spec, const Model__Backup *backup) {
  if (backup->method != METHOD(UNKNOWN) || !spec || !template_hooks_find(spec->backup))
    return false;

  struct backup_rules rules = backup_rules_of(spec);
  return is_in_backup(backup, rules.inherited_dump) && !is_in_backup(backup, rules.data);
}

static bool is_file_copy(const Model__Backup *backup) {
  return backup->method == METHOD(SNAPSHOT) || backup->method == METHOD(LIVE);
}

/* No snapshot was possible, but the engine or the template's hook has written a dump beside the torn data files. Without a new dump, the gap is
 * GAP_HOOK. */
static bool has_fallback_dump(const Model__ServiceSpec *spec, const struct backup_rules *current, const Model__Backup *backup) {
  if (backup->method != METHOD(LIVE) || backup->gap != GAP(INCONSISTENT))
    return false;
  if (!current->inherited && (!current->dump || current->method != METHOD(SNAPSHOT)))
    return false;
  return engine_can_dump(current->engine) && is_in_backup(backup, find_dump_volume(spec));
}

static enum restore_load choose_load(const Model__ServiceSpec *spec, const struct backup_rules *current, const Model__Backup *backup) {
  /* If no dump was made, the volume has an older one, which may be partial. */
  if (backup->method == METHOD(DUMP))
    return backup->gap == GAP(HOOK) ? RESTORE_PARTIAL_DUMP : RESTORE_DUMP;

  if (has_fallback_dump(spec, current, backup))
    return RESTORE_PARTIAL_DUMP;

  /* A restore_hook beside a pre_hook would load a stale dump over the restored files. */
  bool has_hook = current->written->n_restore_hook > 0;
  if (is_file_copy(backup))
    return has_hook && !current->written->n_pre_hook ? RESTORE_HOOK : RESTORE_FILES;

  if (has_hook && !current->inherited)
    return RESTORE_HOOK;
  if (backup->gap == GAP(PARTIAL) || backup_rules_made_partial(spec, backup))
    return RESTORE_PARTIAL_DUMP;
  if (has_hook)
    return RESTORE_HOOK;

  /* `dump_volume` has replaced the hooks that made this backup. The load fails unless it recognizes their dump. */
  bool has_only_dump = is_in_backup(backup, current->dump) && !is_in_backup(backup, current->data);
  return has_only_dump ? RESTORE_PARTIAL_DUMP : RESTORE_FILES;
}

struct restore_rules restore_rules_of(const Model__ServiceSpec *spec, const Model__Backup *backup) {
  struct backup_rules current = backup_rules_of(spec);
  struct restore_rules rules = {.load = choose_load(spec, &current, backup), .spec = spec, .backup = backup};
  if (!restore_rules_use_engine(&rules))
    return rules;

  rules.engine = *PB_STR(backup->engine) ? engine_by_name(backup->engine) : current.engine;
  if (spec && rules.engine)
    rules.data = engine_data_volume(rules.engine, spec);
  return rules;
}

bool restore_rules_skip(const struct restore_rules *rules, const char *volume) {
  return rules->load == RESTORE_PARTIAL_DUMP && rules->backup->method == METHOD(LIVE) && is_named(rules->data, volume);
}

bool restore_rules_use_engine(const struct restore_rules *rules) {
  return rules->load == RESTORE_DUMP || rules->load == RESTORE_PARTIAL_DUMP;
}

int restore_rules_check(const struct restore_rules *rules, struct err *err) {
  const Model__ServiceSpec *spec = rules->spec;
  if (!restore_rules_use_engine(rules))
    return 0;
  if (!spec)
    return err_set(err, ERR_UNPROCESSABLE, "the backup is a database dump, and its service does not exist: deploy the service first, or use --to");
  if (!rules->engine)
    return err_set(err, ERR_UNPROCESSABLE, "the backup is a dump of an unknown database engine: restore its files with --to");

  const struct engine *current = engine_of_service(spec);
  if (current && current != rules->engine)
    return err_set(err, ERR_UNPROCESSABLE, "the backup is a %s dump, but the service runs %s: deploy the earlier image, or use --to",
                   engine_name(rules->engine), engine_name(current));
  if (!rules->data || (rules->load == RESTORE_DUMP && !is_dedicated(spec, rules->data)))
    return err_set(err, ERR_UNPROCESSABLE, "the backup is a database dump: give the service's data directory its own named volume, or use --to");

  for (size_t i = 0; i < spec->n_volumes; i++)
    if (is_in_backup(rules->backup, spec->volumes[i]))
      return 0;
  return err_set(err, ERR_UNPROCESSABLE, "the backup is a database dump: mount its dump volume in the service again, or use --to");
}

bool restore_rules_rebuild(const struct restore_rules *rules, const char *volume) {
  if (rules->load == RESTORE_HOOK)
    return rules->backup->gap != GAP(PARTIAL) && names_contain(rules->spec->backup->exclude, rules->spec->backup->n_exclude, volume);
  return rules->load == RESTORE_DUMP && is_named(rules->data, volume);
}

static bool may_have_own_dump(const struct restore_rules *rules) {
  struct backup_rules current = backup_rules_of(rules->spec);
  if (!rules->spec || (current.engine && !engine_can_dump(current.engine)))
    return false;

  Model__BackupMethod method = rules->backup->method ? rules->backup->method : current.method;
  return method == METHOD(HOOKS);
}

bool restore_rules_ignore_dump(const struct restore_rules *rules) {
  return rules->load == RESTORE_FILES && may_have_own_dump(rules);
}

/* Writes the mount points of the backup's volumes, and returns their number. */
static size_t list_mount_points(const struct restore_rules *rules, const char **ret) {
  size_t count = 0;
  for (size_t i = 0; i < rules->spec->n_volumes; i++)
    if (is_in_backup(rules->backup, rules->spec->volumes[i]))
      ret[count++] = rules->spec->volumes[i]->target;
  return count;
}

static struct engine_command load_command(const struct restore_rules *rules) {
  AUTO_FREE const char **arguments = xcalloc(rules->spec->n_volumes + 1, sizeof *arguments);
  arguments[0] = rules->data->target;

  size_t count = 1 + list_mount_points(rules, arguments + 1);
  return engine_command(rules->engine, rules->load == RESTORE_DUMP ? ENGINE_LOAD : ENGINE_LOAD_PARTIAL, arguments, count);
}

/* Returns the earliest modification time of a file that pre_hook wrote. The node's clock may be behind the master's. */
static int64_t earliest_dump_ms(const Model__Backup *backup) {
  bool is_behind = backup->node_started_ms > 0 && backup->node_started_ms < backup->requested_ms;
  return (is_behind ? backup->node_started_ms : backup->requested_ms) - CLOCK_SKEW_MS;
}

static struct engine_command check_dumps_command(const struct restore_rules *rules) {
  const struct engine *engine = engine_of_service(rules->spec);
  const Model__Backup *backup = rules->backup;

  /* An application's older files, such as uploads, are not from pre_hook. A scan may date an earlier release's backup after its hook. */
  bool only_new = !engine && (backup->method || !backup->found);
  AUTO_FREE char *since = xasprintf("--since=%" PRId64, only_new ? earliest_dump_ms(backup) / 1000 : 0);

  AUTO_FREE const char **arguments = xcalloc(rules->spec->n_volumes + 1, sizeof *arguments);
  arguments[0] = since;
  size_t count = list_mount_points(rules, arguments + 1);
  return count ? engine_command(engine, ENGINE_CHECK_DUMPS, arguments, count + 1) : NO_HOOK;
}

Model__ServiceBackup *restore_rules_hooks(const struct restore_rules *rules) {
  struct backup_rules current = backup_rules_of(rules->spec);
  Model__ServiceBackup *hooks = (void *)pb_clone(&current.written->base);

  if (rules->load != RESTORE_HOOK)
    set_hook(&hooks->restore_hook, &hooks->n_restore_hook, rules->data ? load_command(rules) : NO_HOOK);

  if (rules->data && hooks->hook_timeout_ms < LOAD_TIMEOUT_MS)
    PB_SET(hooks, hook_timeout_ms, LOAD_TIMEOUT_MS);

  /* A verify_hook beside a pre_hook checks files that only that pre_hook writes. */
  bool pre_hook_still_runs = current.inherited && !current.dump;
  bool made_without_pre_hook = rules->backup->method == METHOD(DUMP) || (is_file_copy(rules->backup) && !pre_hook_still_runs);
  bool checks_unused_dump = current.inherited && is_file_copy(rules->backup) && rules->load == RESTORE_FILES &&
                            !template_hooks_are_extended(current.inherited, current.written);
  if (hooks->n_pre_hook && (made_without_pre_hook || checks_unused_dump))
    set_hook(&hooks->verify_hook, &hooks->n_verify_hook, NO_HOOK);

  bool files_only = hooks->has_verify && hooks->verify == MODEL__VERIFY_DEPTH__DEPTH_FILES;
  if (!hooks->n_verify_hook && !files_only && may_have_own_dump(rules))
    set_hook(&hooks->verify_hook, &hooks->n_verify_hook, check_dumps_command(rules));
  return hooks;
}
