/* orcactl db restore: a second database, which begins with the first one's archive. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/alloc.h"
#include "common/json.h"
#include "common/spec/edits/upgrade_plan.h"
#include "common/spec/formats/spec_spelling.h"
#include "common/spec/postgres_version.h"
#include "orcactl/databases/database.h"
#include "orcactl/databases/database_file.h"
#include "orcactl/databases/postgres_files.h"
#include "orcactl/databases/restore_time.h"
#include "orcactl/import/template.h"
#include "orcactl/import/write_project.h"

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

/* Returns the position of the disk check, or -1. */
static int find_disk_check(const json_t *service) {
  json_each(check, json_object_get(service, "checks")) {
    if (strcmp(json_text(check, "path"), "/disk") == 0)
      return (int)check_at;
  }
  return -1;
}

/* The new database has the old one's image, settings and secrets. It writes to the archive only as a stanza of its own. */
static int describe(json_t *service, const struct postgres_wish *wish, const char *moment, struct err *err) {
  json_t *env = json_object_get(service, "env");
  bool checks_disk = find_disk_check(service) >= 0;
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

  /* The image of an earlier release would fail that check. */
  json_t *checks = json_object_get(service, "checks");
  if (!checks_disk)
    json_array_remove(checks, (size_t)find_disk_check(service));
  if (!json_array_size(checks))
    json_object_del(service, "checks");
  return 0;
}

/* The newest commits are in the archive only a minute later. A database that is gone has none to send. */
static void flush(struct ctl *ctl, const char *id) {
  struct database db;
  struct err err;
  json_int_t primary = database_open(&db, ctl, id, &err) < 0 ? 0 : database_primary(&db, false, &err);
  if (!primary || database_run(&db, primary, COMMAND_LINE("orca-postgres", "flush"), "archiving", NULL, &err) < 0)
    fprintf(stderr, "%s has not archived its latest WAL, so the restore may be missing recent transactions.\n", id);
  database_close(&db);
}

/* An old volume would be started as it is, and be taken for the restored one. */
static int need_new_volume(struct ctl *ctl, const struct postgres_wish *wish, struct err *err) {
  char *volume = xasprintf("%s-data-%u", wish->name, wish->major);
  int rc = database_need_no_volume(ctl, wish->project, volume, err);
  free(volume);
  return rc;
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

static int deploy(struct ctl *ctl, const struct postgres_wish *wish) {
  struct database_file file;
  char *id = xasprintf("%s/%s", wish->project, wish->name);
  int code = database_file_load(&file, ctl, id);
  json_t *service = code == CTL_OK ? database_file_json(&file) : NULL;
  if (service)
    code = database_file_deploy(&file, ctl, service);
  if (code == CTL_OK)
    ctl_say(ctl, "\nConnect with `orcactl db shell %s`.%s\n", id,
            wish->archive ? "" : " The restored database has no WAL archive. To get one, restore with --replicas.");
  json_decref(service);
  database_file_free(&file);
  free(id);
  return code;
}

static int restore(struct ctl *ctl, const struct database_file *source, unsigned members, const char *moment) {
  const Model__ServiceSpec *spec = source->spec;
  struct err err;
  char *name = ctl_value(ctl, "name") ? xstrdup(ctl_value(ctl, "name")) : xasprintf("%s-restored", spec->name);
  char *id = xasprintf("%s/%s", spec->project, spec->name);
  json_t *service = database_file_json(source);
  const struct postgres_wish wish = {spec->project, name, members, postgres_major(spec), ctl_value(ctl, "replicas") ? "/archive" : NULL, NULL};
  int code;
  if (!spec_name_valid(name) || strlen(name) > DATABASE_NAME_MAX + 9) {
    code = ctl_usage(ctl, "--name: use at most %d lowercase letters, digits and hyphens", DATABASE_NAME_MAX + 9);
  } else if (!postgres_has_members(spec) || !json_object_get(json_object_get(service, "env"), "PGBACKREST_STANZA")) {
    code = ctl_error(ctl, ERR_UNPROCESSABLE, "%s has no WAL archive: restore a backup with `orcactl backup restore %s`", id, id);
  } else if (postgres_check_nodes(ctl, members, &err) < 0 || need_new_volume(ctl, &wish, &err) < 0 || describe(service, &wish, moment, &err) < 0 ||
             write_service(ctl, spec, service, moment, &err) < 0) {
    code = ctl_fail(ctl, &err);
  } else {
    flush(ctl, id);
    code = deploy(ctl, &wish);
  }
  json_decref(service);
  free(id);
  free(name);
  return code;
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
