/* orcactl db list: the services that run a database engine. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/databases/database.h"
#include "orcactl/infra/current_project.h"
#include "orcactl/views/view.h"

static void row(struct table *t, const json_t *database) {
  AUTO_BUF struct buf nodes = BUF_INIT((size_t)1 << 16);
  view_join(json_object_get(database, "nodes"), &nodes);

  table_cellf(t, TABLE_PLAIN, "%s/%s", json_text(database, "project"), json_text(database, "name"));
  table_cell(t, TABLE_PLAIN, json_text(database, "engine"));
  table_cell(t, view_status_color(json_text(database, "status")), json_text(database, "status"));
  table_cellf(t, TABLE_PLAIN, "%lld/%lld", json_int(database, "ready_replicas"), json_int(database, "replicas"));
  table_cell(t, TABLE_PLAIN, buf_str(&nodes));
  table_cell(t, TABLE_PLAIN, json_text(database, "image"));
}

static int add_if_database(struct ctl *ctl, json_t *service, json_t *databases, struct err *err) {
  AUTO_FREE char *id = xasprintf("%s/%s", json_text(service, "project"), json_text(service, "name"));
  AUTO(database_close) struct database db = {0};
  if (database_open(&db, ctl, id, err) < 0)
    return err->code == ERR_NOT_FOUND ? 0 : -1; /* deleted since it was listed */
  if (!json_object_get(db.service, "engine"))
    return err_set(err, ERR_UNSUPPORTED, "the master's version does not report database engines: run `orcactl update`, or use `orcactl status`");

  const char *engine = db.has_members ? "postgres" : json_text(db.service, "engine");
  if (!*engine)
    return 0;

  json_object_set_new(service, "engine", json_string(engine));
  json_array_append(databases, service);
  return 0;
}

int cmd_db_list(struct ctl *ctl) {
  static const struct table_form form = {row, {"DATABASE", "ENGINE", "STATUS", ">READY", "NODES", "IMAGE"}, .minor = "IMAGE"};
  AUTO_JSON json_t *status = NULL;
  struct err err;
  if (api_call(ctl, "GET", "/api/v1/status", NULL, &status, &err) < 0)
    return ctl_fail(ctl, &err);

  if (ctl_value(ctl, "project"))
    current_project_warn_if_unknown(ctl, ctl_value(ctl, "project"));
  current_project_limit_listing(ctl);

  const char *project = ctl_value(ctl, "project");
  AUTO_JSON json_t *databases = allocated(json_array());
  json_each(service, json_object_get(status, "services")) {
    if (project && strcmp(project, json_text(service, "project")) != 0)
      continue;
    if (add_if_database(ctl, service, databases, &err) < 0)
      return ctl_fail(ctl, &err);
  }

  if (ctl->output != CTL_JSON)
    view_table(ctl, &form, databases, "No databases. Run `orcactl db create KIND NAME` to add one.\n");
  ctl_print_done(ctl, "databases", TAKE(databases));
  return CTL_OK;
}
