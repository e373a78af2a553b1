#include "orcactl/tui/resource_rows.h"

#include <string.h>

#include "common/json.h"
#include "orcactl/commands/tables.h"
#include "orcactl/views/event_list.h"
#include "orcactl/views/job_view.h"
#include "orcactl/views/view.h"

/* ---- columns and rows ---- */

static void rows_usage_row(struct table *t, const json_t *instance) {
  const char *state = json_text(instance, "state"), *node = json_text(instance, "node");
  table_cell(t, TABLE_PLAIN, json_text(instance, "id"));
  table_cell(t, view_status_color(state), state);
  table_cell(t, TABLE_PLAIN, *node ? node : "-");
  top_usage_cells(t, instance);
}

const struct table_form rows_usage_table = {
    rows_usage_row, {"INSTANCE", "STATE", "NODE", TOP_USAGE_HEADS}, .minor = "NET IN,NET OUT", .whole = "STATE,NODE"};

static void rows_event_row(struct table *t, const json_t *event) {
  const char *severity = json_text(event, "severity"), *instance = json_text(event, "instance");
  enum table_color color = strcmp(severity, "error") == 0 ? TABLE_RED : strcmp(severity, "warn") == 0 ? TABLE_YELLOW : TABLE_PLAIN;
  char when[32];
  event_list_time(event, when);
  table_cell(t, TABLE_PLAIN, when);
  table_cell(t, color, json_text(event, "kind"));
  if (*json_text(event, "service") && !*instance)
    table_cellf(t, TABLE_PLAIN, "%s/%s", json_text(event, "project"), json_text(event, "service"));
  else
    table_cell(t, TABLE_PLAIN, *instance ? instance : json_text(event, "node"));
  table_cell(t, TABLE_PLAIN, json_text(event, "message"));
}

const struct table_form rows_event_table = {rows_event_row, .heads = {"TIME", "KIND", "OBJECT", "MESSAGE"}};

/* ---- what needs attention ---- */

bool rows_service_is_bad(const json_t *service) {
  return view_status_is_bad(json_text(service, "status")) || *json_text(service, "last_error");
}

bool rows_instance_is_bad(const json_t *instance) {
  return view_status_is_bad(json_text(instance, "state"));
}

bool rows_node_is_bad(const json_t *node) {
  return strcmp(json_text(node, "state"), "ready") != 0;
}

bool rows_job_is_bad(const json_t *job) {
  return job_color(json_text(job, "status")) == TABLE_RED || *json_text(job, "error");
}

/* ---- responses ---- */

json_t *rows_runs_of(const json_t *reply, const char *subject) {
  (void)subject;
  return json_incref(json_object_get(json_object_get(reply, "job"), "runs"));
}

json_t *rows_events_of(const json_t *reply, const char *subject) {
  const json_t *events = json_object_get(reply, "events");
  json_t *list = json_array();
  (void)subject;
  for (size_t i = json_array_size(events); i-- > 0;)
    json_array_append(list, json_array_get(events, i));
  return list;
}

json_t *rows_instances_of_all(const json_t *reply, const char *subject) {
  json_t *list = json_array();
  (void)subject;
  json_each(service, json_object_get(reply, "services")) json_array_extend(list, json_object_get(service, "instances"));
  return list;
}

json_t *rows_deliveries_of(const json_t *reply, const char *subject) {
  json_each(hook, json_object_get(reply, "webhooks")) if (strcmp(json_text(hook, "id"), subject) ==
                                                          0) return json_incref(json_object_get(hook, "deliveries"));
  return json_array();
}
