/* orcactl db import: starts and follows the copy of one database into another. */
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/databases/database.h"
#include "orcactl/databases/database_operation.h"

/* Returns an exit code. */
static int start_or_attach(struct ctl *ctl, const struct database *from, const struct database *to, json_t **ret) {
  struct err err;
  AUTO_JSON json_t *running = NULL;
  if (operation_find_running(ctl, "db-import", to->id, &running, &err) < 0)
    return ctl_fail(ctl, &err);

  if (strcmp(json_text(json_object_get(running, "database"), "source"), from->id) == 0) {
    operation_say_attached(running);
    *ret = TAKE(running);
    return CTL_OK;
  }

  AUTO_FREE char *question = xasprintf("Copy %s into %s and stop the source database? Its clients are disconnected immediately.", from->id, to->id);
  int code = ctl_confirm(ctl, question);
  if (code != CTL_OK)
    return code;

  char path[512];
  AUTO_JSON json_t *body = allocated(json_pack("{s:s}", "from", from->id));
  if (api_service_path(to->id, "/database-import", "", path, &err) < 0 || operation_start(ctl, path, body, ret, &err) < 0)
    return ctl_fail(ctl, &err);
  return CTL_OK;
}

int cmd_db_import(struct ctl *ctl) {
  if (!ctl_value(ctl, "from"))
    return ctl_usage(ctl, "--from: specify the source database service");

  struct err err;
  AUTO(database_close) struct database to = {0};
  AUTO(database_close) struct database from = {0};
  if (database_open(&to, ctl, ctl->argv[0], &err) < 0 || database_open(&from, ctl, ctl_value(ctl, "from"), &err) < 0)
    return ctl_fail(ctl, &err);
  if (strcmp(from.id, to.id) == 0)
    return ctl_usage(ctl, "--from: cannot import %s into itself", to.id);

  AUTO_JSON json_t *started = NULL;
  int code = start_or_attach(ctl, &from, &to, &started);
  if (code != CTL_OK)
    return code;

  AUTO_JSON json_t *ended = NULL;
  code = database_operation_follow(ctl, started, &ended);
  if (code != CTL_OK)
    return code;

  ctl_say(ctl,
          "%s now has all databases, users and passwords from %s, which is stopped.\n"
          "Point your clients to %s. Remove %s from your files, or the next deploy will start it again.\n",
          to.id, from.id, to.name, from.name);
  ctl_print_done(ctl, "imported", json_string(from.id));
  return CTL_OK;
}
