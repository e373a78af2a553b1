/* alerts list, test, silence. */
#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/core/api.h"
#include "orcactl/views/view.h"

static void alerts_row(struct table *t, const json_t *alert) {
  char told[32];
  view_when(json_text(alert, "told"), told);
  table_cell(t, TABLE_PLAIN, json_text(alert, "id"));
  table_cell(t, TABLE_PLAIN, AGE(json_text(alert, "since")));
  table_cell(t, *json_text(alert, "error") ? TABLE_RED : TABLE_PLAIN,
             *json_text(alert, "silenced_by") ? "silenced"
             : *json_text(alert, "error")     ? json_text(alert, "error")
             : *told                          ? told
                                              : "no");
  table_cell(t, TABLE_PLAIN, json_text(alert, "text"));
}

const struct table_form alerts_table = {alerts_row, {"ID", "SINCE", "NOTIFIED", "MESSAGE"}, .remark = "MESSAGE"};

static void print_notice(const json_t *notice) {
  const char *error = json_text(notice, "error");
  char next[32];
  view_when(json_text(notice, "next_try"), next);

  view_say(stdout, "Not sent yet: %s", json_text(notice, "text"));
  view_say(stdout, "  %s%snext attempt %s", error, *error ? "; " : "", strncmp(next, "in ", 3) == 0 ? next : "now");
}

static void print_heartbeat(const json_t *heartbeat) {
  const char *error = json_text(heartbeat, "error"), *sent = json_text(heartbeat, "sent");
  if (json_flag(heartbeat, "enabled"))
    view_say(stdout, "Heartbeat: %s%s%s%s%s", *error ? "failing: " : "", error, *error ? "; " : "", *sent ? "last sent " : "never sent", WHEN(sent));
}

static void print_alerts(struct ctl *ctl, const json_t *reply) {
  const json_t *list = json_object_get(reply, "alerts");
  view_table(ctl, &alerts_table, list, "No alerts.\n");
  json_each(alert, list) if (*json_text(alert, "diagnosis")) view_say(stdout, "%s: %s", json_text(alert, "id"), json_text(alert, "diagnosis"));
  json_each(notice, json_object_get(reply, "notices")) print_notice(notice);
  print_heartbeat(json_object_get(reply, "heartbeat"));
  json_each(warning, json_object_get(reply, "warnings")) view_say(stdout, "warning: %s", json_as_text(warning));
}

int cmd_alerts_list(struct ctl *ctl) {
  return api_show(ctl, "GET", "/api/v1/alerts", NULL, print_alerts);
}

int cmd_alerts_test(struct ctl *ctl) {
  struct err err;
  if (api_call(ctl, "POST", "/api/v1/alerts/test", NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "sent", json_true());
  ctl_say(ctl, "Sent a test notification.\n");
  return CTL_OK;
}

int cmd_alerts_silence(struct ctl *ctl) {
  char name[300], path[400];
  struct err err;
  if (http_escape(ctl->argv[0], name, sizeof name) < 0)
    return ctl_usage(ctl, "invalid alert ID");
  snprintf(path, sizeof path, "/api/v1/alerts/%s/silence", name);
  if (api_call(ctl, "POST", path, NULL, NULL, &err) < 0)
    return ctl_fail(ctl, &err);
  ctl_print_done(ctl, "silenced", json_string(ctl->argv[0]));
  ctl_say(ctl, "%s: silenced until resolved\n", ctl->argv[0]);
  return CTL_OK;
}
