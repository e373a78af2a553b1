/* orcactl deploys: the records of deploys. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/json.h"
#include "orcactl/commands/services/cmd_deploy.h"
#include "orcactl/core/api.h"
#include "orcactl/terminal/text.h"
#include "orcactl/views/view.h"

#define NAMES_SHOWN 3u

static enum table_color color_of(const char *result) {
  return strcmp(result, "succeeded") == 0 ? TABLE_GREEN : strcmp(result, "failed") == 0 ? TABLE_RED : TABLE_YELLOW;
}

static const char *result_of(const json_t *deploy) {
  return *json_text(deploy, "result") ? json_text(deploy, "result") : json_text(deploy, "state");
}

static void requests_cell(struct table *t, const json_t *one) {
  if (json_int(one, "requests"))
    table_cellf(t, json_int(one, "failed_requests") ? TABLE_RED : TABLE_PLAIN, "%lld, %lld failed", json_int(one, "requests"),
                json_int(one, "failed_requests"));
  else
    table_cell(t, TABLE_PLAIN, "");
}

static void deploy_row(struct table *t, const json_t *deploy) {
  const json_t *services = json_object_get(deploy, "services");
  struct buf names = BUF_INIT(4096);
  if (json_flag(deploy, "cluster_changed"))
    buf_add_str(&names, "cluster.toml");
  for (size_t i = 0; i < json_array_size(services) && i < NAMES_SHOWN; i++)
    buf_printf(&names, "%s%s", names.len ? ", " : "", json_text(json_array_get(services, i), "service"));
  if (json_array_size(services) > NAMES_SHOWN)
    buf_printf(&names, " and %zu more", json_array_size(services) - NAMES_SHOWN);
  table_cell(t, TABLE_PLAIN, json_text(deploy, "id"));
  table_cell(t, TABLE_PLAIN, WHEN(json_text(deploy, "started")));
  table_cell(t, TABLE_PLAIN, json_text(deploy, "kind"));
  table_cellf(t, TABLE_PLAIN, "%s%s%.10s", json_text(deploy, "by"), *json_text(deploy, "commit") ? " " : "", json_text(deploy, "commit"));
  table_cell(t, color_of(result_of(deploy)), result_of(deploy));
  requests_cell(t, deploy);
  table_cell(t, TABLE_PLAIN, buf_str(&names));
  buf_free(&names);
}

static void service_row(struct table *t, const json_t *s) {
  table_cell(t, TABLE_PLAIN, json_text(s, "service"));
  table_cell(t, TABLE_PLAIN, json_text(s, "action"));
  table_cellf(t, TABLE_PLAIN, "%lld", json_int(s, "revision"));
  table_cell(t, color_of(json_text(s, "result")), json_text(s, "result"));
  requests_cell(t, s);
  table_cell(t, TABLE_DIM, json_text(s, "changes"));
}

static void print_deploy(struct ctl *ctl, const json_t *deploy) {
  static const struct table_form form = {
      service_row, {"SERVICE", "ACTION", ">REVISION", "RESULT", "REQUESTS", "CHANGED"}, .minor = "REQUESTS", .whole = "RESULT", .remark = "CHANGED"};
  const json_t *services = json_object_get(deploy, "services");
  view_line("deploy", json_text(deploy, "id"));
  view_line("result", result_of(deploy));
  view_line("reason", json_text(deploy, "reason"));
  view_line("by", json_text(deploy, "by"));
  view_line("commit", json_text(deploy, "commit"));
  view_line("subject", json_text(deploy, "subject"));
  view_line("atomic", json_flag(deploy, "atomic") ? "yes" : "");
  view_line("settings", json_flag(deploy, "cluster_changed") ? "cluster.toml changed" : "");
  view_line("started", json_text(deploy, "started"));
  view_line("ended", json_text(deploy, "ended"));
  if (!json_array_size(services))
    return;
  putchar('\n');
  view_table(ctl, &form, services, NULL);
  json_each(s, services) {
    if (*json_text(s, "reason"))
      view_say(stdout, "%s: %s", json_text(s, "service"), json_text(s, "reason"));
    json_each(note, json_object_get(s, "notes")) view_say(stdout, "%s: %s", json_text(s, "service"), json_as_text(note));
  }
}

static int show(struct ctl *ctl) {
  static const struct api_collection deploys = {"/api/v1/deploys", "a valid deploy ID"};
  char path[512];
  struct err err;
  json_t *deploy;
  if (api_item_path(&deploys, ctl->argv[0], "", path, &err) < 0)
    return ctl_fail(ctl, &err);
  if (!ctl_flag(ctl, "wait"))
    return api_show(ctl, "GET", path, NULL, print_deploy);
  if (api_call(ctl, "GET", path, NULL, NULL, &err) < 0) /* the wait would take an unknown id for a master that is behind */
    return ctl_fail(ctl, &err);
  deploy = json_pack("{s:s}", "deploy", ctl->argv[0]);
  int rc = deploy_wait(ctl, deploy);
  if (ctl->output == CTL_JSON)
    ctl_print_json_line(ctl, deploy);
  json_decref(deploy);
  return rc;
}

int cmd_deploys(struct ctl *ctl) {
  static const struct table_form form = {
      deploy_row, {"ID", "STARTED", "KIND", "BY", "RESULT", "REQUESTS", "SERVICES"}, .minor = "REQUESTS,KIND,BY", .whole = "RESULT"};
  if (ctl->argc)
    return show(ctl);
  if (ctl_flag(ctl, "wait"))
    return ctl_usage(ctl, "--wait requires a deploy ID");
  const char *service = ctl_value(ctl, "service"), *slash = service ? strchr(service, '/') : NULL, *limit = ctl_value(ctl, "limit");
  char *project = slash ? xstrndup(service, (size_t)(slash - service)) : xstrdup(ctl_value(ctl, "project"));
  struct buf path = BUF_INIT(2048);
  buf_add_str(&path, "/api/v1/deploys?");
  int rc = api_add_query(&path, "limit", limit ? limit : "20") < 0 || api_add_query(&path, "project", project) < 0 ||
                   api_add_query(&path, "service", slash ? slash + 1 : service) < 0
               ? ctl_usage(ctl, "an option's value is too long")
               : view_list(ctl, buf_str(&path), "deploys", &form, "No deploys\n");
  buf_free(&path);
  free(project);
  return rc;
}
