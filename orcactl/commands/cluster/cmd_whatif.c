#include <stdio.h>
#include <string.h>

#include "common/http/http.h"
#include "common/json.h"
#include "orcactl/core/api.h"
#include "orcactl/views/plan_view.h"
#include "orcactl/views/view.h"

static void impact_row(struct table *t, const json_t *impact) {
  table_cell(t, TABLE_PLAIN, json_text(impact, "service"));
  table_cell(t, TABLE_PLAIN, json_text(impact, "away"));
  table_cell(t, strcmp(json_text(impact, "kind"), "unprotected") == 0 ? TABLE_RED : TABLE_PLAIN, json_text(impact, "loses"));
  table_cell(t, TABLE_PLAIN, json_text(impact, "command"));
}

static void print_impact(struct ctl *ctl, const json_t *reply) {
  static const struct table_form form = {impact_row, .heads = {"SERVICE", "DOWNTIME", "DATA AT RISK", "RECOVERY"}};
  if (json_array_size(json_object_get(reply, "impact")))
    view_table(ctl, &form, json_object_get(reply, "impact"), NULL);
  if (*json_text(reply, "impact_note"))
    view_say(stdout, "%s", json_text(reply, "impact_note"));
  plan_print_steps(ctl, reply);
}

static int ask_node(struct ctl *ctl, const char *question) {
  char path[512], node[400];
  if (http_escape(ctl->argv[0], node, sizeof node) < 0)
    return ctl_usage(ctl, "the node name is too long");
  snprintf(path, sizeof path, "/api/v1/whatif?%s=%s", question, node);
  return api_show(ctl, "GET", path, NULL, print_impact);
}

int cmd_whatif_node_down(struct ctl *ctl) {
  return ask_node(ctl, "node_down");
}

int cmd_whatif_drain(struct ctl *ctl) {
  return ask_node(ctl, "drain");
}

int cmd_whatif_node_add(struct ctl *ctl) {
  return api_show(ctl, "GET", "/api/v1/whatif?node_add=true", NULL, plan_print_steps);
}

int cmd_whatif_scale(struct ctl *ctl) {
  char path[512], query[64];
  struct err err;
  if (strspn(ctl->argv[1], "0123456789") != strlen(ctl->argv[1]) || strlen(ctl->argv[1]) > 5)
    return ctl_usage(ctl, "%s: expected a replica count from 0 to 10000", ctl->argv[1]);
  snprintf(query, sizeof query, "replicas=%s", ctl->argv[1]);
  return api_service_path(ctl->argv[0], "/whatif", query, path, &err) < 0 ? ctl_fail(ctl, &err) : api_show(ctl, "GET", path, NULL, plan_print_steps);
}
