/* orcactl db restore: a second database, which begins with the first one's archive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/edits/upgrade_plan.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/pairs.h"
#include "common/spec/postgres_version.h"
#include "orcactl/databases/database.h"
#include "orcactl/databases/database_file.h"
#include "orcactl/databases/database_operation.h"
#include "orcactl/databases/postgres_files.h"
#include "orcactl/databases/restore_time.h"
#include "orcactl/import/template.h"
#include "orcactl/import/write_project.h"
#include "orcactl/infra/encrypted_files.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define TEXT_MAX ((size_t)1 << 20)

/* Those of a new database with this name: its roles, checks and backups. */
static int take_new_parts(json_t *service, const struct postgres_wish *wish, struct err *err) {
  static const char *const keys[] = {"roles", "checks", "backup"};
  struct buf text = BUF_INIT(TEXT_MAX);
  struct spec_set set = {0};
  struct spec_faults faults = {0};
  json_t *given = json_object();
  int rc = postgres_text(wish, &text, given, err);
  if (rc == 0 && spec_parse_services("the template", buf_str(&text), text.len, wish->project, &set, &faults) < 0)
    rc = spec_faults_err(&faults, err);
  json_t *model = rc == 0 ? spec_service_to_json(set.services[0]) : NULL;
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if (json_object_get(model, keys[i]))
      json_object_set(service, keys[i], json_object_get(model, keys[i]));
  json_decref(model);
  json_decref(given);
  spec_faults_free(&faults);
  spec_set_free(&set);
  buf_free(&text);
  return rc;
}

/* Returns the position of the check with this path, or -1. */
static int find_check(const json_t *service, const char *path) {
  json_each(check, json_object_get(service, "checks")) {
    if (strcmp(json_text(check, "path"), path) == 0)
      return (int)check_at;
  }
  return -1;
}

/* The new database has the old one's image, settings and secrets. It writes to the archive only as a stanza of its own. */
static int describe(json_t *service, const struct postgres_wish *wish, const char *moment, struct err *err) {
  json_t *env = json_object_get(service, "env");
  bool checks_disk = find_check(service, "/disk") >= 0, checks_limits = find_check(service, "/limits") >= 0;
  database_detach(service, wish->name);
  json_object_del(service, "project");
  json_object_set_new(service, "replicas", json_integer(wish->members));
  json_object_set_new(service, "volumes", json_pack("[o]", json_sprintf("%s-data-%u:/var/lib/postgresql", wish->name, wish->major)));
  json_each(mount, json_object_get(service, "mounts")) json_object_del(mount, "files");
  json_object_set_new(env, "POSTGRES_MEMBERS", json_sprintf("%u", wish->members));
  json_object_set(env, "POSTGRES_RESTORE_STANZA", json_object_get(env, "PGBACKREST_STANZA"));
  json_object_set_new(env, "POSTGRES_RESTORE_TO", json_string(moment));
  if (wish->archive)
    json_object_set_new(env, "PGBACKREST_STANZA", json_sprintf("%s-%u", wish->name, wish->major));
  else
    json_object_del(env, "PGBACKREST_STANZA");
  if (take_new_parts(service, wish, err) < 0)
    return -1;

  /* The image of an earlier release would fail these checks. */
  json_t *checks = json_object_get(service, "checks");
  if (!checks_disk)
    json_array_remove(checks, (size_t)find_check(service, "/disk"));
  if (!checks_limits)
    json_array_remove(checks, (size_t)find_check(service, "/limits"));
  if (!json_array_size(checks))
    json_object_del(service, "checks");
  return 0;
}

/* An old volume would be started as it is, and be taken for the restored one. */
static int check_name_is_free(struct ctl *ctl, const struct postgres_wish *wish, const char *id, struct err *err) {
  AUTO(database_close) struct database existing = {0};
  if (database_open(&existing, ctl, id, err) == 0)
    return err_set(err, ERR_CONFLICT, "%s already exists: connect with `orcactl db shell %s`, or choose another --name", id, id);
  if (err->code != ERR_NOT_FOUND)
    return -1;

  AUTO_FREE char *volume = xasprintf("%s-data-%u", wish->name, wish->major);
  return database_need_no_volume(ctl, wish->project, volume, err);
}

static int write_service(struct ctl *ctl, const Model__ServiceSpec *source, json_t *service, const char *moment, struct err *err) {
  struct buf text = BUF_INIT(TEXT_MAX);
  json_t *file = json_pack("{s:[O]}", "service", service), *written = NULL;
  char *dir = import_target_dir(ctl->dir);
  buf_printf(&text, "# %s, restored to %s\n", source->name, moment);
  int rc = spec_file_to_toml(&spec_service_file, file, &text) < 0
               ? err_set(err, ERR_TOO_LARGE, "the service is too large")
               : template_add(dir, &(struct template_addition){.project = source->project, .text = &text, .has_secrets = true}, &written, err);
  if (rc == 0)
    ctl_say(ctl, "Updated %s/services/%s/service.toml with the new service %s\n", dir, source->project, json_text(service, "name"));
  free(dir);
  json_decref(written);
  json_decref(file);
  buf_free(&text);
  return rc;
}

/* The service's file before and after this command has added to it. */
struct addition {
  char *path;
  struct buf before, after;
  json_t *secret_replies; /* of encrypted_files_send(); NULL: none were sent */
};

static void addition_free(struct addition *addition) {
  free(addition->path);
  buf_free(&addition->before);
  buf_free(&addition->after);
  json_decref(addition->secret_replies);
}

/* An interrupted command may have added the same service already. */
static int add_service(struct ctl *ctl, const Model__ServiceSpec *source, json_t *service, const char *moment, struct addition *addition,
                       struct err *err) {
  AUTO_FREE char *dir = import_target_dir(ctl->dir);
  AUTO_FREE char *path = xasprintf("%s/services/%s/service.toml", dir, source->project);
  AUTO(spec_set_free) struct spec_set set = {0};
  AUTO(spec_faults_free) struct spec_faults faults = {0};
  bool has_file = file_read(path, 0, &addition->before, err) == 0;
  if (has_file && spec_parse_services(path, buf_str(&addition->before), addition->before.len, source->project, &set, &faults) < 0)
    set = (struct spec_set){0};

  for (size_t i = 0; i < set.service_count; i++) {
    const Model__ServiceSpec *spec = set.services[i];
    if (strcmp(spec->name, json_text(service, "name")) == 0 && strcmp(spec_env(spec, "POSTGRES_RESTORE_TO"), moment) == 0 &&
        strcmp(spec_env(spec, "POSTGRES_RESTORE_STANZA"), spec_env(source, "PGBACKREST_STANZA")) == 0)
      return 0;
  }

  if (write_service(ctl, source, service, moment, err) < 0)
    return -1;
  if (has_file && file_read(path, 0, &addition->after, err) == 0)
    addition->path = TAKE(path);
  return 0;
}

/* Keeps a file that somebody has edited in the meantime. */
static void remove_addition(const struct addition *addition) {
  struct err err;
  AUTO_BUF struct buf now = BUF_INIT(TEXT_MAX);
  if (!addition->path || file_read(addition->path, 0, &now, &err) < 0 || now.len != addition->after.len ||
      memcmp(now.data, addition->after.data, now.len) != 0)
    return;

  if (file_write(addition->path, addition->before.data, addition->before.len, 0644, &err) < 0)
    view_say(stderr, "Remove the new service from %s: %s", addition->path, err.msg);
  else
    view_say(stderr, "Removed the new service from %s", addition->path);
}

/* The source may never have been deployed on this cluster, so its secrets may be missing. Returns an exit code. */
static int send_secrets(struct ctl *ctl, const struct database_file *file, json_t *replies) {
  struct err err;
  AUTO_JSON json_t *files = encrypted_files_read(ctl, &file->set, &err);
  if (!files)
    return ctl_fail(ctl, &err);

  return encrypted_files_send(ctl, files, replies);
}

/* Returns an exit code. */
static int start(struct ctl *ctl, const char *source, const char *id, json_t *secret_replies, json_t **ret) {
  AUTO(database_file_free) struct database_file file = {0};
  int code = database_file_load(&file, ctl, id);
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *service = database_file_json(&file);
  code = database_file_prepare(&file, ctl, service);
  if (code == CTL_OK)
    code = database_file_upload(&file, ctl, service);
  if (code == CTL_OK)
    code = send_secrets(ctl, &file, secret_replies);
  if (code != CTL_OK)
    return code;

  struct err err;
  AUTO_JSON json_t *body = allocated(json_pack("{s:s, s:O}", "from", source, "service", service));
  return operation_start(ctl, "/api/v1/database-restore", body, ret, &err) < 0 ? ctl_fail(ctl, &err) : CTL_OK;
}

/* The restore has left nothing in the cluster. */
static void undo(struct ctl *ctl, const struct addition *addition) {
  if (addition->secret_replies)
    encrypted_files_revert(ctl, addition->secret_replies);
  remove_addition(addition);
}

static bool has_cleaned_up(const json_t *operation) {
  json_each(step, json_object_get(operation, "steps")) {
    if (strcmp(json_text(step, "kind"), "cleanup") == 0)
      return operation_has_state(step, "succeeded");
  }
  return false;
}

static int follow(struct ctl *ctl, const json_t *started, const struct addition *addition) {
  AUTO_JSON json_t *ended = NULL;
  int code = database_operation_follow(ctl, started, &ended);
  if (has_cleaned_up(ended))
    undo(ctl, addition);
  if (code != CTL_OK)
    return code;

  database_operation_print_deploy(ctl, ended);
  ctl_say(ctl, "\nConnect with `orcactl db shell %s`.%s\n", CLEAN(json_text(ended, "subject")),
          ctl_value(ctl, "replicas") ? "" : " The restored database has no WAL archive. To get one, restore with --replicas.");
  return CTL_OK;
}

/* A duration such as 10m means another time whenever the command is repeated. */
static int attach(struct ctl *ctl, const json_t *running, const char *source, const char *moment) {
  const json_t *work = json_object_get(running, "database");
  const char *typed = ctl_value(ctl, "to"), *target = json_text(work, "restore_to");
  bool is_duration = !strchr(typed, ':') && strcmp(typed, "latest") != 0 && strcmp(target, "latest") != 0;

  if (strcmp(json_text(work, "source"), source) != 0 || (strcmp(target, moment) != 0 && !is_duration))
    return ctl_error(ctl, ERR_CONFLICT, "operation %s is restoring %s to %s under this name: choose another --name, or cancel the operation",
                     json_text(running, "id"), json_text(work, "source"), target);

  view_say(stderr, "Operation %s is already restoring %s to %s; following it.", json_text(running, "id"), source, target);
  return follow(ctl, running, &(struct addition){0});
}

static int restore(struct ctl *ctl, const struct database_file *source, unsigned members, const char *moment) {
  const Model__ServiceSpec *spec = source->spec;
  AUTO_FREE char *name = ctl_value(ctl, "name") ? xstrdup(ctl_value(ctl, "name")) : xasprintf("%s-restored", spec->name);
  AUTO_FREE char *source_id = xasprintf("%s/%s", spec->project, spec->name);
  AUTO_FREE char *id = xasprintf("%s/%s", spec->project, name);
  AUTO_JSON json_t *service = database_file_json(source);
  if (!spec_name_valid(name) || strlen(name) > DATABASE_NAME_MAX + 9)
    return ctl_usage(ctl, "--name: use at most %d lowercase letters, digits and hyphens", DATABASE_NAME_MAX + 9);
  if (!postgres_has_members(spec) || !json_object_get(json_object_get(service, "env"), "PGBACKREST_STANZA"))
    return ctl_error(ctl, ERR_UNPROCESSABLE, "%s has no WAL archive: restore a backup with `orcactl backup restore %s`", source_id, source_id);

  struct err err;
  AUTO_JSON json_t *operation = NULL;
  if (operation_find_running(ctl, "db-restore", id, &operation, &err) < 0)
    return ctl_fail(ctl, &err);
  if (operation)
    return attach(ctl, operation, source_id, moment);

  const struct postgres_wish wish = {spec->project, name, members, postgres_major(spec), ctl_value(ctl, "replicas") ? "/archive" : NULL, NULL};
  if (postgres_check_nodes(ctl, members, &err) < 0 || check_name_is_free(ctl, &wish, id, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO(addition_free) struct addition addition = {.before = BUF_INIT(TEXT_MAX), .after = BUF_INIT(TEXT_MAX)};
  if (describe(service, &wish, moment, &err) < 0 || add_service(ctl, spec, service, moment, &addition, &err) < 0)
    return ctl_fail(ctl, &err);

  addition.secret_replies = allocated(json_object());
  int code = start(ctl, spec->name, id, addition.secret_replies, &operation);
  if (code != CTL_OK && code != CTL_UNREACHABLE)
    encrypted_files_revert(ctl, addition.secret_replies);
  return code == CTL_OK ? follow(ctl, operation, &addition) : code;
}

int cmd_db_restore(struct ctl *ctl) {
  struct database_file source;
  struct err err;
  char moment[RESTORE_TIME_TEXT];
  unsigned members = postgres_members_option(ctl);
  if (!members)
    return CTL_USAGE;
  if (restore_time_parse(ctl_value(ctl, "to"), time(NULL), moment, &err) < 0)
    return ctl_usage(ctl, "--to: %s", err.msg);
  int code = database_file_load(&source, ctl, ctl->argv[0]);
  if (code == CTL_OK)
    code = restore(ctl, &source, members, moment);
  database_file_free(&source);
  return code;
}
