/* orcactl db upgrade: starts and follows the operation, and then updates the service's file.
 *
 * The file changes only after a success, because it would otherwise name a volume without data. While it is outdated, the cluster rejects its
 * deploys, and repeating the command updates it. */
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/json.h"
#include "common/spec/edits/upgrade_plan.h"
#include "common/spec/postgres_version.h"
#include "common/spec/volume_record.h"
#include "orcactl/core/api.h"
#include "orcactl/databases/database.h"
#include "orcactl/databases/database_file.h"
#include "orcactl/databases/database_operation.h"
#include "orcactl/infra/drift.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define TEXT_MAX ((size_t)1 << 20)
#define MEMBER_HOME "/var/lib/postgresql"

struct upgrade {
  struct ctl *ctl;
  struct database db;
  struct database_file file;
  unsigned to;
};

static const json_t *deployed_spec(const struct upgrade *u) {
  return json_object_get(u->db.service, "spec");
}

/* Returns 0 if the image's name does not tell. */
static unsigned deployed_major(const struct upgrade *u) {
  const char *argument = json_text(json_object_get(json_object_get(deployed_spec(u), "build"), "args"), "MAJOR");
  if (u->db.has_members && *argument)
    return (unsigned)strtoul(argument, NULL, 10);
  return postgres_image_major(json_text(deployed_spec(u), "image"), NULL, NULL);
}

/* ---- the start ---- */

/* The file is about to be edited, and the image of members is built from it. */
static int check_no_edits(const struct upgrade *u, struct err *err) {
  AUTO_JSON json_t *deployed = drift_fetch(u->ctl, u->file.spec->project, err);
  if (!deployed)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* earlier releases record no edits */

  AUTO_JSON json_t *file = database_file_json(&u->file);
  AUTO_JSON json_t *fields = drift_fields(file, json_array_get(deployed, 0), "");
  json_each(field, fields) {
    if (json_flag(field, "edit"))
      return err_set(err, ERR_CONFLICT, "%s: the upgrade needs a current file, but it lacks %s, %s: run `orcactl export %s` first", u->db.id,
                     json_text(field, "field"), json_text(field, "cause"), u->db.id);
  }
  return 0;
}

/* Returns an exit code. */
static int build_member_image(const struct upgrade *u, char **ret) {
  struct err err;
  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  if (upgrade_plan_make(&plan, u->file.spec, MEMBER_HOME, deployed_major(u), u->to, NULL, &err) < 0) {
    err_context(&err, "%s", u->db.id);
    return ctl_fail(u->ctl, &err);
  }

  AUTO_JSON json_t *service = database_file_json(&u->file);
  upgrade_plan_apply(&plan, service);
  int code = database_file_prepare(&u->file, u->ctl, service);
  if (code == CTL_OK)
    *ret = xstrdup(json_text(service, "image"));
  return code;
}

static int confirm(const struct upgrade *u) {
  AUTO_FREE char *from = deployed_major(u) ? xasprintf("from PostgreSQL %u to", deployed_major(u)) : xstrdup("to PostgreSQL");
  AUTO_FREE char *question = xasprintf("Upgrade %s %s %u? The database is unavailable while its data is copied.", u->db.id, from, u->to);
  return ctl_confirm(u->ctl, question);
}

/* Returns an exit code. */
static int start(const struct upgrade *u, json_t **ret) {
  struct err err;
  if (check_no_edits(u, &err) < 0)
    return ctl_fail(u->ctl, &err);

  AUTO_FREE char *image = NULL;
  if (upgrade_plan_image(u->file.spec, u->to, ctl_value(u->ctl, "image"), &image, &err) < 0) {
    err_context(&err, "%s", u->db.id);
    return ctl_fail(u->ctl, &err);
  }

  int code = confirm(u);
  if (code == CTL_OK && !image)
    code = build_member_image(u, &image);
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *body = json_pack("{s:i, s:s}", "to", (int)u->to, "image", image);
  if (!body)
    return ctl_usage(u->ctl, "--image is not UTF-8");

  char path[512];
  if (api_service_path(u->db.id, "/database-upgrade", "", path, &err) < 0 || operation_start(u->ctl, path, body, ret, &err) < 0)
    return ctl_fail(u->ctl, &err);
  return CTL_OK;
}

static bool is_same_upgrade(const struct upgrade *u, const json_t *operation) {
  const json_t *work = json_object_get(operation, "database");
  const char *image = ctl_value(u->ctl, "image");

  if (strcmp(json_text(operation, "subject"), u->db.id) != 0 || json_int(work, "to") != u->to)
    return false;
  return !image || strcmp(image, json_text(work, "image")) == 0;
}

static bool is_deployed(const struct upgrade *u, const json_t *operation) {
  json_each(volume, json_object_get(deployed_spec(u), "volumes")) {
    if (strcmp(json_text(volume, "source"), json_text(json_object_get(operation, "database"), "new_volume")) == 0)
      return true;
  }
  return false;
}

/* Finds this upgrade if it is running, or if it has succeeded and the database still runs on its volume. */
static int find_earlier(const struct upgrade *u, json_t **ret, struct err *err) {
  AUTO_JSON json_t *all = NULL;
  if (operations_of_kind(u->ctl, "db-upgrade", &all, err) < 0)
    return -1;

  json_each(operation, all) {
    if (*ret || !is_same_upgrade(u, operation))
      continue;

    if (operation_has_state(operation, "running"))
      operation_say_attached(operation);
    if (operation_has_state(operation, "running") || (operation_has_state(operation, "succeeded") && is_deployed(u, operation)))
      *ret = json_incref(operation);
  }
  return 0;
}

/* ---- the file ---- */

static bool edit_file(const struct upgrade *u, const struct upgrade_plan *plan) {
  struct err err;
  AUTO_FREE char *dir = ctl_infra_dir(u->ctl, &err);
  if (!dir)
    return false;

  AUTO_FREE char *path = xasprintf("%s/services/%s/service.toml", dir, u->file.spec->project);
  AUTO_BUF struct buf text = BUF_INIT(TEXT_MAX);
  AUTO_BUF struct buf edited = BUF_INIT(TEXT_MAX);
  if (file_read(path, 0, &text, &err) < 0 || !upgrade_plan_edit(plan, u->file.spec, buf_str(&text), &edited))
    return false;
  if (file_write(path, edited.data, edited.len, 0644, &err) < 0)
    return false;

  fprintf(stderr, "Updated %s with the new version and volume\n", path);
  return true;
}

static void update_file(const struct upgrade *u, const json_t *work) {
  if (spec_uses_volume(u->file.spec, json_text(work, "new_volume")))
    return;

  struct err err;
  AUTO(upgrade_plan_free) struct upgrade_plan plan = {0};
  const char *image = u->file.spec->build ? NULL : json_text(work, "image");
  int rc = upgrade_plan_make(&plan, u->file.spec, json_text(work, "data_directory"), (unsigned)json_int(work, "from"), u->to, image, &err);
  if (rc < 0 || strcmp(plan.new_volume, json_text(work, "new_volume")) != 0) {
    view_say(stderr, "The file that defines %s differs from the deployed database. Update it with `orcactl export %s`.", u->db.name, u->db.id);
    return;
  }
  if (edit_file(u, &plan))
    return;

  AUTO_BUF struct buf changes = BUF_INIT(4096);
  upgrade_plan_describe(&plan, &changes);
  fprintf(stderr, "Failed to update the file that defines %s. Make these changes manually:\n%s", u->file.spec->name, buf_str(&changes));
}

static int run(const struct upgrade *u) {
  struct err err;
  AUTO_JSON json_t *started = NULL;
  if (find_earlier(u, &started, &err) < 0)
    return ctl_fail(u->ctl, &err);

  ctl_set_interrupt_note("the upgrade continues in the cluster if it has started: run the command again to follow it and update the file");
  int code = started ? CTL_OK : start(u, &started);
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *ended = NULL;
  code = database_operation_follow(u->ctl, started, &ended);
  if (code != CTL_OK)
    return code;

  const json_t *work = json_object_get(ended, "database");
  update_file(u, work);
  database_operation_print_deploy(u->ctl, ended);
  ctl_say(u->ctl, "\n%s now runs PostgreSQL %u. The old data remains in volume %s until you delete it.\n", u->file.spec->name, u->to,
          CLEAN(json_text(work, "old_volume")));
  return CTL_OK;
}

int cmd_db_upgrade(struct ctl *ctl) {
  const char *to = ctl_value(ctl, "to");
  if (!to || strlen(to) != 2 || strspn(to, "0123456789") != 2)
    return ctl_usage(ctl, "--to: expected a major version, such as 18");

  struct err err;
  struct upgrade u = {.ctl = ctl, .to = (unsigned)strtoul(to, NULL, 10)};
  int code = database_open(&u.db, ctl, ctl->argv[0], &err) < 0 ? ctl_fail(ctl, &err) : database_file_load(&u.file, ctl, u.db.id);
  if (code == CTL_OK)
    code = run(&u);

  database_file_free(&u.file);
  database_close(&u.db);
  return code;
}
