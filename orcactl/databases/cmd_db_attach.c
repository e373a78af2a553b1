/* orcactl db attach: gives a deployed service the connection URL of a database. */
#include <stdio.h>
#include <string.h>

#include "common/alloc.h"
#include "common/cleanup.h"
#include "common/json.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

/* A database without a project is in that of the service. The caller frees the result. */
static char *database_name(const char *database, const char *service) {
  const char *slash = strchr(service, '/');
  if (!slash || strchr(database, '/'))
    return xstrdup(database);
  return xasprintf("%.*s/%s", (int)(slash - service), service, database);
}

static void print_result(const json_t *reply) {
  if (json_flag(reply, "changed"))
    view_say(stdout, "%s: %s = %s", json_text(reply, "service"), json_text(reply, "variable"), json_text(reply, "url"));
  else
    view_say(stdout, "%s is already attached to %s as %s", json_text(reply, "database"), json_text(reply, "service"), json_text(reply, "variable"));

  fflush(stdout);
  json_each(warning, json_object_get(reply, "warnings")) {
    view_say(stderr, "warning: %s", json_as_text(warning));
  }
}

int cmd_db_attach(struct ctl *ctl) {
  AUTO_JSON json_t *body = json_pack("{s:s, s:b, s:b}", "service", ctl->argv[1], "only", ctl_flag(ctl, "only"), "replace", ctl_flag(ctl, "replace"));
  const char *variable = ctl_value(ctl, "variable");
  if (!body || (variable && json_object_set_new(body, "variable", json_string(variable)) < 0))
    return ctl_usage(ctl, "the service and variable names must be valid UTF-8");

  struct err err;
  char path[512];
  AUTO_FREE char *database = database_name(ctl->argv[0], ctl->argv[1]);
  if (api_service_path(database, "/database-attach", "", path, &err) < 0)
    return ctl_fail(ctl, &err);

  AUTO_JSON json_t *reply = NULL;
  if (api_call(ctl, "POST", path, body, &reply, &err) < 0)
    return ctl_fail(ctl, &err);
  if (ctl->output != CTL_JSON)
    print_result(reply);

  bool waits = json_object_get(reply, "deploy") && !ctl_flag(ctl, "no-wait");
  int code = waits ? deploy_wait(ctl, reply) : CTL_OK;
  if (ctl->output == CTL_JSON)
    ctl_print_json(ctl, reply);
  return code;
}
