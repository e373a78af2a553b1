/* orcactl db upgrade | import: the content of a database goes into a new one, and the old volume stays as it is. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/postgres_version.h"
#include "orcactl/core/api.h"
#include "orcactl/databases/database_copy.h"
#include "orcactl/databases/database_file.h"
#include "common/spec/edits/upgrade_plan.h"
#include "orcactl/infra/drift.h"

#define TEXT_MAX ((size_t)1 << 20)

struct upgrade {
  struct ctl *ctl;
  struct database old;
  struct database_file file;
  struct upgrade_plan plan;
  char filler[160]; /* PROJECT/NAME of the service that fills the new volume */
};

/* Its major version, and the folder with its data. */
static int ask_server(const struct database *db, unsigned *ret_major, struct buf *data, struct err *err) {
  struct buf version = BUF_INIT(64);
  json_int_t primary = database_primary(db, false, err);
  int rc = !primary || database_query(db, primary, "show server_version_num", &version, err) < 0
               ? -1
               : database_query(db, primary, "show data_directory", data, err);
  *ret_major = (unsigned)(strtoul(buf_str(&version), NULL, 10) / 10000);
  buf_free(&version);
  return rc;
}

static int need_no_service(struct ctl *ctl, const char *id, struct err *err) {
  struct database db;
  int rc = database_open(&db, ctl, id, err);
  database_close(&db);
  if (rc == 0)
    return err_set(err, ERR_CONFLICT, "service %s already exists: if it is left over from an interrupted upgrade, run `orcactl rm --purge %s`", id,
                   id);
  return err->code == ERR_NOT_FOUND ? 0 : -1;
}

static int prepare(struct upgrade *u, unsigned to, struct err *err) {
  if (database_check_source(&u->old, err) < 0)
    return -1;

  struct buf data = BUF_INIT(4096);
  unsigned from = 0;
  snprintf(u->filler, sizeof u->filler, "%s/%.50s-upgrade", u->old.project, u->old.name);
  int rc = ask_server(&u->old, &from, &data, err);
  if (rc == 0 && upgrade_plan_make(&u->plan, u->file.spec, buf_str(&data), from, to, ctl_value(u->ctl, "image"), err) < 0)
    rc = err_context(err, "%s", u->old.id);
  buf_free(&data);
  return rc < 0 || need_no_service(u->ctl, u->filler, err) < 0 ? -1 : database_need_no_volume(u->ctl, u->old.project, u->plan.new_volume, err);
}

static int deploy(struct upgrade *u, bool as_filler) {
  json_t *service = database_file_json(&u->file);
  enum ctl_output output = u->ctl->output;
  bool aside = as_filler && output == CTL_JSON; /* stdout has one document */
  upgrade_plan_apply(&u->plan, service);
  if (as_filler) {
    database_detach(service, strchr(u->filler, '/') + 1);
    upgrade_plan_reduce(&u->plan, service);
  }
  int saved = aside ? dup(STDOUT_FILENO) : -1;
  if (saved >= 0)
    dup2(STDERR_FILENO, STDOUT_FILENO);
  int code = database_file_deploy(&u->file, u->ctl, service);
  fflush(stdout);
  if (saved >= 0) {
    dup2(saved, STDOUT_FILENO);
    close(saved);
  }
  json_decref(service);
  return code;
}

/* An image that keeps its data elsewhere would lose the copy with its container. */
static int check_filler(const struct upgrade *u, const struct database *filler, struct err *err) {
  struct buf data = BUF_INIT(4096);
  unsigned major = 0;
  int rc = ask_server(filler, &major, &data, err);
  if (rc == 0 && (major != u->plan.to || !postgres_path_is_within(buf_str(&data), u->plan.new_target)))
    rc = err_set(err, ERR_UNPROCESSABLE, "the new image runs PostgreSQL %u in %.200s, not %u in the volume at %.200s", major, buf_str(&data),
                 u->plan.to, u->plan.new_target);
  buf_free(&data);
  return rc;
}

/* Returns an exit code. With CTL_OK, the old database is stopped, and no service has the new volume. */
static int fill(struct upgrade *u) {
  struct database filler;
  struct err err;
  bool copied = false;
  int code = deploy(u, true);
  bool exists = database_open(&filler, u->ctl, u->filler, &err) == 0;
  database_close(&u->old); /* it may have another primary by now */
  if (code == CTL_OK && (!exists || check_filler(u, &filler, &err) < 0 || database_open(&u->old, u->ctl, u->ctl->argv[0], &err) < 0 ||
                         database_copy(&u->old, &filler, &copied, &err) < 0))
    code = ctl_fail(u->ctl, &err);
  if (exists && database_remove(&filler, &err) < 0)
    code = ctl_fail(u->ctl, &err);
  if (code != CTL_OK && exists)
    fprintf(stderr, "The old volume is unchanged%s. Before you retry, delete the new volume %s: see `orcactl volume list`.\n",
            copied ? " (run `orcactl start` to start the database on it)" : " and in use", u->plan.new_volume);
  database_close(&filler);
  return code;
}

static bool edit_file(const struct upgrade *u) {
  struct buf text = BUF_INIT(TEXT_MAX), edited = BUF_INIT(TEXT_MAX);
  struct err err;
  char *dir = ctl_infra_dir(u->ctl, &err), *path = dir ? xasprintf("%s/services/%s/service.toml", dir, u->file.spec->project) : NULL;
  bool done = path && file_read(path, 0, &text, &err) == 0 && upgrade_plan_edit(&u->plan, u->file.spec, buf_str(&text), &edited) &&
              file_write(path, edited.data, edited.len, 0644, &err) == 0;
  if (done)
    fprintf(stderr, "Updated %s with the new version and volume\n", path);
  free(path);
  free(dir);
  buf_free(&edited);
  buf_free(&text);
  return done;
}

/* The upgrade deploys exactly what the file has. */
static int check_no_edits(const struct upgrade *u, struct err *err) {
  AUTO_JSON json_t *deployed = drift_fetch(u->ctl, u->file.spec->project, err);
  if (!deployed)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* earlier releases record no edits */

  AUTO_JSON json_t *file = database_file_json(&u->file);
  AUTO_JSON json_t *fields = drift_fields(file, json_array_get(deployed, 0), "");
  json_each(field, fields) {
    if (json_flag(field, "edit"))
      return err_set(err, ERR_CONFLICT, "%s: the upgrade would discard %s, %s: run `orcactl export %s` first", u->old.id, json_text(field, "field"),
                     json_text(field, "cause"), u->old.id);
  }
  return 0;
}

static int run(struct upgrade *u, unsigned to) {
  struct err err;
  struct buf changes = BUF_INIT(4096);
  if (check_no_edits(u, &err) < 0)
    return ctl_fail(u->ctl, &err);
  if (prepare(u, to, &err) < 0)
    return ctl_fail(u->ctl, &err);
  char *question =
      xasprintf("Upgrade %s from PostgreSQL %u to %u? The database is unavailable while its data is copied.", u->old.id, u->plan.from, to);
  int code = ctl_confirm(u->ctl, question);
  free(question);
  if (code != CTL_OK || (code = fill(u)) != CTL_OK)
    return code;
  upgrade_plan_describe(&u->plan, &changes);
  if (!edit_file(u))
    fprintf(stderr, "Failed to update the file that defines %s. Make these changes manually:\n%s", u->file.spec->name, buf_str(&changes));
  buf_free(&changes);
  if ((code = deploy(u, false)) == CTL_OK)
    ctl_say(u->ctl, "\n%s now runs PostgreSQL %u. The old data remains in volume %s until you delete it.\n", u->file.spec->name, to,
            u->plan.old_volume);
  return code;
}

int cmd_db_upgrade(struct ctl *ctl) {
  struct upgrade u = {.ctl = ctl};
  struct err err;
  const char *to = ctl_value(ctl, "to");
  if (!to || strlen(to) != 2 || strspn(to, "0123456789") != 2)
    return ctl_usage(ctl, "--to: expected a major version, such as 18");
  int code = database_open(&u.old, ctl, ctl->argv[0], &err) < 0 ? ctl_fail(ctl, &err) : database_file_load(&u.file, ctl, u.old.id);
  if (code == CTL_OK)
    code = run(&u, (unsigned)strtoul(to, NULL, 10));
  upgrade_plan_free(&u.plan);
  database_file_free(&u.file);
  database_close(&u.old);
  return code;
}

int cmd_db_import(struct ctl *ctl) {
  struct database from = {0}, to;
  struct err err;
  bool copied;
  if (!ctl_value(ctl, "from"))
    return ctl_usage(ctl, "--from: specify the source database service");
  int code = database_open(&to, ctl, ctl->argv[0], &err) < 0 || database_open(&from, ctl, ctl_value(ctl, "from"), &err) < 0 ? ctl_fail(ctl, &err)
             : strcmp(from.id, to.id) == 0 ? ctl_usage(ctl, "--from: cannot import %s into itself", to.id)
                                           : CTL_OK;
  char *question = xasprintf("Copy %s into %s and stop the source database? Its clients are disconnected immediately.", from.id, to.id);
  if (code == CTL_OK && (code = ctl_confirm(ctl, question)) == CTL_OK && database_copy(&from, &to, &copied, &err) < 0)
    code = ctl_fail(ctl, &err);
  if (code == CTL_OK) {
    ctl_say(ctl,
            "%s now has all databases, users and passwords from %s, which is stopped.\n"
            "Point your clients to %s. Remove %s from your files, or the next deploy will start it again.\n",
            to.id, from.id, to.name, from.name);
    ctl_print_done(ctl, "imported", json_string(from.id));
  }
  free(question);
  database_close(&from);
  database_close(&to);
  return code;
}
