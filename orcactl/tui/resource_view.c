#include "orcactl/tui/resource_view.h"

#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/tui/backup_rows.h"
#include "orcactl/tui/resource_rows.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

#define LOGS                                                                                                                                         \
  { 'l', "logs", .kind = TUI_OPEN, .view = "logs" }
#define SHELL                                                                                                                                        \
  { 's', "shell", .kind = TUI_RUN, .words = "exec -it %s -- sh" }
#define POST(key_, help_, tail_, question_, said_)                                                                                                   \
  { key_, help_, .kind = TUI_REQUEST, .method = "POST", .tail = tail_, .question = question_, .said = said_ }
#define VERIFY POST('y', "verify", "/verify", NULL, "is being verified")
#define RESTORE                                                                                                                                      \
  { 'R', "restore", .kind = TUI_RESTORE, .words = "backup restore %s --yes", .pauses = true }

// clang-format off
const struct tui_view tui_views[] = {
  {"services", "services, unhealthy first", TUI_OF_STATUS, .list = "services", .objects = "services",
   .table = &view_service_table, .is_bad = rows_service_is_bad, .graphs = {"cpu", "requests_rate", "errors_rate", "memory"},
   .commands = {{'i', "instances", .kind = TUI_OPEN, .view = "service"}, LOGS, SHELL,
    {'x', "explain", .kind = TUI_RUN, .words = "explain %s", .pauses = true},
    {'e', "events", .kind = TUI_OPEN, .view = "events"},
    {'h', "history", .kind = TUI_RUN, .words = "history %s", .pauses = true},
    {'c', "scale", .kind = TUI_SCALE, .method = "POST", .tail = "/scale", .said = "was scaled"},
    POST('r', "restart", "/restart", "Replace all instances of %s with a rolling update?", "is restarting"),
    POST('b', "roll back", "/rollback", "Roll back %s to its previous revision?", "is rolling back"),
    POST('S', "stop", "/stop", "Stop %s? Its spec is kept.", "is stopping"),
    POST('R', "start", "/start", NULL, "is starting"),
    {'B', "back up volumes", .kind = TUI_RUN, .words = "backup create %s", .pauses = true}}},
  {"instances", "all instances and their resource usage", TUI_OF_TOP, .objects = "services", .items = rows_instances_of_all,
   .table = &rows_usage_table, .is_bad = rows_instance_is_bad, .graphs = {"cpu", "memory"}, .commands = {LOGS, SHELL}},
  {"nodes", "nodes", TUI_OF_CLUSTER, "/api/v1/nodes", "nodes", "cluster/nodes",
   .table = &nodes_table, .is_bad = rows_node_is_bad, .graphs = {"cpu", "memory"},
   .commands = {POST('d', "drain", "/drain", "Drain %s and move its instances to other nodes?", "is draining"),
    POST('u', "undrain", "/undrain", NULL, "accepts instances again"),
    {'b', "backups", .kind = TUI_OPEN, .view = "volumes"}}},
  {"jobs", "jobs and tasks", TUI_OF_STATUS, .list = "jobs", .objects = "jobs", .table = &job_table, .is_bad = rows_job_is_bad,
   .commands = {{'h', "runs", .kind = TUI_OPEN, .view = "runs"}, LOGS,
    POST('r', "run now", "/run", "Run %s now?", "was started"),
    POST('S', "stop", "/stop", "Stop the runs of %s and suspend its schedule?", "is stopped"),
    POST('R', "start", "/start", NULL, "was resumed")}},
  {"events", "events, newest first", TUI_OF_CLUSTER, "/api/v1/events?limit=500", .items = rows_events_of, .table = &rows_event_table},
  {"alerts", "active alerts and their notifications", TUI_OF_CLUSTER, "/api/v1/alerts", "alerts", "alerts", .table = &alerts_table,
   .commands = {POST('m', "mute", "/silence", "Silence %s until it is resolved?", "is silenced")}},
  {"certificates", "domains and their certificates", TUI_OF_CLUSTER, "/api/v1/certificates", "certificates", "certificates",
   .table = &certificates_table,
   .commands = {{'x', "explain", .kind = TUI_RUN, .words = "cert explain %s", .pauses = true},
    POST('r', "retry", "/retry", NULL, "is being ordered")}},
  {"backups", "volume backups", TUI_OF_CLUSTER, "/api/v1/backups", "backups", "backups", .table = &backups_table,
   .commands = {VERIFY, RESTORE}},
  {"node-backups", "backup status by node", TUI_OF_CLUSTER, "/api/v1/volumes", .items = backup_rows_of_nodes,
   .table = &backup_nodes_table, .is_bad = backup_row_lacks_backup,
   .commands = {{'i', "volumes", .kind = TUI_OPEN, .view = "volumes"}, {'h', "backups", .kind = TUI_OPEN, .view = "backups-of"},
    {'B', "back up all", .kind = TUI_BACK_UP, .question = "Back up every service that has volumes on %s now?"}}},
  {"webhooks", "webhooks and their last deliveries", TUI_OF_CLUSTER, "/api/v1/webhooks", "webhooks", "webhooks",
   .table = &webhooks_table,
   .commands = {{'h', "deliveries", .kind = TUI_OPEN, .view = "deliveries"},
    {'a', "add", .kind = TUI_ADD_WEBHOOK, .method = "POST"}, {'e', "edit", .kind = TUI_EDIT_WEBHOOK, .method = "PUT"},
    POST('t', "test", "/test", "Trigger %s as if its repository had received a push?", "was tested"),
    {'D', "delete", .kind = TUI_REQUEST, .method = "DELETE", .tail = "", .question = "Delete webhook %s, with its secret and deliveries?", .said = "was deleted"}}},
  {"secrets", "secret names", TUI_OF_CLUSTER, "/api/v1/secrets", "secrets", "secrets", .table = &secrets_table},
  {"masters", "masters and their stores", TUI_OF_CLUSTER, "/api/v1/cluster/masters", "masters", "cluster/masters",
   .table = &masters_table,
   .commands = {POST('p', "promote", "/promote", "Promote %s to a voting master?", "votes")}},
  {"service", "instances of a service", TUI_OF_SERVICE, .list = "instances", .objects = "services",
   .table = &view_instance_table, .is_bad = rows_instance_is_bad, .graphs = {"cpu", "memory"}, .commands = {LOGS, SHELL}},
  {"runs", "runs of a job", TUI_OF_JOB, .items = rows_runs_of, .table = &job_run_table},
  {"deliveries", "the last deliveries of a webhook", TUI_OF_ROW, "/api/v1/webhooks", .items = rows_deliveries_of, .table = &deliveries_table},
  {"volumes", "the services that have volumes on a node", TUI_OF_ROW, "/api/v1/volumes", .items = backup_rows_of_users,
   .table = &backup_users_table, .is_bad = backup_row_lacks_backup,
   .commands = {{'h', "backups", .kind = TUI_OPEN, .view = "backups-of"}, {'B', "back up now", .kind = TUI_BACK_UP}}},
  {"backups-of", "backups of a service or node", TUI_OF_ROW, "/api/v1/backups", .objects = "backups",
   .items = backup_rows_made, .table = &backups_table, .commands = {VERIFY, RESTORE}},
  {"logs", "the log of a service, job or instance", .source = TUI_OF_LOG},
  {"details", "all fields of a row", .source = TUI_OF_TEXT},
};
// clang-format on
const size_t tui_view_count = sizeof tui_views / sizeof *tui_views;

bool tui_view_is_top(const struct tui_view *view) {
  return view->source == TUI_OF_CLUSTER || view->source == TUI_OF_STATUS || view->source == TUI_OF_TOP;
}

const struct tui_view *tui_view_find(const char *name) {
  size_t len = strlen(name);
  for (size_t i = 0; i < tui_view_count; i++)
    if (strcmp(tui_views[i].name, name) == 0)
      return &tui_views[i];
  for (size_t i = 0; len && i < tui_view_count; i++)
    if (tui_view_is_top(&tui_views[i]) && strncmp(tui_views[i].name, name, len) == 0)
      return &tui_views[i];
  return NULL;
}

/* ---- names and paths ---- */

void tui_row_name(const json_t *one, char out[TUI_NAME_MAX]) {
  const char *id = json_text(one, "id"), *sha = json_text(one, "sha"), *project = json_text(one, "project"), *name = json_text(one, "name");
  if (json_object_get(one, "kind")) /* an event */
    snprintf(out, TUI_NAME_MAX, "%lld %.100s %.140s", json_int(one, "revision"), json_text(one, "kind"), json_text(one, "instance"));
  else if (*id)
    snprintf(out, TUI_NAME_MAX, "%s", id);
  else if (*name)
    snprintf(out, TUI_NAME_MAX, "%s%s%s", project, *project ? "/" : "", name);
  else if (*sha) /* a delivery */
    snprintf(out, TUI_NAME_MAX, "%.100s %.100s", json_text(one, "time"), sha);
  else
    snprintf(out, TUI_NAME_MAX, "%lld", json_int(one, "run"));
}

const char *tui_row_reason(const json_t *one) {
  static const char *const keys[] = {"reason", "last_error", "error", "message", "text", "progress"};
  for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
    if (*json_text(one, keys[i]))
      return json_text(one, keys[i]);
  return "";
}

/* "shop/web.3" → "shop/web", "3"; without a number: "". */
static void tui_split_instance(const char *id, char service[TUI_NAME_MAX], char number[24]) {
  const char *dot = strrchr(id, '.'); /* names of services have none */
  snprintf(service, TUI_NAME_MAX, "%.*s", dot ? (int)(dot - id) : TUI_NAME_MAX - 1, id);
  snprintf(number, 24, "%s", dot ? dot + 1 : "");
}

int tui_list_path(const struct tui_view *view, const char *subject, char out[512], struct err *err) {
  char service[TUI_NAME_MAX], number[24], query[80], escaped[400];
  switch (view->source) {
  case TUI_OF_SERVICE:
    return api_service_path(subject, "", "", out, err);
  case TUI_OF_JOB:
    return api_job_path(subject, "", "", out, err);
  case TUI_OF_LOG:
    tui_split_instance(subject, service, number);
    snprintf(query, sizeof query, "events=true&follow=true&tail=500%s%s", *number ? "&instance=" : "", number);
    return api_service_path(service, "/logs", query, out, err);
  case TUI_OF_CLUSTER:
    if (*subject && http_escape(subject, escaped, sizeof escaped) < 0)
      return err_set(err, ERR_INVALID, "the name is too long");
    snprintf(out, 512, "%s%s%s", view->path, *subject ? "&service=" : "", *subject ? escaped : "");
    return 0;
  case TUI_OF_ROW:
    snprintf(out, 512, "%s", view->path);
    return 0;
  case TUI_OF_STATUS:
  case TUI_OF_TOP:
  case TUI_OF_TEXT:
    break;
  }
  return err_set(err, ERR_INVALID, "%s is not a list view", view->name);
}

int tui_object_path(const struct tui_view *view, const char *name, const char *tail, char out[512], struct err *err) {
  char escaped[400];
  if (strcmp(view->objects, "services") == 0)
    return api_service_path(name, tail, "", out, err);
  if (strcmp(view->objects, "jobs") == 0)
    return api_job_path(name, tail, "", out, err);
  if (http_escape(name, escaped, sizeof escaped) < 0)
    return err_set(err, ERR_INVALID, "the name is too long");
  snprintf(out, 512, "/api/v1/%s/%s%s", view->objects, escaped, tail);
  return 0;
}
